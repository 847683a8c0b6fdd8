/**
 * Calls of a producer that wait for their turn: for the topic to be known, or for memory. They hold
 * what they bring in memory of their own, so they are bounded in count and in bytes.
 */
import { type TopicQueues } from '../../core/client/accumulator.ts'
import { type Delivery } from './deliveries.ts'
import { SluiceError } from './errors.ts'

/** How far a call came: all handed over, held up by memory, or by having had its share of this turn. */
export type Progress = 'done' | 'no-memory' | 'turn-over'

/** A call that waits for its turn. */
export interface WaitingCall {
  /** Hands over what it can. */
  readonly proceed: (topic: TopicQueues<Delivery>) => Progress
  readonly done: () => void
  readonly fail: (error: SluiceError) => void
  /** Bytes that were copied for it. */
  readonly bytes: number
  /** When it last got on, on the monotonic clock. */
  movedAtMs: number
}

/** Waiting calls may hold 4 times as much as the producer's own memory. */
const copiedShare = 4
/** Memory of a call besides its record. */
const callBytes = 200

export class WaitingCalls {
  readonly #bounds: { readonly waitingCountMax: number; readonly bufferBytesMax: number }
  #count = 0
  #bytes = 0

  constructor(bounds: { readonly waitingCountMax: number; readonly bufferBytesMax: number }) {
    this.#bounds = bounds
  }

  /** How many wait. */
  get count(): number {
    return this.#count
  }

  /**
   * Takes one into its line. Throws `BUFFER_FULL` when they hold too many bytes, or are too many. The
   * count is no bound while the topic is being looked up: memory is free then, and all go on at once.
   */
  add(line: Set<WaitingCall>, call: WaitingCall, isLookup: boolean): void {
    const { waitingCountMax, bufferBytesMax } = this.#bounds
    const bytesMax = copiedShare * bufferBytesMax
    const isTooLarge = this.#bytes > 0 && this.#bytes + call.bytes + callBytes > bytesMax
    const areTooMany = !isLookup && this.#count >= waitingCountMax
    if (areTooMany || isTooLarge) {
      const bound = isTooLarge
        ? `their limit is ${bytesMax} bytes (4 × bufferBytesMax)`
        : `waitingCountMax is ${waitingCountMax}`
      const advice =
        'await some sends before sending more, or use sendMany, which waits for buffer space'
      const message = `${this.#count} calls are already waiting, and ${bound}: ${advice}`
      throw new SluiceError('BUFFER_FULL', message)
    }
    line.add(call)
    this.#count += 1
    this.#bytes += call.bytes + callBytes
  }

  /** False when it had left before. */
  remove(line: Set<WaitingCall>, call: WaitingCall): boolean {
    if (!line.delete(call)) return false
    this.#count -= 1
    this.#bytes -= call.bytes + callBytes
    return true
  }
}
