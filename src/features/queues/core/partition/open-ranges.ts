/**
 * The unfinished offsets of a share-partition, as ascending, disjoint ranges whose offsets share one state.
 * `SharePartition` decides what happens to them. It changes a range only inside `update` or `updateAll`, which keep the
 * counts correct.
 */
import { assert } from '../../../../base/assert.ts'
import { type Phase } from './saved-share.ts'

/** The member that holds a lock, as described by one of its requests. */
export interface Holder {
  readonly memberId: string
  /** Whether the member is an SDK worker. See `worker` in `features/queues/core/api/share-groups.ts`. */
  readonly isWorker: boolean
  readonly lockMs: number
  /** Identifies the connection of the request, or 0 if there is none. */
  readonly connectionId: number
  /** See `worker.epoch` in `features/queues/core/api/share-groups.ts`. Absent is 0. */
  readonly epoch?: number
}

/** The offsets from `first` to `last`, inclusive. */
export interface Span {
  readonly first: number
  readonly last: number
}

export interface InFlightRange {
  first: number
  last: number
  deliveryCount: number
  phase: Phase
  holder: Holder | undefined
  /** When the lock expires or, for a free range, when its redelivery delay ends. */
  untilMs: number
  /** It waits for its key. */
  isBlocked: boolean
  /** With order per key: the range's place in line. It increases with the time at which ranges became ready. */
  turn: number
  /** See `SavedRange`. */
  isDiscarded: boolean
  isUnstarted: boolean
  /** The last counted delivery ended with an expired lock. It is not saved, so a new leader does not know it. */
  followsLostLock: boolean
  /** A handler has chosen its delay without using an attempt, so the delay is saved although no delivery counts. */
  isPostponed: boolean
}

/** A range of records that were never delivered. */
export function undeliveredRange(first: number, last: number): InFlightRange {
  return {
    first,
    last,
    deliveryCount: 0,
    phase: 'free',
    holder: undefined,
    untilMs: -Infinity,
    isBlocked: false,
    turn: 0,
    isDiscarded: false,
    isUnstarted: false,
    followsLostLock: false,
    isPostponed: false,
  }
}

/** Copies a part of a range. A literal is several times as fast as a spread. */
function partOf(range: InFlightRange, first: number, last: number): InFlightRange {
  const { deliveryCount, phase, holder, untilMs, isBlocked, turn, isDiscarded, isUnstarted } = range
  return {
    first,
    last,
    deliveryCount,
    phase,
    holder,
    untilMs,
    isBlocked,
    turn,
    isDiscarded,
    isUnstarted,
    followsLostLock: range.followsLostLock,
    isPostponed: range.isPostponed,
  }
}

export class OpenRanges {
  /** The number of offsets. Only this class changes the three counts. */
  count = 0
  heldCount = 0
  /** Offsets that were never delivered, or only returned. */
  undeliveredCount = 0
  /** Offsets that wait to be dead-lettered. */
  #archivedCount = 0
  /**
   * A removed range stays here as an empty one until the ranges are read, because one request may acknowledge thousands
   * of ranges, and each removal would move all later ones.
   */
  readonly #ranges: InFlightRange[] = []
  #hasEmpty = false
  /** The result of the last search. The next one is usually for a slightly higher offset. */
  #hint = 0
  readonly #onClosed: (range: Span) => void

  /** `onClosed` is called for each range that an update removes. */
  constructor(onClosed: (range: Span) => void) {
    this.#onClosed = onClosed
  }

  get all(): readonly Readonly<InFlightRange>[] {
    this.#compact()
    return this.#ranges
  }

  /** Adds offsets after all others, and takes ownership of `fresh`. Equal neighbors merge, even across batches. */
  append(fresh: InFlightRange): void {
    this.#compact()
    const before = this.#ranges.at(-1)
    if (before !== undefined && isContinuedBy(before, fresh)) before.last = fresh.last
    else this.#ranges.push(fresh)
    this.#tally(fresh, 1)
  }

