/**
 * Converts between 16-byte IDs and the 22 base64url characters that Kafka's `Uuid` prints. For so few bytes, these loops
 * are faster than the base64 methods of `Uint8Array`.
 */
import { assert } from './assert.ts'
import { int32At } from './big-endian.ts'

const alphabet = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_'
/** Maps a character code to its 6-bit value, or to -1 if it is not in the alphabet. */
const values = new Int8Array(128).fill(-1)
for (let value = 0; value < 64; value++) values[alphabet.charCodeAt(value)] = value
/** Scratch space for `uuidFromBytes`. Appending to a string would create a rope of 22 parts. */
const codes = Array.from({ length: 22 }, () => 0)

export function uuidFromBytes(bytes: Uint8Array): string {
  if (bytes.length !== 16) assert(false, `an ID must have 16 bytes, not ${bytes.length}`)
  let count = 0
  let bits = 0
  let bitCount = 0
  for (let at = 0; at < 16; at++) {
    bits = (bits << 8) | (bytes[at] ?? 0)
    bitCount += 8
    while (bitCount >= 6) {
      bitCount -= 6
      codes[count++] = alphabet.charCodeAt((bits >> bitCount) & 63)
    }
    bits &= (1 << bitCount) - 1
  }
  codes[count] = alphabet.charCodeAt((bits << (6 - bitCount)) & 63)
  return String.fromCharCode(...codes)
}

const recentCount = 1024
/** The IDs that `uuidAt` returned last, each as a string and as four words. Initially, all are the zero ID. */
const recentTexts = new Array<string>(recentCount).fill('A'.repeat(22))
const recentWords = new Int32Array(4 * recentCount)

/**
 * Reads an ID without a bounds check. Requests repeat the same few IDs, and a map finds a string that it has seen before
 * without hashing it again.
 */
export function uuidAt(bytes: Uint8Array, at: number): string {
  const first = int32At(bytes, at)
  const second = int32At(bytes, at + 4)
  const third = int32At(bytes, at + 8)
  const fourth = int32At(bytes, at + 12)
  const slot = (first ^ fourth) & (recentCount - 1)
  const from = 4 * slot
  const isRecent =
    recentWords[from] === first &&
    recentWords[from + 1] === second &&
    recentWords[from + 2] === third &&
    recentWords[from + 3] === fourth
  if (!isRecent) {
    recentTexts[slot] = uuidFromBytes(bytes.subarray(at, at + 16))
    recentWords.set([first, second, third, fourth], from)
  }
  return recentTexts[slot] ?? ''
}

export function uuidToBytes(text: string): Uint8Array {
  const bytes = new Uint8Array(16)
  setUuid(bytes, 0, text)
  return bytes
}

export function setUuid(bytes: Uint8Array, from: number, text: string): void {
  if (text.length !== 22) assert(false, `an ID must have 22 characters, not ${text.length}`)
  let bits = 0
  let bitCount = 0
  let at = from
  for (let index = 0; index < 22; index++) {
    const value = values[text.charCodeAt(index)] ?? -1
    // This runs 22 times per ID, so the message is built only on failure.
    if (value < 0) assert(false, `not base64url: ${text}`)
    bits = (bits << 6) | value
    bitCount += 6
    if (bitCount >= 8) {
      bitCount -= 8
      bytes[at++] = (bits >> bitCount) & 255
      bits &= (1 << bitCount) - 1
    }
  }
}
