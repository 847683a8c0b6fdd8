/**
 * A single timer for the Raft state machine's next deadline. Deadlines mostly move later, since each fetch extends the
 * fetch timeout. A timer that is now too early is therefore left alone: it fires, finds nothing due, and is set again.
 * That costs about one timer per second instead of one per event.
 */
import { type Clock, type Timer } from '../../ports/clock.ts'

/** The minimum delay, so that an idle node never spins. */
const pauseMsMin = 1

/** Calls `wake` at the earliest deadline that has been set. */
export class DeadlineTimer {
  readonly #clock: Clock
  readonly #wake: () => void
  #armed: { readonly atMs: number; readonly timer: Timer } | undefined
  #isClosed = false

  constructor(clock: Clock, wake: () => void) {
    this.#clock = clock
    this.#wake = wake
  }

  /** Sets the next deadline. `Infinity` means that there is none. */
  at(atMs: number): void {
    if (this.#isClosed || atMs === Infinity) return
    if (this.#armed !== undefined && this.#armed.atMs <= atMs) return
    this.#armed?.timer.cancel()
    const delayMs = Math.max(pauseMsMin, atMs - this.#clock.nowMs())
    const timer = this.#clock.after(delayMs, () => {
      this.#armed = undefined
      if (!this.#isClosed) this.#wake()
    })
    this.#armed = { atMs, timer }
  }

  /** Cancels the timer permanently. */
  close(): void {
    this.#isClosed = true
    this.#armed?.timer.cancel()
  }
}
