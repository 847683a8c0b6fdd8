/**
 * Derives which jobs a purge has discarded, from the delivery states before and after it. A purge can cover millions of
 * jobs, so their window stores ranges instead of a status for each.
 */
import { type SavedShare } from '../partition/saved-share.ts'
import { type JobWindow, type JobSpan } from './job-records.ts'

/** Every change of a window writes all its ranges. The jobs of earlier ranges become unknown. */
const rangesMax = 1000

interface Purge {
  readonly before: SavedShare
  readonly after: SavedShare
  /** The purge covers the offsets below this one. */
  readonly end: number
}

/** Adds the ranges of a purge to those of the window before it. */
export function purgedRanges(
  { purged = [], purgedEnd }: JobWindow,
  { before, after, end }: Purge,
): readonly JobSpan[] {
  const discarded = [
    ...before.open.filter(({ phase }) => phase === 'free'),
    // Any other job that was running may have completed in the same save.
    ...after.open.filter(({ isDiscarded }) => isDiscarded === true),
    { first: before.endOffset, last: Infinity },
  ].sort((left, right) => left.first - right.first)
  const ranges = [...purged]
  for (const range of discarded) {
    const [first, last] = [Math.max(range.first, purgedEnd), Math.min(range.last, end - 1)]
    if (first > last) continue
    const previous = ranges.at(-1)
    if (previous === undefined || previous.last + 1 < first) ranges.push({ first, last })
    else ranges[ranges.length - 1] = { ...previous, last: Math.max(previous.last, last) }
  }
  return ranges.slice(-rangesMax)
}
