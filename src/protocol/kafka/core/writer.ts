/**
 * Writes the primitive types of Kafka's protocol. The output is a list of slices, so that large record batches need not
 * be copied: the writer closes its current part, appends the batches by reference and starts a new part.
 */
import { utf8 } from '../../../base/bytes.ts'
import { fitsKafkaString, stringBytesMax, truncateUtf8 } from '../../core/api/request-limits.ts'
import { setInt16, setInt32, setInt64 } from '../../../base/big-endian.ts'
import { Slab } from '../../../base/slab.ts'

/** Slices up to this size are copied, because an additional part costs the socket more than the copy. */
const copiedBytesMax = 1024
const scratchBuffers = new Slab()

/**
 * How to write a string that exceeds Kafka's limit. A message truncates it, because clients could not otherwise parse
 * the rest. A stored record keeps it, in the format of releases that did not limit names (`wrapped-lengths.ts`).
 */
type LongStrings = 'truncate' | 'keep'

export class WireWriter {
  readonly longStrings: LongStrings
  #bytes: Uint8Array
  #length = 0
  #partStart = 0
  readonly #parts: Uint8Array[] = []
  #partsBytes = 0

  /** Takes ownership of `firstBuffer`, and replaces it when it is full. */
  constructor(
    firstBuffer: Uint8Array = new Uint8Array(256),
    longStrings: LongStrings = 'truncate',
  ) {
    this.longStrings = longStrings
    this.#bytes = firstBuffer
  }

  /** Returns a writer for a tagged field, or for the key or value of a stored record. The caller must copy the result. */
  static forCopying(longStrings: LongStrings): WireWriter {
    return new WireWriter(scratchBuffers.take(128), longStrings)
  }

  /** Number of bytes written so far. */
  get length(): number {
    return this.#partsBytes + this.#length - this.#partStart
  }

  /** The bytes of the first buffer, and of those that replaced it, that are in use. */
  get usedBytes(): number {
    return this.#length
  }

  /** Valid until the next write. */
  get buffer(): Uint8Array {
    return this.#bytes
  }

  int8(value: number): void {
    const at = this.reserve(1)
    this.#bytes[at] = value
  }

  int16(value: number): void {
    const at = this.reserve(2)
    setInt16(this.#bytes, at, value)
  }

  int32(value: number): void {
    const at = this.reserve(4)
    setInt32(this.#bytes, at, value)
  }

  int64(value: number): void {
    const at = this.reserve(8)
    setInt64(this.#bytes, at, value)
  }

  float64(value: number): void {
    const bytes = new Uint8Array(8)
    new DataView(bytes.buffer).setFloat64(0, value)
    this.bytes(bytes)
  }

  uvarint(value: number): void {
    let rest = value
    while (rest > 127) {
      this.int8((rest & 127) | 128)
      rest >>>= 7
    }
    this.int8(rest)
  }

  bytes(bytes: Uint8Array): void {
    const at = this.reserve(bytes.length)
    this.#bytes.set(bytes, at)
  }

  /** Appends bytes by reference unless they are short. They must not change until the message has been sent. */
  slice(bytes: Uint8Array): void {
    if (bytes.length <= copiedBytesMax) {
      this.bytes(bytes)
      return
    }
    this.#closePart()
    this.#parts.push(bytes)
    this.#partsBytes += bytes.length
  }

  /**
   * Writes a string, prefixed with its byte length: a varint of length + 1 in the compact form, and an int16 otherwise.
   */
  text(original: string, isCompact: boolean): void {
    const isKept = fitsKafkaString(original) || this.longStrings === 'keep'
    const text = isKept ? original : `${truncateUtf8(original, stringBytesMax - 3)}...`
    const from = this.#length
    this.#textLength(text.length, isCompact)
    const at = this.reserve(text.length)
    for (let index = 0; index < text.length; index++) {
      const code = text.charCodeAt(index)
      if (code > 127) {
        const bytes = utf8(text)
        this.#length = from
        this.#textLength(bytes.length, isCompact)
        this.bytes(bytes)
        return
      }
      this.#bytes[at + index] = code
    }
  }

  /** Returns the message as consecutive slices. The writer must not be used afterwards. */
  finish(): readonly Uint8Array[] {
    this.#closePart()
    return this.#parts
  }

  #closePart(): void {
    if (this.#length === this.#partStart) return
    const part = this.#bytes.subarray(this.#partStart, this.#length)
    this.#parts.push(part)
    this.#partsBytes += part.length
    this.#partStart = this.#length
  }

  #textLength(length: number, isCompact: boolean): void {
    if (isCompact) this.uvarint(length + 1)
    else this.int16(length)
  }

  /** Adds `length` bytes, which the caller must fill, and returns their position in `buffer`. */
  reserve(length: number): number {
    const from = this.#length
    const needed = from + length
    if (needed > this.#bytes.length) {
      const larger = new Uint8Array(Math.max(needed, this.#bytes.length * 2))
      larger.set(this.#bytes.subarray(this.#partStart, from), this.#partStart)
      this.#bytes = larger
    }
    this.#length = needed
    return from
  }
}
