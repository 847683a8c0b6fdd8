/**
 * One primitive column of the row group that is being written. Values go straight into a `PLAIN` page, because passing
 * them to the library as an array takes several times the CPU time. The library encodes the levels and the page header.
 */
import { constants, zstdCompressSync } from 'node:zlib'
import { ByteWriter } from 'hyparquet-writer/src/bytewriter.js'
import { writePageHeader } from 'hyparquet-writer/src/datapage.js'
import { writeRleBitPackedHybrid } from 'hyparquet-writer/src/encoding.js'
import { snappyCompress } from 'hyparquet-writer/src/snappy.js'
import { freeBuffer } from '../../../base/buffer-refcount.ts'
import { assert, present } from '../../../base/assert.ts'
import { isWide } from '../core/rows/columns.ts'
import { type Leaf } from './parquet-schema.ts'
import { type Chunk, type ChunkStatistics, comparedBytes, statisticsOf } from './statistics.ts'
import { type Cell } from '../../schemas/core/index.ts'

/** Compressing less than this costs more than it saves. */
const compressedBytesMin = 1024
/** Each call of zstd holds native memory until the request ends, which adds up over thousands of small files. */
const zstdBytesMin = 16 * 1024
const noBytes = Buffer.alloc(0)
const noLevels = new Uint8Array(0)
const noView = new DataView(new ArrayBuffer(0))
/** Shared, because a page is written in one synchronous step. */
const levels = new ByteWriter()

export class ColumnWriter {
  readonly #leaf: Leaf
  readonly #type: Chunk['type']
  readonly #definition: number
  readonly #isRepeated: boolean
  #definitions: Uint8Array = noLevels
  #repetitions: Uint8Array = noLevels
  #levelCount = 0
  #bytes = noBytes
  #view: DataView = noView
  #length = 0
  /** The values that are not null. */
  #count = 0
  #nanCount = 0
  /** For a `BYTE_ARRAY`, the positions of the least and the greatest value. */
  #min: number | bigint = Infinity
  #max: number | bigint = -Infinity

  constructor(leaf: Leaf) {
    this.#leaf = leaf
    this.#type = present(leaf.element.type, 'the type of a primitive column')
    this.#definition = leaf.column.definition
    this.#isRepeated = leaf.column.repetition > 0
  }

