/**
 * Computes an upper bound on the uncompressed size of a batch from its block headers. Brokers check every compressed
 * batch, and decompress only the few that might exceed the size that consumers accept. The bound may be too high, and
 * is infinite for invalid input. See RFC 1951, RFC 8878 and the LZ4 frame format.
 */
import { type CompressionName } from '../../protocol/core/record/compression.ts'
import { isXerial, rawSnappyLength, splitXerial } from './xerial.ts'

const kib = 1024
/** A match of 258 bytes takes at least two bits. */
const gzipRatioMax = 1032
/** Each extra byte in the length of an LZ4 match adds up to 255 uncompressed bytes. */
const lz4RatioMax = 255
const lz4Magic = 0x184d2204
const zstdMagic = 0xfd2fb528
const zstdSkippableMagic = 0x184d2a50
const zstdBlockBytesMax = 128 * kib

const bounds: Readonly<Record<CompressionName, (compressed: Uint8Array) => number>> = {
  none: ({ length }) => length,
  gzip: ({ length }) => length * gzipRatioMax,
  snappy: snappyBound,
  lz4: (compressed) => Math.min(compressed.length * lz4RatioMax, lz4Bound(compressed)),
  zstd: zstdBound,
}

/** Returns the maximum uncompressed size of `compressed`, or `Infinity` if it is unknown. */
export function uncompressedSizeBound(codec: CompressionName, compressed: Uint8Array): number {
  return bounds[codec](compressed)
}

/** A snappy block starts with its uncompressed length, which no decoder exceeds. */
function snappyBound(compressed: Uint8Array): number {
  const blocks = isXerial(compressed) ? splitXerial(compressed) : [compressed]
  let bytes = 0
  for (const block of blocks ?? [undefined])
    bytes += block === undefined ? Infinity : (rawSnappyLength(block) ?? Infinity)
  return bytes
}

/** No block is larger than the maximum block size in the frame header. */
function lz4Bound(compressed: Uint8Array): number {
  const view = viewOf(compressed)
  if (compressed.length < 7 || view.getUint32(0, true) !== lz4Magic) return Infinity
  const [flags, sizes] = [view.getUint8(4), view.getUint8(5)]
  const blockBytesMax = 2 ** (8 + 2 * ((sizes >> 4) & 7))
  const checksumBytes = (flags & 16) === 0 ? 0 : 4
  let at = 7 + ((flags & 8) === 0 ? 0 : 8) + ((flags & 1) === 0 ? 0 : 4)
  let bytes = 0
  while (at + 4 <= compressed.length) {
    const size = view.getUint32(at, true)
    if (size === 0) return bytes
    bytes += blockBytesMax
    at += 4 + (size & 0x7fffffff) + checksumBytes
  }
  return Infinity
}

function zstdBound(compressed: Uint8Array): number {
  const view = viewOf(compressed)
  let bytes = 0
  let at = 0
  while (at < compressed.length) {
    if (at + 8 > compressed.length) return Infinity
    const magic = view.getUint32(at, true)
    if ((magic & 0xfffffff0) >>> 0 === zstdSkippableMagic) {
      at += 8 + view.getUint32(at + 4, true)
      continue
    }
    const frame = magic === zstdMagic ? zstdFrame(view, at) : undefined
    if (frame === undefined) return Infinity
    bytes += frame.bytes
    at = frame.endAt
  }
  return at === compressed.length ? bytes : Infinity
}

/** Returns the size bound and end position of one frame, or undefined if the frame is truncated. */
function zstdFrame(
  view: DataView,
  start: number,
): { readonly bytes: number; readonly endAt: number } | undefined {
  const flags = view.getUint8(start + 4)
  const isOneSegment = (flags & 32) !== 0
  const sizeBytes = [isOneSegment ? 1 : 0, 2, 4, 8][flags >> 6] ?? 0
  const dictionaryBytes = [0, 1, 2, 4][flags & 3] ?? 0
  let at = start + 5 + (isOneSegment ? 0 : 1) + dictionaryBytes + sizeBytes
  let bytes = 0
  while (at + 3 <= view.byteLength) {
    const head = view.getUint16(at, true) + view.getUint8(at + 2) * 65_536
    const [isLast, type, size] = [(head & 1) === 1, (head >> 1) & 3, head >> 3]
    const isRun = type === 1
    bytes += type === 2 ? zstdBlockBytesMax : size
    at += 3 + (isRun ? 1 : size)
    if (isLast) return { bytes, endAt: at + ((flags & 4) === 0 ? 0 : 4) }
  }
  return undefined
}

function viewOf(compressed: Uint8Array): DataView {
  return new DataView(compressed.buffer, compressed.byteOffset, compressed.byteLength)
}
