/**
 * Converts between 16-byte IDs and the 22 base64url characters that Kafka's `Uuid` prints. For so few bytes, these loops
 * are faster than the base64 methods of `Uint8Array`.
 */
import { assert } from './assert.ts'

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

export function uuidToBytes(text: string): Uint8Array {
  if (text.length !== 22) assert(false, `an ID must have 22 characters, not ${text.length}`)
  const bytes = new Uint8Array(16)
  let bits = 0
  let bitCount = 0
  let at = 0
  for (let index = 0; index < 22; index++) {
    const value = values[text.charCodeAt(index)] ?? -1
    // This runs 22 times per ID, so the message is built only on failure.
    if (value < 0) assert(false, `not base64url: ${text}`)
    bits = (bits << 6) | value
    bitCount += 6
    if (bitCount >= 8 && at < 16) {
      bitCount -= 8
      bytes[at++] = (bits >> bitCount) & 255
      bits &= (1 << bitCount) - 1
    }
  }
  return bytes
}
