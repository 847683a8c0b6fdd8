/**
 * Splits the bytes of a Kafka connection into frames: a 4-byte length followed by that many bytes. A frame that arrives
 * within one chunk is a view into that chunk. Other frames are concatenated only when complete, so memory use depends
 * on the bytes received and not on the declared length.
 */
import { int32At } from '../../base/big-endian.ts'
import { MalformedBytesError } from '../../base/bytes.ts'

const lengthBytes = 4
/** A raw SASL token can be this short. */
const frameBytesMin = 1

export class FrameDecoder {
  readonly #bytesMax: () => number
  #parts: Uint8Array[] = []
  #partsBytes = 0
  /** Length of the frame being received, or undefined until its length prefix is complete. */
  #length: number | undefined

  /** `bytesMax` is called for each frame, because a client may send larger frames once it has authenticated. */
  constructor(bytesMax: () => number) {
    this.#bytesMax = bytesMax
  }

  /** The declared length of the partially received frame, or 0 between frames. */
  get pendingBytes(): number {
    return this.#length ?? this.#partsBytes
  }

  /**
   * Consumes a chunk and calls `receive` for each frame that it completes. Throws `MalformedBytesError` for an invalid
   * length.
   */
  push(chunk: Uint8Array, receive: (frame: Uint8Array) => void): void {
    for (let at = 0; at < chunk.length;) {
      if (
        this.#length === undefined &&
        this.#partsBytes === 0 &&
        chunk.length - at >= lengthBytes
      ) {
        this.#length = this.#checkLength(int32At(chunk, at))
        at += lengthBytes
        continue
      }
      const neededBytes = (this.#length ?? lengthBytes) - this.#partsBytes
      const taken = viewOf(chunk, at, Math.min(at + neededBytes, chunk.length))
      at += taken.length
      if (taken.length < neededBytes) {
        this.#parts.push(taken)
        this.#partsBytes += taken.length
        return
      }
      const joined = this.#partsBytes === 0 ? taken : this.#joinParts(taken)
      if (this.#length === undefined) this.#length = this.#checkLength(int32At(joined, 0))
      else {
        this.#length = undefined
        receive(joined)
      }
    }
  }

  #joinParts(last: Uint8Array): Uint8Array {
    const parts = this.#parts
    this.#parts = []
    this.#partsBytes = 0
    const joined = Buffer.concat([...parts, last])
    parts.forEach(freeChunk) // Node is still using the last chunk.
    return joined
  }

  #checkLength(length: number): number {
    const bytesMax = this.#bytesMax()
    if (length < frameBytesMin)
      throw new MalformedBytesError(`a request has an invalid length of ${length} bytes`)
    if (length <= bytesMax) return length
    throw new MalformedBytesError(`a request of ${length} bytes exceeds the limit of ${bytesMax}`)
  }
}

/**
 * Frees a copied chunk immediately instead of leaving it to V8, which counts these bytes and would run a full
 * collection every 25 MB.
 */
function freeChunk({ buffer, byteLength }: Uint8Array): void {
  if (buffer instanceof ArrayBuffer && buffer.byteLength === byteLength) buffer.transfer(0)
}

/** Returns a view as a plain `Uint8Array`, which costs half as much as a Buffer view. */
function viewOf(bytes: Uint8Array, from: number, to: number): Uint8Array {
  return new Uint8Array(bytes.buffer, bytes.byteOffset + from, to - from)
}
