/**
 * Accounts for producer calls that are waiting for topic metadata or buffer space. Such calls hold copies of their
 * records, so both their number and their size are limited.
 */
import { type TopicQueues } from '../core/accumulator.ts'
import { type Delivery } from './deliveries.ts'
import { SluiceError } from '../errors.ts'

/** How far a call got: it appended everything, ran out of buffer space, or used up this event loop turn. */
export type Progress = 'done' | 'no-memory' | 'turn-over'

/** A topic that a producer writes to. */
export interface ProducerTopic {
  readonly name: string
  queues: TopicQueues<Delivery> | undefined
  isResolving: boolean
  /** The error and time of a failed lookup. */
  failure?: { readonly error: SluiceError; readonly atMs: number }
  /** The wait queue, in call order. */
  readonly waiting: Set<WaitingCall>
}

/** A call in a topic's wait queue. */
export interface WaitingCall {
  /** Appends as many of the call's records as possible. */
  readonly proceed: (topic: TopicQueues<Delivery>) => Progress
  readonly done: () => void
  readonly fail: (error: SluiceError) => void
  /** Size of the record data copied for the call. */
  readonly bytes: number
  /** When the call last made progress, on the monotonic clock. */
  progressAtMs: number
}

/** Waiting calls may hold this multiple of `bufferBytesMax`. */
const bufferMultiple = 4
/** Estimated memory of a call, excluding its record. */
const callOverheadBytes = 200

export class WaitingCalls {
  readonly #limits: { readonly waitingCountMax: number; readonly bufferBytesMax: number }
  #count = 0
  #bytes = 0

  constructor(limits: { readonly waitingCountMax: number; readonly bufferBytesMax: number }) {
    this.#limits = limits
  }

  get count(): number {
    return this.#count
  }

  /**
   * Adds a call to a wait queue. Throws `BUFFER_FULL` if the byte or count limit is exceeded. The count limit does not
   * apply during a topic lookup, because the buffer is free then and all calls proceed at once.
   */
  add(queue: Set<WaitingCall>, call: WaitingCall, isLookup: boolean): void {
    const { waitingCountMax, bufferBytesMax } = this.#limits
    const bytesMax = bufferMultiple * bufferBytesMax
    const isTooLarge = this.#bytes > 0 && this.#bytes + call.bytes + callOverheadBytes > bytesMax
    const areTooMany = !isLookup && this.#count >= waitingCountMax
    if (areTooMany || isTooLarge) {
      const limit = isTooLarge
        ? `their limit is ${bytesMax} bytes (4 × bufferBytesMax)`
        : `waitingCountMax is ${waitingCountMax}`
      const advice =
        'await some sends before sending more, or use sendMany, which waits for buffer space'
      const message = `${this.#count} calls are already waiting, and ${limit}: ${advice}`
      throw new SluiceError('BUFFER_FULL', message)
    }
    queue.add(call)
    this.#count += 1
    this.#bytes += call.bytes + callOverheadBytes
  }

  /** Returns false if the call was already removed. */
  remove(queue: Set<WaitingCall>, call: WaitingCall): boolean {
    if (!queue.delete(call)) return false
    this.#count -= 1
    this.#bytes -= call.bytes + callOverheadBytes
    return true
  }
}
