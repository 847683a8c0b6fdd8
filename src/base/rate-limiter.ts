/**
 * A rate limiter for quotas and throttles. It never blocks: the caller records its usage and then reads how long to
 * wait.
 */

/**
 * Usage is recorded first and paid for by waiting afterwards: at 1000 bytes per second, 500 bytes cost 500 ms. An
 * amount of any size is therefore admitted, and the next caller waits.
 */
export interface RateLimiterOptions {
  /**
   * Burst allowance. However long the limiter was idle, at most this many ms of the rate can be spent without a wait.
   */
  readonly burstMs: number
  /** Maximum wait, so that a rate that is far too low slows the caller down but never stops it. */
  readonly waitMsMax: number
}

export class RateLimiter {
  readonly #options: RateLimiterOptions
  #perSecond: number | undefined
  #paidAtMs = 0

  constructor(options: RateLimiterOptions) {
    this.#options = options
  }

  /** Sets the rate, or removes the limit if it is undefined. A change of rate clears the outstanding debt. */
  setRate(perSecond: number | undefined): void {
    if (perSecond === this.#perSecond) return
    this.#perSecond = perSecond
    this.#paidAtMs = 0
  }

  isLimited(): boolean {
    return this.#perSecond !== undefined
  }

  /** Returns the rate, or Infinity if there is no limit. */
  perSecond(): number {
    return this.#perSecond ?? Infinity
  }

  /** Returns the time until all recorded usage is paid for. */
  waitMs(nowMs: number): number {
    return Math.max(0, Math.ceil(this.#paidAtMs - nowMs))
  }

  spend(amount: number, nowMs: number): void {
    if (this.#perSecond === undefined) return
    const { burstMs, waitMsMax } = this.#options
    const fromMs = Math.max(this.#paidAtMs, nowMs - burstMs)
    this.#paidAtMs = Math.min(fromMs + (amount * 1000) / this.#perSecond, nowMs + waitMsMax)
  }
}
