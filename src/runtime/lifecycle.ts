/**
 * Owns the background tasks of one component. Each task has a name, its failure is reported once, and `close` aborts
 * the running tasks and waits for them. Every promise that no caller awaits is started here.
 */
import { type Telemetry } from '../ports/telemetry.ts'
import { Notifier } from './notifier.ts'

/** Called when background work fails. */
export type FailureHandler = (name: string, cause: unknown) => void

export class Lifecycle {
  readonly #telemetry: Telemetry
  readonly #onFailure: FailureHandler
  readonly #abort = new AbortController()
  readonly #signal = this.#abort.signal
  readonly #idle = new Notifier()
  #runningCount = 0
  #isClosing = false

  /** A failed task is always logged, and then passed to `onFailure`. */
  constructor(telemetry: Telemetry, onFailure: FailureHandler = () => undefined) {
    this.#telemetry = telemetry
    this.#onFailure = onFailure
  }

  /** Aborted by `close`. */
  get signal(): AbortSignal {
    return this.#signal
  }

  /** True once `close` was called. */
  get isClosing(): boolean {
    return this.#isClosing
  }

  /** Starts a background task. Does nothing after `close`. */
  spawn(name: string, work: (signal: AbortSignal) => Promise<void>): void {
    // eslint-disable-next-line @typescript-eslint/no-floating-promises -- `#guard` handles failures, and `close` waits for it
    if (!this.#isClosing) this.#guard(name, work)
  }

  /**
   * Counts a task that runs on callbacks instead of a promise, so that `close` waits for it. The task must call `end`
   * once, and `fail` before that if it throws.
   */
  begin(): void {
    this.#runningCount += 1
  }

  end(): void {
    this.#runningCount -= 1
    if (this.#runningCount === 0) this.#idle.notify()
  }

  /** Reports the failure of a task or a callback. It is ignored after `close`. */
  fail(name: string, cause: unknown): void {
    if (this.#isClosing) return
    this.#telemetry.log('error', 'background-work-failed', { name, cause })
    this.#onFailure(name, cause)
  }

  /** Aborts the signal and waits for all tasks. A second call also waits. */
  async close(): Promise<void> {
    this.#isClosing = true
    this.#abort.abort()
    while (this.#runningCount > 0) await this.#idle.wait()
  }

  async #guard(name: string, work: (signal: AbortSignal) => Promise<void>): Promise<void> {
    this.begin()
    try {
      await work(this.#signal)
    } catch (cause) {
      this.fail(name, cause)
    } finally {
      this.end()
    }
  }
}
