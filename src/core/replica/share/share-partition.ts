/**
 * The delivery state of one partition in one share group (KIP-932), like Kafka's SharePartition. The partition leader
 * (`engine/broker/share`) persists it before it reports any change to a member. It consists of a cursor and the
 * in-flight offset ranges below the cursor, so a delayed record uses one in-flight slot however far the cursor
 * advances.
 *
 * Invariants:
 * - Ranges are ascending, disjoint and below the cursor. An offset below the cursor that is in no range is complete and
 *   is never delivered again.
 * - An offset has at most one holder. Each acquisition increments its delivery count, and only a `return` undoes that.
 * - `version` increases with every change that must be persisted. Renewing a lock is not such a change.
 */
import { assert } from '../../../base/assert.ts'
import { offset } from '../../../base/id.ts'
import {
  type Acknowledgement,
  type AcquiredRange,
  type OffsetRange,
  releaseWaitMsMax,
} from '../../api/share-groups.ts'
import { type Phase, type SavedShare, type SavedRange } from './saved-share.ts'

/** The member that holds a lock, as described by one of its requests. */
export interface Holder {
  readonly memberId: string
  /** Whether the member is an SDK worker. See `worker` in `core/api/share-groups.ts`. */
  readonly isWorker: boolean
  readonly lockMs: number
  /** Identifies the connection of the request, or 0 if there is none. */
  readonly connectionId: number
}

/** The group's settings and the current monotonic time. */
export interface ShareRules {
  readonly nowMs: number
  readonly openCountMax: number
  /** This setting and the next two do not apply to SDK workers. */
  readonly deliveryCountMax: number
  readonly releaseWaitMs: (deliveryCount: number) => number
  /** If true, archived records stay in flight until they are written to the dead-letter topic. */
  readonly hasDeadLetters: boolean
}

/** Offsets that were never accepted and will not be delivered again. */
export interface ArchivedRange extends AcquiredRange {
  readonly phase: 'rejected' | 'exhausted'
}

interface InFlightRange {
  first: number
  last: number
  deliveryCount: number
  phase: Phase
  holder: Holder | undefined
  /** When the lock expires or, for a free range, when its redelivery delay ends. */
  untilMs: number
}

export class SharePartition {
  #open: InFlightRange[]
  #openCount = 0
  #cursor: number
  #deadCount: number
  #version = 0
  #exhausted: ArchivedRange[] = []

