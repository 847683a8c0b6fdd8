/**
 * Serializes keys and values whose bytes live only until a producer has copied them into a batch. V8 allocates a byte
 * array of more than 64 bytes outside its heap, which costs more than the rest of a send, and a smaller one costs twice as
 * much as a view. So texts share larger buffers.
 */
import { utf8 } from './bytes.ts'
import { type Serde, textWriterOf } from './serde.ts'

const slabBytes = 128 * 1024
/** Up to this length, a loop is faster than `TextEncoder`. */
const shortLengthMax = 48
const sharedLengthMax = 16 * 1024
/** The most bytes that UTF-8 needs for one UTF-16 code unit. */
const unitBytesMax = 3
const encoder = new TextEncoder()
let slab = new ArrayBuffer(0)
let usedBytes = slabBytes

/** Returns the bytes of `serde.serialize(value)`. They are never overwritten, but may keep a shared buffer alive. */
export function shortLivedBytesOf<T>(
  serde: Pick<Serde<T>, 'serialize'>,
  value: T,
): Uint8Array | undefined {
  const text = ArrayBuffer.isView(value) ? undefined : textWriterOf(serde)?.(value)
  return text === undefined ? serde.serialize(value) : shortLivedUtf8(text)
}

/** Like `utf8`, with the lifetime of `shortLivedBytesOf`. */
export function shortLivedUtf8(text: string): Uint8Array {
  if (text.length > sharedLengthMax) return utf8(text)
  if (usedBytes + text.length * unitBytesMax >= slabBytes) {
    slab = new ArrayBuffer(slabBytes)
    usedBytes = 0
  }
  // Most texts are ASCII, and then the view that is written to is also the result.
  const at = usedBytes
  const ascii = new Uint8Array(slab, at, text.length)
  if (text.length <= shortLengthMax && copyAscii(text, ascii)) {
    usedBytes += text.length
    return ascii
  }
  const { read, written } = encoder.encodeInto(text, ascii)
  usedBytes += written
  if (read === text.length) return ascii
  usedBytes += encoder.encodeInto(text.slice(read), new Uint8Array(slab, usedBytes)).written
  return new Uint8Array(slab, at, usedBytes - at)
}

/** Returns false at the first character that is not ASCII. */
function copyAscii(text: string, bytes: Uint8Array): boolean {
  for (let at = 0; at < text.length; at++) {
    const code = text.charCodeAt(at)
    if (code > 127) return false
    bytes[at] = code
  }
  return true
}
