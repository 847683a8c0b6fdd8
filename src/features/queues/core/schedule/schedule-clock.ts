/**
 * The two clocks that determine when the records of one `__scheduled` partition are due, as tracked by one replica.
 *
 * - Wall-clock time, for `deliverAtMs`. A backward jump delays deliveries immediately, but affects the start of a
 *   schedule only after 30 s. A forward jump takes effect only after 30 s, because a delivery cannot be undone. All
 *   replicas on a broker share this clock.
 * - Elapsed time, for `delayMs`. It follows the monotonic clock, so wall-clock jumps do not affect it. The leader
 *   periodically writes it to the log as a stamp, and followers synchronize to those stamps. Only a replica that has
 *   not seen a stamp arrive, such as after a restart, uses the wall clock to estimate the age of the last one.
 *
 * While the cluster time is unconfirmed, nothing becomes due by the wall clock, and the age of a stored stamp is unknown.
 * That outage is added once the time is confirmed. Until then, new stamps continue the wall clock of the old one, so that
 * any later leader can add it.
 */
import { type Moment } from '../../../../base/ages.ts'
import { type Epoch } from '../../../../base/id.ts'
import { type EntryKind } from './entry.ts'
import { type ClockStamp } from './records.ts'

/** A clock adjustment up to this size does not count as a jump. */
export const stepMsMax = 1000
/** A jump is accepted once it has persisted for this long. */
export const jumpConfirmMs = 30_000

/**
 * A broker's wall-clock time without the jumps that are not yet accepted. It is tracked from the start of the broker,
 * because a replica that is created during a jump could not detect that jump.
 */
export class AcceptedWallClock {
  /** The offset of the accepted time from the monotonic clock. */
  #offsetMs: number
  #jumpedAtMs: number | undefined
  #confirmedOffsetMs: number | undefined

  constructor({ nowMs, wallMs, confirmedOffsetMs }: Moment) {
    this.#offsetMs = wallMs - nowMs
    this.#confirmedOffsetMs = confirmedOffsetMs
  }

