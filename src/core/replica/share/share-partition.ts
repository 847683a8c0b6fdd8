/**
 * Who has which record of one partition in one share group. The partition's leader keeps it (`engine/broker/share`),
 * and saves it before it tells a member of any change. It holds a cursor and the stretches of offsets before the cursor
 * that are not done, so a record that waits takes one place, however far the others get ahead of it.
 *
 * Invariants:
 * - Stretches are ascending, do not overlap, and lie before the cursor. An offset before the cursor that is in no
 *   stretch is done, and is never handed out again.
 * - An offset has one holder at most. Each hand-out adds 1 to its count; only a `return` takes that back.
 * - `version` grows with each change that has to be saved. A renewed lock is none.
 */
import { assert } from '../../../base/assert.ts'
import { offset } from '../../../base/id.ts'
import {
  type Acknowledgement,
  type AcquiredRange,
  type OffsetRange,
  releaseWaitMsMax,
} from '../../api/share-groups.ts'
import { type Phase, type SavedShare, type SavedStretch } from './saved-share.ts'

/** A member, as of one request. */
export interface Holder {
  readonly memberId: string
  /** A worker of the SDK: see `worker` in `core/api/share-groups.ts`. */
  readonly isWorker: boolean
  readonly lockMs: number
  /** Stands for the connection over which the request came; 0 for none. */
  readonly line: number
}

/** The group's settings, and the monotonic time. */
export interface ShareRules {
  readonly nowMs: number
  readonly openCountMax: number
  /** The next three hold for members that are no workers. */
  readonly deliveryCountMax: number
  readonly releaseWaitMs: (deliveryCount: number) => number
  /** Records that are set aside stay open until their dead letters are written. */
  readonly hasDeadLetters: boolean
}

/** Offsets that are never delivered again, though nobody accepted them. */
export interface SetAside extends AcquiredRange {
  readonly phase: 'rejected' | 'exhausted'
}

interface Stretch {
  first: number
  last: number
  deliveryCount: number
  phase: Phase
  holder: Holder | undefined
  /** When the lock ends, or the wait of a free stretch. */
  untilMs: number
}

export class SharePartition {
  #open: Stretch[]
  #openCount = 0
  #cursor: number
  #deadCount: number
  #version = 0
  #exhausted: SetAside[] = []

