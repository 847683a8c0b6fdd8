/**
 * Converts bytes and timestamps to sort keys: strings with one character per byte. JavaScript compares such strings in
 * byte order, and they work as `Map` keys.
 */

/** Converts eight bytes per call, which is five times faster than spreading all bytes as arguments. */
export function textFromBytes(bytes: Uint8Array): string {
  const alignedLength = bytes.length - (bytes.length % 8)
  let text = ''
  for (let at = 0; at < alignedLength; at += 8) text += eightCharsAt(bytes, at)
  for (let at = alignedLength; at < bytes.length; at++) text += String.fromCharCode(bytes[at] ?? 0)
  return text
}

function eightCharsAt(bytes: Uint8Array, at: number): string {
  return String.fromCharCode(
    bytes[at] ?? 0,
    bytes[at + 1] ?? 0,
    bytes[at + 2] ?? 0,
    bytes[at + 3] ?? 0,
    bytes[at + 4] ?? 0,
    bytes[at + 5] ?? 0,
    bytes[at + 6] ?? 0,
    bytes[at + 7] ?? 0,
  )
}

/** The inverse of `textFromBytes`. */
export function bytesFromText(text: string): Uint8Array {
  const bytes = new Uint8Array(text.length)
  for (let at = 0; at < text.length; at++) bytes[at] = text.charCodeAt(at)
  return bytes
}

/** Encodes a non-negative timestamp as 8 characters that sort in time order. */
export function timeSortKey(timeMs: number): string {
  const high = Math.floor(timeMs / 2 ** 32)
  const low = timeMs >>> 0
  return String.fromCharCode(
    high >>> 24,
    (high >>> 16) & 255,
    (high >>> 8) & 255,
    high & 255,
    low >>> 24,
    (low >>> 16) & 255,
    (low >>> 8) & 255,
    low & 255,
  )
}

/** Decodes the timestamp in the 8 characters that start at `at`. */
export function timeOfSortKey(text: string, at = 0): number {
  let time = 0
  for (let index = at; index < at + 8; index++) time = time * 256 + text.charCodeAt(index)
  return time
}

/** Returns the time of an entry in a time-ordered map, or Infinity if there is no entry. */
export function timeOfEntry(entry: { readonly sortKey: string } | undefined): number {
  return entry === undefined ? Infinity : timeOfSortKey(entry.sortKey)
}
