/**
 * Implements the `Compressor` port. gzip and zstd come from Node; snappy and lz4 come from native packages that are
 * loaded on first use, so a program that needs neither starts without them.
 *
 * Failures are a `StorageFault`: `no-codec` names a missing package, `corrupt` means invalid input, and `too-large`
 * means that the output would exceed its limit, which is checked before or during decompression.
 */
import { promisify } from 'node:util'
import {
  gunzip,
  gzip,
  zstdCompress,
  zstdDecompress,
  type InputType,
  type ZlibOptions,
  type ZstdOptions,
} from 'node:zlib'
import type * as Lz4 from 'lz4-napi'
import type * as Snappy from 'snappy'
import { type CompressionName } from '../../protocol/core/record/compression.ts'
import { type Compressor } from '../../ports/compressor.ts'
import { StorageFault } from '../../ports/fault.ts'
import { mapBounded } from '../../runtime/semaphore.ts'
import { optionalModule } from '../system/optional-module.ts'
import { uncompressedSizeBound } from './size-bound.ts'
import {
  isXerial,
  joinXerial,
  rawSnappyLength,
  splitXerial,
  xerialBlockBytes,
  xerialBlockCountMax,
} from './xerial.ts'

interface Codec {
  readonly compress: (uncompressed: Uint8Array) => Promise<Uint8Array>
  readonly decompress: (compressed: Uint8Array, plainBytesMax: number) => Promise<Uint8Array>
}

/** More concurrent blocks would only fill the queue of the thread pool, which also serves disk I/O. */
const snappyConcurrencyMax = 32

const gzipAsync = promisify<InputType, ZlibOptions, Buffer>(gzip)
const gunzipAsync = promisify<InputType, ZlibOptions, Buffer>(gunzip)
const zstdAsync = promisify<InputType, ZstdOptions, Buffer>(zstdCompress)
const unzstdAsync = promisify<InputType, ZstdOptions, Buffer>(zstdDecompress)

const codecs: Readonly<Record<CompressionName, Codec>> = {
  none: {
    compress: async (uncompressed) => Promise.resolve(uncompressed),
    decompress: async (compressed, plainBytesMax) => {
      checkLength(compressed.length, plainBytesMax)
      return Promise.resolve(compressed)
    },
  },
  gzip: {
    compress: async (uncompressed) => gzipAsync(uncompressed, {}),
    decompress: async (compressed, maxOutputLength) => gunzipAsync(compressed, { maxOutputLength }),
  },
  zstd: {
    compress: async (uncompressed) => zstdAsync(uncompressed, {}),
    decompress: async (compressed, maxOutputLength) => unzstdAsync(compressed, { maxOutputLength }),
  },
  snappy: { compress: compressSnappy, decompress: decompressSnappy },
  lz4: {
    compress: async (uncompressed) => {
      const { compressFrame } = await lz4Package()
      return compressFrame(uncompressed)
    },
    decompress: async (compressed, plainBytesMax) => {
      checkLength(lz4FrameLength(compressed, plainBytesMax), plainBytesMax)
      const { decompressFrame } = await lz4Package()
      return decompressFrame(compressed)
    },
  },
}

/** Creates the compressor. It is stateless, so one instance per process is enough. */
export function nativeCompressor(): Compressor {
  return {
    compress: async (codec, uncompressed) => codecs[codec].compress(uncompressed),
    decompress: async (codec, compressed, plainBytesMax) => {
      try {
        return await codecs[codec].decompress(compressed, plainBytesMax)
      } catch (cause) {
        if (cause instanceof StorageFault) throw cause
        if (isBufferTooLarge(cause)) throw tooLarge(plainBytesMax, cause)
        const reason = cause instanceof Error ? cause.message : String(cause)
        throw new StorageFault('corrupt', `not ${codec}: ${reason}`, { cause })
      }
    },
    boundOf: uncompressedSizeBound,
  }
}

async function lz4Package(): Promise<typeof Lz4> {
  return (await codecPackage('lz4', 'lz4-napi')) as typeof Lz4
}

async function snappyPackage(): Promise<typeof Snappy> {
  return (await codecPackage('snappy', 'snappy')) as typeof Snappy
}

async function codecPackage(codec: CompressionName, name: string): Promise<unknown> {
  const found = await optionalModule(name)
  if (found !== undefined) return found
  const message = `the codec ${codec} needs the package ${name}, which is not installed`
  throw new StorageFault('no-codec', `${message}: npm install ${name}`)
}

async function compressSnappy(uncompressed: Uint8Array): Promise<Uint8Array> {
  const { compress } = await snappyPackage()
  const blocks: Promise<Buffer>[] = []
  for (let at = 0; at < uncompressed.length; at += xerialBlockBytes) {
    blocks.push(compress(Buffer.from(uncompressed.subarray(at, at + xerialBlockBytes))))
  }
  return joinXerial(await Promise.all(blocks))
}

async function decompressSnappy(
  compressed: Uint8Array,
  plainBytesMax: number,
): Promise<Uint8Array> {
  const blocks = isXerial(compressed) ? splitXerial(compressed) : [compressed]
  if (blocks === undefined)
    throw new StorageFault(
      'corrupt',
      `a truncated xerial stream, or one of more than ${xerialBlockCountMax} blocks`,
    )
  let length: number | undefined = 0
  for (const block of blocks) {
    const added = rawSnappyLength(block)
    length = length === undefined || added === undefined ? undefined : length + added
  }
  checkLength(length, plainBytesMax)
  const { uncompress } = await snappyPackage()
  const uncompressed = await mapBounded(snappyConcurrencyMax, blocks, async (block) =>
    uncompress(Buffer.from(block), { asBuffer: true }),
  )
  return Buffer.concat(
    uncompressed.map((part) => (typeof part === 'string' ? Buffer.from(part) : part)),
  )
}

function checkLength(length: number | undefined, plainBytesMax: number): void {
  if (length === undefined) throw new StorageFault('corrupt', 'the uncompressed length is unknown')
  if (length > plainBytesMax) throw tooLarge(plainBytesMax)
}

/** Returns true if zlib stopped at `maxOutputLength`. */
function isBufferTooLarge(cause: unknown): boolean {
  return cause instanceof Error && 'code' in cause && cause.code === 'ERR_BUFFER_TOO_LARGE'
}

function tooLarge(plainBytesMax: number, cause?: unknown): StorageFault {
  const message = `it would decompress to more than ${plainBytesMax} bytes`
  return new StorageFault('too-large', message, { cause })
}

// Computes the uncompressed length of an LZ4 frame without decompressing it, by adding up the literal and match lengths
// of its blocks. The LZ4 library has no output limit, so `codecs.ts` checks this length first. See the LZ4 frame and
// block format descriptions.

const frameMagic = 0x184d2204

/**
 * Returns the uncompressed length of the frame, or `Infinity` once it exceeds `bytesMax`. Returns undefined if the
 * frame is truncated or invalid.
 */
function lz4FrameLength(compressed: Uint8Array, bytesMax: number): number | undefined {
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
