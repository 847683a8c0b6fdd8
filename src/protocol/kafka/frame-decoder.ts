/**
 * Splits the bytes of a Kafka connection into frames: a 4-byte length followed by that many bytes. Each frame has its
 * own buffer, and a socket can read the rest of a large frame directly into it (`socket-reads.ts`). That buffer grows
 * with the bytes received, so a client cannot cause a large allocation just by declaring a length.
 */
import { Buffer } from 'node:buffer'
import { MalformedBytesError } from '../../base/bytes.ts'
import { frameCapacityOf } from '../listener/limits.ts'

const lengthBytes = 4
/** A raw SASL token can be this short. */
const frameBytesMin = 1
const noBytes = new Uint8Array(0)

export interface FrameDecoderOptions {
  /** Called for each frame, because a client may send larger frames once it has authenticated. */
  readonly bytesMax: () => number
  /** Called when the received bytes end inside a frame. Until it returns true, the buffer holds only those bytes. */
  readonly reserve: (frameBytes: number) => boolean
  readonly receive: (frame: Uint8Array) => void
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
      this.#grow(this.#filledBytes + count)
      this.#frame.set(new Uint8Array(chunk.buffer, chunk.byteOffset + at, count), this.#filledBytes)
      at += count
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
    this.#frame = noBytes
    this.#prefixBytes = 0
    this.#length = 0
    this.#filledBytes = 0
    this.#options.receive(frame)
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
