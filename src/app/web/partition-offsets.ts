/**
 * Lists offsets for many partitions. All leaders are queried in parallel and without retries, so that a dead broker
 * delays the result by one timeout at most.
 */
import { type NodeId, type PartitionIndex, type TopicId } from '../../base/id.ts'
import { type Outcome, reject } from '../../protocol/core/api/error-code.ts'
import { type Isolation } from '../../protocol/core/api/fetch.ts'
import { type ListOffsetsResponse, type OffsetSpec } from '../../protocol/core/api/list-offsets.ts'
import { type ClusterAccess } from './cluster-access.ts'

/** The timeout of a request to one broker. */
export const brokerTimeoutMs = 2000

/**
 * Maximum partitions per request. All partitions of a large broker would exceed the listener's limit and stall the
 * broker.
 */
const partitionCountMax = 5000

/** A partition and its leader. */
export interface PartitionWithLeader {
  readonly topicId: TopicId
  readonly partition: PartitionIndex
  readonly leader: NodeId | undefined
}

export const noLeader = reject(
  'LEADER_NOT_AVAILABLE',
  'The partition has no leader: start the brokers that host its replicas.',
)

/** One outcome per partition, in input order. A timestamp after the last record resolves to the high watermark. */
export async function offsetsAt(
  access: ClusterAccess,
  targets: readonly PartitionWithLeader[],
  question: OffsetSpec,
  isolation: Isolation = 'uncommitted',
): Promise<readonly Outcome<number>[]> {
  const outcomes = targets.map((): Outcome<number> => noLeader)
  const byLeader = new Map<NodeId, (readonly [number, PartitionWithLeader])[]>()
  for (const [index, target] of targets.entries()) {
    if (target.leader === undefined) continue
    byLeader.getOrInsert(target.leader, []).push([index, target])
  }
  const requests = Array.from(byLeader, async ([leader, led]) => {
    let outcome: Outcome<ListOffsetsResponse> | undefined
    for (let from = 0; from < led.length; from += partitionCountMax) {
      const chunk = led.slice(from, from + partitionCountMax)
      const partitions = chunk.map(([, { topicId, partition }]) => ({
        topicId,
        partition,
        question,
      }))
      const call = { api: 'list-offsets', request: { isolation, partitions } } as const
      if (outcome?.ok !== false) outcome = await access.requestBroker(leader, call, brokerTimeoutMs)
      for (const [at, [index]] of chunk.entries()) {
        const result = outcome.ok ? outcome.value.partitions[at] : undefined
        if (!outcome.ok) outcomes[index] = outcome
        else if (result?.error !== undefined) outcomes[index] = { ok: false, ...result.error }
        else if (result !== undefined)
          outcomes[index] = { ok: true, value: result.offset ?? result.highWatermark }
      }
    }
  })
  await Promise.all(requests)
  return outcomes
}
