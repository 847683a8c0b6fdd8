/**
 * Reads and writes the primitives of Avro's binary encoding. The input is untrusted: `AvroInput` never reads past the
 * end, and throws `MalformedBytesError` instead of returning a value that no writer can have meant.
 */
import { MalformedBytesError, textAt, utf8 } from '../../../../base/bytes.ts'
import { type StepBudget } from '../../../../base/step-budget.ts'

/** Maximum number of array items in one record that take no bytes, such as nulls. */
const emptyItemCountMax = 10_000_000

const encoder = new TextEncoder()
const scratchBytes = new Uint8Array(8)
const scratch = new DataView(scratchBytes.buffer)

export class AvroInput {
  readonly budget: StepBudget | undefined
  readonly #bytes: Uint8Array
  #at: number
  #emptyItemCount = 0

  constructor(bytes: Uint8Array, at = 0, budget?: StepBudget) {
    this.#bytes = bytes
    this.#at = at
    this.budget = budget
  }

  get remaining(): number {
    return this.#bytes.length - this.#at
  }

  /** A second cursor at the same position. */
  fork(): AvroInput {
    return new AvroInput(this.#bytes, this.#at, this.budget)
  }

  boolean(): boolean {
    const byte = this.#byte()
    if (byte > 1) throw new MalformedBytesError(`${byte} is not a boolean`)
    return byte === 1
  }

  int(): number {
    const value = this.long()
    if (typeof value === 'number' && (value | 0) === value) return value
    throw new MalformedBytesError(`${value} is not an int`)
  }

  /** Returns a `bigint` only for a value that is not a safe integer. */
  long(): number | bigint {
    let low = 0
    for (let shift = 0; shift < 28; shift += 7) {
      const byte = this.#byte()
      low |= (byte & 0x7f) << shift
      if (byte < 0x80) return (low >>> 1) ^ -(low & 1)
    }
    let high = 0
    for (let scale = 1, byte = 0x80; byte >= 0x80; scale *= 128) {
      byte = this.#byte()
      high += (byte & 0x7f) * scale
      if (high >= 2 ** 36 || scale > 2 ** 35)
        throw new MalformedBytesError('a varint has more than 64 bits')
    }
    const isNegative = (low & 1) === 1
    const half = high * 2 ** 27 + (low >>> 1)
    const value = isNegative ? -half - 1 : half
    if (Number.isSafeInteger(value)) return value
    const exact = (BigInt(high) << 27n) | BigInt(low >>> 1)
    return isNegative ? ~exact : exact
  }

  float(): number {
    this.#fillScratch(4)
    return scratch.getFloat32(0, true)
  }

  double(): number {
    this.#fillScratch(8)
    return scratch.getFloat64(0, true)
  }

  /** Returns a view, without copying. */
  fixed(length: number): Uint8Array {
    const from = this.#take(length)
    return this.#bytes.subarray(from, from + length)
  }

  /** Returns a view, without copying. */
  bytes(): Uint8Array {
    return this.fixed(this.int())
  }

  string(): string {
    const length = this.int()
    return textAt(this.#bytes, this.#take(length), length)
  }

  /** Reads the item count of the next block of an array or map. The last block has the count 0. */
  blockCount(): number {
    const signed = Number(this.long())
    if (signed < 0) this.long() // the block's size in bytes
    const count = Math.abs(signed)
    if (count > this.remaining) this.#emptyItemCount += count
    if (this.#emptyItemCount > emptyItemCountMax)
      throw new MalformedBytesError(`${count} items cannot fit in ${this.remaining} bytes`)
    return count
  }

  #byte(): number {
    const byte = this.#bytes[this.#at++]
    if (byte === undefined) throw new MalformedBytesError('the record ends too early')
    return byte
  }

  #fillScratch(length: number): void {
    const from = this.#take(length)
    for (let at = 0; at < length; at++) scratchBytes[at] = this.#bytes[from + at] ?? 0
  }

  #take(length: number): number {
    const from = this.#at
    if (length < 0 || length > this.remaining)
      throw new MalformedBytesError(`cannot read ${length} bytes: ${this.remaining} remain`)
    this.#at = from + length
    return from
  }
}

/** Writes into `block` from `at` on. A full block is replaced by a larger copy. */
export class AvroOutput {
  block: Uint8Array = new Uint8Array(64)
  at = 0
  readonly budget: StepBudget | undefined

