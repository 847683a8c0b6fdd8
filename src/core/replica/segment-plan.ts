/**
 * Which segments of a log are too old or too many: the retention of Kafka. Whole segments go, oldest
 * first, none that is not wholly below the high watermark, and a younger one keeps all that follow it.
 */
import { type AgeOf, storedTimeOf } from '../../base/ages.ts'
import { type Offset } from '../../base/id.ts'

export interface RetainedSegment {
  readonly base: Offset
  readonly next: Offset
  readonly bytes: number
  /** -1 when no record has a time, or compaction left none: then it expires with a later segment, or by the time since it was first seen. */
  readonly maxTimestampMs: number
}

/** How long and how much a log keeps; -1: no bound. */
export interface Retention {
  readonly retentionMs: number
  readonly retentionBytes: number
  /** Nothing goes that is not below it. */
  readonly highWatermark: Offset
  /** The ages of segments, by where they end: one that grew is as old as its newest record. */
  readonly ageOf: AgeOf
}

/** Where the log is to start from now on; undefined when everything stays. `segments` are oldest first. */
export function planRetention(
  segments: readonly RetainedSegment[],
  { retentionMs, retentionBytes, highWatermark, ageOf }: Retention,
): Offset | undefined {
  const candidates = segments.filter(({ next }) => next <= highWatermark)
  const isExpired = ({ next, maxTimestampMs }: RetainedSegment): boolean =>
    retentionMs >= 0 && ageOf(String(next), storedTimeOf(maxTimestampMs)) > retentionMs
  // Every segment is asked about, so that its age grows from now on.
  const expired = candidates.map(isExpired)
  const young = candidates.findIndex(
    ({ maxTimestampMs }, at) => maxTimestampMs >= 0 && expired[at] === false,
  )
  let goneCount = expired.slice(0, young < 0 ? undefined : young).lastIndexOf(true) + 1
  if (retentionBytes >= 0) {
    const kept = segments.slice(goneCount)
    let extraBytes = kept.reduce((sum, { bytes }) => sum + bytes, -retentionBytes)
    for (const { bytes } of candidates.slice(goneCount)) {
      if (extraBytes < bytes) break
      extraBytes -= bytes
      goneCount += 1
    }
  }
  return candidates[goneCount - 1]?.next
}
