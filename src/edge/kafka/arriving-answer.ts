/**
 * Puts together the answers of another cluster's broker: a length of four bytes, then that many bytes. The memory of an answer is
 * taken as soon as its length is known, so that a socket can read straight into it. `Frames` does not trust a length that far,
 * since anybody may send one; this peer is one that an operator has named.
 */
import { MalformedBytesError } from '../../base/bytes.ts'

/** Above what a fetch asks for plus the largest batch that a topic may take. */
const answerBytesMax = 256 * 1024 * 1024

export class ArrivingAnswer {
  readonly #length = Buffer.alloc(4)
  readonly #receive: (answer: Uint8Array) => void
  /** `#length`, or the answer that follows it. */
  #target = this.#length
  #filledBytes = 0

  constructor(receive: (answer: Uint8Array) => void) {
    this.#receive = receive
  }

  /** The memory in which the next bytes belong; never empty. */
  room(): Uint8Array {
    return this.#target.subarray(this.#filledBytes)
  }

  /** Counts bytes that were written to the start of `room()`. Throws `MalformedBytesError` for a length that no answer can have. */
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
    if (length < 1 || length > answerBytesMax)
      throw new MalformedBytesError(`a response of ${length} bytes`)
    this.#target = Buffer.allocUnsafeSlow(length)
  }

  /** As `fill`, for bytes that have to be copied first. */
  push(piece: Uint8Array): void {
    for (let at = 0; at < piece.length;) {
      const room = this.room()
      const part = piece.subarray(at, at + room.length)
      room.set(part)
      at += part.length
      this.fill(part.length)
    }
  }
}
