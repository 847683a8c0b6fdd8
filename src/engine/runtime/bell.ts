/**
 * Waits for a change of state without polling. The owner of the state rings after each change; then those who
 * wait look at the state again. A ring that comes between looking and waiting is not missed, because both
 * happen without an `await` between them.
 */
import { type Clock } from '../ports/clock.ts'
import { offAbort, onAbort } from './on-abort.ts'

/** Ends a wait before a ring does. */
export interface BellWait {
  readonly signal?: AbortSignal
  readonly timeout?: { readonly clock: Clock; readonly ms: number }
}

export class Bell {
  #waiters = new Set<() => void>()

  /** How many calls wait now. */
  get waiterCount(): number {
    return this.#waiters.size
  }

  /** Ends all present waits. */
  ring(): void {
    if (this.#waiters.size === 0) return
    const woken = this.#waiters
    this.#waiters = new Set()
    for (const wake of woken) wake()
  }

  /** Resolves at the next ring, when `signal` aborts, or after the time-out. The caller looks at the state again. */
  async wait(options: BellWait = {}): Promise<void> {
    await Bell.any([this], options)
  }

  /** As `wait`, for the next ring of any of several bells, with one timer and one listener for all. */
  static async any(bells: readonly Bell[], options: BellWait = {}): Promise<void> {
    const { signal, timeout } = options
    if (signal?.aborted === true) return
    await new Promise<void>((resolve) => {
      const wake = (): void => {
        for (const bell of bells) bell.#waiters.delete(wake)
        timer?.cancel()
        offAbort(signal, wake)
        resolve()
      }
      const timer = timeout?.clock.after(timeout.ms, wake)
      onAbort(signal, wake)
      for (const bell of bells) bell.#waiters.add(wake)
    })
  }

  /** Waits until `holds` is true; false when `signal` aborted or the time ran out first. */
  async until(
    holds: () => boolean,
    options: {
      readonly signal?: AbortSignal
      readonly timeout?: { readonly clock: Clock; readonly ms: number }
    } = {},
  ): Promise<boolean> {
    const { signal, timeout } = options
    const limitAtMs = timeout === undefined ? Infinity : timeout.clock.nowMs() + timeout.ms
    while (!holds()) {
      if (signal?.aborted === true) return false
      if (timeout === undefined) {
        await this.wait(signal === undefined ? {} : { signal })
        continue
      }
      const leftMs = limitAtMs - timeout.clock.nowMs()
      if (leftMs <= 0) return false
      await this.wait({ ...(signal && { signal }), timeout: { clock: timeout.clock, ms: leftMs } })
    }
    return true
  }
}
