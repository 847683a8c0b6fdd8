/**
 * The completion conditions of delayed produces and fetches (Kafka's DelayedProduce and DelayedFetch), as pure
 * functions. `log/partitions/purgatory.ts` evaluates them whenever the partition changes, and at the deadline.
 */
import { offset, type Epoch, type Offset } from '../../../base/id.ts'
import { type ErrorCode } from '../../../protocol/core/api/error-code.ts'
import { type LogView } from './log-view.ts'
import { type Partition } from './partition.ts'

/** An `acks=all` append that waits for the high watermark. */
export interface DelayedAppend {
  /** The leader epoch in which the records were appended. */
  readonly leaderEpoch: Epoch
  /** The offset after the last record. */
  readonly endOffset: Offset
}

/**
 * `lost` means that the records were truncated, or may never have reached the log. `unsure` means that the epoch has
 * ended but the log still has the records, so the next leader determines whether they are committed.
 */
export type AppendStatus = 'wait' | 'done' | 'unsure' | 'lost'

/** Whether an append is committed, given the current state of the partition. */
export function appendStatus(
  partition: Partition,
  log: LogView,
  append: DelayedAppend,
): AppendStatus {
  const isDone = partition.highWatermark() >= append.endOffset
  const leader = partition.leader()
  if (leader?.registration().leaderEpoch === append.leaderEpoch) return isDone ? 'done' : 'wait'
  if (!containsAppend(log, append)) return 'lost'
  return isDone ? 'done' : 'unsure'
}

/** Whether the log still has the records. An offset and a leader epoch identify a record uniquely. */
export function containsAppend(log: LogView, append: DelayedAppend): boolean {
  const lastOffset = offset(append.endOffset - 1)
  return (
    log.endOffset() >= append.endOffset && log.epochs().epochAt(lastOffset) === append.leaderEpoch
  )
}

/** The error code for an append that timed out. The records are in the leader's log, so the outcome is unknown. */
export function appendTimeoutCode(partition: Partition): ErrorCode {
  const leader = partition.leader()
  if (leader !== undefined && !leader.hasEnoughInSync()) return 'NOT_ENOUGH_REPLICAS_AFTER_APPEND'
  return 'REQUEST_TIMED_OUT'
}

/**
 * Whether a consumer's fetch would return records, or an error because the leader changed. `end` is the offset up to
 * which the consumer may read.
 */
export function canCompleteFetch(
  partition: Partition,
  fetchOffset: Offset,
  end: Offset = partition.highWatermark(),
): boolean {
  return partition.leader() === undefined || end > fetchOffset
}
