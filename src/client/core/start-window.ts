/**
 * The rate limit of a queue worker: at most `max` starts within any period of `intervalMs`. The token bucket of
 * `base/rate-limiter.ts` would admit twice that after a pause, which a service with such a limit rejects.
 */
export class StartWindow {
  readonly #max: number
  readonly #intervalMs: number
  /** The start times within the window, ascending, from index `#head` on. */
  #startsMs: number[] = []
  #head = 0

  constructor({ max, intervalMs }: { readonly max: number; readonly intervalMs: number }) {
    this.#max = max
    this.#intervalMs = intervalMs
  }

  /** The number of starts that are allowed now. */
  available(nowMs: number): number {
    while ((this.#startsMs[this.#head] ?? Infinity) + this.#intervalMs <= nowMs) this.#head += 1
    if (this.#head > this.#startsMs.length / 2) {
      this.#startsMs = this.#startsMs.slice(this.#head)
      this.#head = 0
    }
    return this.#max - (this.#startsMs.length - this.#head)
  }

  /** Counts a start, or returns false if none is allowed now. */
  tryStart(nowMs: number): boolean {
    if (this.available(nowMs) === 0) return false
    this.#startsMs.push(nowMs)
    return true
  }

  /** The time until a start is allowed. */
  waitMs(nowMs: number): number {
    if (this.available(nowMs) > 0) return 0
    return (this.#startsMs[this.#head] ?? nowMs) + this.#intervalMs - nowMs
  }
}
