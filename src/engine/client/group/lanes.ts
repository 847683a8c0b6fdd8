/**
 * Orders the processing of one partition's records in `run`. Tasks in the same lane run sequentially, and lanes run
 * concurrently. A task that waits in its lane does not block other lanes.
 */
import { Notifier } from '../../runtime/notifier.ts'

interface LaneTask {
  readonly run: () => Promise<void>
  /** The fetch buffer that contains the record. All of it is retained while the record waits. */
  readonly memory: Uint8Array
}

export class Lanes {
  readonly #busyCountMax: number
  readonly #onError: (cause: unknown) => void
  readonly #queues = new Map<string, LaneTask[]>()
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

  /** Starts a task, or queues it in its lane if that is busy. A task without a lane starts immediately. */
  add(lane: string | undefined, task: LaneTask): void {
    const queue = lane === undefined ? undefined : this.#queues.get(lane)
    if (queue === undefined) {
      this.#drain(lane, task.run).catch(this.#onError)
      return
    }
    queue.push(task)
    const count = this.#memoryRefCounts.get(task.memory) ?? 0
    if (count === 0) this.#heldBytes += task.memory.length
    this.#memoryRefCounts.set(task.memory, count + 1)
  }

  /** Runs tasks until the lane is empty. */
  async #drain(lane: string | undefined, first: () => Promise<void>): Promise<void> {
    const queue: LaneTask[] = []
    if (lane !== undefined) this.#queues.set(lane, queue)
    this.#busyCount += 1
    await first()
    for (let next = queue.shift(); next !== undefined; next = queue.shift()) {
      this.#releaseMemory(next.memory)
      await next.run()
    }
    this.#busyCount -= 1
    if (lane !== undefined) this.#queues.delete(lane)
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
