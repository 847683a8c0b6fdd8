/**
 * Queues the undecoded frames of one Kafka connection, in order, while the first of them waits for the node's item
 * budget. The connection is paused meanwhile, so the queue holds at most the frames of one socket read.
 */
import type { ConnectionMemory } from '../listener/memory-pool.ts'
import type { ItemBudget } from '../listener/item-budget.ts'

export interface AdmissionQueueOptions {
  readonly budget: ItemBudget
  readonly memory: ConnectionMemory
  /** Starts the request in a frame, or returns false when it has to wait. */
  readonly admit: (frame: Uint8Array) => boolean
}

export class AdmissionQueue {
  readonly #options: AdmissionQueueOptions
  readonly #frames: Uint8Array[] = []
  #stopWaiting: (() => void) | undefined

  constructor(options: AdmissionQueueOptions) {
    this.#options = options
  }

  get isWaiting(): boolean {
    return this.#frames.length > 0
  }

  push(frame: Uint8Array): void {
    const { admit, memory } = this.#options
    if (!this.isWaiting && admit(frame)) return
    memory.add(frame.length)
    if (this.#frames.push(frame) === 1) this.#wait()
  }

  close(): void {
    this.#stopWaiting?.()
  }

  #wait(): void {
    const { budget, admit, memory } = this.#options
    this.#stopWaiting = budget.wait(() => {
      for (let frame = this.#frames[0]; frame !== undefined; frame = this.#frames[0]) {
        if (!admit(frame)) {
          this.#wait()
          return
        }
        this.#frames.shift()
        memory.add(-frame.length) // This also notifies the connection, which resumes reading after the last frame.
      }
    })
  }
}
