/**
 * The delivery state of one partition in one share group (KIP-932), like Kafka's SharePartition. The partition leader
 * (`features/queues/broker/share`) persists it before it reports any change to a member. It consists of a cursor and the
 * in-flight offset ranges below the cursor, so a delayed record uses one in-flight slot however far the cursor
 * advances.
 *
 * Invariants:
 * - Ranges are ascending, disjoint and below the cursor. An offset below the cursor that is in no range is complete and
 *   is never delivered again.
 * - An offset has at most one holder. Each acquisition increments its delivery count, and only a `return` undoes that.
 * - A record is acquired only if the `Availability` allows it.
 * - `version` increases with every change that must be persisted. Renewing a lock is not such a change.
 */
import { offset } from '../../../../base/id.ts'
import {
  type Acknowledgement,
  type AcquiredRange,
  isMove,
  type OffsetRange,
  isAdministrative,
  releaseWaitMsMax,
} from '../api/share-groups.ts'
import {
  type Availability,
  type AvailabilityRules,
  isOnlyOrdered,
  type KeyedAvailability,
  type KeySettings,
  unorderedAvailability,
} from './availability.ts'
import { FairAvailability } from './fair-availability.ts'
import {
  type Holder,
  type InFlightRange,
  isHeldBy,
  OpenRanges,
  sizeOf,
  type Span,
  undeliveredRange,
} from './open-ranges.ts'
import { OrderedAvailability } from './ordered-availability.ts'
import { type Phase, type SavedShare, type SavedRange } from './saved-share.ts'

/** The group's settings and the current monotonic time. */
export interface ShareRules extends AvailabilityRules {
  /** This setting and the next two do not apply to SDK workers. */
  readonly deliveryCountMax: number
  readonly releaseWaitMs: (deliveryCount: number) => number
  /** If true, archived records stay in flight until they are written to the dead-letter topic. */
  readonly hasDeadLetters: boolean
  /** Whether the group limits how many records run at once, per key or in total. Only its holder then ends a lock. */
  readonly isExclusive?: boolean
  /** Whether the group or its keys have a rate limit, toward which a delivery counts once it has started. */
  readonly countsStarts?: boolean
}

/** Offsets that were never accepted and will not be delivered again. */
export interface ArchivedRange extends AcquiredRange {
  readonly phase: 'rejected' | 'exhausted'
}

/** Records that were returned with a delay take no record lock, but each range of them enlarges every save. */
const unlockedRangeCountMax = 10_000

interface RestoreContext {
  readonly nowMs: number
  readonly wallMs: number
  /** If set, the records that Kafka's share consumers held stay locked for this long. */
  readonly consumerLockMs?: number | undefined
}

