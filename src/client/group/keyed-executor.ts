/**
 * Orders the processing of one partition's records in `run`. Tasks with the same key run sequentially, and those
 * with different keys concurrently. A task that waits for its key does not block other keys.
 */
import { Notifier } from '../../runtime/notifier.ts'

interface KeyedTask {
  readonly run: () => Promise<void>
  /** The fetch buffer that contains the record. All of it is retained while the record waits. */
  readonly memory: Uint8Array
}

export class KeyedExecutor {
  readonly #busyCountMax: number
  readonly #onError: (cause: unknown) => void
  readonly #queues = new Map<string, KeyedTask[]>()
  /** Number of waiting tasks that retain each buffer. */
  readonly #memoryRefCounts = new Map<Uint8Array, number>()
  readonly #ended = new Notifier()
  #heldBytes = 0
  #busyCount = 0

  /**
   * At most `busyCountMax` tasks run concurrently. `onError` is called if a task rejects, which should never happen.
   */
  constructor(busyCountMax: number, onError: (cause: unknown) => void) {
    this.#busyCountMax = busyCountMax
    this.#onError = onError
  }

  /** Waits until another task could start immediately, and waiting tasks retain less than `bytesMax()`. */
  async waitForCapacity(bytesMax: () => number): Promise<void> {
    await this.#ended.until(
      () => this.#busyCount < this.#busyCountMax && this.#heldBytes < bytesMax(),
    )
  }

  /** Waits until all tasks have finished. */
  async idle(): Promise<void> {
    await this.#ended.until(() => this.#busyCount === 0)
  }

  /** Starts a task, or queues it if its key is busy. A task without a key starts immediately. */
  add(key: string | undefined, task: KeyedTask): void {
    const queue = key === undefined ? undefined : this.#queues.get(key)
    if (queue === undefined) {
      this.#drain(key, task.run).catch(this.#onError)
      return
    }
    queue.push(task)
    const count = this.#memoryRefCounts.get(task.memory) ?? 0
    if (count === 0) this.#heldBytes += task.memory.length
    this.#memoryRefCounts.set(task.memory, count + 1)
  }

  /** Runs the tasks of a key until none is left. */
  async #drain(key: string | undefined, first: () => Promise<void>): Promise<void> {
    const queue: KeyedTask[] = []
    if (key !== undefined) this.#queues.set(key, queue)
    this.#busyCount += 1
    await first()
    for (let next = queue.shift(); next !== undefined; next = queue.shift()) {
      this.#releaseMemory(next.memory)
      await next.run()
    }
    this.#busyCount -= 1
    if (key !== undefined) this.#queues.delete(key)
    this.#ended.notify()
  }

  #releaseMemory(memory: Uint8Array): void {
    const count = (this.#memoryRefCounts.get(memory) ?? 0) - 1
    if (count > 0) {
      this.#memoryRefCounts.set(memory, count)
      return
    }
    this.#memoryRefCounts.delete(memory)
    this.#heldBytes -= memory.length
    this.#ended.notify()
  }
}
