/**
 * The compressor port of the simulator. Every codec is implemented as a tag byte followed by run-length encoding
 * (PackBits), without a thread pool. Repeated bytes shrink, which is all that callers need.
 */
import { type CompressionName } from '../../../protocol/core/record/compression.ts'
import { type Compressor } from '../../../ports/compressor.ts'
import { StorageFault } from '../../../ports/fault.ts'

const tags: Readonly<Record<CompressionName, number>> = {
  none: 0,
  gzip: 1,
  snappy: 2,
  lz4: 3,
  zstd: 4,
}
/** Maximum length of a run or of a literal sequence. */
const countMax = 128

export function simCompressor(): Compressor {
  return {
    compress: async (codec, plain) =>
      Promise.resolve(codec === 'none' ? plain : pack(tags[codec], plain)),
    decompress: async (codec, bytes, plainBytesMax) =>
      Promise.resolve(codec === 'none' ? bytes : unpack(tags[codec], bytes, plainBytesMax)),
    boundOf: (codec, { length }) => (codec === 'none' ? length : (length * countMax) / 2),
  }
}

function pack(tag: number, plain: Uint8Array): Uint8Array {
  const out = [tag]
  let at = 0
  while (at < plain.length) {
    const run = runAt(plain, at)
    if (run >= 3) {
      out.push(257 - run, plain[at] ?? 0)
      at += run
      continue
    }
    let end = at
    while (end < plain.length && end - at < countMax && runAt(plain, end) < 3) end += 1
    out.push(end - at - 1, ...plain.subarray(at, end))
    at = end
  }
  return Uint8Array.from(out)
}

function runAt(plain: Uint8Array, at: number): number {
  let end = at + 1
  while (end < plain.length && end - at < countMax && plain[end] === plain[at]) end += 1
  return end - at
}

/** Decompresses a block. Throws `StorageFault('corrupt')` if its tag is not `tag`. */
function unpack(tag: number, bytes: Uint8Array, plainBytesMax: number): Uint8Array {
  if (bytes[0] !== tag)
    throw new StorageFault('corrupt', `the block was not compressed with codec ${tag}`)
  const out: number[] = []
  let at = 1
  while (at < bytes.length && out.length <= plainBytesMax) {
    const head = bytes[at] ?? 0
    if (head < countMax) {
      out.push(...bytes.subarray(at + 1, at + 2 + head))
      at += 2 + head
    } else {
      for (let left = 257 - head; left > 0; left--) out.push(bytes[at + 1] ?? 0)
      at += 2
    }
  }
  if (out.length > plainBytesMax)
    throw new StorageFault('too-large', 'the decompressed block exceeds the size limit')
  return Uint8Array.from(out)
}