  /** Returns the accepted time. Must be called every few seconds to detect jumps. */
  observe({ nowMs, wallMs, unconfirmedMs, confirmedOffsetMs }: Moment): number {
    if (unconfirmedMs !== undefined) return unconfirmedMs
    if (confirmedOffsetMs !== undefined && confirmedOffsetMs !== this.#confirmedOffsetMs) {
      this.#offsetMs = this.#confirmedOffsetMs = confirmedOffsetMs
      this.#jumpedAtMs = undefined
    }
    const offsetMs = wallMs - nowMs
    const hasJumped = Math.abs(offsetMs - this.#offsetMs) > stepMsMax
    this.#jumpedAtMs = hasJumped ? (this.#jumpedAtMs ?? nowMs) : undefined
    if (nowMs - (this.#jumpedAtMs ?? -Infinity) >= jumpConfirmMs) {
      this.#offsetMs = offsetMs
      this.#jumpedAtMs = undefined
    }
    return Math.round(nowMs + this.#offsetMs)
  }
}

/** The times that a leader decides by. */
export interface ClockReading extends ClockStamp {
  /** The accepted wall-clock time. It is later than `timeOfDayMs` during a backward jump that may still be corrected. */
  readonly acceptedMs: number
  /** The wall-clock times are fit only for timestamps. */
  readonly isUnconfirmed?: true
}

export class ScheduleClock {
  readonly #wallClock: AcceptedWallClock
  /** The offset of the elapsed time from the monotonic clock. */
  #elapsedOffsetMs: number
  /** The leader epoch in which this replica saw a stamp arrive, or was the leader. */
  #syncedEpoch: Epoch | undefined
  /** While the elapsed time lacks an outage: how far the wall clock was ahead of it before that outage. */
  #beforeOutageMs: number | undefined

  constructor(wallClock: AcceptedWallClock, moment: Moment) {
    this.#wallClock = wallClock
    this.#elapsedOffsetMs = wallClock.observe(moment) - moment.nowMs
  }

  /** Reads both clocks to decide what is due. */
  read(moment: Moment): ClockReading {
    const stamp = this.stamp(moment)
    const [{ elapsedMs }, timeOfDayMs] = [stamp, this.#wallClock.observe(moment)]
    if (moment.unconfirmedMs !== undefined)
      return { ...stamp, timeOfDayMs, acceptedMs: timeOfDayMs, isUnconfirmed: true }
    return { elapsedMs, timeOfDayMs: Math.min(timeOfDayMs, moment.wallMs), acceptedMs: timeOfDayMs }
  }

  /** Reads both clocks for the log. Unlike `read`, it also ignores a backward jump that is not yet accepted. */
  stamp(moment: Moment): ClockStamp {
    this.#countOutage(moment)
    const elapsedMs = Math.floor(moment.nowMs + this.#elapsedOffsetMs)
    return this.#beforeOutageMs === undefined
      ? { elapsedMs, timeOfDayMs: this.#wallClock.observe(moment) }
      : { elapsedMs, timeOfDayMs: elapsedMs + this.#beforeOutageMs, lacksOutage: true }
  }

  /**
   * Marks this replica as the leader, so that its own stamps do not adjust its elapsed time. An outage matters only if
   * the partition `hasWaitingEntries`.
   */
  becomeLeader(epoch: Epoch, { hasWaitingEntries }: { readonly hasWaitingEntries: boolean }): void {
    this.#syncedEpoch = epoch
    if (!hasWaitingEntries) this.#beforeOutageMs = undefined
  }

  /**
   * Synchronizes the elapsed time to a stamp from the leader of `epoch`. `isFresh` means that the stamp was only just
   * written.
   */
  syncTo(
    stamp: ClockStamp,
    { epoch, isFresh }: { readonly epoch: Epoch | undefined; readonly isFresh: boolean },
    moment: Moment,
  ): void {
    const minOffsetMs = stamp.elapsedMs - moment.nowMs
    if (epoch !== undefined && epoch === this.#syncedEpoch) {
      // The stamp that arrived with the least delay is the best estimate of the leader's clock.
      this.#elapsedOffsetMs = Math.max(this.#elapsedOffsetMs, minOffsetMs)
      if (stamp.lacksOutage !== true) this.#beforeOutageMs = undefined
      return
    }
    this.#syncedEpoch = isFresh ? epoch : undefined
    this.#elapsedOffsetMs = minOffsetMs
    const isCurrent = isFresh && stamp.lacksOutage !== true
    this.#beforeOutageMs = isCurrent ? undefined : stamp.timeOfDayMs - stamp.elapsedMs
    this.#countOutage(moment)
  }

  #countOutage(moment: Moment): void {
    if (this.#beforeOutageMs === undefined || moment.unconfirmedMs !== undefined) return
    const elapsedMs = this.#wallClock.observe(moment) - this.#beforeOutageMs
    this.#elapsedOffsetMs = Math.max(this.#elapsedOffsetMs, elapsedMs - moment.nowMs)
    this.#beforeOutageMs = undefined
  }
}

/** Returns the time on the clock that applies to entries of this kind. */
export function timeFor(kind: EntryKind, now: ClockStamp): number {
  return usesElapsedTime(kind) ? now.elapsedMs : now.timeOfDayMs
}

/** Returns the time up to which entries of this kind are due. */
export function dueUpTo(
  kind: EntryKind,
  now: ClockStamp & Pick<ClockReading, 'isUnconfirmed'>,
): number {
  const waits = now.isUnconfirmed === true && (kind === 'at' || kind === 'repeat')
  return waits ? 0 : timeFor(kind, now)
}

export function usesElapsedTime(kind: EntryKind): boolean {
  return kind === 'delay' || kind === 'receipt'
}
