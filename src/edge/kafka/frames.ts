/**
 * Cuts the bytes of a connection into frames: a length of four bytes, then that many bytes. A frame that
 * arrives within one piece is a view of that piece. Others are put together once all of their bytes are
 * there, so that memory depends on the bytes that arrived and not on the length that was claimed.
 */
import { MalformedBytesError } from '../../base/bytes.ts'

const lengthBytes = 4
/** Messages of a login may be that short. */
const frameBytesMin = 1

export class Frames {
  readonly #bytesMax: () => number
  #parts: Uint8Array[] = []
  #partsBytes = 0
  /** Length of the frame that is arriving; undefined until it is known. */
  #length: number | undefined

  /** `bytesMax` is called for each frame: a client may send longer ones once it is known. */
  constructor(bytesMax: () => number) {
    this.#bytesMax = bytesMax
  }

  /** Length of the frame of which a part has arrived; 0 between frames. */
  get arrivingBytes(): number {
    return this.#length ?? this.#partsBytes
  }

  /**
   * Takes a piece and calls `receive` with each frame that is complete then. Throws `MalformedBytesError` for
   * a length that no frame can have.
   */
  push(piece: Uint8Array, receive: (frame: Uint8Array) => void): void {
    let rest = piece
    while (rest.length > 0) {
      const wanted = (this.#length ?? lengthBytes) - this.#partsBytes
      const taken = part(rest, 0, Math.min(wanted, rest.length))
      rest = part(rest, taken.length, rest.length)
      this.#parts.push(taken)
      this.#partsBytes += taken.length
      if (taken.length < wanted) return
      const whole = this.#takeParts()
      if (this.#length === undefined) this.#length = this.#checked(whole)
      else {
        this.#length = undefined
        receive(whole)
      }
    }
  }

  #takeParts(): Uint8Array {
    const parts = this.#parts
    const [only] = parts
    this.#parts = []
    this.#partsBytes = 0
    if (parts.length === 1 && only !== undefined) return only
    const whole = Buffer.concat(parts)
    parts.slice(0, -1).forEach(giveBack) // Node still uses the last piece
    return whole
  }

  #checked(prefix: Uint8Array): number {
    const length = new DataView(prefix.buffer, prefix.byteOffset).getInt32(0)
    const bytesMax = this.#bytesMax()
    if (length >= frameBytesMin && length <= bytesMax) return length
    throw new MalformedBytesError(`a request of ${length} bytes exceeds the limit of ${bytesMax}`)
  }
}

/**
 * Frees the memory of a piece that was copied, at once and not when V8 collects it. V8 counts these bytes and
 * would run a full collection once in 25 MB of them.
 */
function giveBack({ buffer, byteLength }: Uint8Array): void {
  if (buffer instanceof ArrayBuffer && buffer.byteLength === byteLength) buffer.transfer(0)
}

/** A part as a plain `Uint8Array`, which costs half as much as that of a Buffer. */
function part(bytes: Uint8Array, from: number, to: number): Uint8Array {
  return new Uint8Array(bytes.buffer, bytes.byteOffset + from, to - from)
}
