/**
 * When the records of a log were appended. A batch has only its producer's timestamps, which may be years old, so each
 * replica keeps a sparse index from offsets to times. Every time is an upper bound: a lost entry delays a deletion, and
 * never causes one.
 */
import { offset, type Offset } from '../../../base/id.ts'

/** The records from the previous entry up to `next` were appended by `atMs`, in ms since the Unix epoch. */
export interface AppendTime {
  readonly next: Offset
  readonly atMs: number
}

interface OffsetSpan {
  readonly base: Offset
  readonly next: Offset
}

/** Appends within one such interval share an entry. */
export const appendTimeResolutionMs = 1000

export class AppendTimes {
  /** In offset order. Read them through `entries`, because the last one may be out of date. */
  #entries: AppendTime[] = []
  /** The last entry, which almost every append extends. Replacing it each time would leave garbage that lives long. */
  #lastFrom = 0
  #end = offset(0)
  #lastAtMs = NaN

  constructor(entries: readonly AppendTime[] = []) {
    this.#replace([...entries])
  }

  get size(): number {
    return this.#entries.length
  }

  entries(): readonly AppendTime[] {
    const last = this.#entries.at(-1)
    if (last !== undefined && last.next !== this.#end)
      this.#entries[this.#entries.length - 1] = { next: this.#end, atMs: this.#lastAtMs }
    return this.#entries
  }

  /** Records at or above this offset have no time yet. */
  end(): number {
    return this.#end
  }

  /** Dates the records from `end()` up to `next`. */
  add(next: Offset, atMs: number): void {
    if (next <= this.#end) return
    if (intervalOf(this.#lastAtMs) === intervalOf(atMs)) {
      this.#lastAtMs = Math.max(atMs, this.#lastAtMs)
    } else {
      this.entries()
      this.#entries.push({ next, atMs })
      this.#lastFrom = this.#end
      this.#lastAtMs = atMs
    }
    this.#end = next
  }

  /** Forgets the records at or above `end`. */
  truncateTo(end: Offset): void {
    if (this.end() <= end) return
    const index = this.#indexReaching(end)
    const kept = this.entries().slice(0, index + 1)
    this.#replace(kept.map((entry) => (entry.next > end ? { next: end, atMs: entry.atMs } : entry)))
  }

  /** A time by which the records below `next` were appended. Infinity if it is unknown. */
  appendedByMs(next: number): number {
    if (next > this.#lastFrom && next <= this.#end) return this.#lastAtMs
    return this.entries()[this.#indexReaching(next)]?.atMs ?? Infinity
  }

  /** The entries of the records from `base` up to `next`, of which the last ends at `next` at the latest. */
  slice({ base, next }: OffsetSpan): readonly AppendTime[] {
    return this.entries()
      .slice(this.#indexReaching(base + 1), this.#indexReaching(next) + 1)
      .map((entry) => (entry.next > next ? { next, atMs: entry.atMs } : entry))
  }

  /** The entries that date the first or last record of a segment, and the latest `recentCount`. */
  thinned(segments: readonly OffsetSpan[], recentCount: number): readonly AppendTime[] {
    const needed = new Set<number>()
    for (const { base, next } of segments)
      needed.add(this.#indexReaching(base + 1)).add(this.#indexReaching(next))
    const recentFrom = this.#entries.length - recentCount
    const start = segments[0]?.base ?? Infinity
    return this.entries().filter(
      ({ next }, index) => next > start && (index >= recentFrom || needed.has(index)),
    )
  }

  #replace(entries: AppendTime[]): void {
    this.#entries = entries
    this.#lastFrom = entries.at(-2)?.next ?? 0
    this.#end = entries.at(-1)?.next ?? offset(0)
    this.#lastAtMs = entries.at(-1)?.atMs ?? NaN
  }

  /** The index of the first entry that ends at or above `next`. */
  #indexReaching(next: number): number {
    const entries = this.entries()
    let [low, high] = [0, entries.length]
    while (low < high) {
      const middle = (low + high) >>> 1
      if ((entries[middle]?.next ?? 0) < next) low = middle + 1
      else high = middle
    }
    return low
  }
}

/**
 * Dates the segments of a release that stored no append times by their timestamps, so that they expire as that release
 * would have expired them. It stops at a timestamp in the future, which says nothing about the append.
 */
export function timesByTimestamps(
  segments: readonly (OffsetSpan & {
    readonly firstTimestampMs: number
    readonly maxTimestampMs: number
  })[],
  wallMs: number,
): readonly AppendTime[] {
  const future = segments.findIndex(({ maxTimestampMs }) => maxTimestampMs > wallMs)
  return segments
    .slice(0, future < 0 ? undefined : future)
    .flatMap(({ base, next, firstTimestampMs, maxTimestampMs }) => [
      ...(base + 1 < next ? [{ next: offset(base + 1), atMs: firstTimestampMs }] : []),
      { next, atMs: maxTimestampMs },
    ])
    .filter(({ atMs }) => atMs >= 0)
}

function intervalOf(ms: number): number {
  return Math.floor(ms / appendTimeResolutionMs)
}
