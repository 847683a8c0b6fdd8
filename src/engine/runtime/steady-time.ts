/**
 * Wall-clock time that tolerates a clock which jumps and is corrected within an hour.
 *
 * - Records, offsets and producers age by the earliest time consistent with the last hour of clock readings, advanced
 *   by the monotonic clock. None of them is therefore deleted too early. A backward jump takes effect immediately.
 * - Timestamps from other hosts are compared with the whole range of those readings.
 */
import { type Moment } from '../../base/ages.ts'
import { type Clock } from '../ports/clock.ts'
import { longTermOf } from './skipped-time.ts'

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

  constructor(clock: Clock) {
    this.#clock = longTermOf(clock)
    this.now()
  }

  /** Returns the earliest plausible current time. Must be called every few minutes to detect jumps. */
  now(): Moment {
    const nowMs = this.#sample()
    return { nowMs, wallMs: Math.round(nowMs + this.#minOffsetMs) }
  }

  /** Returns the earliest and latest plausible current time, in ms since the Unix epoch. */
  bounds(): { readonly earliestMs: number; readonly latestMs: number } {
    const nowMs = this.#sample()
    return {
      earliestMs: Math.round(nowMs + this.#minOffsetMs),
      latestMs: Math.round(nowMs + this.#maxOffsetMs),
    }
  }

  #sample(): number {
    const nowMs = this.#clock.nowMs()
    const offsetMs = this.#clock.wallMs() - nowMs
    const last = this.#buckets.at(-1)
    if (last === undefined || nowMs >= last.fromMs + bucketMs) {
      this.#buckets.push({ fromMs: nowMs, minOffsetMs: offsetMs, maxOffsetMs: offsetMs })
      while ((this.#buckets[0]?.fromMs ?? nowMs) < nowMs - windowMs) this.#buckets.shift()
      this.#minOffsetMs = Math.min(...this.#buckets.map(({ minOffsetMs }) => minOffsetMs))
      this.#maxOffsetMs = Math.max(...this.#buckets.map(({ maxOffsetMs }) => maxOffsetMs))
      return nowMs
    }
    last.minOffsetMs = Math.min(last.minOffsetMs, offsetMs)
    last.maxOffsetMs = Math.max(last.maxOffsetMs, offsetMs)
    this.#minOffsetMs = Math.min(this.#minOffsetMs, offsetMs)
    this.#maxOffsetMs = Math.max(this.#maxOffsetMs, offsetMs)
    return nowMs
  }
}