export class SharePartition {
  readonly #open = new OpenRanges((range) => {
    this.#version += 1
    this.#byKey?.remove(range)
  })
  #availability: Availability = unorderedAvailability(this.#open)
  #byKey: KeyedAvailability | undefined
  #cursor: number
  #deadCount: number
  #startedCount: number
  readonly #started: Span[] = []
  #version = 0
  #exhausted: ArchivedRange[] = []

  /** Restores the persisted state. If an unclean election shortened the log, the cursor moves back. */
  constructor(saved: SavedShare, context: RestoreContext & { readonly logEndOffset: number }) {
    this.#cursor = Math.min(saved.endOffset, context.logEndOffset)
    this.#deadCount = saved.deadCount
    this.#startedCount = saved.startedCount ?? 0
    for (const range of saved.open.filter(({ first }) => first < this.#cursor)) {
      const last = Math.min(range.last, this.#cursor - 1)
      const inFlight = restoredRange({ ...range, last }, saved.savedAtMs, context)
      if (inFlight.holder === undefined) this.#start(inFlight)
      if (inFlight.holder !== undefined || !inFlight.isDiscarded) this.#open.append(inFlight)
      // The coordinator counts a lock until it learns that the lock has ended.
      if (inFlight.phase !== range.phase) this.#version += 1
    }
    if (this.#cursor < saved.endOffset) this.#version += 1
  }

  get version(): number {
    return this.#version
  }

  get hasLocks(): boolean {
    return this.#open.heldCount > 0
  }

  get rangeCount(): number {
    return this.#open.all.length
  }

  /** Increases the version, so that the next save replaces all earlier ones although the state is the same. */
  touch(): void {
    this.#version += 1
  }

  /** Undefined unless the group has limits per key. */
  get byKey(): KeyedAvailability | undefined {
    return this.#byKey
  }

  /** Undefined unless the ordered form is in use. */
  get order(): OrderedAvailability | undefined {
    return this.#byKey instanceof OrderedAvailability ? this.#byKey : undefined
  }

  /** Sets or removes the limits per key. After a change, all keys are read again. */
  setKeyLimits(settings: KeySettings | undefined): void {
    if (JSON.stringify(settings) === JSON.stringify(this.#byKey?.settings)) return
    this.#useForm(isOnlyOrdered(settings) ? OrderedAvailability : FairAvailability, settings)
  }

  /** Whether blocked records fill the lookahead of the ordered form, so that it reaches no key before `end`. */
  needsFairForm(end: number, rules: ShareRules): boolean {
    const { order } = this
    if (order === undefined || order.firstUnindexed() >= end || !order.isLookaheadFull())
      return false
    return this.next(0, { ...rules, openCountMax: Infinity }) === undefined
  }

  /** An ordered group uses the fair form from then until its backlog is gone, because that form costs more for each job. */
  adaptForm(end: number, rules: ShareRules): void {
    const { settings } = this.#byKey ?? {}
    if (this.needsFairForm(end, rules)) this.#useForm(FairAvailability, settings)
    else if (this.order === undefined && isOnlyOrdered(settings) && this.#open.count === 0)
      this.#useForm(OrderedAvailability, settings)
  }

  /** Whether a key waits for its turn, with a record that `next` does not know yet. */
  hasReserve(rules: ShareRules): boolean {
    return this.#reserveCount(1, rules) > 0
  }

  /** Returns the offsets whose deliveries have started under a rate limit since the last call. */
  takeStarted(): readonly Span[] {
    return this.#started.splice(0)
  }

  /** The first offset at or after `from` that could be acquired. It may be beyond the end of the log. */
  next(from: number, rules: ShareRules): number | undefined {
    const countOf = this.#availability.counter(rules)
    const { all } = this.#open
    for (let index = this.#open.indexOf(from); index < all.length; index++) {
      const range = all[index]
      if (range === undefined) break
      const first = Math.max(range.first, from)
      if (first < range.first + countOf(range)) return first
    }
    return this.#freshRoom(rules) > 0 && this.#cursor >= from ? this.#cursor : undefined
  }

  /** How many offsets below `end` could be acquired now. */
  availableCount(end: number, rules: ShareRules): number {
    const countOf = this.#availability.counter(rules)
    let count = Math.max(0, Math.min(this.#freshRoom(rules), end - this.#cursor))
    for (const range of this.#open.all) if (range.first < end) count += countOf(range)
    return count + this.#reserveCount(Infinity, rules)
  }

  /** How many offsets are in flight, or not yet delivered and below `end`. */
  unfinishedCount(end: number): number {
    return this.#open.count + Math.max(0, end - this.#cursor)
  }

  /** See `Availability`. */
  readSpan(from: number, count: number, rules: ShareRules): number {
    return this.#availability.readSpan(from, count, rules)
  }

  isHeld(at: number): boolean {
    return this.#open.isHeld(at)
  }

  /** Acquires up to `countMax` offsets of one batch: redeliveries first, then new records. */
  acquire(
    batch: OffsetRange,
    acquirer: { readonly holder: Holder; readonly countMax: number },
    rules: ShareRules,
  ): readonly AcquiredRange[] {
    const { holder } = acquirer
    const untilMs = rules.nowMs + acquirer.holder.lockMs
    const countOf = this.#availability.counter(rules)
    const acquired: AcquiredRange[] = []
    const lock = (inFlight: InFlightRange): boolean => {
      inFlight.phase = 'held'
      inFlight.holder = holder
      inFlight.untilMs = untilMs
      inFlight.isUnstarted = rules.countsStarts === true
      inFlight.deliveryCount += 1
      const range = acquiredOf(inFlight)
      acquired.push(
        inFlight.followsLostLock && holder.isWorker ? { ...range, followsLostLock: true } : range,
      )
      return true
    }
    let [remainingCount, room] = [acquirer.countMax, this.#availability.lockRoom(rules)]
    const { all } = this.#open
    for (let index = this.#open.indexOf(batch.first); remainingCount > 0; index++) {
      const range = all[index]
      if (range === undefined || range.first > batch.last) break
      const takesRoom = this.#availability.needsRoom(range)
      const first = Math.max(range.first, batch.first)
      const countMax = Math.min(remainingCount, takesRoom ? room : Infinity)
      const end = Math.min(range.first + countOf(range), batch.last + 1, first + countMax)
      if (end <= first) continue
      const span = { first, last: end - 1 }
      this.#open.update(span, lock)
      remainingCount -= sizeOf(span)
      if (takesRoom) room -= sizeOf(span)
    }
    const first = this.#cursor
    const count = Math.min(remainingCount, this.#freshRoom(rules), batch.last + 1 - first)
    if (count > 0 && batch.first <= first) {
      const fresh = undeliveredRange(first, first + count - 1)
      lock(fresh)
      this.#open.append(fresh)
      this.#cursor += count
    }
    if (acquired.length > 0) this.#version += 1
    return acquired
  }

  /** Completes offsets that have no deliverable record: markers, aborted records, and compacted or deleted records. */
  skip(range: OffsetRange): void {
    this.#open.update(range, ({ phase }) => phase === 'held')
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
    if (ack.type === 'discard') this.#advanceTo(ack.last + 1)
    this.#open.update(ack, (inFlight) => {
      lose(Math.max(next, doneBefore), inFlight.first - 1)
      next = inFlight.last + 1
      const isSameDelivery =
        (ack.deliveryCount ?? inFlight.deliveryCount) === inFlight.deliveryCount
      const isHeld = isHeldBy(inFlight, holder) && isSameDelivery
      // A lost lock makes the holder of a discarded record abort its handler.
      if (isHeld && ack.type === 'renew' && inFlight.isDiscarded)
        lose(inFlight.first, inFlight.last)
      if (isHeld || isAdministrative(ack)) return this.#applyAck(inFlight, { ack, holder, rules })
      if (isWorkDone && (isSameDelivery || !isMove(ack)))
        return this.#applyLateAck(inFlight, { ack, holder, rules })
      lose(inFlight.first, inFlight.last)
      return true
    })
    lose(Math.max(next, doneBefore), ack.last)
    return lost
  }

  /** The unfinished offsets within a range, as they are now. */
  openWithin(span: Span): readonly InFlightRange[] {
    return this.#open.within(span)
  }

  /** Shortens the redelivery delays that were restored from `saved` while the length of the outage was unknown. */
  countOutage({ open, savedAtMs }: SavedShare, restoredAtWallMs: number): void {
    for (const saved of open.filter(({ phase, waitMs }) => phase === 'free' && waitMs > 0))
      this.#open.update(saved, (inFlight) => {
        if (inFlight.phase !== 'free' || inFlight.deliveryCount !== saved.deliveryCount) return true
        const outageMs = Math.max(0, restoredAtWallMs - savedAtMs)
        return this.#unlock(inFlight, 'free', inFlight.untilMs - outageMs)
      })
  }

  /** Releases the records whose locks have expired. */
  expire(rules: ShareRules): void {
    this.#open.updateAll((inFlight) => {
      const isExpired = inFlight.holder !== undefined && inFlight.untilMs <= rules.nowMs
      inFlight.followsLostLock ||= isExpired
      return !isExpired || this.#fail(inFlight, 0, rules)
    })
  }

  /** Releases all records of a member. A worker acknowledges every record it started, so its others cost no attempt. */
  leave(memberId: string, rules: ShareRules): void {
    this.#open.updateAll((inFlight) => {
      if (inFlight.holder?.memberId !== memberId) return true
      return inFlight.holder.isWorker
        ? this.#undoDelivery(inFlight)
        : this.#fail(inFlight, 0, rules)
    })
  }

  /** Makes the locks that were acquired or last renewed over a closed connection expire by `atMs`. */
  expireConnectionLocks(connectionId: number, atMs: number): void {
    this.#open.updateAll((inFlight) => {
      if (inFlight.holder?.connectionId === connectionId)
        inFlight.untilMs = Math.min(inFlight.untilMs, atMs)
      return true
    })
  }

  /** When the next lock expires, or a redelivery delay or a pause in reading keys ends. Infinity if none will. */
  nextDeadlineMs(nowMs: number): number {
    const pauseEndMs = this.order?.keys.pausedUntilMs ?? -Infinity
    return Math.min(this.#open.nextDeadlineMs(nowMs), pauseEndMs > nowMs ? pauseEndMs : Infinity)
  }

  /** The first range that is waiting to be dead-lettered. */
  nextToDeadLetter(): ArchivedRange | undefined {
    const range = this.#open.firstArchived()
    const phase = range?.phase === 'rejected' ? 'rejected' : 'exhausted'
    return range && { ...acquiredOf(range), phase }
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
    this.#open.assertInvariants(this.#cursor)
    const open = savedRanges(this.#open.all, nowMs)
    const needsVersion1 =
      this.#byKey !== undefined ||
      this.#startedCount > 0 ||
      open.some(
        ({ isDiscarded, isUnstarted, epoch }) =>
          (isDiscarded ?? isUnstarted ?? epoch) !== undefined,
      )
    return {
      endOffset: this.#cursor,
      deadCount: this.#deadCount,
      savedAtMs: Math.floor(wallMs),
      open,
      ...(needsVersion1 && { startedCount: this.#startedCount }),
    }
  }

  #useForm(
    Form: typeof OrderedAvailability | typeof FairAvailability,
    settings: KeySettings | undefined,
  ): void {
    const cursor = { at: () => this.#cursor, advanceTo: this.#advanceTo.bind(this) }
    this.#byKey = settings && new Form(this.#open, cursor, settings)
    this.#availability = this.#byKey ?? unorderedAvailability(this.#open)
  }

  #reserveCount(countMax: number, rules: ShareRules): number {
    return this.#byKey?.reserveCount?.(countMax, rules) ?? 0
  }

  /** How many records could be acquired from the cursor on. */
  #freshRoom(rules: ShareRules): number {
    const isFull = this.#open.all.length >= rules.openCountMax + unlockedRangeCountMax
    return this.#availability.takesFresh && !isFull ? this.#availability.lockRoom(rules) : 0
  }

  /** Moves the cursor forward over records that stay undelivered. */
  #advanceTo(end: number): void {
    if (end <= this.#cursor) return
    this.#open.append(undeliveredRange(this.#cursor, end - 1))
    // The new offsets may have merged with indexed ones.
    this.#open.splitAt(this.#byKey?.indexedTo ?? 0)
    this.#cursor = end
    this.#version += 1
  }

  /** Applies an acknowledgement to a range. Like the next six methods, returns whether the range stays in flight. */
  #applyAck(inFlight: InFlightRange, { ack, holder, rules }: AckInput): boolean {
    if (ack.type === 'return') inFlight.isUnstarted = false
    else if (ack.type !== 'renew' && !isAdministrative(ack)) this.#start(inFlight)
    switch (ack.type) {
      case 'accept':
        return false
      case 'reject':
        return this.#archive(inFlight, 'rejected', rules.hasDeadLetters && !holder.isWorker)
      case 'release':
        inFlight.followsLostLock = false
        return this.#fail(
          inFlight,
          ack.waitMs ?? rules.releaseWaitMs(inFlight.deliveryCount),
          rules,
        )
      case 'return':
        return this.#return(inFlight, ack, rules)
      case 'renew':
        inFlight.holder = holder
        inFlight.untilMs = rules.nowMs + holder.lockMs
        return true
      case 'start':
        return true
      case 'retry':
        return inFlight.phase !== 'free' || this.#unlock(inFlight, 'free', -Infinity)
      case 'discard':
        return this.#discard(inFlight)
    }
  }

  /**
   * Applies a worker's `accept` or `reject` after its lock has ended. Under a limit, a member that has the record by now
   * keeps its slot, because it may still be running the record.
   */
  #applyLateAck(inFlight: InFlightRange, input: AckInput): boolean {
    const keepsLock = input.rules.isExclusive === true || inFlight.isUnstarted
    if (inFlight.holder === undefined || !keepsLock) return this.#applyAck(inFlight, input)
    if (input.ack.type === 'reject' && !inFlight.isDiscarded) this.#deadCount += sizeOf(inFlight)
    return this.#discard(inFlight)
  }

  #discard(inFlight: InFlightRange): boolean {
    if (inFlight.holder === undefined) return inFlight.phase !== 'free'
    if (!inFlight.isDiscarded) this.#version += 1
    inFlight.isDiscarded = true
    return true
  }

  #fail(inFlight: InFlightRange, waitMs: number, rules: ShareRules): boolean {
    const isLast = inFlight.deliveryCount >= rules.deliveryCountMax && !inFlight.isDiscarded
    if (isLast && inFlight.holder?.isWorker !== true) {
      if (!rules.hasDeadLetters)
        this.#exhausted.push({ ...acquiredOf(inFlight), phase: 'exhausted' })
      return this.#archive(inFlight, 'exhausted', rules.hasDeadLetters)
    }
    const { waitMsMax } = this.#availability
    inFlight.turn = this.#availability.nextTurn()
    return this.#unlock(inFlight, 'free', rules.nowMs + Math.min(waitMs, waitMsMax))
  }

  /** With a delay and a report, a handler has run and chosen to wait, as long as after a failure. */
  #return(
    inFlight: InFlightRange,
    { waitMs, report }: Acknowledgement,
    rules: ShareRules,
  ): boolean {
    if (waitMs === undefined) return this.#undoDelivery(inFlight)
    const isPostponed = report !== undefined
    const waitMsMax = isPostponed ? this.#availability.waitMsMax : releaseWaitMsMax
    const isOpen = this.#undoDelivery(inFlight, rules.nowMs + Math.min(waitMs, waitMsMax))
    if (isPostponed)
      Object.assign(inFlight, {
        isPostponed,
        followsLostLock: false,
        turn: this.#availability.nextTurn(),
      })
    return isOpen
  }

  #undoDelivery(inFlight: InFlightRange, untilMs = -Infinity): boolean {
    inFlight.isPostponed = false
    inFlight.deliveryCount -= 1
    return this.#unlock(inFlight, 'free', untilMs)
  }

  #archive(
    inFlight: InFlightRange,
    phase: ArchivedRange['phase'],
    needsDeadLetter: boolean,
  ): boolean {
    if (!inFlight.isDiscarded) this.#deadCount += sizeOf(inFlight)
    return this.#unlock(inFlight, phase, -Infinity) && needsDeadLetter
  }

  /** Ends a lock. Unless the record was returned, its holder may have started it without saying so. */
  #unlock(inFlight: InFlightRange, phase: Phase, untilMs: number): boolean {
    this.#start(inFlight)
    inFlight.phase = phase
    inFlight.holder = undefined
    inFlight.untilMs = untilMs
    this.#byKey?.onUnlocked?.(inFlight)
    this.#version += 1
    return !inFlight.isDiscarded
  }

  /** Counts a delivery toward the rate limit, once. */
  #start(inFlight: InFlightRange): void {
    if (!inFlight.isUnstarted) return
    inFlight.isUnstarted = false
    this.#startedCount += sizeOf(inFlight)
    this.#started.push({ first: inFlight.first, last: inFlight.last })
    this.#version += 1
  }

  #startOffset(): number {
    return this.#open.all[0]?.first ?? this.#cursor
  }
}

