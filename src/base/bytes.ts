/**
 * Reads and writes big-endian fields and Kafka varints in byte arrays. The reader is for bytes from outside:
 * it never reads past the end, and throws `MalformedBytesError` with what is wrong, which the calling decoder
 * turns into its own answer.
 */

import { assert } from './assert.ts'
import { int16At, int32At, int64At, setInt16, setInt32, setInt64, uint32At } from './fields.ts'

/** The bytes do not have the shape that the decoder expects. Caught by the decoder's caller. */
export class MalformedBytesError extends Error {
  override readonly name = 'MalformedBytesError'
}

const encoder = new TextEncoder()
// `ignoreBOM` keeps a U+FEFF at the start: it is a character like any other.
const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })

/** UTF-8 bytes of a text. Short ASCII texts, as most keys are, take a sixth of the encoder's time here. */
export function utf8(text: string): Uint8Array {
  if (text.length > 48) return encoder.encode(text)
  const bytes = new Uint8Array(text.length)
  for (let at = 0; at < text.length; at++) {
    const code = text.charCodeAt(at)
    if (code > 127) return encoder.encode(text)
    bytes[at] = code
  }
  return bytes
}

/** The text of UTF-8 bytes, every character of it; `MalformedBytesError` when they are not UTF-8. */
export function textOf(bytes: Uint8Array): string {
  try {
    return shortAscii(bytes) ?? decoder.decode(bytes)
  } catch {
    throw new MalformedBytesError('not UTF-8')
  }
}

/** One array for each length of a short text, which `shortAscii` fills with the characters. */
const charactersByLength = Array.from({ length: 25 }, (_, length) =>
  Array.from({ length }, () => 0),
)

/** The text of up to 24 bytes of ASCII, as most keys are; else undefined. Takes a quarter of the decoder's time. */
function shortAscii(bytes: Uint8Array): string | undefined {
  const characters = charactersByLength[bytes.length]
  if (characters === undefined) return undefined
  let bits = 0
  for (let at = 0; at < bytes.length; at++) {
    const byte = bytes[at] ?? 0
    bits |= byte
    characters[at] = byte
  }
  return bits > 127 ? undefined : String.fromCharCode(...characters)
}

/**
 * An array of which many parts are taken, as plain `Uint8Array`s: that costs half as much as `subarray` of a
 * `Buffer`.
 */
export class SharedBytes {
  readonly whole: Uint8Array
  readonly #buffer: ArrayBufferLike
  readonly #start: number

  constructor(whole: Uint8Array) {
    this.whole = whole
    this.#buffer = whole.buffer
    this.#start = whole.byteOffset
  }

  /** A view of `length` bytes from `at` on. */
  part(at: number, length: number): Uint8Array {
    return new Uint8Array(this.#buffer, this.#start + at, length)
  }
}

/** Order of two byte strings, as LevelDB keeps them: negative, zero or positive. */
export function compareBytes(left: Uint8Array, right: Uint8Array): number {
  const shared = Math.min(left.length, right.length)
  for (let at = 0; at < shared; at++) {
    const difference = (left[at] ?? 0) - (right[at] ?? 0)
    if (difference !== 0) return difference
  }
  return left.length - right.length
}

/** True when both hold the same bytes. */
export function equalBytes(left: Uint8Array, right: Uint8Array): boolean {
  return left.length === right.length && compareBytes(left, right) === 0
}

/** One array with the bytes of all the slices, in order. */
export function concatBytes(slices: readonly Uint8Array[]): Uint8Array {
  let length = 0
  for (const slice of slices) length += slice.length
  const whole = new Uint8Array(length)
  let at = 0
  for (const slice of slices) {
    whole.set(slice, at)
    at += slice.length
  }
  return whole
}

/** How many bytes the zigzag varint of a safe integer takes. */
export function varintBytes(value: number): number {
  let rest = value < 0 ? -value * 2 - 1 : value * 2
  let count = 1
  while (rest > 127) {
    rest = Math.floor(rest / 128)
    count++
  }
  return count
}

/** A cursor over bytes from outside. Every read checks that the bytes are there. */
export class ByteReader {
  readonly #bytes: Uint8Array
  #at: number

  constructor(bytes: Uint8Array, at = 0) {
    this.#bytes = bytes
    this.#at = at
  }

  /** Index of the next byte. */
  get at(): number {
    return this.#at
  }

  /** How many bytes are left. */
  get remaining(): number {
    return this.#bytes.length - this.#at
  }

  int8(): number {
    return (this.uint8() << 24) >> 24
  }

  uint8(): number {
    return this.#bytes[this.#take(1)] ?? 0
  }