  /**
   * Restores the persisted state. An SDK worker keeps its records for one more lock duration. Other members discard
   * their records on a leader change, so those become available immediately. If an unclean election shortened the log,
   * the cursor moves back.
   */
  constructor(
    saved: SavedShare,
    context: { readonly nowMs: number; readonly wallMs: number; readonly logEndOffset: number },
  ) {
    const { nowMs, wallMs, logEndOffset } = context
    const elapsedMs = Math.max(0, wallMs - saved.savedAtMs)
    this.#cursor = Math.min(saved.endOffset, logEndOffset)
    this.#deadCount = saved.deadCount
    this.#open = saved.open
      .filter(({ first }) => first < this.#cursor)
      .map(({ first, last, deliveryCount, phase, waitMs, workerId }): InFlightRange => {
        const range = { first, last: Math.min(last, this.#cursor - 1), deliveryCount }
        if (workerId !== '') {
          const holder = { memberId: workerId, isWorker: true, lockMs: waitMs, connectionId: 0 }
          return { ...range, phase, holder, untilMs: nowMs + waitMs }
        }
        const untilMs = nowMs + waitMs - elapsedMs
        return { ...range, phase: phase === 'held' ? 'free' : phase, holder: undefined, untilMs }
      })
    for (const inFlight of this.#open) this.#openCount += sizeOf(inFlight)
    if (this.#cursor < saved.endOffset) this.#version += 1
  }

  get version(): number {
    return this.#version
  }

  /** The first offset at or after `from` that could be acquired. It may be beyond the end of the log. */
  next(from: number, { nowMs, openCountMax }: ShareRules): number | undefined {
    for (let index = this.#indexOf(from); index < this.#open.length; index++) {
      const inFlight = this.#open[index]
      if (inFlight !== undefined && isAvailable(inFlight, nowMs))
        return Math.max(inFlight.first, from)
    }
    return this.#openCount < openCountMax && this.#cursor >= from ? this.#cursor : undefined
  }

  /** Acquires up to `countMax` offsets of one batch: redeliveries first, then new records. */
  acquire(
    batch: OffsetRange,
    acquirer: { readonly holder: Holder; readonly countMax: number },
    rules: ShareRules,
  ): readonly AcquiredRange[] {
    const { holder } = acquirer
    const lock = { phase: 'held', holder, untilMs: rules.nowMs + holder.lockMs } as const
    const acquired: AcquiredRange[] = []
    let remainingCount = acquirer.countMax
    for (const inFlight of this.#within(batch)) {
      if (remainingCount === 0) break
      if (!isAvailable(inFlight, rules.nowMs)) continue
      this.#splitAt(inFlight.first + Math.min(remainingCount, sizeOf(inFlight)))
      Object.assign(inFlight, lock)
      inFlight.deliveryCount += 1
      remainingCount -= sizeOf(inFlight)
      acquired.push(acquiredOf(inFlight))
    }
    const first = this.#cursor
    const count = Math.min(
      remainingCount,
      rules.openCountMax - this.#openCount,
      batch.last + 1 - first,
    )
    if (count > 0 && batch.first <= first) {
      const fresh = { first, last: first + count - 1, deliveryCount: 1, ...lock }
      this.#append(fresh)
      acquired.push(acquiredOf(fresh))
    }
    if (acquired.length > 0) this.#version += 1
    return acquired
  }

  /** Completes offsets that have no deliverable record: markers, aborted records, and compacted or deleted records. */
  skip(range: OffsetRange): void {
    this.#updateRange(range, ({ phase }) => phase === 'held')
    if (range.first > this.#cursor || range.last < this.#cursor) return
    this.#cursor = range.last + 1
    this.#version += 1
  }

  /** Applies an acknowledgement. Returns the offsets for which it came too late. */
  acknowledge(ack: Acknowledgement, holder: Holder, rules: ShareRules): readonly OffsetRange[] {
    const lost: OffsetRange[] = []
    const lose = (first: number, last: number): void => {
      if (first <= last) lost.push({ first: offset(first), last: offset(last) })
    }
    const isFinal = ack.type === 'accept' || ack.type === 'reject'
    const isWorkDone = holder.isWorker && isFinal
    // Accepting or rejecting a completed offset is not an error. Kafka allows this below the share-partition start
    // offset.
    const doneBefore = isWorkDone ? this.#cursor : isFinal ? this.#startOffset() : 0
    let next: number = ack.first
    this.#updateRange(ack, (inFlight) => {
      lose(Math.max(next, doneBefore), inFlight.first - 1)
      next = inFlight.last + 1
      const isSameDelivery =
        (ack.deliveryCount ?? inFlight.deliveryCount) === inFlight.deliveryCount
      const isHeld = inFlight.holder?.memberId === holder.memberId && isSameDelivery
      if (isHeld || isWorkDone) return this.#applyAck(inFlight, { ack, holder, rules })
      lose(inFlight.first, inFlight.last)
      return true
    })
    lose(Math.max(next, doneBefore), ack.last)
    return lost
  }

  /** Releases the records whose locks have expired. */
  expire(rules: ShareRules): void {
    this.#updateAll((inFlight) => {
      const isExpired = inFlight.holder !== undefined && inFlight.untilMs <= rules.nowMs
      return !isExpired || this.#fail(inFlight, 0, rules)
    })
  }

  /** Releases all records of a member. A worker acknowledges every record it started, so its others cost no attempt. */
  leave(memberId: string, rules: ShareRules): void {
    this.#updateAll((inFlight) => {
      if (inFlight.holder?.memberId !== memberId) return true
      return inFlight.holder.isWorker
        ? this.#undoDelivery(inFlight)
        : this.#fail(inFlight, 0, rules)
    })
  }

