/**
 * Owns the background tasks of one component. Each task has a name, its failure is reported once, and `close` aborts
 * the running tasks and waits for them. Every promise that no caller awaits is started here.
 */
import { type Telemetry } from '../ports/telemetry.ts'

/** Called when background work fails. */
export type FailureHandler = (name: string, cause: unknown) => void

export class Lifecycle {
  readonly #telemetry: Telemetry
  readonly #onFailure: FailureHandler
  readonly #abort = new AbortController()
  readonly #running = new Set<Promise<void>>()

  /** A failed task is always logged, and then passed to `onFailure`. */
  constructor(telemetry: Telemetry, onFailure: FailureHandler = () => undefined) {
    this.#telemetry = telemetry
    this.#onFailure = onFailure
  }

  /** Aborted by `close`. */
  get signal(): AbortSignal {
    return this.#abort.signal
  }

  /** True once `close` was called. */
  get isClosing(): boolean {
    return this.#abort.signal.aborted
  }

  /** Starts a background task. Does nothing after `close`. */
  spawn(name: string, work: (signal: AbortSignal) => Promise<void>): void {
    if (this.isClosing) return
    const running: Promise<void> = this.#guard(name, work).finally(() =>
      this.#running.delete(running),
    )
    this.#running.add(running)
  }

  /** Aborts the signal and waits for all tasks. A second call also waits. */
  async close(): Promise<void> {
    this.#abort.abort()
    while (this.#running.size > 0) await Promise.all(this.#running)
  }

  async #guard(name: string, work: (signal: AbortSignal) => Promise<void>): Promise<void> {
    try {
      await work(this.#abort.signal)
    } catch (cause) {
      if (this.isClosing) return
      this.#telemetry.log('error', 'background-work-failed', { name, cause })
      this.#onFailure(name, cause)
    }
  }
}