  /**
   * Goes on from what was saved. A worker keeps its records for one more lock. The other members drop theirs when the
   * leader changes, so those are free at once. A log that lost its end in an unclean election takes the cursor back.
   */
  constructor(
    saved: SavedShare,
    facts: { readonly nowMs: number; readonly wallMs: number; readonly logEndOffset: number },
  ) {
    const { nowMs, wallMs, logEndOffset } = facts
    const passedMs = Math.max(0, wallMs - saved.savedAtMs)
    this.#cursor = Math.min(saved.endOffset, logEndOffset)
    this.#deadCount = saved.deadCount
    this.#open = saved.open
      .filter(({ first }) => first < this.#cursor)
      .map(({ first, last, deliveryCount, phase, waitMs, workerId }): Stretch => {
        const range = { first, last: Math.min(last, this.#cursor - 1), deliveryCount }
        if (workerId !== '') {
          const holder = { memberId: workerId, isWorker: true, lockMs: waitMs, line: 0 }
          return { ...range, phase, holder, untilMs: nowMs + waitMs }
        }
        const untilMs = nowMs + waitMs - passedMs
        return { ...range, phase: phase === 'held' ? 'free' : phase, holder: undefined, untilMs }
      })
    for (const stretch of this.#open) this.#openCount += sizeOf(stretch)
    if (this.#cursor < saved.endOffset) this.#version += 1
  }

  get version(): number {
    return this.#version
  }

  /** The first offset from `from` on that could be handed out, if the log has it. */
  next(from: number, { nowMs, openCountMax }: ShareRules): number | undefined {
    for (let index = this.#indexOf(from); index < this.#open.length; index++) {
      const stretch = this.#open[index]
      if (stretch !== undefined && isDue(stretch, nowMs)) return Math.max(stretch.first, from)
    }
    return this.#openCount < openCountMax && this.#cursor >= from ? this.#cursor : undefined
  }

  /** Hands out up to `countMax` of the offsets of one batch: those that came back, then new ones. */
  take(
    batch: OffsetRange,
    taker: { readonly holder: Holder; readonly countMax: number },
    rules: ShareRules,
  ): readonly AcquiredRange[] {
    const { holder } = taker
    const lock = { phase: 'held', holder, untilMs: rules.nowMs + holder.lockMs } as const
    const taken: AcquiredRange[] = []
    let leftCount = taker.countMax
    for (const stretch of this.#within(batch)) {
      if (leftCount === 0) break
      if (!isDue(stretch, rules.nowMs)) continue
      this.#splitAt(stretch.first + Math.min(leftCount, sizeOf(stretch)))
      Object.assign(stretch, lock)
      stretch.deliveryCount += 1
      leftCount -= sizeOf(stretch)
      taken.push(acquiredOf(stretch))
    }
    const first = this.#cursor
    const count = Math.min(leftCount, rules.openCountMax - this.#openCount, batch.last + 1 - first)
    if (count > 0 && batch.first <= first) {
      const fresh = { first, last: first + count - 1, deliveryCount: 1, ...lock }
      this.#append(fresh)
      taken.push(acquiredOf(fresh))
    }
    if (taken.length > 0) this.#version += 1
    return taken
  }

  /** These offsets have no record for anybody: markers, aborted records, and what compaction or retention removed. */
  pass(range: OffsetRange): void {
    this.#edit(range, ({ phase }) => phase === 'held')
    if (range.first > this.#cursor || range.last < this.#cursor) return
    this.#cursor = range.last + 1
    this.#version += 1
  }

  /** Takes a member's word. Returns the offsets for which it came too late. */
  acknowledge(word: Acknowledgement, holder: Holder, rules: ShareRules): readonly OffsetRange[] {
    const lost: OffsetRange[] = []
    const lose = (first: number, last: number): void => {
      if (first <= last) lost.push({ first: offset(first), last: offset(last) })
    }
    const isFinal = word.type === 'accept' || word.type === 'reject'
    const isWorkDone = holder.isWorker && isFinal
    // A final word about what is done already is no news: Kafka says so of all before the first open offset.
    const doneBefore = isWorkDone ? this.#cursor : isFinal ? this.#startOffset() : 0
    let next: number = word.first
    this.#edit(word, (stretch) => {
      lose(Math.max(next, doneBefore), stretch.first - 1)
      next = stretch.last + 1
      const isMeant = (word.deliveryCount ?? stretch.deliveryCount) === stretch.deliveryCount
      const isHeld = stretch.holder?.memberId === holder.memberId && isMeant
      if (isHeld || isWorkDone) return this.#follow(stretch, { word, holder, rules })
      lose(stretch.first, stretch.last)
      return true
    })
    lose(Math.max(next, doneBefore), word.last)
    return lost
  }

  /** Frees the records whose locks have ended. */
  expire(rules: ShareRules): void {
    this.#keep((stretch) => {
      const isOver = stretch.holder !== undefined && stretch.untilMs <= rules.nowMs
      return !isOver || this.#fail(stretch, 0, rules)
    })
  }

  /** Frees all that a member holds. A worker has answered for all that it began, so the rest does not count. */
  leave(memberId: string, rules: ShareRules): void {
    this.#keep((stretch) => {
      if (stretch.holder?.memberId !== memberId) return true
      return stretch.holder.isWorker ? this.#takeBack(stretch) : this.#fail(stretch, 0, rules)
    })
  }

  /** A connection is gone: the locks that were taken or last renewed over it end at `atMs` at the latest. */
  hurry(line: number, atMs: number): void {
    for (const stretch of this.#open)
      if (stretch.holder?.line === line) stretch.untilMs = Math.min(stretch.untilMs, atMs)
  }

  /** When a lock ends next, or a wait that is not over at `nowMs`; Infinity when there is neither. */
  nextDeadlineMs(nowMs: number): number {
    let atMs = Infinity
    for (const { holder, untilMs } of this.#open)
      if (holder !== undefined || untilMs > nowMs) atMs = Math.min(atMs, untilMs)
    return atMs
  }

  /** The first offsets that wait for their dead letters. */
  nextSetAside(): SetAside | undefined {
    for (const stretch of this.#open) {
      const { phase } = stretch
      if (phase === 'rejected' || phase === 'exhausted') return { ...acquiredOf(stretch), phase }
    }
    return undefined
  }

  /** The offsets that ran out of deliveries since the last call, and get no dead letter. */
  takeExhausted(): readonly SetAside[] {
    const exhausted = this.#exhausted
    this.#exhausted = []
    return exhausted
  }

  /** The state to store. */
  saved(nowMs: number, wallMs: number): SavedShare {
    this.#assertInvariants()
    const open = this.#open.map(
      ({ first, last, deliveryCount, phase, holder, untilMs }): SavedStretch => {
        const isWorker = holder?.isWorker === true
        const leftMs = phase === 'free' ? Math.max(0, Math.ceil(untilMs - nowMs)) : 0
        const [waitMs, workerId] = isWorker ? [holder.lockMs, holder.memberId] : [leftMs, '']
        return { first, last, deliveryCount, phase, waitMs, workerId }
      },
    )
    const savedAtMs = Math.floor(wallMs)
    return { endOffset: this.#cursor, deadCount: this.#deadCount, savedAtMs, open }
  }

  /** Runs once per save, which visits every stretch anyway. `decodeShare` rejects a stored state that would fail here. */
  #assertInvariants(): void {
    let [next, count] = [0, 0]
    for (const stretch of this.#open) {
      assert(
        next <= stretch.first && stretch.first <= stretch.last,
        'open offsets overlap or are out of order',
      )
      assert(
        (stretch.phase === 'held') === (stretch.holder !== undefined),
        'an offset has a holder without being held, or the reverse',
      )
      assert(
        stretch.phase !== 'held' || stretch.deliveryCount > 0,
        'a held offset has no delivery counted',
      )
      next = stretch.last + 1
      count += sizeOf(stretch)
    }
    assert(next <= this.#cursor, 'an open offset was never delivered')
    assert(count === this.#openCount, 'the count of open offsets is wrong')
  }

  /** Does to a stretch what its holder says. Like the next three, it returns whether the stretch stays open. */
  #follow(
    stretch: Stretch,
    said: { readonly word: Acknowledgement; readonly holder: Holder; readonly rules: ShareRules },
  ): boolean {
    const { word, holder, rules } = said
    switch (word.type) {
      case 'accept':
        return false
      case 'reject':
        return this.#setAside(stretch, 'rejected', rules.hasDeadLetters && !holder.isWorker)
      case 'release':
        return this.#fail(stretch, word.waitMs ?? rules.releaseWaitMs(stretch.deliveryCount), rules)
      case 'return':
        return this.#takeBack(stretch)
      case 'renew':
        stretch.holder = holder
        stretch.untilMs = rules.nowMs + holder.lockMs
        return true
    }
  }

  #fail(stretch: Stretch, waitMs: number, rules: ShareRules): boolean {
    const isLast = stretch.deliveryCount >= rules.deliveryCountMax
    if (isLast && stretch.holder?.isWorker !== true) {
      if (!rules.hasDeadLetters)
        this.#exhausted.push({ ...acquiredOf(stretch), phase: 'exhausted' })
      return this.#setAside(stretch, 'exhausted', rules.hasDeadLetters)
    }
    this.#unlock(stretch, 'free', rules.nowMs + Math.min(waitMs, releaseWaitMsMax))
    return true
  }

  #takeBack(stretch: Stretch): boolean {
    stretch.deliveryCount -= 1
    this.#unlock(stretch, 'free', -Infinity)
    return true
  }

  #setAside(stretch: Stretch, phase: SetAside['phase'], awaitsLetter: boolean): boolean {
    this.#deadCount += sizeOf(stretch)
    this.#unlock(stretch, phase, -Infinity)
    return awaitsLetter
  }

