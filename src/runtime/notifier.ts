/**
 * An async condition variable. The owner of some state calls `notify` after each change, and waiters then check their
 * condition again. No wakeup is lost, provided that there is no `await` between the check and the wait.
 */
import { type Clock } from '../ports/clock.ts'
import { offAbort, onAbort } from './on-abort.ts'

/** Ways to end a wait without a notification. */
export interface WaitOptions {
  readonly signal?: AbortSignal
  readonly timeout?: { readonly clock: Clock; readonly ms: number }
}

export class Notifier {
  #waiters = new Set<() => void>()

  get waiterCount(): number {
    return this.#waiters.size
  }

  /** Wakes all current waiters. */
  notify(): void {
    if (this.#waiters.size === 0) return
    const woken = this.#waiters
    this.#waiters = new Set()
    for (const wake of woken) wake()
  }

  /** Calls `listener` during the next notification, unless `off` is called first. The listener must not throw or start work. */
  once(listener: () => void): void {
    this.#waiters.add(listener)
  }

  off(listener: () => void): void {
    this.#waiters.delete(listener)
  }

  /**
   * Resolves at the next notification, when `signal` aborts, or after the timeout. The caller must check its condition
   * again.
   */
  // eslint-disable-next-line @typescript-eslint/promise-function-async -- `async` would add promises to every wait
  wait(options: WaitOptions = {}): Promise<void> {
    return Notifier.any([this], options)
  }

  /** Like `wait`, but for any of several notifiers, with a single timer and abort listener. */
  // eslint-disable-next-line @typescript-eslint/promise-function-async -- `async` would add promises to every wait
  static any(notifiers: readonly Notifier[], options: WaitOptions = {}): Promise<void> {
    const { signal, timeout } = options
    if (signal?.aborted === true) return Promise.resolve()
    return new Promise<void>((resolve) => {
      const wake = (): void => {
        for (const notifier of notifiers) notifier.#waiters.delete(wake)
        timer?.cancel()
        offAbort(signal, wake)
        resolve()
      }
      const timer = timeout?.clock.after(timeout.ms, wake)
      onAbort(signal, wake)
      for (const notifier of notifiers) notifier.#waiters.add(wake)
    })
  }

  /** Waits until `condition` is true. Returns false if `signal` aborts or the timeout expires first. */
  async until(
    condition: () => boolean,
    options: {
      readonly signal?: AbortSignal
      readonly timeout?: { readonly clock: Clock; readonly ms: number }
    } = {},
  ): Promise<boolean> {
    const { signal, timeout } = options
    const deadlineAtMs = timeout === undefined ? Infinity : timeout.clock.nowMs() + timeout.ms
    while (!condition()) {
      if (signal?.aborted === true) return false
      if (timeout === undefined) {
        await this.wait(signal === undefined ? {} : { signal })
        continue
      }
      const remainingMs = deadlineAtMs - timeout.clock.nowMs()
      if (remainingMs <= 0) return false
      await this.wait({
        ...(signal && { signal }),
        timeout: { clock: timeout.clock, ms: remainingMs },
      })
    }
    return true
  }
}
