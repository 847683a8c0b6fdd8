/** What a size limit means for the unfinished jobs of a share-partition. */
import { type OffsetRange } from '../../api/count-records.ts'
import { type ShareBacklog } from '../../api/share-groups.ts'
import { type RetainedSegment } from '../retention-plan.ts'
import { decodeShare, initialShare } from './saved-share.ts'

/** The part of `retention.bytes` from which a backlog is reported. */
const warningRatio = 0.5

/** Whether the records from `start` on take so much of the limit that it may soon delete the first of them. */
export function isNearSizeLimit(
  segments: readonly RetainedSegment[],
  start: number,
  retentionBytes: number,
): boolean {
  let total = 0
  for (const { base, next, bytes } of segments)
    if (next > Math.max(base, start))
      total += (bytes * (next - Math.max(base, start))) / (next - base)
  return retentionBytes >= 0 && total > warningRatio * retentionBytes
}

/** The unfinished offsets from `start` up to `end`. */
export function unfinishedBetween(
  { state, startOffset }: ShareBacklog,
  start: number,
  end: number,
): readonly OffsetRange[] {
  const saved = state === undefined ? initialShare(startOffset) : decodeShare(state)
  return [...saved.open, { first: saved.endOffset, last: Infinity }]
    .map(({ first, last }) => ({ from: Math.max(first, start), to: Math.min(last + 1, end) }))
    .filter(({ from, to }) => from < to)
}