  /** Calls `retain` for each range within `span`, and removes those for which it returns false. */
  update(span: Span, retain: (inFlight: InFlightRange) => boolean): void {
    const from = this.#split(span.first)
    const isOneRange = this.#ranges[from]?.last === span.last
    const to = isOneRange ? from + 1 : this.#split(span.last + 1)
    this.#updateSlice(from, to, retain)
  }

  /** Like `update`, for all ranges. */
  updateAll(retain: (inFlight: InFlightRange) => boolean): void {
    this.#updateSlice(0, this.#ranges.length, retain)
  }

  /**
   * Sets `isBlocked` and any `turn` of those of the ascending `offsets` that are open. It is one pass, because a queue
   * that is ordered by key has thousands of ranges, and a split for each offset would move them all.
   */
  setBlocked(offsets: ArrayLike<number>, isBlocked: boolean, turn?: number): void {
    const from = this.indexOf(offsets[0] ?? Infinity)
    let at = 0
    for (const rest of this.#ranges.splice(from)) {
      while ((offsets[at] ?? Infinity) < rest.first) at += 1
      for (
        let first = offsets[at] ?? Infinity;
        first <= rest.last;
        first = offsets[at] ?? Infinity
      ) {
        let last = first
        while (offsets[++at] === last + 1 && last < rest.last) last += 1
        if (first > rest.first) this.#ranges.push(partOf(rest, rest.first, first - 1))
        const part = last === rest.last ? rest : partOf(rest, first, last)
        part.first = first
        part.isBlocked = isBlocked
        part.turn = turn ?? part.turn
        if (part === rest) break
        this.#ranges.push(part)
        rest.first = last + 1
      }
      this.#ranges.push(rest)
    }
  }

  /** Blocks the offsets of a span. Equal neighbors merge, so that a backlog is one range however it was read. */
  block(span: Span): void {
    this.update(span, (range) => (range.isBlocked = true))
    const from = Math.max(0, this.indexOf(span.first) - 1)
    const ranges = this.#ranges
    for (const range of ranges.splice(from)) {
      const before = ranges.at(-1)
      const isMerged =
        range.last <= span.last && before !== undefined && isContinuedBy(before, range)
      if (isMerged) before.last = range.last
      else ranges.push(range)
    }
  }

  /** The range of an unfinished record. */
  find(at: number): Readonly<InFlightRange> | undefined {
    const range = this.all[this.indexOf(at)]
    return range !== undefined && range.first <= at ? range : undefined
  }

  /** Whether a member holds the record. */
  isHeld(at: number): boolean {
    return this.find(at)?.phase === 'held'
  }

  /** Makes sure that no range crosses `at`. */
  splitAt(at: number): void {
    this.#split(at)
  }

  /** The index in `all` of the first range that ends at or after `at`. */
  indexOf(at: number): number {
    this.#compact()
    return this.#search(at)
  }