interface AckInput {
  readonly ack: Acknowledgement
  readonly holder: Holder
  readonly rules: ShareRules
}

function acquiredOf(range: Span & { readonly deliveryCount: number }): AcquiredRange {
  const { first, last, deliveryCount } = range
  return { first: offset(first), last: offset(last), deliveryCount }
}

/**
 * Converts a persisted range back on a new leader. An SDK worker keeps its records for one more lock duration. Other
 * members cannot acknowledge their records after a leader change, so those become available immediately. But such a
 * member may still be processing them, so a group with a concurrency limit sets `consumerLockMs`.
 */
function restoredRange(
  saved: SavedRange,
  savedAtMs: number,
  { nowMs, wallMs, consumerLockMs }: RestoreContext,
): InFlightRange {
  const { first, last, deliveryCount, phase, waitMs, workerId, epoch = 0 } = saved
  const range = undeliveredRange(first, last)
  range.deliveryCount = deliveryCount
  range.isDiscarded = saved.isDiscarded === true
  range.isUnstarted = saved.isUnstarted === true
  const isWorker = workerId !== ''
  const lockMs = isWorker ? waitMs : consumerLockMs
  if (phase === 'held' && lockMs !== undefined && deliveryCount > 0) {
    const holder: Holder = { memberId: workerId, isWorker, lockMs, connectionId: 0, epoch }
    return Object.assign(range, { phase, holder, untilMs: nowMs + lockMs })
  }
  if (phase !== 'held') range.phase = phase
  range.isPostponed = waitMs > 0
  if (waitMs > 0) range.untilMs = nowMs + waitMs - Math.max(0, wallMs - savedAtMs)
  return range
}

