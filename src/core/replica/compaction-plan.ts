/**
 * Which segments of a log to compact, and when: pure, from what the log says of its segments.
 *
 *   start ── clean ── cleanedTo ── dirty, old enough, committed ── upTo ── too young ── active ── end
 *
 * Everything below `cleanedTo` was looked at before: one record a key, tombstones aside. Compacting
 * reads the keys of the dirty stretch and rewrites both. Sources: Kafka's log cleaner, KIP-354.
 */
import { type AgeOf, storedTimeOf } from '../../base/ages.ts'
import { offset, type Offset } from '../../base/id.ts'

export interface PlannedSegment {
  readonly base: Offset
  readonly next: Offset
  readonly bytes: number
  /** Timestamp of its first records, in ms since the Unix epoch. */
  readonly firstTimestampMs: number
  readonly maxTimestampMs: number
  /** Appends go to this segment, so it is never compacted. */
  readonly isActive: boolean
}

/** The topic's settings, and where its log stands. */
export interface CompactionRules {
  readonly cleanedTo: Offset
  /** Nothing at or above it is compacted: it may still be cut off, or belong to an open transaction. */
  readonly highWatermark: Offset
  /** The ages of segments' first and newest records. */
  readonly ageOf: AgeOf
  readonly minLagMs: number
  readonly maxLagMs: number
  readonly minDirtyRatio: number
}

export interface CompactionPlan {
  /** Compaction notes the newest offset of each key from here up to `upTo`. */
  readonly from: Offset
  readonly upTo: Offset
  /** Share of dirty bytes in all that would be rewritten; the log with the greatest one goes first. */
  readonly dirtyRatio: number
}

/** The part of a log to compact now; undefined when that is not worth it yet. */
export function planCompaction(
  segments: readonly PlannedSegment[],
  rules: CompactionRules,
): CompactionPlan | undefined {
  const { cleanedTo, ageOf, minLagMs, maxLagMs } = rules
  let cleanBytes = 0
  let dirtyBytes = 0
  let upTo = cleanedTo
  let isOverdue = false
  for (const segment of segments) {
    if (segment.isActive || segment.next > rules.highWatermark) break
    if (segment.next <= cleanedTo) {
      cleanBytes += segment.bytes
      continue
    }
    // Without a least lag, clocks of producers do not count: they may be ahead.
    const newestMs = storedTimeOf(segment.maxTimestampMs)
    if (minLagMs > 0 && ageOf(`newest/${segment.next}`, newestMs) < minLagMs) break
    dirtyBytes += segment.bytes
    upTo = segment.next
    const firstMs = storedTimeOf(segment.firstTimestampMs)
    if (maxLagMs < Infinity) isOverdue ||= ageOf(`first/${segment.base}`, firstMs) >= maxLagMs
  }
  if (upTo <= cleanedTo) return undefined
  const dirtyRatio = dirtyBytes / Math.max(1, cleanBytes + dirtyBytes)
  if (dirtyRatio < rules.minDirtyRatio && !isOverdue) return undefined
  const start = segments[0]?.base ?? cleanedTo
  return { from: offset(Math.max(start, cleanedTo)), upTo, dirtyRatio }
}

/** Neighbours to be rewritten as one segment each, all below `upTo`, oldest first. */
export function groupSegments<S extends { readonly next: Offset; readonly bytes: number }>(
  segments: readonly S[],
  { upTo, segmentBytes }: { readonly upTo: Offset; readonly segmentBytes: number },
): readonly (readonly S[])[] {
  const groups: S[][] = []
  let bytes = 0
  for (const segment of segments) {
    if (segment.next > upTo) break
    const group = groups.at(-1)
    if (group === undefined || bytes + segment.bytes > segmentBytes) {
      groups.push([segment])
      bytes = segment.bytes
    } else {
      group.push(segment)
      bytes += segment.bytes
    }
  }
  return groups
}
