/**
 * Splits the data of an HTTP/2 stream into gRPC messages, and delivers each one synchronously. It handles only the
 * common case. From the first message that is compressed, too large or undecodable, it passes all data to grpc-js, so
 * that decompression and error statuses are implemented once.
 */
import { Buffer } from 'node:buffer'
import { uint32At } from '../../../base/big-endian.ts'
import { frameCapacityOf } from '../../listener/limits.ts'

/** Length of the gRPC message prefix: a compression flag and the message length. */
export const prefixBytes = 5

export interface MessageReaderOptions<M> {
  readonly messageBytesMax: number
  /**
   * Whether a message's buffer is allocated as soon as its prefix arrives. If false, the buffer grows as further
   * chunks arrive, which a server reads only after it has reserved the memory. A peer then cannot cause a large
   * allocation with a few bytes, and repeat that on one stream after another.
   */
  readonly trustsLength: boolean
  readonly decode: (bytes: Buffer) => M
  /** Must not throw, because the rest of the chunk would be lost. */
  readonly deliver: (message: M) => void
  /** Passes data to grpc-js, beginning with the prefix of a message. */
  readonly fallBack: (chunk: Buffer) => void
}

export class MessageReader<M> {
  readonly #options: MessageReaderOptions<M>
  readonly #prefix = Buffer.alloc(prefixBytes)
  /** The message being received, or undefined until its prefix is complete. */
  #body: Buffer | undefined
  #length = 0
  #filledBytes = 0
  #hasFallenBack = false

  constructor(options: MessageReaderOptions<M>) {
    this.#options = options
  }

  get hasFallenBack(): boolean {
    return this.#hasFallenBack
  }

  /** Whether a chunk consists of the whole next message, with its prefix. */
  isNextMessage(chunk: Uint8Array): boolean {
    const isAtPrefix = !this.#hasFallenBack && this.#body === undefined && this.#filledBytes === 0
    return isAtPrefix && uint32At(chunk, 1) === chunk.length - prefixBytes
  }

  /** Copies a chunk, and delivers each message that it completes. */
  push(chunk: Uint8Array): void {
    if (this.#body !== undefined && this.#body.length < this.#length)
      this.#growBody(this.#body, this.#filledBytes + chunk.length)
    let at = 0
    while (at < chunk.length && !this.#hasFallenBack) {
      if (this.#body === undefined) at = this.#readPrefix(chunk, at)
      if (this.#body === undefined) break
      const count = Math.min(chunk.length - at, this.#body.length - this.#filledBytes)
      const isWhole = count === chunk.length
      const part = isWhole ? chunk : new Uint8Array(chunk.buffer, chunk.byteOffset + at, count)
      this.#body.set(part, this.#filledBytes)
      at += count
      this.fill(count)
    }
    if (at < chunk.length) this.#options.fallBack(Buffer.from(chunk.subarray(at)))
  }

  /** Returns the unfilled part of the current message's buffer, or undefined if there is none. */
  freeSpace(): Uint8Array | undefined {
    const body = this.#body
    const filledBytes = this.#filledBytes
    if (body === undefined || filledBytes === body.length) return undefined
    return new Uint8Array(body.buffer, body.byteOffset + filledBytes, body.length - filledBytes)
  }

  /** Records that `count` bytes were written to the start of `freeSpace()`. */
  fill(count: number): void {
    this.#filledBytes += count
    if (this.#body !== undefined && this.#filledBytes === this.#length) this.#complete(this.#body)
  }

  /** Consumes as much of a message's prefix as the chunk has, and returns the position after it. */
  #readPrefix(chunk: Uint8Array, from: number): number {
    const prefix = this.#prefix
    let at = from
    while (at < chunk.length && this.#filledBytes < prefixBytes)
      prefix[this.#filledBytes++] = chunk[at++] ?? 0
    if (this.#filledBytes < prefixBytes) return at
    this.#filledBytes = 0
    const length = (this.#length = uint32At(prefix, 1))
    const { messageBytesMax, trustsLength } = this.#options
    if (prefix[0] === 0 && length <= messageBytesMax)
      this.#body = Buffer.allocUnsafe(trustsLength ? length : Math.min(length, chunk.length - at))
    else this.#fallBack(prefix)
    return at
  }

  #growBody(start: Buffer, receivedBytes: number): void {
    if (start.length >= receivedBytes) return
    this.#body = Buffer.allocUnsafe(frameCapacityOf(this.#length, receivedBytes))
    start.copy(this.#body, 0, 0, this.#filledBytes)
  }

  #complete(body: Buffer): void {
    this.#body = undefined
    this.#filledBytes = 0
    let message: M
    try {
      message = this.#options.decode(body)
    } catch {
      this.#fallBack(Buffer.concat([this.#prefix, body]))
      return
    }
    this.#options.deliver(message)
  }

  #fallBack(consumed: Buffer): void {
    this.#hasFallenBack = true
    this.#options.fallBack(consumed)
  }
}
