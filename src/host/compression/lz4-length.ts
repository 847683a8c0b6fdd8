/**
 * Computes the uncompressed length of an LZ4 frame without decompressing it, by adding up the literal and match lengths
 * of its blocks. The LZ4 library has no output limit, so `codecs.ts` checks this length first. See the LZ4 frame and
 * block format descriptions.
 */
const frameMagic = 0x184d2204

/**
 * Returns the uncompressed length of the frame, or `Infinity` once it exceeds `bytesMax`. Returns undefined if the
 * frame is truncated or invalid.
 */
export function lz4FrameLength(compressed: Uint8Array, bytesMax: number): number | undefined {
  const view = new DataView(compressed.buffer, compressed.byteOffset, compressed.byteLength)
  if (compressed.length < 7 || view.getUint32(0, true) !== frameMagic) return undefined
  const flags = compressed[4] ?? 0
  const hasBlockChecksum = (flags & 16) !== 0
  const headerBytes = 7 + ((flags & 8) !== 0 ? 8 : 0) + ((flags & 1) !== 0 ? 4 : 0)
  let length = 0
  for (let at = headerBytes; ;) {
    if (at + 4 > compressed.length) return undefined
    const size = view.getUint32(at, true)
    if (size === 0) return length
    const isUncompressed = size >= 0x80000000
    const blockBytes = isUncompressed ? size - 0x80000000 : size
    const end = at + 4 + blockBytes
    if (end > compressed.length) return undefined
    const added = isUncompressed ? blockBytes : blockLength(compressed, at + 4, end)
    if (added === undefined) return undefined
    length += added
    if (length > bytesMax) return Infinity
    at = end + (hasBlockChecksum ? 4 : 0)
  }
}

/**
 * Returns the uncompressed length of one compressed block. Each sequence has a token, literals, a 2-byte distance and a
 * match. The last sequence has no match.
 */
function blockLength(bytes: Uint8Array, from: number, end: number): number | undefined {
  let at = from
  let length = 0
  const extended = (nibble: number): number => {
    let value = nibble
    for (let byte = 255; nibble === 15 && byte === 255;) {
      byte = bytes[at++] ?? 0
      value += byte
      if (at > end) return Infinity
    }
    return value
  }
  while (at < end) {
    const token = bytes[at++] ?? 0
    const literals = extended(token >> 4)
    at += literals
    length += literals
    if (at === end) return length
    at += 2
    length += extended(token & 15) + 4
    if (at > end) return undefined
  }
  return at === end ? length : undefined
}
