/**
 * Decides when to compact a log and which of its segments, like Kafka's LogCleanerManager (see also KIP-354).
 *
 *     start ── clean ── cleanedTo ── dirty, old enough, committed ── upTo ── too young ── active ── end
 *
 * The clean section has one record per key, apart from tombstones. Compaction reads the keys of the dirty section and
 * rewrites both sections.
 */
import { type AgeOf, storedTimeOf } from '../../base/ages.ts'
import { offset, type Offset } from '../../base/id.ts'

export interface PlannedSegment {
  readonly base: Offset
  readonly next: Offset
  readonly bytes: number
  /** The timestamp of the segment's first records, in ms since the Unix epoch. */
  readonly firstTimestampMs: number
  readonly maxTimestampMs: number
  /** The active segment receives appends and is never compacted. */
  readonly isActive: boolean
}

/** The topic's settings and the state of the log. */
export interface CompactionRules {
  readonly cleanedTo: Offset
  /** Records at or above this offset are not compacted: they may be truncated or belong to an open transaction. */
  readonly highWatermark: Offset
  /** Returns the age of a segment's first or newest record. */
  readonly ageOf: AgeOf
  readonly minLagMs: number
  readonly maxLagMs: number
  readonly minDirtyRatio: number
}

export interface CompactionPlan {
  /** The offset map is built from this offset up to `upTo`. */
  readonly from: Offset
  readonly upTo: Offset
  /** The dirty fraction of the bytes to rewrite. The log with the highest ratio is compacted first. */
  readonly dirtyRatio: number
}

/** Returns the range to compact, or undefined if compaction is not due. */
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
    // Without a minimum lag, timestamps are ignored, because a producer's clock may be ahead.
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

/** Merging delays the expiry of a record by at most one such period. */
const periodsPerRetention = 16

/**
 * Groups the adjacent segments below `upTo`, oldest first. Each group is rewritten as one segment. A segment expires by
 * its newest record, so with a `retentionMs` other than -1, a group has segments of one period. A segment without
 * timestamps then stays alone, because merging would restart its age.
 */
export function groupSegments<S extends Pick<PlannedSegment, 'next' | 'bytes' | 'maxTimestampMs'>>(
  segments: readonly S[],
  limits: { readonly upTo: Offset; readonly segmentBytes: number; readonly retentionMs?: number },
): readonly (readonly S[])[] {
  const { upTo, segmentBytes, retentionMs = -1 } = limits
  const periodMs = Math.max(1, retentionMs / periodsPerRetention)
  const periodOf = ({ maxTimestampMs }: S): number => Math.floor(maxTimestampMs / periodMs)
  const groups: S[][] = []
  let bytes = 0
  for (const segment of segments) {
    if (segment.next > upTo) break
    const group = groups.at(-1)
    const expiresAlike =
      retentionMs < 0 ||
      (segment.maxTimestampMs >= 0 && periodOf(segment) === periodOf(group?.[0] ?? segment))
    if (group === undefined || !expiresAlike || bytes + segment.bytes > segmentBytes) {
      groups.push([segment])
      bytes = segment.bytes
    } else {
      group.push(segment)
      bytes += segment.bytes
    }
  }
  return groups
}
