/**
 * The two clocks by which the records of one partition of `__scheduled` fall due, as one replica knows them.
 *
 * - The time of day, for `deliverAtMs`. A clock that is set back counts at once. One that jumps ahead counts
 *   after 30 s, since a delivery cannot be taken back.
 * - The elapsed time, for `delayMs`. It runs with the monotonic clock, so no jump moves it. The leader writes it
 *   into the log now and then, and followers set theirs by these stamps. Only a replica that has not seen a stamp
 *   arrive, after a restart, asks the time of day how old the last one is.
 */
import { type Moment } from '../../base/ages.ts'
import { type Epoch } from '../../base/id.ts'
import { type EntryKind } from './entry.ts'
import { type Stamp } from './records.ts'

/** A step of the clock up to this is no jump. */
export const stepMsMax = 1000
/** A jump is believed once it has lasted so long. */
const doubtMs = 30_000

export class ScheduleClock {
  /** How far the time of day that is believed, and the elapsed time, are ahead of the monotonic clock. */
  #dayLeadMs: number
  #elapsedLeadMs: number
  #jumpedAtMs: number | undefined
  /** The leader epoch in which this replica saw a stamp arrive, or led. */
  #witnessedEpoch: Epoch | undefined

  constructor({ nowMs, wallMs }: Moment) {
    this.#dayLeadMs = wallMs - nowMs
    this.#elapsedLeadMs = wallMs - nowMs
  }

  /** Both clocks, for what falls due. To be called every few seconds, so that jumps are noticed. */
  read(moment: Moment): Stamp {
    const { elapsedMs, timeOfDayMs } = this.stamp(moment)
    return { elapsedMs, timeOfDayMs: Math.min(timeOfDayMs, moment.wallMs) }
  }

  /** Both clocks, for the log: a jump back that is still doubted is not in it either. */
  stamp({ nowMs, wallMs }: Moment): Stamp {
    const leadMs = wallMs - nowMs
    const hasJumped = Math.abs(leadMs - this.#dayLeadMs) > stepMsMax
    this.#jumpedAtMs = hasJumped ? (this.#jumpedAtMs ?? nowMs) : undefined
    if (nowMs - (this.#jumpedAtMs ?? -Infinity) >= doubtMs) {
      this.#dayLeadMs = leadMs
      this.#jumpedAtMs = undefined
    }
    return {
      elapsedMs: Math.floor(nowMs + this.#elapsedLeadMs),
      timeOfDayMs: Math.round(nowMs + this.#dayLeadMs),
    }
  }

  /** This replica leads from now on: its own stamps do not move its elapsed time. */
  lead(epoch: Epoch): void {
    this.#witnessedEpoch = epoch
  }

  /** Sets the elapsed time by a stamp of the leader of `epoch`. A fresh one was written a moment ago. */
  learn(
    stamp: Stamp,
    { epoch, isFresh }: { readonly epoch: Epoch | undefined; readonly isFresh: boolean },
    moment: Moment,
  ): void {
    const { timeOfDayMs } = this.stamp(moment)
    const leastMs = stamp.elapsedMs - moment.nowMs
    if (epoch !== undefined && epoch === this.#witnessedEpoch) {
      // The stamp that came fastest tells a leader's clock best.
      this.#elapsedLeadMs = Math.max(this.#elapsedLeadMs, leastMs)
      return
    }
    this.#witnessedEpoch = isFresh ? epoch : undefined
    this.#elapsedLeadMs = leastMs + (isFresh ? 0 : Math.max(0, timeOfDayMs - stamp.timeOfDayMs))
  }
}

/** The time on the clock by which entries of a kind fall due. */
export function timeFor(kind: EntryKind, now: Stamp): number {
  return kind === 'delay' ? now.elapsedMs : now.timeOfDayMs
}