/** Adjacent undelivered ranges are saved as one, whether or not their keys block them. */
function savedRanges(
  ranges: readonly Readonly<InFlightRange>[],
  nowMs: number,
): readonly SavedRange[] {
  const saved: { -readonly [Field in keyof SavedRange]: SavedRange[Field] }[] = []
  for (const range of ranges) {
    const { first, last, deliveryCount, phase, holder, untilMs } = range
    const before = saved.at(-1)
    const isWaiting = range.isPostponed && untilMs > nowMs
    const isUndelivered = deliveryCount === 0 && phase === 'free' && !isWaiting
    const followsUndelivered =
      before?.deliveryCount === 0 && before.phase === 'free' && before.waitMs === 0
    if (isUndelivered && followsUndelivered && before.last + 1 === first) {
      before.last = last
      continue
    }
    const isWorker = holder?.isWorker === true
    // The delay of a returned record would apply to all that are saved with it.
    const leftMs = phase === 'free' && !isUndelivered ? Math.max(0, Math.ceil(untilMs - nowMs)) : 0
    const waitMs = isWorker ? holder.lockMs : leftMs
    const workerId = isWorker ? holder.memberId : ''
    const one: (typeof saved)[number] = { first, last, deliveryCount, phase, waitMs, workerId }
    if (range.isDiscarded) one.isDiscarded = true
    if (range.isUnstarted) one.isUnstarted = true
    if (holder?.epoch !== undefined && holder.epoch > 0) one.epoch = holder.epoch
    saved.push(one)
  }
  return saved
}
