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
  // eslint-disable-next-line @typescript-eslint/promise-function-async -- `async` would add promises to every run
  run(): Promise<void> {
    if (this.#running === undefined) return this.#next ?? this.#start()
    // That run's own callers get its error. It does not affect the next run.
    this.#next ??= this.#running.then(this.#start, this.#start)
    return this.#next
  }

  // eslint-disable-next-line @typescript-eslint/promise-function-async -- `async` would add promises to every run
  readonly #start = (): Promise<void> => {
    this.#next = undefined
    const running = this.#work()
    this.#running = running
    running.then(this.#onEnded, this.#onEnded)
    return running
  }

  readonly #onEnded = (): void => {
    this.#running = undefined
  }
}
