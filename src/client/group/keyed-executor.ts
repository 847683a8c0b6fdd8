/**
 * Orders the processing of one partition's records in `run`. Tasks with the same key run sequentially, and those with
 * different keys concurrently. A task that waits for its key does not block other keys.
 *
 * The executor pulls a task only when it could start, so records stay in the fetch buffer until then.
 */
import { Notifier } from '../../runtime/notifier.ts'

interface KeyedTask {
  /** A task without a key waits for no other. */
  readonly key: number | undefined
  readonly run: () => Promise<unknown>
  /** The fetch buffer that contains the record. All of it is retained while the record waits. */
  readonly memory: Uint8Array
}

interface ExecutorOptions {
  /** The most tasks that run concurrently. */
  readonly busyCountMax: number
  /** No task is pulled while the waiting ones retain this much memory. */
  readonly heldBytesMax: () => number
  /** Called if a task rejects. */
  readonly onError: (cause: unknown) => void
}

interface Feed {
  readonly next: () => KeyedTask | undefined
  readonly resolve: () => void
  readonly reject: (cause: unknown) => void
}

export class KeyedExecutor {
  readonly #options: ExecutorOptions
  /** The tasks that wait behind each running one. */
  readonly #queues = new Map<number, KeyedTask[]>()
  /** Number of waiting tasks that retain each buffer. */
  readonly #memoryRefCounts = new Map<Uint8Array, number>()
  readonly #idle = new Notifier()
  #feed: Feed | undefined
  #heldBytes = 0
  #busyCount = 0

  constructor(options: ExecutorOptions) {
    this.#options = options
  }

  /** Takes tasks from `next` as capacity allows. Resolves once it returns none, and rejects if it throws. */
  async feed(next: Feed['next']): Promise<void> {
    await new Promise<void>((resolve, reject) => {
      this.#feed = { next, resolve, reject }
      this.#pull()
    })
  }

  /** Waits until all tasks have finished. */
  async idle(): Promise<void> {
    await this.#idle.until(() => this.#busyCount === 0)
  }

  #pull(): void {
    const { busyCountMax, heldBytesMax } = this.#options
    while (this.#feed !== undefined && this.#busyCount < busyCountMax) {
      if (this.#heldBytes >= heldBytesMax()) return
      const task = this.#take(this.#feed)
      if (task === undefined) this.#feed = undefined
      else this.#add(task)
    }
  }

  #take({ next, resolve, reject }: Feed): KeyedTask | undefined {
    try {
      const task = next()
      if (task === undefined) resolve()
      return task
    } catch (cause) {
      reject(cause)
      return undefined
    }
  }

  /** Starts a task, or queues it if its key is busy. */
  #add(task: KeyedTask): void {
    const queue = task.key === undefined ? undefined : this.#queues.get(task.key)
    if (queue === undefined) {
      if (task.key !== undefined) this.#queues.set(task.key, [])
      this.#busyCount += 1
      this.#start(task)
      return
    }
    queue.push(task)
    const count = this.#memoryRefCounts.get(task.memory) ?? 0
    if (count === 0) this.#heldBytes += task.memory.length
    this.#memoryRefCounts.set(task.memory, count + 1)
  }

  #start({ key, run }: KeyedTask): void {
    run().then(
      () => {
        this.#finished(key)
      },
      (cause: unknown) => {
        this.#options.onError(cause)
        this.#finished(key)
      },
    )
  }

  #finished(key: number | undefined): void {
    const waiting = key === undefined ? undefined : this.#queues.get(key)?.shift()
    if (waiting === undefined) {
      this.#busyCount -= 1
      if (key !== undefined) this.#queues.delete(key)
    } else {
      this.#releaseMemory(waiting.memory)
      this.#start(waiting)
    }
    this.#pull()
    if (this.#busyCount === 0) this.#idle.notify()
  }

  #releaseMemory(memory: Uint8Array): void {
    const count = (this.#memoryRefCounts.get(memory) ?? 0) - 1
    if (count > 0) {
      this.#memoryRefCounts.set(memory, count)
      return
    }
    this.#memoryRefCounts.delete(memory)
    this.#heldBytes -= memory.length
  }
}
