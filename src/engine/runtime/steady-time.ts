/**
 * Wall-clock time that tolerates a clock which jumps and is corrected within an hour.
 *
 * - Records, offsets and producers age by the earliest time consistent with the last hour of clock readings, advanced
 *   by the monotonic clock. None of them is therefore deleted too early. A backward jump takes effect immediately.
 * - Timestamps from other hosts are compared with the whole range of those readings.
 */
import { type Moment } from '../../base/ages.ts'
import { type Clock } from '../ports/clock.ts'

/**
 * The minimum and maximum offset of the wall clock from the monotonic clock during the minute that starts at `fromMs`.
 */
interface ClockLead {
  readonly fromMs: number
  leastMs: number
  mostMs: number
}

const memoryMs = 3_600_000
const bucketMs = 60_000

export class SteadyTime {
  readonly #clock: Clock
  readonly #buckets: ClockLead[] = []
  #leastMs = Infinity
  #mostMs = -Infinity

  constructor(clock: Clock) {
    this.#clock = clock
    this.now()
  }

  /** Returns the earliest plausible current time. Must be called every few minutes to detect jumps. */
  now(): Moment {
    const nowMs = this.#look()
    return { nowMs, wallMs: Math.round(nowMs + this.#leastMs) }
  }

  /** Returns the earliest and latest plausible current time, in ms since the Unix epoch. */
  bounds(): { readonly earliestMs: number; readonly latestMs: number } {
    const nowMs = this.#look()
    return {
      earliestMs: Math.round(nowMs + this.#leastMs),
      latestMs: Math.round(nowMs + this.#mostMs),
    }
  }

  #look(): number {
    const nowMs = this.#clock.nowMs()
    const aheadMs = this.#clock.wallMs() - nowMs
    const last = this.#buckets.at(-1)
    if (last === undefined || nowMs >= last.fromMs + bucketMs) {
      this.#buckets.push({ fromMs: nowMs, leastMs: aheadMs, mostMs: aheadMs })
      while ((this.#buckets[0]?.fromMs ?? nowMs) < nowMs - memoryMs) this.#buckets.shift()
      this.#leastMs = Math.min(...this.#buckets.map(({ leastMs }) => leastMs))
      this.#mostMs = Math.max(...this.#buckets.map(({ mostMs }) => mostMs))
      return nowMs
    }
    last.leastMs = Math.min(last.leastMs, aheadMs)
    last.mostMs = Math.max(last.mostMs, aheadMs)
    this.#leastMs = Math.min(this.#leastMs, aheadMs)
    this.#mostMs = Math.max(this.#mostMs, aheadMs)
    return nowMs
  }
}
