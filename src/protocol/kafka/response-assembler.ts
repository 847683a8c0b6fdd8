/**
 * Assembles the responses that a mirror receives from a source broker: a 4-byte length followed by that many bytes. The
 * buffer is allocated as soon as the length is known, so the socket can read directly into it. `FrameDecoder` cannot
 * trust a length in this way because any client can send one, but this peer was configured by an operator.
 */
import { MalformedBytesError } from '../../base/bytes.ts'

/** Larger than the fetch size plus the largest batch that a topic can accept. */
const responseBytesMax = 256 * 1024 * 1024

export class ResponseAssembler {
  readonly #length = Buffer.alloc(4)
  readonly #receive: (response: Uint8Array) => void
  /** The buffer being filled: either `#length` or the response that follows it. */
  #target = this.#length
  #filledBytes = 0

  constructor(receive: (response: Uint8Array) => void) {
    this.#receive = receive
  }

  /** Returns the buffer that the next bytes must be written to. It is never empty. */
  freeSpace(): Uint8Array {
    return this.#target.subarray(this.#filledBytes)
  }

  /**
   * Records that `bytes` were written to the start of `freeSpace()`. Throws `MalformedBytesError` for an invalid
   * response length.
   */
  fill(bytes: number): void {
    const target = this.#target
    this.#filledBytes += bytes
    if (this.#filledBytes < target.length) return
    this.#filledBytes = 0
    this.#target = this.#length
    if (target !== this.#length) {
      this.#receive(target)
      return
    }
    const length = target.readInt32BE()
    if (length < 1 || length > responseBytesMax)
      throw new MalformedBytesError(`a response of ${length} bytes`)
    this.#target = Buffer.allocUnsafeSlow(length)
  }

  /** Like `fill`, but copies the bytes from a chunk first. */
  push(chunk: Uint8Array): void {
    for (let at = 0; at < chunk.length;) {
      const space = this.freeSpace()
      const part = chunk.subarray(at, at + space.length)
      space.set(part)
      at += part.length
      this.fill(part.length)
    }
  }
}
