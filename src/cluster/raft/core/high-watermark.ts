/**
 * Computes the leader's high watermark from the voters' synced end offsets. Raft §5.4.2: only an entry of the leader's
 * own epoch is committed by counting replicas, which also commits all earlier entries. An entry of an older epoch can
 * still be overwritten even if a majority has it.
 */
import { offset, type Offset } from '../../../base/id.ts'

export interface CommitProgress {
  /** The synced end offset of each voter, including the leader, in any order. */
  readonly syncedEnds: readonly Offset[]
  /** The first offset of the leader's epoch. */
  readonly epochStartOffset: Offset
  /** The current high watermark. */
  readonly highWatermark: Offset
}

/** Returns the new high watermark, which is never lower than the current one. */
export function planHighWatermark(progress: CommitProgress): Offset {
  const ends = [...progress.syncedEnds].sort((left, right) => right - left)
  // With synced ends 9, 7 and 4, a majority (two of three) has everything below 7.
  const majorityEnd = ends[Math.floor(ends.length / 2)]
  if (majorityEnd === undefined || majorityEnd <= progress.epochStartOffset)
    return progress.highWatermark
  return offset(Math.max(majorityEnd, progress.highWatermark))
}
