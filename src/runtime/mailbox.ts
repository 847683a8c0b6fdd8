/**
 * A bounded queue that processes the messages of one state machine serially, in batches. Messages that arrive during a
 * run are all passed to the next run, which is how many writes share one sync.
 */

export class Mailbox<T> {
  readonly #perform: (messages: readonly T[]) => Promise<void>
  readonly #countMax: number
  #waiting: T[] = []
  #running: Promise<void> | undefined
  #failure: { readonly cause: unknown } | undefined

  /** `perform` handles a batch of messages in order. If it rejects, the mailbox accepts no more messages. */
  constructor(options: {
    readonly countMax: number
    readonly perform: (messages: readonly T[]) => Promise<void>
  }) {
    this.#perform = options.perform
    this.#countMax = options.countMax
  }

  /** Enqueues a message. Returns false without enqueuing it if the mailbox is full or has failed. */
  post(message: T): boolean {
    if (this.#failure !== undefined || this.#waiting.length >= this.#countMax) return false
    this.#waiting.push(message)
    this.#running ??= this.#drain()
    return true
  }

  /** Resolves when the queue is empty and no run is in progress. Rejects with the cause if a run has failed. */
  async idle(): Promise<void> {
    while (this.#running !== undefined) await this.#running
    if (this.#failure !== undefined) throw this.#failure.cause
  }

  async #drain(): Promise<void> {
    await Promise.resolve()
    try {
      while (this.#waiting.length > 0) {
        const messages = this.#waiting
        this.#waiting = []
        await this.#perform(messages)
      }
    } catch (cause) {
      this.#failure = { cause }
      this.#waiting = []
    } finally {
      this.#running = undefined
    }
  }
}
