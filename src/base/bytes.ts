/**
 * Reads and writes big-endian integers, Kafka varints and UTF-8 strings in byte arrays. `ByteReader` is safe for
 * untrusted input: it never reads past the end, and throws `MalformedBytesError`, which the calling decoder converts to
 * its own error.
 */

import { assert } from './assert.ts'
import { int16At, int32At, int64At, setInt16, setInt32, setInt64, uint32At } from './big-endian.ts'

/** The input does not have the format that the decoder expects. The decoder's caller catches this error. */
export class MalformedBytesError extends Error {
  override readonly name = 'MalformedBytesError'
}

const encoder = new TextEncoder()
// `ignoreBOM` preserves a leading U+FEFF instead of stripping it.
const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })
const lenientDecoder = new TextDecoder('utf-8', { ignoreBOM: true })

/**
 * Encodes a string as UTF-8. The fast path for short ASCII strings, which covers most keys, is six times as fast as
 * `TextEncoder`.
 */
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

/** Encodes a string into an array that has space for it, and returns the position after it. */
export function writeUtf8(bytes: Uint8Array, from: number, text: string): number {
  let index = 0
  for (; text.length <= 48 && index < text.length; index++) {
    const code = text.charCodeAt(index)
    if (code > 127) break
    bytes[from + index] = code
  }
  return (
    from + (index === text.length ? index : encoder.encodeInto(text, bytes.subarray(from)).written)
  )
}

/** Decodes UTF-8 losslessly. Throws `MalformedBytesError` if the bytes are not valid UTF-8. */
export function textOf(bytes: Uint8Array): string {
  return textAt(bytes, 0, bytes.length)
}

/** Like `textOf`, for a part of the bytes. A short text needs no view, which would cost more than decoding it. */
export function textAt(bytes: Uint8Array, from: number, length: number): string {
  try {
    return (
      shortAscii(bytes, from, length) ??
      decoder.decode(length === bytes.length ? bytes : bytes.subarray(from, from + length))
    )
  } catch {
    throw new MalformedBytesError('not UTF-8')
  }
}

/** Decodes UTF-8, with U+FFFD in place of each invalid sequence. */
export function lenientTextOf(bytes: Uint8Array): string {
  return shortAscii(bytes, 0, bytes.length) ?? lenientDecoder.decode(bytes)
}

/** Scratch arrays for `shortAscii`, one per string length. */
const charactersByLength = Array.from({ length: 25 }, (_, length) =>
  Array.from({ length }, () => 0),
)

/**
 * Decodes up to 24 ASCII bytes, which covers most keys, four times as fast as `TextDecoder`. Returns undefined for any
 * other input.
 */
function shortAscii(bytes: Uint8Array, from: number, length: number): string | undefined {
  const characters = charactersByLength[length]
  if (characters === undefined) return undefined
  let bits = 0
  for (let at = 0; at < length; at++) {
    const byte = bytes[from + at] ?? 0
    bits |= byte
    characters[at] = byte
  }
  return bits > 127 ? undefined : String.fromCharCode(...characters)
}

/** Creates many views of one array as plain `Uint8Array`s, at half the cost of `Buffer.subarray`. */
export class SharedBytes {
  readonly bytes: Uint8Array
  readonly #buffer: ArrayBufferLike
  readonly #start: number

  constructor(bytes: Uint8Array) {
    this.bytes = bytes
    this.#buffer = bytes.buffer
    this.#start = bytes.byteOffset
  }

  /** Returns a view of `length` bytes that starts at index `at`. */
  view(at: number, length: number): Uint8Array {
    return new Uint8Array(this.#buffer, this.#start + at, length)
  }
}

/**
 * Compares two byte strings lexicographically, which is LevelDB's key order. Returns a negative number, zero or a
 * positive number.
 */
export function compareBytes(left: Uint8Array, right: Uint8Array): number {
  const shared = Math.min(left.length, right.length)
  for (let at = 0; at < shared; at++) {
    const difference = (left[at] ?? 0) - (right[at] ?? 0)
    if (difference !== 0) return difference
  }
  return left.length - right.length
}

export function equalBytes(left: Uint8Array, right: Uint8Array): boolean {
  return left.length === right.length && compareBytes(left, right) === 0
}

/** Copies the slices, in order, into one new array. */
export function concatBytes(slices: readonly Uint8Array[]): Uint8Array {
  let length = 0
  for (const slice of slices) length += slice.length
  const bytes = new Uint8Array(length)
  let at = 0
  for (const slice of slices) {
    bytes.set(slice, at)
    at += slice.length
  }
  return bytes
}

/** Returns the size of the zigzag varint encoding of a safe integer. */
export function varintBytes(value: number): number {
  let rest = value < 0 ? -value * 2 - 1 : value * 2
  let count = 1
  while (rest > 127) {
    rest = Math.floor(rest / 128)
    count++
  }
  return count
}

/**
 * Writes a safe integer as a zigzag varint, and returns the position after it. The zigzag form has up to 54 bits, which
 * a number cannot hold, so the sign bit is kept apart.
 */
export function encodeVarint(bytes: Uint8Array, from: number, value: number): number {
  const folded = value < 0 ? -value - 1 : value
  let at = from
  let byte = (folded % 64) * 2 + (value < 0 ? 1 : 0)
  for (let rest = Math.floor(folded / 64); rest > 0; rest = Math.floor(rest / 128)) {
    bytes[at++] = byte | 128
    byte = rest % 128
  }
  bytes[at++] = byte
  return at
}

/** Decodes the zigzag varint in [from, end). Throws `MalformedBytesError` unless it is a safe integer. */
export function decodeVarint(bytes: Uint8Array, from: number, end: number): number {
  let high = 0
  for (let at = end - 1; at > from; at--) high = high * 128 + ((bytes[at] ?? 0) & 127)
  const low = (bytes[from] ?? 0) & 127
  const magnitude = high * 64 + (low >>> 1) + (low & 1)
  if (magnitude > Number.MAX_SAFE_INTEGER)
    throw new MalformedBytesError('a varint is outside the safe integer range')
  return (low & 1) === 0 ? magnitude : -magnitude
}

/** A bounds-checked cursor over untrusted bytes. */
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