  int16(): number {
    return int16At(this.#bytes, this.#take(2))
  }

  uint16(): number {
    return this.int16() & 0xffff
  }

  int32(): number {
    return int32At(this.#bytes, this.#take(4))
  }

  uint32(): number {
    return uint32At(this.#bytes, this.#take(4))
  }

  /** A signed 64-bit integer; `MalformedBytesError` when it is not a safe integer. */
  int64(): number {
    const value = int64At(this.#bytes, this.#take(8))
    if (!Number.isSafeInteger(value)) throw new MalformedBytesError('a number beyond 2^53')
    return value
  }

  /** A zigzag varint of at most 10 bytes; `MalformedBytesError` from 2^52 on. */
  varint(): number {
    let value = 0
    let scale = 1
    for (let count = 0; count < 10; count++) {
      const byte = this.uint8()
      value += (byte & 127) * scale
      if (byte < 128) {
        if (value > Number.MAX_SAFE_INTEGER) throw new MalformedBytesError('a varint beyond 2^52')
        return value % 2 === 0 ? value / 2 : -(value + 1) / 2
      }
      scale *= 128
    }
    throw new MalformedBytesError('a varint of more than 10 bytes')
  }

  /** The next `length` bytes, as a view of the same memory. */
  bytes(length: number): Uint8Array {
    const from = this.#take(length)
    return this.#bytes.subarray(from, from + length)
  }

  /** A text with its length in bytes as a varint before it. */
  text(): string {
    return textOf(this.bytes(this.count(1)))
  }

  /**
   * A count of items that take at least `bytesMin` bytes each; `MalformedBytesError` when the bytes left are
   * too few.
   */
  count(bytesMin: number): number {
    const value = this.varint()
    if (value < 0 || value * bytesMin > this.remaining) {
      throw new MalformedBytesError(`a count of ${value} with ${this.remaining} bytes left`)
    }
    return value
  }

  #take(length: number): number {
    const from = this.#at
    if (length < 0 || from + length > this.#bytes.length) {
      throw new MalformedBytesError(`${length} bytes wanted, ${this.#bytes.length - from} left`)
    }
    this.#at = from + length
    return from
  }
}

/** A growing buffer for encoders off the hot path. */
export class ByteWriter {
  #bytes: Uint8Array
  #length = 0

  constructor(capacityBytes = 256) {
    this.#bytes = new Uint8Array(capacityBytes)
  }

  /** How many bytes have been written. */
  get length(): number {
    return this.#length
  }

  int8(value: number): this {
    const at = this.#grow(1)
    this.#bytes[at] = value
    return this
  }

  uint8(value: number): this {
    const at = this.#grow(1)
    this.#bytes[at] = value
    return this
  }

  int16(value: number): this {
    const at = this.#grow(2)
    setInt16(this.#bytes, at, value)
    return this
  }

  uint16(value: number): this {
    const at = this.#grow(2)
    setInt16(this.#bytes, at, value)
    return this
  }

  int32(value: number): this {
    const at = this.#grow(4)
    setInt32(this.#bytes, at, value)
    return this
  }

  uint32(value: number): this {
    const at = this.#grow(4)
    setInt32(this.#bytes, at, value)
    return this
  }

  int64(value: number): this {
    assert(Number.isSafeInteger(value), 'a number that is no safe integer was encoded')
    const at = this.#grow(8)
    setInt64(this.#bytes, at, value)
    return this
  }

  varint(value: number): this {
    let rest = value < 0 ? -value * 2 - 1 : value * 2
    while (rest > 127) {
      this.uint8((rest % 128) | 128)
      rest = Math.floor(rest / 128)
    }
    return this.uint8(rest)
  }

  bytes(bytes: Uint8Array): this {
    const at = this.#grow(bytes.length)
    this.#bytes.set(bytes, at)
    return this
  }

  /** A text with its length in bytes as a varint before it. */
  text(text: string): this {
    const bytes = utf8(text)
    return this.varint(bytes.length).bytes(bytes)
  }

  /** The bytes written so far, as a view of the writer's memory: nothing may be written afterwards. */
  finish(): Uint8Array {
    return this.#bytes.subarray(0, this.#length)
  }

  /** A copy of the bytes written so far. Up to 64 bytes that costs less than `finish`, whose view needs memory outside V8's heap. */
  copy(): Uint8Array {
    return this.#bytes.slice(0, this.#length)
  }

  #grow(length: number): number {
    const from = this.#length
    const needed = from + length
    if (needed > this.#bytes.length) {
      const larger = new Uint8Array(Math.max(needed, this.#bytes.length * 2))
      larger.set(this.#bytes.subarray(0, from))
      this.#bytes = larger
    }
    this.#length = needed
    return from
  }
}
