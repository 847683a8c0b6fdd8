/**
 * Serializes the values of output records. V8 allocates a byte array of more than 64 bytes outside its heap, which costs
 * more than most operators do. These bytes live only until the producer has copied them, so texts share larger buffers.
 */
import { utf8 } from '../../../../../base/bytes.ts'
import { type Serde, textWriterOf } from '../../../../../base/serde.ts'

const slabBytes = 64 * 1024
/** `utf8` is faster for a shorter text. */
const sharedLengthMin = 49
const sharedLengthMax = 4096
const encoder = new TextEncoder()
let slab = new ArrayBuffer(0)
let usedBytes = slabBytes

export function outputBytesOf<T>(
  serde: Pick<Serde<T>, 'serialize'>,
  value: T,
): Uint8Array | undefined {
  const text = textWriterOf(serde)?.(value)
  if (text === undefined) return serde.serialize(value)
  if (text.length < sharedLengthMin || text.length > sharedLengthMax) return utf8(text)
  if (usedBytes + text.length > slabBytes) {
    slab = new ArrayBuffer(slabBytes)
    usedBytes = 0
  }
  const bytes = new Uint8Array(slab, usedBytes, text.length)
  if (encoder.encodeInto(text, bytes).read < text.length) return utf8(text) // it is not ASCII
  usedBytes += text.length
  return bytes
}