  /** Reads a signed 64-bit integer. Throws `MalformedBytesError` if it is not a safe integer. */
  int64(): number {
    const value = int64At(this.#bytes, this.#take(8))
    if (!Number.isSafeInteger(value))
      throw new MalformedBytesError('an int64 is outside the safe integer range')
    return value
  }

  /** Reads a zigzag varint of at most 10 bytes. Throws `MalformedBytesError` unless it is a safe integer. */
  varint(): number {
    const first = this.uint8()
    if (first < 128) return (first >>> 1) ^ -(first & 1)
    for (let length = 2; length <= 10; length++)
      if (this.uint8() < 128) return decodeVarint(this.#bytes, this.#at - length, this.#at)
    throw new MalformedBytesError('a varint is longer than 10 bytes')
  }

  /** Returns the next `length` bytes as a view, without copying. */
  bytes(length: number): Uint8Array {
    const from = this.#take(length)
    return this.#bytes.subarray(from, from + length)
  }

  /** Reads a UTF-8 string that is prefixed with its byte length as a varint. */
  text(): string {
    const length = this.count(1)
    return textAt(this.#bytes, this.#take(length), length)
  }

  /**
   * Reads a count of items that take at least `bytesMin` bytes each. Throws `MalformedBytesError` if the remaining
   * bytes cannot hold that many.
   */
  count(bytesMin: number): number {
    const value = this.varint()
    if (value < 0 || value * bytesMin > this.remaining) {
      throw new MalformedBytesError(`invalid count ${value}: ${this.remaining} bytes remain`)
    }
    return value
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

/** A growable buffer for encoders that are not on the hot path. */
export class ByteWriter {
  #bytes: Uint8Array
  #length = 0

  constructor(capacityBytes = 256) {
    this.#bytes = new Uint8Array(capacityBytes)
  }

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
    assert(Number.isSafeInteger(value), 'an int64 to encode must be a safe integer')
    const at = this.#grow(8)
    setInt64(this.#bytes, at, value)
    return this
  }

  varint(value: number): this {
    if (value >= 0 && value < 64) return this.uint8(value * 2)
    const at = this.#grow(varintBytes(value))
    encodeVarint(this.#bytes, at, value)
    return this
  }

  bytes(bytes: Uint8Array): this {
    const at = this.#grow(bytes.length)
    this.#bytes.set(bytes, at)
    return this
  }

  /** Writes a UTF-8 string, prefixed with its byte length as a varint. */
  text(text: string): this {
    if (text.length < 64 && this.#shortAscii(text)) return this
    const bytes = utf8(text)
    return this.varint(bytes.length).bytes(bytes)
  }

  /** Most strings are short names, which need no array of their own. Writes nothing unless all of it is ASCII. */
  #shortAscii(text: string): boolean {
    const from = this.#grow(1 + text.length)
    const bytes = this.#bytes
    let bits = 0
    bytes[from] = text.length * 2
    for (let at = 0; at < text.length; at++) {
      const code = text.charCodeAt(at)
      bits |= code
      bytes[from + 1 + at] = code
    }
    if (bits > 127) this.#length = from
    return bits <= 127
  }

  /** Returns the written bytes as a view of the writer's buffer. The writer must not be used afterwards. */
  finish(): Uint8Array {
    return this.#bytes.subarray(0, this.#length)
  }

  /**
   * Returns a copy of the written bytes. Up to 64 bytes this is cheaper than `finish`, whose view needs memory outside
   * the V8 heap.
   */
  copy(): Uint8Array {
    return this.#bytes.slice(0, this.#length)
  }

  /** Starts again, and overwrites the view that `finish` has returned. */
  clear(): this {
    this.#length = 0
    return this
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