  /** Returns the index of the first range at or after `at`. */
  #split(at: number): number {
    const index = this.#search(at)
    const inFlight = this.#ranges[index]
    if (inFlight === undefined || inFlight.first >= at) return index
    this.#ranges.splice(index + 1, 0, partOf(inFlight, at, inFlight.last))
    inFlight.last = at - 1
    return index + 1
  }

  #search(at: number): number {
    const ranges = this.#ranges
    let low = 0
    let high = ranges.length
    const hint = this.#hint
    if (hint > 0 && hint <= high && (ranges[hint - 1]?.last ?? at) < at) low = hint
    // Galloping finds a near range in a few steps, and a far one in twice those of a binary search.
    for (let step = 1; low + step <= high; step *= 2) {
      if ((ranges[low + step - 1]?.last ?? at) >= at) high = low + step - 1
      else low += step
    }
    while (low < high) {
      const middle = (low + high) >>> 1
      if ((ranges[middle]?.last ?? at) < at) low = middle + 1
      else high = middle
    }
    this.#hint = low
    return low
  }

  /** Returns copies of the parts of the ranges that lie within a span. */
  within({ first, last }: Span): readonly InFlightRange[] {
    return this.#ranges
      .slice(this.#search(first), this.#search(last) + 1)
      .filter((one) => one.first <= last && one.first <= one.last)
      .map((one) => partOf(one, Math.max(first, one.first), Math.min(last, one.last)))
  }

  /** The number of open offsets below `end`. */
  countBelow(end: number): number {
    let { count } = this
    for (const { first, last } of this.all.slice(this.indexOf(end)))
      count -= last + 1 - Math.max(first, end)
    return count
  }

  /** When the next lock expires or pending redelivery delay ends, or Infinity if there is neither. */
  nextDeadlineMs(nowMs: number): number {
    let atMs = Infinity
    for (const { holder, untilMs } of this.all)
      if (untilMs < atMs && (holder !== undefined || untilMs > nowMs)) atMs = untilMs
    return atMs
  }

  /** The first range that is waiting to be dead-lettered. */
  firstArchived(): Readonly<InFlightRange> | undefined {
    if (this.#archivedCount === 0) return undefined
    return this.all.find(({ phase }) => phase !== 'free' && phase !== 'held')
  }

  /** Runs once per save, which visits every range anyway. `decodeShare` rejects a stored state that would fail here. */
  assertInvariants(cursor: number): void {
    let [next, count] = [0, 0]
    for (const inFlight of this.all) {
      assert(
        next <= inFlight.first && inFlight.first <= inFlight.last,
        'open offsets overlap or are out of order',
      )
      assert(
        (inFlight.phase === 'held') === (inFlight.holder !== undefined),
        'an offset has a holder without being held, or the reverse',
      )
      assert(
        inFlight.phase === 'held'
          ? inFlight.deliveryCount > 0
          : !inFlight.isDiscarded && !inFlight.isUnstarted,
        'a held offset has no delivery counted, or a mark of a lock has outlived it',
      )
      next = inFlight.last + 1
      count += sizeOf(inFlight)
    }
    assert(next <= cursor, 'an open offset is beyond the cursor')
    assert(count === this.count, 'the count of open offsets is wrong')
  }

  #updateSlice(from: number, to: number, retain: (inFlight: InFlightRange) => boolean): void {
    for (let index = from; index < to; index++) {
      const inFlight = this.#ranges[index]
      if (inFlight === undefined || inFlight.last < inFlight.first) continue
      this.#tally(inFlight, -1)
      if (retain(inFlight)) {
        this.#tally(inFlight, 1)
        continue
      }
      this.#onClosed(inFlight)
      inFlight.last = inFlight.first - 1
      this.#hasEmpty = true
    }
  }

  #compact(): void {
    if (!this.#hasEmpty) return
    this.#hasEmpty = false
    let count = 0
    for (const range of this.#ranges) if (range.first <= range.last) this.#ranges[count++] = range
    this.#ranges.length = count
  }

  #tally(inFlight: InFlightRange, sign: 1 | -1): void {
    const count = sign * sizeOf(inFlight)
    this.count += count
    if (inFlight.phase === 'held') this.heldCount += count
    else if (inFlight.phase !== 'free') this.#archivedCount += count
    if (inFlight.deliveryCount === 0) this.undeliveredCount += count
  }
}

function isContinuedBy(before: InFlightRange, after: InFlightRange): boolean {
  return (
    before.last + 1 === after.first &&
    before.holder === after.holder &&
    before.untilMs === after.untilMs &&
    before.deliveryCount === after.deliveryCount &&
    before.phase === after.phase &&
    before.isBlocked === after.isBlocked &&
    before.followsLostLock === after.followsLostLock &&
    before.isDiscarded === after.isDiscarded &&
    before.isUnstarted === after.isUnstarted
  )
}

/** Whether a request is from the holder of a lock. One from an earlier epoch is about an earlier delivery. */
export function isHeldBy({ holder }: Readonly<InFlightRange>, sender: Holder): boolean {
  return holder?.memberId === sender.memberId && (holder.epoch ?? 0) <= (sender.epoch ?? 0)
}

export function sizeOf({ first, last }: Span): number {
  return last - first + 1
}