  addNull(definition: number, repetition: number): void {
    const at = this.#levelCount++
    if (at === this.#definitions.length) {
      this.#definitions = doubled(this.#definitions)
      if (this.#isRepeated) this.#repetitions = doubled(this.#repetitions)
    }
    this.#definitions[at] = definition
    if (this.#isRepeated) this.#repetitions[at] = repetition
  }

  add(cell: Cell, repetition: number): void {
    this.addNull(this.#definition, repetition)
    if (typeof cell === 'string') this.#addString(cell)
    else if (typeof cell === 'number' || typeof cell === 'bigint') this.#addNumber(cell)
    else if (typeof cell === 'boolean') this.#addBoolean(cell)
    else {
      assert(cell instanceof Uint8Array, 'a primitive column got a nested value')
      this.#reserve(4 + cell.length)
      this.#bytes.set(cell, this.#length + 4)
      this.#endByteArray(cell.length)
    }
    this.#count++
  }

  /** Appends the column chunk to `output` as one page, and starts the next chunk. */
  flush(output: ByteWriter, rowCount: number): Chunk {
    const { column, path } = this.#leaf
    const valueCount = this.#levelCount
    levels.index = 0
    const repetitionBytes = this.#isRepeated
      ? writeLevels(this.#repetitions.subarray(0, valueCount), column.repetition)
      : 0
    const definitionBytes = writeLevels(
      this.#definitions.subarray(0, valueCount),
      column.definition,
    )
    const plain = this.#bytes.subarray(0, this.#length)
    const codec = codecFor(plain.length)
    const stored =
      codec === 'ZSTD' ? zstd(plain) : codec === 'SNAPPY' ? snappyCompress(plain) : plain
    const start = output.offset
    writePageHeader(output, {
      type: 'DATA_PAGE_V2',
      uncompressed_page_size: levels.index + plain.length,
      compressed_page_size: levels.index + stored.length,
      data_page_header_v2: {
        num_values: valueCount,
        num_nulls: valueCount - this.#count,
        num_rows: rowCount,
        encoding: 'PLAIN',
        definition_levels_byte_length: definitionBytes,
        repetition_levels_byte_length: repetitionBytes,
        is_compressed: true,
      },
    })
    output.appendBytes(levels.getBytes())
    output.appendBytes(stored)
    const chunk: Chunk = {
      type: this.#type,
      encodings: ['PLAIN'],
      path_in_schema: path.slice(1).map(({ name }) => name),
      codec,
      num_values: BigInt(valueCount),
      total_compressed_size: BigInt(output.offset - start),
      total_uncompressed_size: BigInt(output.offset - start + plain.length - stored.length),
      data_page_offset: BigInt(start),
      statistics: this.#statistics(),
    }
    this.#reset()
    return chunk
  }

  /** Frees the page buffer. A small one is a slice of Node's pool, which is not freed. */
  close(): void {
    if (this.#bytes.length === this.#bytes.buffer.byteLength) freeBuffer(this.#bytes.buffer)
    this.#bytes = noBytes
  }

  #addNumber(value: number | bigint): void {
    const at = this.#length
    const type = this.#type
    const size = this.#leaf.element.type_length ?? (type === 'INT32' || type === 'FLOAT' ? 4 : 8)
    this.#reserve(size)
    this.#length += size
    const view = this.#view
    if (type === 'INT32') view.setInt32(at, Number(value), true)
    else if (type === 'DOUBLE') view.setFloat64(at, Number(value), true)
    else if (type === 'FLOAT') view.setFloat32(at, Number(value), true)
    else if (type !== 'INT64') this.#bytes.write(hexOf(BigInt(value), size), at, 'hex')
    else if (typeof value === 'bigint') view.setBigInt64(at, value, true)
    else {
      view.setUint32(at, value >>> 0, true)
      view.setInt32(at + 4, Math.floor(value / 2 ** 32), true)
    }
    if (Number.isNaN(value)) this.#nanCount++
    if (value < this.#min) this.#min = value
    if (value > this.#max) this.#max = value
  }

  #addBoolean(value: boolean): void {
    const bit = Number(value)
    if (this.#count % 8 === 0) {
      this.#reserve(1)
      this.#bytes[this.#length++] = 0
    }
    const at = this.#length - 1
    this.#bytes[at] = (this.#bytes[at] ?? 0) | (bit << (this.#count % 8))
    if (bit < this.#min) this.#min = bit
    if (bit > this.#max) this.#max = bit
  }

  #addString(text: string): void {
    const isShort = text.length <= 32
    this.#reserve(4 + (isShort ? 3 * text.length : Buffer.byteLength(text)))
    const bytes = this.#bytes
    const start = this.#length + 4
    // A loop is faster than a native call for short ASCII.
    let at = 0
    while (isShort && at < text.length && text.charCodeAt(at) < 128)
      bytes[start + at] = text.charCodeAt(at++)
    this.#endByteArray(at === text.length ? at : bytes.write(text, start))
  }

  #endByteArray(length: number): void {
    const at = this.#length
    this.#view.setUint32(at, length, true)
    this.#length += 4 + length
    if (this.#count === 0 || this.#compare(at, Number(this.#min)) < 0) this.#min = at
    if (this.#count === 0 || this.#compare(at, Number(this.#max)) > 0) this.#max = at
  }

  #compare(one: number, other: number): number {
    const bytes = this.#bytes
    const oneLength = this.#comparedLength(one)
    const otherLength = this.#comparedLength(other)
    const end = 4 + Math.min(oneLength, otherLength)
    for (let at = 4; at < end; at++) {
      const difference = (bytes[one + at] ?? 0) - (bytes[other + at] ?? 0)
      if (difference !== 0) return difference
    }
    return oneLength - otherLength
  }

  #comparedLength(at: number): number {
    return Math.min(comparedBytes, this.#view.getUint32(at, true))
  }

  #statistics(): ChunkStatistics {
    const type = this.#type
    const counts = {
      null_count: BigInt(this.#levelCount - this.#count),
      ...((type === 'FLOAT' || type === 'DOUBLE') && { nan_count: BigInt(this.#nanCount) }),
    }
    // NaN is the greatest value in some engines and unordered in others.
    if (this.#count === 0 || this.#nanCount > 0) return counts
    const boundOf = (value: number | bigint): boolean | number | bigint | Uint8Array => {
      if (isWide(this.#leaf.column)) return BigInt(value)
      if (type !== 'BYTE_ARRAY') return type === 'BOOLEAN' ? value === 1 : value
      const at = Number(value)
      return new Uint8Array(this.#bytes.subarray(at + 4, at + 4 + this.#comparedLength(at)))
    }
    return statisticsOf(this.#leaf, counts, boundOf(this.#min), boundOf(this.#max))
  }

  #reserve(length: number): void {
    const needed = this.#length + length
    if (needed <= this.#bytes.length) return
    const larger = Buffer.allocUnsafe(Math.max(needed, 2 * this.#bytes.length, 256))
    this.#bytes.copy(larger, 0, 0, this.#length)
    this.close()
    this.#bytes = larger
    this.#view = new DataView(larger.buffer, larger.byteOffset, larger.length)
  }

  #reset(): void {
    // Otherwise every column could keep the buffer of its largest chunk.
    if (this.#length < this.#bytes.length / 4) this.close()
    this.#definitions = noLevels
    this.#repetitions = noLevels
    this.#levelCount = 0
    this.#length = 0
    this.#count = 0
    this.#nanCount = 0
    this.#min = Infinity
    this.#max = -Infinity
  }
}

function codecFor(pageBytes: number): Chunk['codec'] {
  if (pageBytes < compressedBytesMin) return 'UNCOMPRESSED'
  return pageBytes >= zstdBytesMin ? 'ZSTD' : 'SNAPPY'
}

function doubled(values: Uint8Array): Uint8Array {
  const larger = new Uint8Array(Math.max(64, 2 * values.length))
  larger.set(values)
  return larger
}

function writeLevels(values: Uint8Array, max: number): number {
  return writeRleBitPackedHybrid(levels, values, 32 - Math.clz32(max))
}

/** Big-endian two's complement. */
function hexOf(value: bigint, size: number): string {
  return BigInt.asUintN(8 * size, value)
    .toString(16)
    .padStart(2 * size, '0')
}

/** The pledged size keeps zstd's context small for a small page. */
function zstd(plain: Uint8Array): Uint8Array {
  const options = {
    pledgedSrcSize: plain.length,
    chunkSize: Math.min(plain.length, 256 * 1024),
    params: { [constants.ZSTD_c_compressionLevel]: 1 },
  }
  return zstdCompressSync(plain, options)
}
