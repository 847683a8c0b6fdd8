/**
 * Queues the undecoded frames of one Kafka connection, in order, while the first of them waits for the connection's limits
 * or for the node's item budget. The connection is paused meanwhile, so the queue holds at most the frames of one socket read.
 */
import type { ConnectionMemory } from '../listener/memory-pool.ts'
import type { ItemBudget } from '../listener/item-budget.ts'

export interface AdmissionQueueOptions {
  readonly budget: ItemBudget
  readonly memory: ConnectionMemory
  /** Whether the connection must not start a request now. Call `retrySoon` when that may have changed. */
  readonly isAtLimit: () => boolean
  /** Starts the request in a frame, or returns false when it has to wait for the budget. */
  readonly admit: (frame: Uint8Array) => boolean
}

export class AdmissionQueue {
  readonly #options: AdmissionQueueOptions
  readonly #frames: Uint8Array[] = []
  /** Set while the first frame waits for the budget. */
  #stopWaiting: (() => void) | undefined
  #isRetryDue = false

  constructor(options: AdmissionQueueOptions) {
    this.#options = options
  }

  get isWaiting(): boolean {
    return this.#frames.length > 0
  }

  push(frame: Uint8Array): void {
    if (!this.isWaiting && this.#tryAdmit(frame)) return
    this.#options.memory.add(frame.length)
    this.#frames.push(frame)
  }

  /** Starts no request synchronously, because the broker may be in the middle of completing one. */
  retrySoon(): void {
    if (!this.isWaiting || this.#isRetryDue || this.#stopWaiting !== undefined) return
    this.#isRetryDue = true
    queueMicrotask(this.#retry)
  }

  /** Starts the waiting produce requests, because a client with `acks=0` may disconnect once it has written them. */
  close(): void {
    this.#stopWaiting?.()
    for (const frame of this.#frames.splice(0))
      if (isProduce(frame) && !this.#options.admit(frame)) return
  }

  #tryAdmit(frame: Uint8Array): boolean {
    const { budget, admit, isAtLimit } = this.#options
    if (isAtLimit()) return false
    if (admit(frame)) return true
    this.#stopWaiting = budget.wait(this.#retry)
    return false
  }

  readonly #retry = (): void => {
    this.#stopWaiting = undefined
    this.#isRetryDue = true
    for (let frame; (frame = this.#frames[0]) !== undefined && this.#tryAdmit(frame);) {
      this.#frames.shift()
      this.#options.memory.add(-frame.length) // This also notifies the connection, which resumes reading after the last frame.
    }
    this.#isRetryDue = false
  }
}

/** A request starts with its API key, which is 0 for Produce. */
function isProduce(frame: Uint8Array): boolean {
  return frame[0] === 0 && frame[1] === 0
}
