/**
 * The form of `Availability` for a group with limits per key. The leader reads keys to the end of the log, and lets them
 * take turns, however many records one of them has. Every record is blocked until a fetch needs it and its key is next.
 * The share coordinator enforces the limits (`key-arbiter.ts`), so this class only avoids requests that it would deny.
 *
 * Invariant: an unfinished record below `indexedTo` is taken, or is in its key's backlog.
 */
import { orderedWaitMsMax, releaseWaitMsMax } from '../api/share-groups.ts'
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
import { type KeyBacklog, KeyBacklogs } from './key-backlogs.ts'
import { noKey, type ReadKeys } from './key-order.ts'
import { type InFlightRange, type OpenRanges, sizeOf, type Span } from './open-ranges.ts'

/** A record that has left its key's backlog. An `active` one is offered to fetches, or is held. */
interface Taken {
  readonly key: Key
  state: 'active' | 'withheld' | 'backoff' | 'due'
}

interface Key extends KeyBacklog, Record<Taken['state'], number> {
  /** The records whose backoff has ended. They go before the backlog. */
  readonly retries: number[]
}

/** Jobs that finish between those of a backlog split its range, and every save lists all ranges. */
export const fairRangeCountMax = 100_000
/** A key with this many jobs in a backoff starts no new ones, so that its failures do not use up the ranges. */
export const keyBackoffCountMax = 1000

export class FairAvailability implements KeyedAvailability {
  readonly waitMsMax: number
  readonly takesFresh = false
  readonly keyReadCountMax = 8192
  readonly settings: KeySettings
  indexedTo = 0
  readonly #open: OpenRanges
  readonly #cursor: Cursor
  /** By hash. A key is forgotten with its last unfinished record. */
  readonly #keys = new Map<number, Key>()
  readonly #backlogs = new KeyBacklogs<Key>()
  /** By offset. */
  readonly #taken = new Map<number, Taken>()
  /** The keys that could start a record. */
  readonly #ready = new Set<Key>()
  /** The keys that have yet to take their turn in this round, the next one last. */
  #round: Key[] = []
  /** When each backoff ends, by offset. */
  readonly #backoffs = new Map<number, number>()
  #nextDueMs = Infinity
  readonly #unlocked: (Span & { readonly untilMs: number })[] = []
  /** New keys and the spans of known ones are read in turn. */
  #hasReadAhead = false

  constructor(open: OpenRanges, cursor: Cursor, settings: KeySettings) {
    this.#open = open
    this.#cursor = cursor
    this.settings = settings
    this.waitMsMax = settings.isOrdered ? orderedWaitMsMax : releaseWaitMsMax
  }

  get blockedCount(): number {
    return this.#open.undeliveredCount
  }

  /** The number of keys in memory. */
  get keyCount(): number {
    return this.#keys.size
  }

  counter(rules: AvailabilityRules): AvailableCount {
    this.#applyBackoffs(rules.nowMs)
    if (this.lockRoom(rules) <= 0) return () => 0
    const { indexedTo } = this
    return (range) =>
      !range.isBlocked && range.last < indexedTo && isDue(range, rules.nowMs) ? sizeOf(range) : 0
  }

  lockRoom({ openCountMax }: AvailabilityRules): number {
    return openCountMax - this.#open.heldCount
  }

  needsRoom(): boolean {
    return true
  }

  nextTurn(): number {
    return 0
  }

