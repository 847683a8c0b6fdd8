/** Sends ListOffsets requests to partition leaders. It makes a single attempt, and callers decide whether to retry. */
import { type Offset } from '../../base/id.ts'
import { type Outcome } from '../../protocol/core/api/error-code.ts'
import { type Isolation } from '../../protocol/core/api/fetch.ts'
import { type ListedOffset, type OffsetSpec } from '../../protocol/core/api/list-offsets.ts'
import { type RequestOptions } from '../../ports/transport.ts'
import { requestLeaders, type PartitionQuery } from './request-leaders.ts'
import { type ClusterView } from './cluster-view.ts'

/** An offset lookup in one partition. */
export interface OffsetQuery extends PartitionQuery {
  readonly question: OffsetSpec
  readonly isByAge?: boolean | undefined
}

/** The result of a lookup. `offset` is undefined if no record is at or after the timestamp. */
export interface FoundOffset {
  readonly offset: Offset | undefined
  readonly timestampMs: number | undefined
  readonly highWatermark: Offset
}

/** Looks up offsets. Returns one result per query, in order. Rejects only if it is cancelled. */
export async function requestOffsets(
  cluster: ClusterView,
  queries: readonly OffsetQuery[],
  { isolation, ...options }: RequestOptions & { readonly isolation?: Isolation },
): Promise<readonly Outcome<FoundOffset>[]> {
  return requestLeaders(cluster, queries, {
    onFault: 'BROKER_NOT_AVAILABLE',
    send: async (leader, leaderQueries) => {
      const partitions = leaderQueries.map(({ topicIdPartition, question, isByAge }) => ({
        ...topicIdPartition,
        question,
        ...(isByAge === true && { isByAge }),
      }))
      const request = { partitions, ...(isolation !== undefined && { isolation }) }
      const outcome = await cluster.request(leader, 'list-offsets', request, options)
      return outcome.ok ? { ok: true, value: outcome.value.partitions.map(resultOf) } : outcome
    },
  })
}

function resultOf(response: ListedOffset): Outcome<FoundOffset> {
  const { error, offset, timestampMs, highWatermark } = response
  if (error !== undefined) return { ok: false, ...error }
  return { ok: true, value: { offset, timestampMs, highWatermark } }
}
