/**
 * Sends the responses of one Kafka connection: `ResponseQueue` orders them, and `ResponseWriter` writes them to the
 * socket. Bytes that have to wait count against the connection's memory.
 */
import type { Socket } from 'node:net'
import { releaseSlice } from '../../base/buffer-refcount.ts'
import type { ConnectionMemory } from '../listener/memory-pool.ts'
import { detached } from './request-codec.ts'
import { socketWriter, type TryWrite } from '../../host/system/sockets/direct-writes.ts'

/** Cheaper than `queueMicrotask`, which creates an async resource for each call. */
const endOfTurn = Promise.resolve()
/** A larger response is sent at once, so that what remains of it counts against the connection's memory. */
const heldBytesMax = 4096

export class ResponseWriter {
  readonly #socket: Socket
  readonly #memory: Pick<ConnectionMemory, 'add'>
  readonly #onProgress: () => void
  readonly #tryWrite: TryWrite
  /** The responses that wait for the end of the turn. */
  #held: Uint8Array[] | undefined

  /** `onProgress` is called whenever the socket has taken bytes. */
  constructor(socket: Socket, memory: Pick<ConnectionMemory, 'add'>, onProgress: () => void) {
    this.#socket = socket
    this.#memory = memory
    this.#onProgress = onProgress
    this.#tryWrite = socketWriter(socket)
  }

  /**
   * Sends a response, and then releases its parts. With `mayBeFollowed` it waits for the end of the turn, because one
   * commit often completes several requests of a connection, whose responses can then share a system call.
   */
  write(parts: readonly Uint8Array[], mayBeFollowed: boolean): void {
    const mayWait = mayBeFollowed && parts.length <= 1 && (parts[0]?.length ?? 0) <= heldBytesMax
    if (this.#held === undefined && !mayWait) {
      this.#send(parts)
      return
    }
    if (this.#held === undefined) endOfTurn.then(this.flush, this.flush)
    this.#held ??= []
    for (const part of parts) this.#held.push(part)
    if (!mayWait) this.flush()
  }

  /** Sends the responses that are waiting for the end of the turn. Call it before ending the socket. */
  readonly flush = (): void => {
    const held = this.#held
    this.#held = undefined
    if (held !== undefined) this.#send(held)
  }

  #send(parts: readonly Uint8Array[]): void {
    let sentBytes = this.#tryWrite(parts)
    if (sentBytes > 0) this.#onProgress()
    let sentCount = 0
    for (let part; (part = parts[sentCount]) !== undefined; sentCount++) {
      if (sentBytes < part.length) break
      sentBytes -= part.length
      releaseSlice(part)
    }
    if (sentCount < parts.length && this.#socket.writable)
      this.#enqueue(parts.slice(sentCount).map(detached), sentBytes)
  }

  /** Queues the parts in the socket, except for the first `sentBytes` of the first one. */
  #enqueue(parts: readonly Uint8Array[], sentBytes: number): void {
    const bytes = parts.reduce((sum, { length }) => sum + length, 0)
    this.#memory.add(bytes)
    const onSent = (): void => {
      this.#memory.add(-bytes)
      this.#onProgress()
      for (const part of parts) releaseSlice(part)
    }
    this.#socket.cork()
    parts.forEach((part, index) => {
      const unsent = index === 0 && sentBytes > 0 ? part.subarray(sentBytes) : part
      this.#socket.write(unsent, index === parts.length - 1 ? onSent : this.#onProgress)
    })
    this.#socket.uncork()
  }
}

/** The consecutive buffers of a response. Empty for a request that expects no response. */
type ResponseBytes = readonly Uint8Array[]

/** Holds the response to one request until all earlier responses are sent. */
interface ResponseSlot {
  response: ResponseBytes | undefined
  heldBytes: number
  readonly handling: Abortable | undefined
}

interface Abortable {
  readonly abort: () => void
}

/**
 * Sends the responses of one Kafka connection in request order, as the protocol requires. A response that is ready
 * early waits for the ones before it, and counts against the connection's memory meanwhile.
 */
export class ResponseQueue {
  readonly #slots: ResponseSlot[] = []
  readonly #send: (response: ResponseBytes) => void
  readonly #memory: ConnectionMemory

  constructor(send: (response: ResponseBytes) => void, memory: ConnectionMemory) {
    this.#memory = memory
    this.#send = send
  }

  /** Number of requests whose response is not ready or is waiting for an earlier one. */
  get count(): number {
    return this.#slots.length
  }

  /** Aborts the handling of the requests that have no response yet. */
  abortPending(): void {
    for (const slot of [...this.#slots]) if (slot.response === undefined) slot.handling?.abort()
  }

  /** Reserves a slot for the next request. Call the returned function exactly once, with the response. */
  reserve(handling?: Abortable): (response: ResponseBytes) => void {
    const slot: ResponseSlot = { response: undefined, heldBytes: 0, handling }
    this.#slots.push(slot)
    return (response) => {
      slot.response = response
      if (slot !== this.#slots[0]) {
        slot.response = response.map(detached)
        for (const { length } of response) slot.heldBytes += length
        this.#memory.add(slot.heldBytes)
      }
      while (this.#slots[0]?.response !== undefined) {
        const first = this.#slots.shift()
        if (first?.response !== undefined) this.#send(first.response)
        if (first !== undefined && first.heldBytes > 0) this.#memory.add(-first.heldBytes)
      }
    }
  }
}
