/**
 * Decides when to compact a log and which of its segments, like Kafka's LogCleanerManager (see also KIP-354).
 *
 *     start ── clean ── cleanedTo ── dirty, old enough, committed ── upTo ── too young ── active ── end
 *
 * The clean section has one record per key, apart from tombstones. Compaction reads the keys of the dirty section and
 * rewrites both sections.
 */
import { type AgeOf, storedTimeOf } from '../../../base/ages.ts'
import { offset, type Offset } from '../../../base/id.ts'
import { type RetainedSegment, segmentAgeMs } from './retention-plan.ts'

export interface PlannedSegment extends RetainedSegment {
  /** The timestamp of the segment's first records, in ms since the Unix epoch. */
  readonly firstTimestampMs: number
  /** A time by which those records were appended. */
  readonly firstAppendedAtMs?: number
  /** The active segment receives appends and is never compacted. */
  readonly isActive: boolean
}

/** The topic's settings and the state of the log. */
export interface CompactionRules {
  readonly cleanedTo: Offset
  /** Records at or above this offset are not compacted: they may be truncated or belong to an open transaction. */
  readonly highWatermark: Offset
  /** Records at or above this offset are compacted only after `maxLagMs`, because an application has yet to read them. */
  readonly heldFrom?: number | undefined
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
  const { cleanedTo, ageOf, minLagMs, maxLagMs, heldFrom = Infinity } = rules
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
    if (minLagMs > 0 && segmentAgeMs(segment, ageOf) < minLagMs) break
    const isPastLag =
      maxLagMs < Infinity && ageOf(`first/${segment.base}`, firstRecordMs(segment)) >= maxLagMs
    if (segment.next > heldFrom && !isPastLag) break
    dirtyBytes += segment.bytes
    upTo = segment.next
    isOverdue ||= isPastLag
  }
  if (upTo <= cleanedTo) return undefined
  const dirtyRatio = dirtyBytes / Math.max(1, cleanBytes + dirtyBytes)
  if (dirtyRatio < rules.minDirtyRatio && !isOverdue) return undefined
  const start = segments[0]?.base ?? cleanedTo
  return { from: offset(Math.max(start, cleanedTo)), upTo, dirtyRatio }
}

/** The earlier of a segment's first timestamp and its first append. It starts the deadlines that delete no last value. */
export function firstRecordMs({
  firstTimestampMs,
  firstAppendedAtMs = Infinity,
}: PlannedSegment): number {
  return Math.min(storedTimeOf(firstTimestampMs), firstAppendedAtMs)
}

/** Merging delays the expiry of a record by at most one such period. */
const periodsPerRetention = 16

/**
 * Groups the adjacent segments below `upTo`, oldest first. Each group is rewritten as one segment. A segment expires by
 * its newest timestamp and its last append, so with a `retentionMs` other than -1, a group has segments of one period. A
 * segment without either then stays alone, because merging would restart its age.
 */
export function groupSegments<S extends Pick<PlannedSegment, 'next' | 'bytes' | 'maxTimestampMs'>>(
  segments: readonly S[],
  limits: {
    readonly upTo: Offset
    readonly segmentBytes: number
    readonly retentionMs?: number
    readonly appendedByMs?: ((next: Offset) => number) | undefined
  },
): readonly (readonly S[])[] {
  const { upTo, segmentBytes, retentionMs = -1, appendedByMs } = limits
  const periodMs = Math.max(1, retentionMs / periodsPerRetention)
  const periodOf = ({ next, maxTimestampMs }: S): number =>
    Math.floor(Math.max(maxTimestampMs, appendedByMs?.(next) ?? -1) / periodMs)
  const groups: S[][] = []
  let bytes = 0
  for (const segment of segments) {
    if (segment.next > upTo) break
    const group = groups.at(-1)
    const period = periodOf(segment)
    const isDated = period >= 0 && period < Infinity
    const expiresAlike = retentionMs < 0 || (isDated && period === periodOf(group?.[0] ?? segment))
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
