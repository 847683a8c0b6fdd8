/**
 * Limits on concurrent tasks. `Semaphore` runs at most `concurrencyMax` tasks at once. Further tasks wait in a bounded
 * FIFO queue, and are rejected when it is full. `ByteBudget` limits the memory that they hold.
 */
import { Notifier } from './notifier.ts'

/** Thrown by `Semaphore.run` when the queue is full. The task was not started. */
export class SemaphoreFullError extends Error {
  override readonly name = 'SemaphoreFullError'
}

export class Semaphore {
  readonly #concurrencyMax: number
  readonly #queueCountMax: number
  readonly #queue: (() => void)[] = []
  #active = 0

  constructor(options: { readonly concurrencyMax: number; readonly queueCountMax: number }) {
    this.#concurrencyMax = options.concurrencyMax
    this.#queueCountMax = options.queueCountMax
  }

  /**
   * Runs `work` when a permit is free, or rejects with `SemaphoreFullError` if the queue is full. A finishing task
   * passes its permit directly to the next in the queue, so that a new arrival cannot overtake it.
   */
  async run<T>(work: () => Promise<T>): Promise<T> {
    if (this.tryAcquire()) return this.#runAndRelease(work)
    return new Promise<T>((resolve, reject) => {
      this.#enqueue(() => {
        this.#runAndRelease(work).then(resolve, reject)
      })
    })
  }

  async #runAndRelease<T>(work: () => Promise<T>): Promise<T> {
    try {
      return await work()
    } finally {
      this.release()
    }
  }

  /** Takes a permit if one is free. The caller must `release` it. */
  tryAcquire(): boolean {
    if (this.#active >= this.#concurrencyMax) return false
    this.#active += 1
    return true
  }

  /** Waits for a permit, in the same queue as `run`. The caller must `release` it. */
  async acquire(): Promise<void> {
    if (!this.tryAcquire())
      await new Promise<void>((resolve) => {
        this.#enqueue(resolve)
      })
  }

  release(): void {
    const next = this.#queue.shift()
    if (next === undefined) this.#active -= 1
    else next()
  }

  #enqueue(start: () => void): void {
    if (this.#queue.length >= this.#queueCountMax)
      throw new SemaphoreFullError('the wait queue is full')
    this.#queue.push(start)
  }
}

/** Maps items with limited concurrency. The results are in the order of the items. */
export async function mapBounded<T, R>(
  concurrencyMax: number,
  items: readonly T[],
  work: (item: T, index: number) => Promise<R>,
): Promise<readonly R[]> {
  const results = new Array<R>(items.length)
  let next = 0
  const worker = async (): Promise<void> => {
    for (let index = next++; index < items.length; index = next++) {
      const item = items[index] as T
      results[index] = await work(item, index)
    }
  }
  await Promise.all(Array.from({ length: Math.min(concurrencyMax, items.length) }, worker))
  return results
}

/** The result of a task. It counts against the budget until it is released. */
export interface HeldBytes {
  readonly bytes: Uint8Array
  readonly release: () => void
}

/**
 * Limits the memory that concurrent tasks hold when each learns its size only after it has started.
 *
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
