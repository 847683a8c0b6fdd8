/** Finds out why a leader rejected a fetch offset, and what the consumer does next. `Fetcher` carries out the plan. */
import { offset, type Offset } from '../../base/id.ts'
import { type OffsetReset, planOffsetReset } from '../core/offset-reset.ts'
import { type PartitionReader } from '../core/partition-reader.ts'
import { type ClusterView } from '../cluster/cluster-view.ts'
import { CoordinatorClient } from '../cluster/coordinator-client.ts'
import { requestOffsets } from '../cluster/list-offsets.ts'
import { SluiceError } from '../errors.ts'

export interface OutOfRangeOptions {
  readonly requestTimeoutMs: number
  /** Reset policy for an offset that is out of range. */
  readonly outOfRange: 'earliest' | 'latest' | 'fail'
  /** The group or Streams application that commits the offsets. */
  readonly group?: string
}

const retry = { type: 'retry' } as const

/** Either retention has deleted the reader's offset, or it does not exist yet. */
export async function resolveOutOfRange(
  cluster: ClusterView,
  reader: PartitionReader,
  options: OutOfRangeOptions,
  signal: AbortSignal,
): Promise<OffsetReset> {
  const { topic, partition, fetchOffset } = reader
  const { outOfRange: policy, group, requestTimeoutMs: timeoutMs } = options
  const [start, end] = await requestOffsets(
    cluster,
    [
      { topic, partition, question: { type: 'earliest' } },
      { topic, partition, question: { type: 'latest' } },
    ],
    { timeoutMs, signal },
  )
  if (fetchOffset === undefined || start?.ok !== true || end?.ok !== true) return retry
  const startOffset = start.value.offset ?? offset(0)
  const endOffset = end.value.offset ?? startOffset
  const { failureCount } = reader
  const where = { topic, partition, group, fetchOffset, startOffset, endOffset }
  const plan = planOffsetReset({ ...where, failureCount, policy })
  if (plan.type !== 'fail' || group === undefined || fetchOffset >= startOffset) return plan
  // A member that was cut off may not know yet that another one has processed the records, which Streams then deletes.
  const committed = await committedOffsetOf(cluster, reader, { group, timeoutMs, signal })
  return committed !== 'unknown' && (committed ?? 0) < startOffset ? plan : retry
}

async function committedOffsetOf(
  cluster: ClusterView,
  { topicId, partition }: PartitionReader,
  call: { readonly group: string; readonly timeoutMs: number; readonly signal: AbortSignal },
): Promise<Offset | undefined | 'unknown'> {
  if (topicId === undefined) return 'unknown'
  const { group, timeoutMs, signal } = call
  const coordinator = new CoordinatorClient(cluster, { type: 'group', key: group })
  const request = { groupId: group, partitions: [{ topicId, partition }], isStableRequired: true }
  const deadline = { atMs: cluster.ports.clock.nowMs() + timeoutMs, signal }
  try {
    const outcome = await coordinator.request('fetch-offsets', request, deadline)
    const found = outcome.ok ? outcome.value.partitions[0] : undefined
    return found === undefined || found.error !== undefined ? 'unknown' : found.committed?.offset
  } catch (cause) {
    if (cause instanceof SluiceError) return 'unknown'
    throw cause
  }
}
