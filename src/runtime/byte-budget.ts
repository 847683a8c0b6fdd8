/** Limits the memory that concurrent tasks hold when each learns its size only after it has started. */
import { Notifier } from './notifier.ts'
import { Semaphore } from './semaphore.ts'

/** The result of a task. It counts against the budget until it is released. */
export interface HeldBytes {
  readonly bytes: Uint8Array
  readonly release: () => void
}

/**
 * Runs one task at a time, and none while `bytesMax` is used up. The total therefore exceeds `bytesMax` by at most one
 * result.
 */
export class ByteBudget {
  readonly #bytesMax: number
  /** The queue needs no limit: each caller waits for one task at a time, and the number of callers is limited. */
  readonly #semaphore = new Semaphore({ concurrencyMax: 1, queueCountMax: Infinity })
  readonly #released = new Notifier()
  #bytes = 0

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  /** Returns undefined if the signal aborted before the task could start. */
  async hold(task: () => Promise<Uint8Array>, signal: AbortSignal): Promise<HeldBytes | undefined> {
    return this.#semaphore.run(async () => {
      await this.#released.until(() => this.#bytes < this.#bytesMax, { signal })
      if (signal.aborted) return undefined
      const bytes = await task()
      const { length } = bytes
      this.#bytes += length
      const release = (): void => {
        this.#bytes -= length
        this.#released.notify()
      }
      return { bytes, release }
    })
  }
}