  /** Makes the locks that were acquired or last renewed over a closed connection expire by `atMs`. */
  expireConnectionLocks(connectionId: number, atMs: number): void {
    for (const inFlight of this.#open)
      if (inFlight.holder?.connectionId === connectionId)
        inFlight.untilMs = Math.min(inFlight.untilMs, atMs)
  }

  /** When the next lock expires or pending redelivery delay ends, or Infinity if there is neither. */
  nextDeadlineMs(nowMs: number): number {
    let atMs = Infinity
    for (const { holder, untilMs } of this.#open)
      if (holder !== undefined || untilMs > nowMs) atMs = Math.min(atMs, untilMs)
    return atMs
  }

  /** The first range that is waiting to be dead-lettered. */
  nextToDeadLetter(): ArchivedRange | undefined {
    for (const inFlight of this.#open) {
      const { phase } = inFlight
      if (phase === 'rejected' || phase === 'exhausted') return { ...acquiredOf(inFlight), phase }
    }
    return undefined
  }

  /**
   * Returns the ranges that reached the delivery limit since the last call and were discarded without a dead-letter
   * record.
   */
  takeExhausted(): readonly ArchivedRange[] {
    const exhausted = this.#exhausted
    this.#exhausted = []
    return exhausted
  }

  /** Returns the state to persist. */
  saved(nowMs: number, wallMs: number): SavedShare {
    this.#assertInvariants()
    const open = this.#open.map(
      ({ first, last, deliveryCount, phase, holder, untilMs }): SavedRange => {
        const isWorker = holder?.isWorker === true
        const leftMs = phase === 'free' ? Math.max(0, Math.ceil(untilMs - nowMs)) : 0
        const [waitMs, workerId] = isWorker ? [holder.lockMs, holder.memberId] : [leftMs, '']
        return { first, last, deliveryCount, phase, waitMs, workerId }
      },
    )
    const savedAtMs = Math.floor(wallMs)
    return { endOffset: this.#cursor, deadCount: this.#deadCount, savedAtMs, open }
  }

  /** Runs once per save, which visits every range anyway. `decodeShare` rejects a stored state that would fail here. */
  #assertInvariants(): void {
    let [next, count] = [0, 0]
    for (const inFlight of this.#open) {
      assert(
        next <= inFlight.first && inFlight.first <= inFlight.last,
        'open offsets overlap or are out of order',
      )
      assert(
        (inFlight.phase === 'held') === (inFlight.holder !== undefined),
        'an offset has a holder without being held, or the reverse',
      )
      assert(
        inFlight.phase !== 'held' || inFlight.deliveryCount > 0,
        'a held offset has no delivery counted',
      )
      next = inFlight.last + 1
      count += sizeOf(inFlight)
    }
    assert(next <= this.#cursor, 'an open offset was never delivered')
    assert(count === this.#openCount, 'the count of open offsets is wrong')
  }

  /** Applies an acknowledgement to a range. Like the next three methods, returns whether the range stays in flight. */
  #applyAck(
    inFlight: InFlightRange,
    input: { readonly ack: Acknowledgement; readonly holder: Holder; readonly rules: ShareRules },
  ): boolean {
    const { ack, holder, rules } = input
    switch (ack.type) {
      case 'accept':
        return false
      case 'reject':
        return this.#archive(inFlight, 'rejected', rules.hasDeadLetters && !holder.isWorker)
      case 'release':
        return this.#fail(
          inFlight,
          ack.waitMs ?? rules.releaseWaitMs(inFlight.deliveryCount),
          rules,
        )
      case 'return':
        return this.#undoDelivery(inFlight)
      case 'renew':
        inFlight.holder = holder
        inFlight.untilMs = rules.nowMs + holder.lockMs
        return true
    }
  }

  #fail(inFlight: InFlightRange, waitMs: number, rules: ShareRules): boolean {
    const isLast = inFlight.deliveryCount >= rules.deliveryCountMax
    if (isLast && inFlight.holder?.isWorker !== true) {
      if (!rules.hasDeadLetters)
        this.#exhausted.push({ ...acquiredOf(inFlight), phase: 'exhausted' })
      return this.#archive(inFlight, 'exhausted', rules.hasDeadLetters)
    }
    this.#unlock(inFlight, 'free', rules.nowMs + Math.min(waitMs, releaseWaitMsMax))
    return true
  }

  #undoDelivery(inFlight: InFlightRange): boolean {
    inFlight.deliveryCount -= 1
    this.#unlock(inFlight, 'free', -Infinity)
    return true
  }

  #archive(
    inFlight: InFlightRange,
    phase: ArchivedRange['phase'],
    needsDeadLetter: boolean,
  ): boolean {
    this.#deadCount += sizeOf(inFlight)
    this.#unlock(inFlight, phase, -Infinity)
    return needsDeadLetter
  }

  #unlock(inFlight: InFlightRange, phase: Phase, untilMs: number): void {
    inFlight.phase = phase
    inFlight.holder = undefined
    inFlight.untilMs = untilMs
    this.#version += 1
  }

  #startOffset(): number {
    return this.#open[0]?.first ?? this.#cursor
  }

  /** Adds offsets at the cursor. Offsets acquired by one request merge into one range, even across batches. */
  #append(fresh: InFlightRange): void {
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

  /** Calls `retain` for each in-flight range within `range`, and completes those for which it returns false. */
  #updateRange(range: OffsetRange, retain: (inFlight: InFlightRange) => boolean): void {
    const within = this.#within(range)
    const kept = within.filter((inFlight) => retain(inFlight) || this.#close(inFlight))
    if (kept.length < within.length)
      this.#open.splice(this.#indexOf(range.first), within.length, ...kept)
  }

  /** Like `#updateRange`, for all in-flight ranges. */
  #updateAll(retain: (inFlight: InFlightRange) => boolean): void {
    this.#open = this.#open.filter((inFlight) => retain(inFlight) || this.#close(inFlight))
  }

  #close(inFlight: InFlightRange): false {
    this.#openCount -= sizeOf(inFlight)
    this.#version += 1
    return false
  }

  /** Returns the in-flight ranges within a range, after splitting those that cross its boundaries. */
  #within({ first, last }: OffsetRange): readonly InFlightRange[] {
    this.#splitAt(first)
    this.#splitAt(last + 1)
    return this.#open.slice(this.#indexOf(first), this.#indexOf(last + 1))
  }

  #splitAt(at: number): void {
    const index = this.#indexOf(at)
    const inFlight = this.#open[index]
    if (inFlight === undefined || inFlight.first >= at) return
    this.#open.splice(index + 1, 0, { ...inFlight, first: at })
    inFlight.last = at - 1
  }

  /** The index of the first in-flight range that ends at or after `at`. */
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

function isAvailable({ phase, untilMs }: InFlightRange, nowMs: number): boolean {
  return phase === 'free' && untilMs <= nowMs
}

export function sizeOf({ first, last }: { readonly first: number; readonly last: number }): number {
  return last - first + 1
}

function acquiredOf({ first, last, deliveryCount }: InFlightRange): AcquiredRange {
  return { first: offset(first), last: offset(last), deliveryCount }
}
