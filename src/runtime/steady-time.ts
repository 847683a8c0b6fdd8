/**
 * Wall-clock time that tolerates a clock which jumps and is corrected within an hour.
 *
 * - Records, offsets and producers age by the earliest time consistent with the last hour of clock readings, advanced
 *   by the monotonic clock. None of them is therefore deleted too early. A backward jump takes effect immediately.
 * - Timestamps from other hosts are compared with the whole range of those readings.
 * - While the cluster time is unconfirmed, any time is plausible, and items age by the monotonic clock alone.
 */
import { type Moment } from '../base/ages.ts'
import { type Clock } from '../ports/clock.ts'
import { longTermOf, momentOf } from './skipped-time.ts'

/**
 * The minimum and maximum offset of the wall clock from the monotonic clock during the minute that starts at `fromMs`.
 */
interface OffsetBucket {
  readonly fromMs: number
  minOffsetMs: number
  maxOffsetMs: number
}

const windowMs = 3_600_000
const bucketMs = 60_000

export class SteadyTime {
  readonly #clock: Clock
  readonly #buckets: OffsetBucket[] = []
  #minOffsetMs = Infinity
  #maxOffsetMs = -Infinity
  #confirmedOffsetMs: number | undefined

  constructor(clock: Clock) {
    this.#clock = longTermOf(clock)
    this.now()
  }

  /** Returns the earliest plausible current time. Must be called every few minutes to detect jumps. */
  now(): Moment {
    if (!this.#checkConfirmed()) return momentOf(this.#clock)
    const nowMs = this.#sample()
    return { nowMs, wallMs: Math.round(nowMs + this.#minOffsetMs) }
  }

  /** Returns the earliest and latest plausible current time, in ms since the Unix epoch. */
  bounds(): { readonly earliestMs: number; readonly latestMs: number } {
    if (!this.#checkConfirmed()) return { earliestMs: 0, latestMs: Infinity }
    const nowMs = this.#sample()
    // When all hosts resume from a suspension, the cluster time follows their clocks only a moment later.
    const hostMs = this.#clock.hostMs?.() ?? 0
    return {
      earliestMs: Math.round(nowMs + this.#minOffsetMs),
      latestMs: Math.max(hostMs, Math.round(nowMs + this.#maxOffsetMs)),
    }
  }

  /** Restarts the readings when the time has been confirmed. */
  #checkConfirmed(): boolean {
    if (this.#clock.confirmedOffsetMs === undefined) return true
    const offsetMs = this.#clock.confirmedOffsetMs()
    if (offsetMs !== undefined && offsetMs !== this.#confirmedOffsetMs) {
      this.#confirmedOffsetMs = offsetMs
      this.#buckets.length = 0
      this.#record(this.#clock.nowMs(), offsetMs)
    }
    return offsetMs !== undefined
  }

  #sample(): number {
    const nowMs = this.#clock.nowMs()
    this.#record(nowMs, this.#clock.wallMs() - nowMs)
    return nowMs
  }

  #record(nowMs: number, offsetMs: number): void {
    const last = this.#buckets.at(-1)
    if (last === undefined || nowMs >= last.fromMs + bucketMs) {
      this.#buckets.push({ fromMs: nowMs, minOffsetMs: offsetMs, maxOffsetMs: offsetMs })
      while ((this.#buckets[0]?.fromMs ?? nowMs) < nowMs - windowMs) this.#buckets.shift()
      this.#minOffsetMs = Math.min(...this.#buckets.map(({ minOffsetMs }) => minOffsetMs))
      this.#maxOffsetMs = Math.max(...this.#buckets.map(({ maxOffsetMs }) => maxOffsetMs))
      return
    }
    last.minOffsetMs = Math.min(last.minOffsetMs, offsetMs)
    last.maxOffsetMs = Math.max(last.maxOffsetMs, offsetMs)
    this.#minOffsetMs = Math.min(this.#minOffsetMs, offsetMs)
    this.#maxOffsetMs = Math.max(this.#maxOffsetMs, offsetMs)
  }
}