  constructor(budget?: StepBudget) {
    this.budget = budget
  }

  /** Returns everything before `at` as a view. */
  written(): Uint8Array {
    return this.block.subarray(0, this.at)
  }

  boolean(value: boolean): void {
    this.#reserve(1)[this.at++] = value ? 1 : 0
  }

  /** Writes an integer of 32 bits. */
  int(value: number): void {
    this.#unsigned((value << 1) ^ (value >> 31))
  }

  /** Writes a safe integer, or a `bigint` of 64 bits. */
  long(value: number | bigint): void {
    if (typeof value === 'bigint') {
      const zigzag = (value << 1n) ^ (value >> 63n)
      this.#wide(Number(zigzag & 0xfff_ffffn), Number(zigzag >> 28n))
    } else if ((value | 0) === value) this.int(value)
    else {
      const half = value < 0 ? -value - 1 : value
      this.#wide((half % 2 ** 27) * 2 + (value < 0 ? 1 : 0), Math.floor(half / 2 ** 27))
    }
  }

  float(value: number): void {
    scratch.setFloat32(0, value, true)
    this.#copyScratch(4)
  }

  double(value: number): void {
    scratch.setFloat64(0, value, true)
    this.#copyScratch(8)
  }

  fixed(bytes: Uint8Array): void {
    this.#reserve(bytes.length).set(bytes, this.at)
    this.at += bytes.length
  }

  bytes(bytes: Uint8Array): void {
    this.int(bytes.length)
    this.fixed(bytes)
  }

  /** Returns false, and writes nothing, if the string has a lone surrogate. */
  string(text: string): boolean {
    if (text.length < 64 ? this.#shortAscii(text) : this.#longAscii(text)) return true
    if (!text.isWellFormed()) return false
    this.bytes(utf8(text))
    return true
  }

  #shortAscii(text: string): boolean {
    const block = this.#reserve(text.length + 1)
    const start = this.at + 1
    for (let at = 0; at < text.length; at++) {
      const code = text.charCodeAt(at)
      if (code > 127) return false
      block[start + at] = code
    }
    block[this.at] = text.length * 2
    this.at = start + text.length
    return true
  }

  #longAscii(text: string): boolean {
    const start = this.at
    this.int(text.length)
    const { buffer, byteOffset } = this.#reserve(text.length)
    const { read } = encoder.encodeInto(
      text,
      new Uint8Array(buffer, byteOffset + this.at, text.length),
    )
    this.at = read === text.length ? this.at + read : start
    return read === text.length
  }

  #unsigned(value: number): void {
    const block = this.#reserve(5)
    let rest = value
    for (; rest >>> 7 !== 0; rest >>>= 7) block[this.at++] = rest | 0x80
    block[this.at++] = rest
  }

  /** Writes a varint that is given as its lowest 28 bits and the 36 bits above them. */
  #wide(low: number, high: number): void {
    if (high === 0) {
      this.#unsigned(low)
      return
    }
    const block = this.#reserve(10)
    for (let shift = 0; shift < 28; shift += 7) block[this.at++] = (low >>> shift) | 0x80
    let rest = high
    for (; rest > 127; rest = Math.floor(rest / 128)) block[this.at++] = (rest % 128) | 0x80
    block[this.at++] = rest
  }

  #copyScratch(length: number): void {
    const block = this.#reserve(length)
    for (let at = 0; at < length; at++) block[this.at + at] = scratchBytes[at] ?? 0
    this.at += length
  }

  #reserve(length: number): Uint8Array {
    if (this.at + length > this.block.length) {
      const larger = new Uint8Array(Math.max(this.at + length, this.block.length * 2))
      larger.set(this.written())
      this.block = larger
    }
    return this.block
  }
}

/** Whether the bytes are one value of the type `bytes`: a length, followed by exactly that many bytes. */
export function hasLengthPrefix(bytes: Uint8Array): boolean {
  const input = new AvroInput(bytes)
  try {
    if (input.int() !== input.remaining) return false
    // No writer pads a length with zero bytes.
    const prefixBytes = bytes.length - input.remaining
    return prefixBytes === 1 || bytes[prefixBytes - 1] !== 0
  } catch (cause) {
    if (cause instanceof MalformedBytesError) return false
    throw cause
  }
}

export function withLengthPrefix(bytes: Uint8Array): Uint8Array {
  const output = new AvroOutput()
  output.bytes(bytes)
  return output.written()
}
