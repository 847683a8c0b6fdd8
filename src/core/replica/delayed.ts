/**
 * The completion conditions of delayed produces and fetches (Kafka's DelayedProduce and DelayedFetch), as pure
 * functions. `engine/partitions/purgatory.ts` evaluates them whenever the partition changes, and at the deadline.
 */
import { offset, type Epoch, type Offset } from '../../base/id.ts'
import { type ErrorCode } from '../api/error-code.ts'
import { type LogView } from './log-view.ts'
import { type Partition } from './partition.ts'

/** An `acks=all` append that waits for the high watermark. */
export interface ParkedAppend {
  /** The leader epoch in which the records were appended. */
  readonly leaderEpoch: Epoch
  /** The offset after the last record. */
  readonly endOffset: Offset
}

/**
 * `lost` means that the records were truncated, or may never have reached the log. `unsure` means that the epoch has
 * ended but the log still has the records, so the next leader determines whether they are committed.
 */
export type AppendVerdict = 'wait' | 'done' | 'unsure' | 'lost'

/** Whether an append is committed, given the current state of the partition. */
export function appendVerdict(
  partition: Partition,
  log: LogView,
  parked: ParkedAppend,
): AppendVerdict {
  const isDone = partition.highWatermark() >= parked.endOffset
  const leader = partition.leader()
  if (leader?.registration().leaderEpoch === parked.leaderEpoch) return isDone ? 'done' : 'wait'
  if (!holdsAppend(log, parked)) return 'lost'
  return isDone ? 'done' : 'unsure'
}

/** Whether the log still has the records. An offset and a leader epoch identify a record uniquely. */
export function holdsAppend(log: LogView, parked: ParkedAppend): boolean {
  const lastOffset = offset(parked.endOffset - 1)
  return (
    log.endOffset() >= parked.endOffset && log.epochs().epochAt(lastOffset) === parked.leaderEpoch
  )
}

/** The error code for an append that timed out. The records are in the leader's log, so the outcome is unknown. */
export function lateAppendCode(partition: Partition): ErrorCode {
  const leader = partition.leader()
  if (leader !== undefined && !leader.hasEnoughInSync()) return 'NOT_ENOUGH_REPLICAS_AFTER_APPEND'
  return 'REQUEST_TIMED_OUT'
}

/**
 * Whether a consumer's fetch would return records, or an error because the leader changed. `end` is the offset up to
 * which the consumer may read.
 */
export function hasNewsForClient(
  partition: Partition,
  fetchOffset: Offset,
  end: Offset = partition.highWatermark(),
): boolean {
  return partition.leader() === undefined || end > fetchOffset
}
