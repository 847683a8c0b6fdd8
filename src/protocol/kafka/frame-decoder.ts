/**
 * Splits the bytes of a Kafka connection into frames: a 4-byte length followed by that many bytes. A frame that is kept
 * has its own buffer, and a socket can read the rest of a large frame directly into it. That buffer grows with the bytes
 * received, so a client cannot cause a large allocation just by declaring a length.
 */
import { Buffer } from 'node:buffer'
import { MalformedBytesError } from '../../base/bytes.ts'
import { frameCapacityOf } from '../listener/limits.ts'
import type { Socket } from 'node:net'
import { Readable } from 'node:stream'
import { TLSSocket } from 'node:tls'
import { readDirectly, type ReadTarget } from '../../host/system/sockets/direct-reads.ts'
import { skipReadQueue } from '../../host/system/sockets/skip-read-queue.ts'
import { isTestedNode } from '../../host/system/node-version.ts'
import type { ConnectionMemory, PartialFrame } from '../listener/memory-pool.ts'
import { reservationThresholdBytes } from './limits.ts'

const lengthBytes = 4
/** A raw SASL token can be this short. */
const frameBytesMin = 1
const noBytes = new Uint8Array(0)

/** Limits the uncounted copy that is queued if the socket is paused before the read. */
const directReadBytesMax = 256 * 1024

export interface FrameDecoderOptions {
  /** Called for each frame, because a client may send larger frames once it has authenticated. */
  readonly bytesMax: () => number
  /** Called when the received bytes end inside a frame. Until it returns true, the buffer holds only those bytes. */
  readonly reserve: (frameBytes: number) => boolean
  readonly receive: (frame: Uint8Array) => void
  /** Is offered a view of each frame that lies within one chunk. If it returns true, the frame is not copied or received. */
  readonly borrow?: (frame: Uint8Array) => boolean
}

export class FrameDecoder {
  readonly #options: FrameDecoderOptions
  /** The bytes of the length prefix that have arrived, and their value. */
  #prefixBytes = 0
  #length = 0
  #frame: Uint8Array = noBytes
  #filledBytes = 0

  constructor(options: FrameDecoderOptions) {
    this.#options = options
  }

  /** True while part of a frame has arrived. */
  get isInFrame(): boolean {
    return this.#prefixBytes > 0
  }

  /**
   * Copies a chunk, and passes on each frame that it completes. Throws `MalformedBytesError` for an invalid length, after
   * which the decoder must not be used.
   */
  push(chunk: Uint8Array): void {
    for (let at = 0; at < chunk.length;) {
      at = this.#readPrefix(chunk, at)
      if (this.#prefixBytes < lengthBytes) return
      const count = Math.min(chunk.length - at, this.#length - this.#filledBytes)
      const part = new Uint8Array(chunk.buffer, chunk.byteOffset + at, count)
      at += count
      const isWhole = count === this.#length && this.#frame === noBytes
      if (isWhole && this.#options.borrow?.(part) === true) {
        this.#reset()
        continue
      }
      this.#grow(this.#filledBytes + count)
      this.#frame.set(part, this.#filledBytes)
      this.fill(count)
    }
  }

  /** Returns the unfilled part of the current frame's buffer, or undefined if there is none. */
  freeSpace(): Uint8Array | undefined {
    const { buffer, byteOffset, length } = this.#frame
    const filledBytes = this.#filledBytes
    if (filledBytes === length) return undefined
    return new Uint8Array(buffer, byteOffset + filledBytes, length - filledBytes)
  }

  /** Records that `count` bytes were written to the start of `freeSpace()`. */
  fill(count: number): void {
    this.#filledBytes += count
    if (this.#filledBytes < this.#length) return
    const frame = this.#frame
    this.#reset()
    this.#options.receive(frame)
  }

  #reset(): void {
    this.#frame = noBytes
    this.#prefixBytes = 0
    this.#length = 0
    this.#filledBytes = 0
  }

  /** Consumes as much of the length prefix as the chunk has, and returns the position after it. */
  #readPrefix(chunk: Uint8Array, from: number): number {
    let at = from
    for (; at < chunk.length && this.#prefixBytes < lengthBytes; at++, this.#prefixBytes++)
      this.#length = (this.#length << 8) | (chunk[at] ?? 0)
    if (at > from && this.#prefixBytes === lengthBytes) this.#checkLength()
    return at
  }

  #checkLength(): void {
    const length = this.#length
    const bytesMax = this.#options.bytesMax()
    if (length < frameBytesMin)
      throw new MalformedBytesError(`a request has an invalid length of ${length} bytes`)
    if (length > bytesMax)
      throw new MalformedBytesError(`a request of ${length} bytes exceeds the limit of ${bytesMax}`)
  }

  #grow(receivedBytes: number): void {
    const start = this.#frame
    const isReserved = receivedBytes < this.#length && this.#options.reserve(this.#length)
    if (receivedBytes <= start.length) return
    const capacity = isReserved ? frameCapacityOf(this.#length, receivedBytes) : receivedBytes
    this.#frame = Buffer.allocUnsafeSlow(capacity)
    if (this.#filledBytes > 0) this.#frame.set(start.subarray(0, this.#filledBytes))
  }
}

/** The buffer of the last chunk that any socket emitted, unless it is shared. */
let lastChunk: ArrayBuffer | undefined

/**
 * Reads a Kafka connection: a plaintext socket directly into its frames, and a TLS socket in chunks.
 *
 * Passes all further bytes of the socket to `target`, in order, except while the socket is paused.
 */
export function readInto(socket: Socket, target: ReadTarget): void {
  if (!useOwnBuffers(socket, target)) skipReadQueue(socket)
  socket.on('data', (chunk: Buffer) => {
    target.onChunk(chunk)
    if (isTestedNode) freePreviousChunk(chunk)
  })
}

function useOwnBuffers(socket: Socket, target: ReadTarget): boolean {
  const isFlowing = (): boolean => socket.readableFlowing === true && socket.readableLength === 0
  const freeSpace = (): Uint8Array | undefined => {
    const space = target.freeSpace()
    return space !== undefined && isFlowing() ? space.subarray(0, directReadBytesMax) : undefined
  }
  if (socket instanceof TLSSocket || !readDirectly(socket, { ...target, freeSpace }, isFlowing))
    return false
  Object.assign(socket, {
    // With `onread`, a socket's own methods start and stop reading regardless of its queue. The queue could then grow
    // without a limit, and a paused socket would not notice that its client has disconnected.
    pause: Readable.prototype.pause.bind(socket),
    resume: Readable.prototype.resume.bind(socket),
    read: Readable.prototype.read.bind(socket),
  })
  return true
}

/** Left to V8, copied chunks would cause frequent full collections. Node still uses the current chunk during its event. */
function freePreviousChunk({ buffer, byteLength }: Buffer): void {
  if (lastChunk?.detached === false) lastChunk.transfer(0)
  lastChunk = buffer instanceof ArrayBuffer && buffer.byteLength === byteLength ? buffer : undefined
}

interface FrameReservationOptions extends PartialFrame {
  readonly memory: ConnectionMemory
  /** Called when a reservation succeeds after a wait. */
  readonly onReserved: () => void
}

/**
 * The memory that a Kafka connection reserves for the full length of its partially received frame. The connection does
 * not read while it waits for that memory.
 */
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
    // V8 would allocate a function in the old generation if its literal were assigned to a property.
    const undo = (): void => {
      untrackFrame()
      memory.add(-bytes)
    }
    this.#undo = undo
    return true
  }
}
