/**
 * What a reader does when a leader rejects its fetch offset, or when its topic was deleted and recreated under the same
 * name. The old log is then gone, so only the reader's last fetch can show that it had unread records. `Fetcher`
 * carries out the plan.
 */
import { offset, type Offset } from '../../base/id.ts'
import { type OffsetReset, planOffsetReset } from '../core/offset-reset.ts'
import { type PartitionReader, type StartSpec } from '../core/partition-reader.ts'
import { type ClusterView } from '../cluster/cluster-view.ts'
import { CoordinatorClient } from '../cluster/coordinator-client.ts'
import { requestOffsets } from '../cluster/request-leaders.ts'
import { SluiceError } from '../errors.ts'
import { type Telemetry } from '../../ports/telemetry.ts'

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

/** All records of the new topic were written after the consumer started, so `from` does not apply. */
export function startOfRecreated(telemetry: Telemetry, topic: string): StartSpec {
  const reason = `Topic ${topic} was deleted and recreated: consuming from the beginning.`
  telemetry.log('warn', 'topic-was-recreated', { topic, reason })
  return { type: 'earliest' }
}

/** The error with which the reader stops if its topic turns out to be recreated. Undefined if it may continue. */
export function unreadRecordsError(
  reader: PartitionReader,
  { outOfRange }: Pick<OutOfRangeOptions, 'outOfRange'>,
): SluiceError | undefined {
  const { topic, partition, lastStableOffset: end = 0 } = reader
  const next = reader.resumeOffset() ?? end
  if (outOfRange !== 'fail' || next >= end) return undefined
  const message = `Offsets ${next} to ${end - 1} of ${topic}-${partition} were deleted with their topic before they were read. To continue with the new topic of that name, start reading again`
  return new SluiceError('OFFSET_OUT_OF_RANGE', message)
}
