/**
 * Orders the processing of one partition's records in `run`. Tasks in the same lane run sequentially, and lanes run
 * concurrently. A task that waits in its lane does not block other lanes.
 */
import { Notifier } from '../../runtime/bell.ts'

interface WaitingRecord {
  readonly work: () => Promise<void>
  /** The fetch buffer that contains the record. All of it is retained while the record waits. */
  readonly memory: Uint8Array
}

export class Lanes {
  readonly #busyCountMax: number
  readonly #failed: (cause: unknown) => void
  readonly #queues = new Map<string, WaitingRecord[]>()
  /** Number of waiting tasks that retain each buffer. */
  readonly #held = new Map<Uint8Array, number>()
  readonly #ended = new Notifier()
  #heldBytes = 0
  #busyCount = 0

  /**
   * At most `busyCountMax` tasks run concurrently. `onError` is called if a task rejects, which should never happen.
   */
  constructor(busyCountMax: number, failed: (cause: unknown) => void) {
    this.#busyCountMax = busyCountMax
    this.#failed = failed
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
  add(lane: string | undefined, work: WaitingRecord): void {
    const queue = lane === undefined ? undefined : this.#queues.get(lane)
    if (queue === undefined) {
      this.#workOff(lane, work.work).catch(this.#failed)
      return
    }
    queue.push(work)
    const count = this.#held.get(work.memory) ?? 0
    if (count === 0) this.#heldBytes += work.memory.length
    this.#held.set(work.memory, count + 1)
  }

  /** Runs tasks until the lane is empty. */
  async #workOff(lane: string | undefined, first: () => Promise<void>): Promise<void> {
    const queue: WaitingRecord[] = []
    if (lane !== undefined) this.#queues.set(lane, queue)
    this.#busyCount += 1
    await first()
    for (let next = queue.shift(); next !== undefined; next = queue.shift()) {
      this.#letGo(next.memory)
      await next.work()
    }
    this.#busyCount -= 1
    if (lane !== undefined) this.#queues.delete(lane)
    this.#ended.notify()
  }

  #letGo(memory: Uint8Array): void {
    const count = (this.#held.get(memory) ?? 0) - 1
    if (count > 0) {
      this.#held.set(memory, count)
      return
    }
    this.#held.delete(memory)
    this.#heldBytes -= memory.length
    this.#ended.notify()
  }
}
