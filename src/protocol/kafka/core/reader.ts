/**
 * Reads the primitive types of Kafka's protocol from a frame. The input is untrusted: the reader never reads past the
 * end, rejects counts that the remaining bytes cannot hold, and throws `MalformedBytesError` for invalid input.
 */
import { MalformedBytesError, textOf } from '../../../base/bytes.ts'
import { bytesPerItem, type ItemCounter } from '../../core/api/request-limits.ts'
import { int16At, int32At, int64At } from '../../../base/big-endian.ts'
import { uuidAt } from '../../../base/uuid.ts'

/** The short ASCII strings that were read last, by a hash of their bytes. */
const recentTexts = new Array<string>(1024).fill('')

export class WireReader {
  /** Counts the items of a request. Absent for stored data and responses, which have no such limit. */
  readonly items: ItemCounter | undefined
  readonly #bytes: Uint8Array
  /** Index of the next byte. */
  #at: number

  constructor(bytes: Uint8Array, at = 0, items?: ItemCounter) {
    this.items = items
    this.#bytes = bytes
    this.#at = at
  }

  get at(): number {
    return this.#at
  }

  get remaining(): number {
    return this.#bytes.length - this.#at
  }

  int8(): number {
    return ((this.#bytes[this.#take(1)] ?? 0) << 24) >> 24
  }

  int16(): number {
    return int16At(this.#bytes, this.#take(2))
  }

  int32(): number {
    return int32At(this.#bytes, this.#take(4))
  }

  /** Reads `count` 32-bit integers with a single bounds check. */
  int32s(count: number): number[] {
    const from = this.#take(4 * count)
    this.items?.addElements(count)
    const list: number[] = []
    for (let index = 0; index < count; index++) list.push(int32At(this.#bytes, from + 4 * index))
    return list
  }

  /** Reads a 64-bit integer, clamped to ±(2^53 − 1). */
  int64(): number {
    const value = int64At(this.#bytes, this.#take(8))
    if (value > Number.MAX_SAFE_INTEGER) return Number.MAX_SAFE_INTEGER
    return value < -Number.MAX_SAFE_INTEGER ? -Number.MAX_SAFE_INTEGER : value
  }

  float64(): number {
    const bytes = this.bytes(8)
    return new DataView(bytes.buffer, bytes.byteOffset, 8).getFloat64(0)
  }

  /** Reads an unsigned varint of at most 31 bits. */
  uvarint(): number {
    let value = 0
    for (let shift = 0; shift < 35; shift += 7) {
      const byte = this.#bytes[this.#take(1)] ?? 0
      if (byte < 128) {
        if (shift === 28 && byte > 7) break
        return value | (byte << shift)
      }
      value |= (byte & 127) << shift
    }
    throw new MalformedBytesError('a varint exceeds 31 bits')
  }

  /** Returns the next `length` bytes as a view, without copying. */
  bytes(length: number): Uint8Array {
    const from = this.#take(length)
    return new Uint8Array(this.#bytes.buffer, this.#bytes.byteOffset + from, length)
  }

  /** Like `bytes`, but the field's length counts toward the item limit. */
  opaque(length: number): Uint8Array {
    const bytes = this.bytes(length)
    this.items?.addBytes(length)
    return bytes
  }

  uuid(): string {
    return uuidAt(this.#bytes, this.#take(16))
  }

  /** Reads `length` bytes as UTF-8. Requests repeat their client ID, topics and groups, so short strings are reused. */
  text(length: number): string {
    if (length >= bytesPerItem) return textOf(this.opaque(length))
    const bytes = this.#bytes
    const from = this.#take(length)
    let hash = 0
    for (let at = from; at < from + length; at++) hash = (hash * 31 + (bytes[at] ?? 0)) & 0xfffff
    const slot = hash & (recentTexts.length - 1)
    const recent = recentTexts[slot] ?? ''
    let isRecent = recent.length === length
    for (let index = 0; isRecent && index < length; index++)
      isRecent = recent.charCodeAt(index) === bytes[from + index]
    if (isRecent) return recent
    const text = textOf(bytes.subarray(from, from + length))
    if (text.length === length) recentTexts[slot] = text
    return text
  }

  /**
   * Throws if the remaining bytes cannot hold `count` items of at least `bytesMin` bytes each, or if the items exceed
   * the item limit.
   */
  checkCount(count: number, bytesMin: number): void {
    if (count < 0 || count * bytesMin > this.remaining) {
      throw new MalformedBytesError(`invalid count ${count}: ${this.remaining} bytes remain`)
    }
    this.items?.addElements(count)
  }

  #take(length: number): number {
    const from = this.#at
    if (length < 0 || from + length > this.#bytes.length) {
      throw new MalformedBytesError(
        `cannot read ${length} bytes: ${this.#bytes.length - from} remain`,
      )
    }
    this.#at = from + length
    return from
  }
}
