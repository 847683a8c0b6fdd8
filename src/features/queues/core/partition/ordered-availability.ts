/**
 * The form of `Availability` for a group that is ordered by key. A record is ready once `KeyOrder` has indexed it and
 * does not block it.
 *
 * Invariant: ready keys take turns. A record gets its turn when it becomes ready or fails, so the next job of a key goes
 * behind every job that is ready by then, whatever their offsets.
 */
import { orderedWaitMsMax } from '../api/share-groups.ts'
import {
  type AvailabilityRules,
  type AvailableCount,
  type Cursor,
  firstUnfinishedFrom,
  isDue,
  type KeyedAvailability,
  type KeySettings,
  scatteredReadSpan,
  type TurnLimit,
} from './availability.ts'
import { KeyOrder, noKey, type ReadKeys } from './key-order.ts'
import { type OpenRanges, sizeOf, type Span } from './open-ranges.ts'

export class OrderedAvailability implements KeyedAvailability {
  readonly waitMsMax = orderedWaitMsMax
  readonly takesFresh = false
  /**
   * The lookahead can be exceeded by this many. The share of blocked records grows with the number read, and each
   * blocked record splits a range.
   */
  readonly keyReadCountMax = 512
  readonly keys: KeyOrder
  readonly settings: KeySettings
  readonly #open: OpenRanges
  readonly #cursor: Cursor
  #turn = 0

  constructor(open: OpenRanges, cursor: Cursor, settings: KeySettings) {
    this.#open = open
    this.#cursor = cursor
    this.settings = settings
    this.keys = new KeyOrder(settings.concurrency)
  }

  get indexedTo(): number {
    return this.keys.indexedTo
  }

  get blockedCount(): number {
    return this.keys.blockedCount
  }

  counter(rules: AvailabilityRules): AvailableCount {
    this.#applyUnblocked()
    if (this.lockRoom(rules) <= 0) return () => 0
    const { indexedTo } = this.keys
    const { turn = Infinity, offset = 0 } = rules.turnLimit ?? {}
    return (range) => {
      const isReady = !range.isBlocked && range.last < indexedTo && isDue(range, rules.nowMs)
      if (!isReady || range.turn > turn) return 0
      return range.turn < turn
        ? sizeOf(range)
        : Math.max(0, Math.min(range.last, offset) + 1 - range.first)
    }
  }

  /** A record in a backoff counts toward the lookahead instead. */
  lockRoom({ openCountMax }: AvailabilityRules): number {
    return openCountMax - this.#open.heldCount
  }

  needsRoom(): boolean {
    return true
  }

  nextTurn(): number {
    return ++this.#turn
  }

  readSpan(from: number, count: number, rules: AvailabilityRules): number {
    const countMax = Math.min(count, this.lockRoom(rules))
    return scatteredReadSpan(this.#open, from, countMax, this.counter(rules))
  }

  /** The limit that admits the `count` records below `end` that have been ready for longest. */
  turnLimit(count: number, end: number, rules: AvailabilityRules): TurnLimit {
    const countOf = this.counter(rules)
    const ready = this.#open.all.filter((range) => range.first < end && countOf(range) > 0)
    let remainingCount = Math.min(count, this.lockRoom(rules))
    for (const range of ready.sort((left, right) => left.turn - right.turn)) {
      if (remainingCount <= sizeOf(range))
        return { turn: range.turn, offset: range.first + remainingCount - 1 }
      remainingCount -= sizeOf(range)
    }
    return { turn: this.#turn, offset: Infinity }
  }

  firstUnindexed(): number {
    return firstUnfinishedFrom(this.#open, this.#cursor, this.keys.indexedTo)
  }

  nextToIndex(end: number, rules: AvailabilityRules): number | undefined {
    const from = this.firstUnindexed()
    return from < end && this.wantsKeys(rules) ? from : undefined
  }

  hashOf(at: number): number | undefined {
    return this.keys.unblockedHashOf(at)
  }

  remove(span: Span): void {
    this.keys.remove(span)
  }

  /** Whether so many indexed records are unfinished that no more keys are read. */
  isLookaheadFull(): boolean {
    return this.#open.countBelow(this.keys.indexedTo) >= this.settings.lookaheadCount
  }

  /** Whether more keys should be read. Only a known key gets a turn, so this does not wait until a fetch needs them. */
  wantsKeys(rules: AvailabilityRules): boolean {
    if (this.keys.isPaused(rules.nowMs) || this.isLookaheadFull()) return false
    const countOf = this.counter(rules)
    return this.#open.all.reduce((sum, range) => sum + countOf(range), 0) < this.lockRoom(rules)
  }

  /** Indexes keys that were read from `firstUnindexed`. Ignores them if they were read for earlier settings. */
  index({ first, last, offsets, hashes }: ReadKeys, nowMs: number): void {
    const from = this.firstUnindexed()
    if (first > from || last < from) return
    this.#applyUnblocked()
    this.#cursor.advanceTo(last + 1)
    const turn = this.nextTurn()
    this.#open.update({ first: from, last }, (range) => {
      range.isBlocked = false
      range.turn = turn
      return true
    })
    const { all } = this.#open
    const blocked: number[] = []
    let index = this.#open.indexOf(from)
    for (const [position, at] of offsets.entries()) {
      while ((all[index]?.last ?? Infinity) < at) index += 1
      const isOpen = at >= from && (all[index]?.first ?? Infinity) <= at
      const hash = hashes[position] ?? noKey
      if (isOpen && hash !== noKey && this.keys.add(at, hash)) blocked.push(at)
    }
    this.keys.completeRead(last + 1, nowMs)
    this.#open.setBlocked(blocked, true)
  }

  /** Withholds ready records while another priority level uses their keys, or ends that. They keep their turns. */
  setWithheld(offsets: readonly number[], isWithheld: boolean): void {
    this.#applyUnblocked()
    const ready = offsets.filter((at) => this.keys.unblockedHashOf(at) !== undefined)
    this.#open.setBlocked(Float64Array.from(ready).sort(), isWithheld)
  }

  /** This is deferred until the ranges are read, because it is a pass over them and one request may finish thousands. */
  #applyUnblocked(): void {
    const unblocked = this.keys.takeUnblocked()
    if (unblocked !== undefined) this.#open.setBlocked(unblocked, false, this.nextTurn())
  }
}
