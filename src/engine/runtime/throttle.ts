/** Limits work to a number of bytes a second. */
import { type Clock } from '../ports/clock.ts'
import { sleep } from './sleep.ts'

/** A long wait looks so often whether the limit was raised. */
const lookMs = 5000

/** One budget of bytes, shared by all who take from it. */
export class Throttle {
  readonly #clock: Clock
  readonly #bytesPerSecond: () => number
  #freeAtMs = 0
  #lastRate = 0

  /** `bytesPerSecond` is called for each `take`, so that it can change. */
  constructor(clock: Clock, bytesPerSecond: () => number) {
    this.#clock = clock
    this.#bytesPerSecond = bytesPerSecond
  }

  /** Resolves when the bytes taken before are paid for, or when `signal` aborts. */
  async take(bytes: number, signal?: AbortSignal): Promise<void> {
    const rate = this.#rate()
    const nowMs = this.#clock.nowMs()
    const startMs = Math.max(nowMs, this.#freeAtMs)
    this.#freeAtMs = startMs + (bytes * 1000) / rate
    for (let leftMs = startMs - nowMs; leftMs > 0 && signal?.aborted !== true; leftMs -= lookMs) {
      await sleep(this.#clock, Math.min(leftMs, lookMs), signal)
      if (leftMs > lookMs && this.#rate() > rate) return this.take(bytes, signal)
    }
  }

  /** The limit now. Raising it forgives the debt: 32 MiB under a mistyped limit of 1000 would else be paid for in nine hours. */
  #rate(): number {
    const rate = this.#bytesPerSecond()
    if (rate > this.#lastRate) this.#freeAtMs = 0
    this.#lastRate = rate
    return rate
  }
}
