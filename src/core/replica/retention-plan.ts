/**
 * Decides which segments time-based and size-based retention delete, as in Kafka. Only whole segments below the high
 * watermark are deleted, oldest first. Time-based retention stops at the first segment that has not expired.
 */
import { type AgeOf, storedTimeOf } from '../../base/ages.ts'
import { type Offset } from '../../base/id.ts'

export interface RetainedSegment {
  readonly base: Offset
  readonly next: Offset
  readonly bytes: number
  /**
   * -1 if no record has a timestamp or compaction removed all records. Such a segment expires together with a later
   * segment, or by the time since it was first seen.
   */
  readonly maxTimestampMs: number
}

/** The retention limits of a log. -1 means unlimited. */
export interface Retention {
  readonly retentionMs: number
  readonly retentionBytes: number
  /** Records at or above this offset are never deleted. */
  readonly highWatermark: Offset
  /** Records at or above this offset are unfinished jobs, which only the size limit deletes. */
  readonly spareFrom?: number
  /** Returns a segment's age. Segments are keyed by end offset, so one that grew is as old as its newest record. */
  readonly ageOf: AgeOf
}

/** Returns the new log start offset, or undefined if nothing is deleted. `segments` is ordered oldest first. */
export function planRetention(
  segments: readonly RetainedSegment[],
  { retentionMs, retentionBytes, highWatermark, ageOf, spareFrom = Infinity }: Retention,
): Offset | undefined {
  const candidates = segments.filter(({ next }) => next <= highWatermark)
  const isExpired = ({ next, maxTimestampMs }: RetainedSegment): boolean =>
    retentionMs >= 0 && ageOf(String(next), storedTimeOf(maxTimestampMs)) > retentionMs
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
    for (const { bytes } of candidates.slice(deleteCount)) {
      if (extraBytes < bytes) break
      extraBytes -= bytes
      deleteCount += 1
    }
  }
  return candidates[deleteCount - 1]?.next
}
