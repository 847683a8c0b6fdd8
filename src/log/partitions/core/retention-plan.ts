/**
 * Decides which segments time-based and size-based retention delete. Only whole segments below the high watermark are
 * deleted, oldest first. Time-based retention stops at the first segment that has not expired.
 */
import { type AgeOf, storedTimeOf } from '../../../base/ages.ts'
import { type Offset } from '../../../base/id.ts'

export interface RetainedSegment {
  readonly base: Offset
  readonly next: Offset
  readonly bytes: number
  /** -1 if no record has a timestamp or compaction removed all records. Such a segment also expires with a later one. */
  readonly maxTimestampMs: number
  /** A time by which all records were appended, or Infinity. An object of an older release has none. */
  readonly appendedAtMs?: number
}

type SegmentTimes = Pick<RetainedSegment, 'next' | 'maxTimestampMs' | 'appendedAtMs'>

/** The default of `message.timestamp.after.max.ms`. */
export const futureMsMax = 3_600_000

/** The retention limits of a log. -1 means unlimited. */
export interface Retention {
  readonly retentionMs: number
  readonly retentionBytes: number
  /** With `LogAppendTime`, a timestamp after the append came from a clock that was ahead, and is not waited for. */
  readonly timestampType?: 'CreateTime' | 'LogAppendTime'
  /** Records at or above this offset are never deleted. */
  readonly highWatermark: Offset
  /** Records at or above this offset are unfinished jobs or dead-letter records, which neither limit deletes. */
  readonly spareFrom?: number
  /** Returns a segment's age. Segments are keyed by end offset, so one that grew is as old as its newest record. */
  readonly ageOf: AgeOf
}

/**
 * The time since the later of a segment's newest timestamp and its last append. A timestamp that is more than an hour
 * after the append counts only once it has passed, or one wrong timestamp would keep its segment and all later ones.
 */
export function segmentAgeMs(segment: SegmentTimes, ageOf: AgeOf): number {
  const { next, maxTimestampMs, appendedAtMs = storedTimeOf(maxTimestampMs) } = segment
  const sinceAppendMs = ageOf(String(next), appendedAtMs)
  const aheadMs = Math.max(0, maxTimestampMs - appendedAtMs)
  return aheadMs <= Math.max(sinceAppendMs, futureMsMax) ? sinceAppendMs - aheadMs : sinceAppendMs
}

/** Returns the new log start offset, or undefined if nothing is deleted. `segments` is ordered oldest first. */
export function planRetention(
  segments: readonly RetainedSegment[],
  retention: Retention,
): Offset | undefined {
  const { retentionMs, retentionBytes, highWatermark, ageOf, spareFrom = Infinity } = retention
  const candidates = segments.filter(({ next }) => next <= highWatermark)
  const timesOf = (segment: RetainedSegment): SegmentTimes =>
    retention.timestampType === 'LogAppendTime' && segment.appendedAtMs !== undefined
      ? { ...segment, maxTimestampMs: -1 }
      : segment
  const isExpired = (segment: RetainedSegment): boolean =>
    retentionMs >= 0 && segmentAgeMs(timesOf(segment), ageOf) > retentionMs
  // Query every segment, because the first query starts tracking its age.
  const expired = candidates.map((segment) => isExpired(segment) && segment.next <= spareFrom)
  const firstUnexpired = candidates.findIndex(
    ({ maxTimestampMs }, at) => maxTimestampMs >= 0 && expired[at] === false,
  )
  let deleteCount =
    expired.slice(0, firstUnexpired < 0 ? undefined : firstUnexpired).lastIndexOf(true) + 1
  if (retentionBytes >= 0) {
    const kept = segments.slice(deleteCount)
    let extraBytes = kept.reduce((sum, { bytes }) => sum + bytes, -retentionBytes)
    for (const { bytes, next } of candidates.slice(deleteCount)) {
      if (extraBytes < bytes || next > spareFrom) break
      extraBytes -= bytes
      deleteCount += 1
    }
  }
  return candidates[deleteCount - 1]?.next
}
