/**
 * Coalesces concurrent requests for the same work, such as an fsync, where one run serves every caller that asked
 * before it started. Only one run is in progress at a time, and calls that arrive during it share the next one.
 */

export class Coalescer {
  readonly #work: () => Promise<void>
  #running: Promise<void> | undefined
  #next: Promise<void> | undefined

  constructor(work: () => Promise<void>) {
    this.#work = work
  }

  /** Resolves when a run that started after this call has finished, or rejects with that run's error. */
  async run(): Promise<void> {
    if (this.#next !== undefined) return this.#next
    if (this.#running === undefined) return this.#start()
    this.#next = this.#after(this.#running)
    return this.#next
  }

  async #after(running: Promise<void>): Promise<void> {
    try {
      await running
    } catch {
      // That run's own callers get its error. It does not affect the next run.
    }
    this.#next = undefined
    return this.#start()
  }

  async #start(): Promise<void> {
    const running = this.#work()
    this.#running = running
    try {
      await running
    } finally {
      if (this.#running === running) this.#running = undefined
    }
  }
}
