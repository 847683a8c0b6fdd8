/** A rate limiter in bytes per second. */
import { type Clock } from '../ports/clock.ts'
import { sleep } from './sleep.ts'

/** How often a long wait checks whether the limit has been raised. */
const recheckMs = 5000

/** One byte rate, shared by all callers. */
export class Throttle {
  readonly #clock: Clock
  readonly #bytesPerSecond: () => number
  #freeAtMs = 0
  #lastRate = 0

  /** `bytesPerSecond` is called on each `take`, so the limit can change at runtime. */
  constructor(clock: Clock, bytesPerSecond: () => number) {
    this.#clock = clock
    this.#bytesPerSecond = bytesPerSecond
  }

  /** Resolves when the previously taken bytes have been paid off, or when `signal` aborts. */
  async take(bytes: number, signal?: AbortSignal): Promise<void> {
    const rate = this.#rate()
    const nowMs = this.#clock.nowMs()
    const startMs = Math.max(nowMs, this.#freeAtMs)
    this.#freeAtMs = startMs + (bytes * 1000) / rate
    for (
      let remainingMs = startMs - nowMs;
      remainingMs > 0 && signal?.aborted !== true;
      remainingMs -= recheckMs
    ) {
      await sleep(this.#clock, Math.min(remainingMs, recheckMs), signal)
      if (remainingMs > recheckMs && this.#rate() > rate) return this.take(bytes, signal)
    }
  }

  /**
   * Returns the current limit. Raising it clears the debt: otherwise, 32 MiB taken under a mistyped limit of 1000 would
   * block for nine hours.
   */
  #rate(): number {
    const rate = this.#bytesPerSecond()
    if (rate > this.#lastRate) this.#freeAtMs = 0
    this.#lastRate = rate
    return rate
  }
}
