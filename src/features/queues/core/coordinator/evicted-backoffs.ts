/**
 * A job in a long backoff has left its partition, so only its status says that it is unfinished. When that status must
 * go, the job's window keeps its offset instead. A later status of the job takes precedence.
 */
import {
  emptyStatus,
  type JobSpan,
  type JobStatus,
  type JobWindow,
  statusRetentionMs,
} from './job-records.ts'

/**
 * The ranges of one `__share_group_state` partition, of which one group may take half. Every change of a window writes
 * all of its own. No range is dropped: at the limit, workers start no more long backoffs, and statuses in one stay.
 */
export const backoffRangesMax = 200_000

export function isInBackoff({ outcome, retryAtMs }: JobStatus): boolean {
  return outcome === 'unfinished' && retryAtMs > 0
}

/** What the window still knows about a job whose status was evicted in a backoff. */
export function evictedStatusOf(window: JobWindow | undefined, at: number): JobStatus | undefined {
  if (window?.backoffs === undefined || rangeWith(window.backoffs.ranges, at) === undefined)
    return undefined
  const retryAtMs = window.backoffs.lastDueAtMs
  const times = { retryAtMs, expiresAtMs: retryAtMs + statusRetentionMs }
  return { ...emptyStatus, ...times, generation: window.generation, attempts: 1, isEvicted: true }
}

/**
 * The window after some of its statuses are deleted. `dueAtMs` is set for the jobs in a backoff.
 */
export function withoutStatuses(
  { backoffs, ...window }: JobWindow,
  deleted: readonly { readonly offset: number; readonly dueAtMs: number | undefined }[],
): JobWindow {
  const before = backoffs?.ranges ?? []
  const all = [
    ...rangesWithout(
      before,
      deleted.map(({ offset }) => offset),
    ),
  ]
  let { knownFrom } = window
  let lastDueAtMs = backoffs?.lastDueAtMs ?? 0
  for (const { offset, dueAtMs } of deleted) {
    knownFrom = Math.max(knownFrom, offset + 1)
    lastDueAtMs = Math.max(lastDueAtMs, dueAtMs ?? 0)
    if (dueAtMs !== undefined) all.push({ first: offset, last: offset })
  }
  const ranges: JobSpan[] = []
  for (const range of all.sort((left, right) => left.first - right.first)) {
    const previous = ranges.at(-1)
    if (previous?.last === range.first - 1)
      ranges[ranges.length - 1] = { first: previous.first, last: range.last }
    else ranges.push(range)
  }
  return { ...window, knownFrom, ...(ranges.length > 0 && { backoffs: { ranges, lastDueAtMs } }) }
}

/** `ranges` must be in ascending order, here and below. */
export function* rangesWithout(
  ranges: readonly JobSpan[],
  offsets: readonly number[],
): Generator<JobSpan> {
  const holes = offsets.toSorted((left, right) => right - left)
  for (const range of ranges) {
    let { first } = range
    for (let hole; (hole = holes.at(-1) ?? Infinity) <= range.last; holes.pop()) {
      if (first < hole) yield { first, last: hole - 1 }
      first = Math.max(first, hole + 1)
    }
    if (first <= range.last) yield { first, last: range.last }
  }
}

/** The parts of the ranges from `from` up to `end`. */
export function rangesWithin(
  ranges: readonly JobSpan[],
  from: number,
  end = Infinity,
): readonly JobSpan[] {
  return ranges
    .map(({ first, last }) => ({ first: Math.max(first, from), last: Math.min(last, end - 1) }))
    .filter(({ first, last }) => first <= last)
}

export function rangeWith<R extends JobSpan>(ranges: readonly R[], at: number): R | undefined {
  let [low, high] = [0, ranges.length]
  while (low < high) {
    const middle = (low + high) >>> 1
    if ((ranges[middle]?.last ?? Infinity) < at) low = middle + 1
    else high = middle
  }
  const range = ranges[low]
  return range !== undefined && range.first <= at ? range : undefined
}
