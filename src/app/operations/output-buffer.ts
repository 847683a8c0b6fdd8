/**
 * Collects the text of many records as UTF-8. Keys and values are copied from their batches without becoming strings,
 * which takes a third of the time of `JSON.stringify` and leaves no garbage.
 */
import { isUtf8 } from 'node:buffer'

/** Beyond this length a native call is faster than a loop. */
const loopBytesMax = 400
const loopTextLengthMax = 32
/** `\u0000` is the longest escape. */
const escapeBytesMax = 6
const [quote, backslash, space, zero] = [0x22, 0x5c, 0x20, 0x30]
const controlEscapes = Array.from({ length: space }, (_, code) =>
  Buffer.from(JSON.stringify(String.fromCharCode(code)).slice(1, -1)),
)

export class OutputBuffer {
  /** The number of bytes written. Lower it to discard the latest ones. */
  length = 0
  #bytes: Buffer

  constructor(capacityBytes = 4096) {
    this.#bytes = Buffer.allocUnsafeSlow(capacityBytes)
  }

  /** A view, which later writes may change. */
  written(from = 0): Buffer {
    return this.#bytes.subarray(from, this.length)
  }

  byte(byte: number): void {
    this.#reserve(1)[this.length++] = byte
  }

  bytes(bytes: Uint8Array): void {
    this.#reserve(bytes.length).set(bytes, this.length)
    this.length += bytes.length
  }

  /** Writes a part of `bytes`. */
  range(bytes: Uint8Array, from: number, to: number): void {
    if (to - from > loopBytesMax / 4) {
      this.bytes(bytes.subarray(from, to))
      return
    }
    const target = this.#reserve(to - from)
    let at = this.length
    for (let index = from; index < to; index++) target[at++] = bytes[index] ?? 0
    this.length = at
  }

  text(text: string): void {
    if (text.length <= loopTextLengthMax && this.#shortAscii(text)) return
    const bytesMax = text.length < 65_536 ? 3 * text.length : Buffer.byteLength(text)
    this.length += this.#reserve(bytesMax).write(text, this.length)
  }

  /** Writes a safe integer. `String` would add each one to V8's cache of numbers, where it outlives a collection. */
  integer(value: number): void {
    if (value < 0) {
      this.text(String(value))
      return
    }
    let count = 1
    for (let limit = 10; value >= limit; limit *= 10) count++
    const target = this.#reserve(count)
    let rest = value
    for (let at = this.length + count - 1; at >= this.length; at--) {
      const higher = Math.floor(rest / 10)
      target[at] = zero + (rest - higher * 10)
      rest = higher
    }
    this.length += count
  }

  /** Writes UTF-8 as `JSON.stringify` would write its text. Returns false, and writes nothing, for other bytes. */
  jsonString(bytes: Uint8Array): boolean {
    if (bytes.length > loopBytesMax) return this.#longJsonString(bytes)
    const target = this.#reserve(escapeBytesMax * bytes.length + 2)
    let at = this.length
    let bits = 0
    target[at++] = quote
    // oxlint-disable-next-line typescript/prefer-for-of -- an iterator is several times slower until it is optimized
    for (let index = 0; index < bytes.length; index++) {
      const byte = bytes[index] ?? 0
      bits |= byte
      if (byte < space) {
        for (const part of controlEscapes[byte] ?? []) target[at++] = part
        continue
      }
      if (byte === quote || byte === backslash) target[at++] = backslash
      target[at++] = byte
    }
    if (bits > 127 && !isUtf8(bytes)) return false
    target[at] = quote
    this.length = at + 1
    return true
  }

  /** JSON escapes only ASCII, so the bytes pass through as Latin-1, without being decoded and encoded again. */
  #longJsonString(bytes: Uint8Array): boolean {
    if (!isUtf8(bytes)) return false
    const { buffer, byteOffset, length } = bytes
    const escaped = JSON.stringify(Buffer.from(buffer, byteOffset, length).toString('latin1'))
    this.length += this.#reserve(escaped.length).write(escaped, this.length, 'latin1')
    return true
  }

  #shortAscii(text: string): boolean {
    const target = this.#reserve(text.length)
    const start = this.length
    for (let at = 0; at < text.length; at++) {
      const code = text.charCodeAt(at)
      if (code > 127) return false
      target[start + at] = code
    }
    this.length = start + text.length
    return true
  }

  #reserve(count: number): Buffer {
    if (this.length + count > this.#bytes.length) {
      const larger = Buffer.allocUnsafeSlow(Math.max(this.length + count, 2 * this.#bytes.length))
      larger.set(this.written())
      this.#bytes = larger
    }
    return this.#bytes
  }
}
