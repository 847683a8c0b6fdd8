/**
 * The memory that a Kafka connection reserves for the full length of its partially received frame. The connection does
 * not read while it waits for that memory.
 */
import type { ConnectionMemory, PartialFrame } from '../listener/memory-pool.ts'
import { reservationThresholdBytes } from './limits.ts'

export interface FrameReservationOptions extends PartialFrame {
  readonly memory: ConnectionMemory
  /** Called when a reservation succeeds after a wait. */
  readonly onReserved: () => void
}

export class FrameReservation {
  readonly #options: FrameReservationOptions
  #phase: 'none' | 'waiting' | 'held' = 'none'
  /** Releases the memory, or cancels the wait for it. */
  #undo: (() => void) | undefined

  constructor(options: FrameReservationOptions) {
    this.#options = options
  }

  /** Whether the connection must not read for lack of memory. A reserved frame may exceed the connection's limit. */
  isOutOfMemory(): boolean {
    return this.#phase === 'none' ? this.#options.memory.isFull() : this.#phase === 'waiting'
  }

  /** Reserves memory for the current frame, unless it is small. Returns false while the reservation waits. */
  reserve(bytes: number): boolean {
    if (this.#phase !== 'none') return this.#phase === 'held'
    if (bytes <= reservationThresholdBytes || this.#tryReserve(bytes)) return true
    this.#phase = 'waiting'
    this.#undo = this.#options.memory.wait(() => {
      if (!this.#tryReserve(bytes)) return false
      this.#options.onReserved()
      return true
    })
    return false
  }

  /** Call when the frame is complete, and when the connection closes. */
  release(): void {
    const undo = this.#undo
    this.#phase = 'none'
    this.#undo = undefined
    undo?.()
  }

  #tryReserve(bytes: number): boolean {
    const { memory, progressAtMs, end } = this.#options
    if (!memory.tryReserve(bytes)) return false
    const untrackFrame = memory.trackFrame({ progressAtMs, end })
    this.#phase = 'held'
    this.#undo = () => {
      untrackFrame()
      memory.add(-bytes)
    }
    return true
  }
}