  #unlock(stretch: Stretch, phase: Phase, untilMs: number): void {
    stretch.phase = phase
    stretch.holder = undefined
    stretch.untilMs = untilMs
    this.#version += 1
  }

  #startOffset(): number {
    return this.#open[0]?.first ?? this.#cursor
  }

  /** Adds offsets at the cursor. Those of one request become one stretch, however many batches they lie in. */
  #append(fresh: Stretch): void {
    const before = this.#open.at(-1)
    const isSame =
      before !== undefined &&
      before.holder === fresh.holder &&
      before.untilMs === fresh.untilMs &&
      before.deliveryCount === fresh.deliveryCount
    if (isSame && before.last + 1 === fresh.first) before.last = fresh.last
    else this.#open.push(fresh)
    this.#openCount += sizeOf(fresh)
    this.#cursor = fresh.last + 1
  }

  /** Calls `stays` for the stretches within a range. Those for which it says false are done. */
  #edit(range: OffsetRange, stays: (stretch: Stretch) => boolean): void {
    const within = this.#within(range)
    const kept = within.filter((stretch) => stays(stretch) || this.#close(stretch))
    if (kept.length < within.length)
      this.#open.splice(this.#indexOf(range.first), within.length, ...kept)
  }

  /** As `#edit`, for all stretches. */
  #keep(stays: (stretch: Stretch) => boolean): void {
    this.#open = this.#open.filter((stretch) => stays(stretch) || this.#close(stretch))
  }

  #close(stretch: Stretch): false {
    this.#openCount -= sizeOf(stretch)
    this.#version += 1
    return false
  }

  /** The stretches within a range, after those at its ends were cut to fit. */
  #within({ first, last }: OffsetRange): readonly Stretch[] {
    this.#splitAt(first)
    this.#splitAt(last + 1)
    return this.#open.slice(this.#indexOf(first), this.#indexOf(last + 1))
  }

  #splitAt(at: number): void {
    const index = this.#indexOf(at)
    const stretch = this.#open[index]
    if (stretch === undefined || stretch.first >= at) return
    this.#open.splice(index + 1, 0, { ...stretch, first: at })
    stretch.last = at - 1
  }

  /** Index of the first stretch that ends at `at` or later. */
  #indexOf(at: number): number {
    let [low, high] = [0, this.#open.length]
    while (low < high) {
      const middle = (low + high) >>> 1
      if ((this.#open[middle]?.last ?? Infinity) < at) low = middle + 1
      else high = middle
    }
    return low
  }
}

function isDue({ phase, untilMs }: Stretch, nowMs: number): boolean {
  return phase === 'free' && untilMs <= nowMs
}

/** How many offsets a range has. */
export function sizeOf({ first, last }: { readonly first: number; readonly last: number }): number {
  return last - first + 1
}

function acquiredOf({ first, last, deliveryCount }: Stretch): AcquiredRange {
  return { first: offset(first), last: offset(last), deliveryCount }
}
