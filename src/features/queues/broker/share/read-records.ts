/** Reads the log for a share-partition, through the ordinary fetch handler. */
import { type Offset, offset } from '../../../../base/id.ts'
import {
  type Isolation,
  type PartitionFetch,
  type PartitionFetched,
} from '../../../../protocol/core/api/fetch.ts'
import { type RequestContext } from '../../../../protocol/core/api/request-context.ts'
import { batchBytes } from '../../../../protocol/core/record/batch-header.ts'
import { verifyBatch } from '../../../../protocol/core/record/verify-batch.ts'
import { type ReadBatches } from '../../core/partition/acquisition.ts'
import { type SharePartition } from '../../core/partition/share-partition.ts'
import { type HostedPartition } from '../../../../log/partitions/hosted-partition.ts'
import { type BrokerDeps } from '../../../../log/broker/broker-deps.ts'
import { fetch } from '../../../../log/broker/handlers/fetch.ts'

export interface ReadShare {
  readonly groupId: string
  readonly hosted: HostedPartition
  readonly state: SharePartition
}

/**
 * Reads batches from an offset, or returns undefined if none is available. Skips records that retention has deleted.
 */
export async function readRecords(
  deps: BrokerDeps,
  share: ReadShare,
  query: { readonly from: Offset; readonly bytesMax: number; readonly isolation: Isolation },
  context: RequestContext,
): Promise<
  (ReadBatches & Pick<PartitionFetched, 'error'> & { readonly goneBefore?: number }) | undefined
> {
  const { from, bytesMax, isolation } = query
  const { topicId, partition, topicName: topic } = share.hosted
  const read = (options: Pick<PartitionFetch, 'isSuspect'>): ReturnType<typeof fetch> => {
    const partitions = [{ topicId, partition, fetchOffset: from, bytesMax, ...options }]
    const request = { waitMsMax: 0, bytesMin: 0, bytesMax, isolation, partitions }
    return fetch(deps, request, context)
  }
  let outcome = await read({})
  // A member cannot refetch a corrupt batch as a consumer does, so the broker does it. A verified read is only the
  // fallback, because it loads a whole extent from disk, which is up to 1 MiB for one record.
  const isSuspect = outcome.ok && outcome.value.partitions[0]?.records.some(isCorrupt) === true
  if (isSuspect) outcome = await read({ isSuspect: true })
  if (!outcome.ok) return { records: [], error: outcome }
  const [fetched] = outcome.value.partitions
  if (fetched === undefined) return undefined
  const { records, error } = fetched
  if (error === undefined) return records.length === 0 ? undefined : { records, isSuspect }
  if (error.code !== 'OFFSET_OUT_OF_RANGE' || fetched.logStartOffset <= from)
    return { records, isSuspect, error }
  const { groupId } = share
  const reason = `Records of ${topic}-${partition} from offset ${from} to ${fetched.logStartOffset - 1} were deleted before share group ${groupId} had processed them.`
  deps.ports.telemetry.log('warn', 'share-records-gone', { groupId, reason })
  share.state.skip({ first: from, last: offset(fetched.logStartOffset - 1) })
  return { records: [], goneBefore: fetched.logStartOffset }
}

function isCorrupt(batches: Uint8Array): boolean {
  for (let at = 0; at < batches.length; at += batchBytes(batches, at))
    if (verifyBatch(batches, at) !== undefined) return true
  return false
}