  readSpan(from: number, count: number, rules: AvailabilityRules): number {
    const countMax = Math.min(count, this.lockRoom(rules))
    return scatteredReadSpan(this.#open, from, countMax, this.counter(rules))
  }

  reserveCount(countMax: number, rules: AvailabilityRules): number {
    this.#applyBackoffs(rules.nowMs)
    const wantedCount = Math.min(countMax, this.lockRoom(rules))
    let count = 0
    for (const key of this.#ready) if ((count += this.#startableCount(key)) >= wantedCount) break
    return Math.max(0, Math.min(count, wantedCount))
  }

  /** Unblocks the records of the keys that are next, until `count` are available. */
  turnLimit(count: number, _end: number, rules: AvailabilityRules): TurnLimit {
    const countOf = this.counter(rules)
    let remainingCount = Math.min(count, this.lockRoom(rules))
    for (const range of this.#open.all) remainingCount -= countOf(range)
    const offered: number[] = []
    while (remainingCount > offered.length && this.#ready.size > 0) {
      // A round goes by offset, so that one read finds the records of many keys.
      if (this.#round.length === 0)
        this.#round = [...this.#ready].sort((left, right) => headOf(right) - headOf(left))
      const key = this.#round.pop()
      const share = Math.ceil((remainingCount - offered.length) / (this.#round.length + 1))
      if (key !== undefined && this.#ready.has(key)) this.#offer(key, share, offered)
    }
    if (this.#ready.size === 0) this.#round = []
    if (offered.length > 0) this.#open.setBlocked(Float64Array.from(offered).sort(), false)
    return { turn: Infinity, offset: Infinity }
  }

  firstUnindexed(): number {
    return firstUnfinishedFrom(this.#open, this.#cursor, this.indexedTo)
  }

  isLookaheadFull(): boolean {
    return this.#keys.size >= this.settings.lookaheadCount || this.#hasTooManyRanges()
  }

  nextToIndex(end: number): number | undefined {
    const ahead = this.firstUnindexed()
    const mayReadAhead = ahead < end && !this.isLookaheadFull()
    if (mayReadAhead && !this.#hasReadAhead) return ahead
    const behind = this.#nextUnread()
    return behind !== undefined && behind < end ? behind : mayReadAhead ? ahead : undefined
  }

  /** Ignores keys that were read for earlier settings. */
  index(read: ReadKeys, nowMs: number): void {
    const { first, last } = read
    if (last < first || first > this.firstUnindexed()) return
    this.#applyBackoffs(nowMs)
    this.#hasReadAhead = first >= this.indexedTo
    if (last >= this.indexedTo) {
      this.#cursor.advanceTo(last + 1)
      this.#open.block({ first: this.indexedTo, last })
    }
    const { gaps, active, seen } = this.#addRecords(read, nowMs)
    this.indexedTo = Math.max(this.indexedTo, last + 1)
    if (active.length > 0) this.#open.setBlocked(active, false)
    for (const gap of gaps)
      this.#open.update(gap, (range) => {
        range.isBlocked = false
        return range.phase === 'held'
      })
    const passed = this.#backlogs.completeRead(first, last, () => this.#keys.values())
    for (const key of [...seen, ...passed]) this.#review(key)
  }

  hashOf(at: number): number | undefined {
    const hash = this.#taken.get(at)?.key.hash
    return hash === noKey ? undefined : hash
  }

  /** A key offers no further records while the share coordinator withholds one. */
  setWithheld(offsets: readonly number[], isWithheld: boolean): void {
    const changed = offsets.filter((at) => {
      const taken = this.#taken.get(at)
      if (taken?.state !== (isWithheld ? 'active' : 'withheld')) return false
      this.#move(taken, isWithheld ? 'withheld' : 'active')
      return true
    })
    if (changed.length > 0) this.#open.setBlocked(Float64Array.from(changed).sort(), isWithheld)
  }

  onUnlocked({ first, last, untilMs }: Readonly<InFlightRange>): void {
    if (!this.settings.isOrdered) this.#unlocked.push({ first, last, untilMs })
  }

  /** Records that are still in a backlog are dropped when their turn comes. */
  remove(span: Span): void {
    const { first, last } = span
    if (sizeOf(span) <= this.#taken.size) for (let at = first; at <= last; at++) this.#remove(at)
    else for (const at of this.#taken.keys()) if (first <= at && at <= last) this.#remove(at)
  }

  #remove(at: number): void {
    const taken = this.#taken.get(at)
    if (taken === undefined) return
    const { key, state } = taken
    this.#taken.delete(at)
    if (state === 'backoff') this.#backoffs.delete(at)
    if (state === 'due') key.retries.splice(key.retries.indexOf(at), 1)
    key[state] -= 1
    this.#review(key)
  }

  /**
   * Sorts the unfinished records of a read into their keys. `gaps` are the offsets without a record. One that follows an
   * unread record is left for the next read of that record, or the markers of a backlog would split its range.
   */
  #addRecords(
    { first, last, offsets, hashes }: ReadKeys,
    nowMs: number,
  ): { readonly gaps: Span[]; readonly active: number[]; readonly seen: Set<Key> } {
    const found = { gaps: [] as Span[], active: [] as number[], seen: new Set<Key>() }
    const { all } = this.#open
    let [index, next] = [this.#open.indexOf(first), first]
    let unread: Key | undefined
    for (let position = 0; position <= offsets.length; position++) {
      const at = offsets[position] ?? last + 1
      if (next < at && unread !== undefined) this.#backlogs.leaveUnread(unread, at - 1)
      else if (next < at) found.gaps.push({ first: next, last: at - 1 })
      next = at + 1
      unread = undefined
      while ((all[index]?.last ?? Infinity) < at) index += 1
      const range = all[index]
      if (at > last || range === undefined || range.first > at || this.#taken.has(at)) continue
      const key = this.#keyOf(hashes[position] ?? noKey)
      found.seen.add(key)
      const isNew = at >= this.indexedTo
      const isNext = key.unread === undefined ? isNew : this.#backlogs.continuesAt(key, first, at)
      if (isNew && !isDue(range, nowMs) && this.#adopt(key, at, range)) found.active.push(at)
      if (this.#taken.has(at) || (isNext && this.#backlogs.add(key, at))) continue
      if (!isNew && at < (key.unread?.first ?? Infinity)) continue
      this.#backlogs.leaveUnread(key, at)
      unread = key
    }
    return found
  }

  /** Takes a record that was delivered before its key was read, unless its order forbids. Returns whether it is active. */
  #adopt(key: Key, at: number, { phase, untilMs }: Readonly<InFlightRange>): boolean {
    const { isOrdered, concurrency } = this.settings
    const isFirst = key.waiting.length === 0 && key.unread === undefined && key.active < concurrency
    if (isOrdered && !isFirst && key.hash !== noKey) return false
    const taken = this.#take(key, at)
    if (isOrdered || phase !== 'free') return true
    this.#startBackoff(taken, at, untilMs)
    return false
  }

  #offer(key: Key, countMax: number, offered: number[]): void {
    const count = Math.min(countMax, this.#startableCount(key))
    const retries = key.retries.splice(0, count)
    for (const at of retries) {
      const taken = this.#taken.get(at)
      if (taken !== undefined) this.#move(taken, 'active')
      offered.push(at)
    }
    for (const at of this.#backlogs.take(key, count - retries.length)) {
      if (this.#open.find(at) === undefined) continue
      this.#take(key, at)
      offered.push(at)
    }
    this.#review(key)
  }

  #startableCount(key: Key): number {
    const { concurrency, rate } = this.settings
    if (key.withheld > 0) return 0
    const count = key.retries.length + (key.backoff < keyBackoffCountMax ? key.waiting.length : 0)
    if (key.hash === noKey) return count
    const room = concurrency === 0 ? Infinity : concurrency - key.active
    return Math.max(0, Math.min(count, room, rate?.max ?? Infinity))
  }

  /** Without order, a record in a backoff leaves its place to the next one of its key. */
  #applyBackoffs(nowMs: number): void {
    if (this.#unlocked.length > 0) this.#applyUnlocked(nowMs)
    if (nowMs < this.#nextDueMs) return
    this.#nextDueMs = Infinity
    for (const [at, untilMs] of this.#backoffs) {
      const taken = untilMs <= nowMs ? this.#taken.get(at) : undefined
      if (taken === undefined) {
        this.#nextDueMs = Math.min(this.#nextDueMs, untilMs)
        continue
      }
      this.#backoffs.delete(at)
      taken.key.retries.push(at)
      this.#move(taken, 'due')
    }
  }

  #applyUnlocked(nowMs: number): void {
    const blocked: number[] = []
    for (const { first, last, untilMs } of this.#unlocked.splice(0))
      for (let at = first; at <= last; at++) {
        const taken = this.#taken.get(at)
        const startsBackoff = taken?.state === 'active' && untilMs > nowMs
        if (startsBackoff) blocked.push(at)
        if (startsBackoff || taken?.state === 'backoff') this.#startBackoff(taken, at, untilMs)
      }
    if (blocked.length > 0) this.#open.setBlocked(Float64Array.from(blocked).sort(), true)
  }

  #startBackoff(taken: Taken, at: number, untilMs: number): void {
    this.#backoffs.set(at, untilMs)
    this.#nextDueMs = Math.min(this.#nextDueMs, untilMs)
    this.#move(taken, 'backoff')
  }

  #nextUnread(): number | undefined {
    const at = this.#backlogs.nextToRead(this.#hasTooManyRanges())
    if (at === undefined || this.#open.find(at) !== undefined) return at
    const from = (first: number): number => firstUnfinishedFrom(this.#open, this.#cursor, first)
    for (const key of this.#backlogs.skipFinished(from)) this.#review(key)
    return this.#backlogs.nextToRead(this.#hasTooManyRanges())
  }

  #hasTooManyRanges(): boolean {
    return this.#open.all.length >= fairRangeCountMax
  }

  #keyOf(hash: number): Key {
    const known = this.#keys.get(hash)
    if (known !== undefined) return known
    const key: Key = {
      hash,
      waiting: [],
      unread: undefined,
      retries: [],
      active: 0,
      withheld: 0,
      backoff: 0,
      due: 0,
    }
    this.#keys.set(hash, key)
    return key
  }

  #take(key: Key, at: number): Taken {
    const taken: Taken = { key, state: 'active' }
    this.#taken.set(at, taken)
    key.active += 1
    return taken
  }

  #move(taken: Taken, state: Taken['state']): void {
    const { key } = taken
    key[taken.state] -= 1
    key[state] += 1
    taken.state = state
    this.#review(key)
  }

  #review(key: Key): void {
    if (this.#startableCount(key) > 0) this.#ready.add(key)
    else this.#ready.delete(key)
    const count = key.waiting.length + key.active + key.withheld + key.backoff + key.due
    if (count === 0 && key.unread === undefined) this.#keys.delete(key.hash)
  }
}

function headOf({ retries, waiting }: Key): number {
  return retries[0] ?? waiting[0] ?? 0
}
