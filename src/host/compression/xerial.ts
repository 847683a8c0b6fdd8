/**
 * Reads and writes the xerial stream format that Kafka clients use for snappy: a 16-byte header followed by
 * length-prefixed raw blocks. Some clients send a raw block without this framing. `codecs.ts` checks the declared
 * length of each block before it decompresses the block.
 */
const magic = [0x82, 0x53, 0x4e, 0x41, 0x50, 0x50, 0x59, 0x00] as const // 0x82 "SNAPPY" 0
const headerBytes = 16
const version = 1
/** Uncompressed size of one block, as in snappy-java. */
export const xerialBlockBytes = 32_768
/** Enough for the largest batch in blocks of 1 KiB, the smallest that snappy-java writes. An empty block takes only 5 bytes. */
export const xerialBlockCountMax = 131_072

export function isXerial(compressed: Uint8Array): boolean {
  return compressed.length >= headerBytes && magic.every((byte, at) => compressed[at] === byte)
}

/** Builds a xerial stream from raw blocks. */
export function joinXerial(blocks: readonly Uint8Array[]): Uint8Array {
  const length = blocks.reduce((sum, block) => sum + 4 + block.length, headerBytes)
  const stream = new Uint8Array(length)
  const view = new DataView(stream.buffer)
  stream.set(magic, 0)
  view.setInt32(8, version)
  view.setInt32(12, version)
  let at = headerBytes
  for (const block of blocks) {
    view.setInt32(at, block.length)
    stream.set(block, at + 4)
    at += 4 + block.length
  }
  return stream
}

/** Returns the raw blocks of a xerial stream, or undefined if the stream is truncated or has too many blocks. */
export function splitXerial(compressed: Uint8Array): readonly Uint8Array[] | undefined {
  const view = new DataView(compressed.buffer, compressed.byteOffset, compressed.byteLength)
  const blocks: Uint8Array[] = []
  for (let at = headerBytes; at < compressed.length;) {
    if (at + 4 > compressed.length || blocks.length === xerialBlockCountMax) return undefined
    const length = view.getInt32(at)
    if (length < 0 || at + 4 + length > compressed.length) return undefined
    blocks.push(compressed.subarray(at + 4, at + 4 + length))
    at += 4 + length
  }
  return blocks
}

/** Returns the uncompressed length that a raw block declares, or undefined if its header is invalid. */
export function rawSnappyLength(block: Uint8Array): number | undefined {
  let length = 0
  for (let index = 0; index < 5; index++) {
    const byte = block[index]
    if (byte === undefined) return undefined
    length += (byte & 127) * 2 ** (7 * index)
    if (byte < 128) return length
  }
  return undefined
}
