/**
 * Writes one Parquet file in memory. It splits rows into columns itself, and the library encodes each column chunk and
 * the footer. Only one row group is held as values.
 */
import * as zlib from 'node:zlib'
import type { RowGroup } from 'hyparquet'
import { ByteWriter } from 'hyparquet-writer/src/bytewriter.js'
import { writeColumn } from 'hyparquet-writer/src/column.js'
import { writeMetadata } from 'hyparquet-writer/src/metadata.js'
import { snappyCompress } from 'hyparquet-writer/src/snappy.js'
import { present } from '../../base/assert.ts'
import { type Column, isWide, type RowSize } from '../../core/iceberg/rows/columns.ts'
import { type FileWriter } from '../../core/iceberg/rows/encoding.ts'
import { cellsOf } from '../../core/iceberg/rows/record-reader.ts'
import { type Cell, type Row } from '../../core/iceberg/rows/requests.ts'
import { type TableSchema } from '../../core/iceberg/schema.ts'
import { type Leaf, type ParquetSchema, parquetSchemaOf } from './parquet-schema.ts'
import { type Chunk, metricsOf, statisticsOf } from './statistics.ts'

/** A row group ends at the first of these. */
export const rowGroupLimits = { rowCount: 10_000, bytes: 8 * 1024 * 1024, valueCount: 400_000 }
/** As in Iceberg's Java library. Metrics for every column would make the manifests of a wide table large. */
const metricCountMax = 100
/** Compressing less than this costs more than it saves. */
const compressedBytesMin = 1024
const magic = 0x31_52_41_50

/** Node.js has zstd from version 22.15. */
const codec = 'zstdCompressSync' in zlib ? 'ZSTD' : 'SNAPPY'
const compressors = {
  ZSTD: (plain: Uint8Array): Uint8Array => zlib.zstdCompressSync(plain),
  SNAPPY: snappyCompress,
}

/** The values of one primitive column in the current row group. */
interface Pending {
  readonly values: Cell[]
  readonly definitionLevels: number[]
  readonly repetitionLevels: number[]
  readonly isWide: boolean
  bytes: number
}

export interface StoredGroup {
  readonly rowCount: number
  readonly chunks: readonly Chunk[]
}

export class ParquetFileWriter implements FileWriter {
  readonly #schema: ParquetSchema
  readonly #output: ByteWriter
  readonly #groups: StoredGroup[] = []
  #pending: Pending[]
  #size = { rowCount: 0, bytes: 0, valueCount: 0 }

  constructor(schema: TableSchema, expectedBytes = 4096) {
    this.#schema = parquetSchemaOf(schema)
    this.#pending = this.#emptyGroup()
    this.#output = new ByteWriter(expectedBytes)
    this.#output.appendUint32(magic)
  }

  add(row: Row, { bytes, valueCount }: Readonly<RowSize>): void {
    this.#addParts(this.#schema.root, row, 0, 0)
    const size = this.#size
    size.rowCount++
    size.bytes += bytes
    size.valueCount += valueCount
    if (
      size.rowCount >= rowGroupLimits.rowCount ||
      size.bytes >= rowGroupLimits.bytes ||
      size.valueCount >= rowGroupLimits.valueCount
    )
      this.#flush()
  }

  /** Appends a row group of another file with the same Parquet schema, without decoding it. */
  copyGroup(file: Uint8Array, { rowCount, chunks }: StoredGroup): void {
    this.#flush()
    const moved = chunks.map((chunk): Chunk => {
      const from = startOf(chunk)
      const shift = BigInt(this.#output.offset) - from
      this.#output.appendBytes(
        file.subarray(Number(from), Number(from + chunk.total_compressed_size)),
      )
      return {
        ...chunk,
        data_page_offset: chunk.data_page_offset + shift,
        ...(chunk.dictionary_page_offset !== undefined && { dictionary_page_offset: from + shift }),
      }
    })
    this.#groups.push({ rowCount, chunks: moved })
  }

  finish(): ReturnType<FileWriter['finish']> {
    this.#flush()
    const rowCount = this.#groups.reduce((total, group) => total + group.rowCount, 0)
    writeMetadata(this.#output, {
      version: 2,
      created_by: 'hyparquet',
      schema: this.#schema.elements,
      num_rows: BigInt(rowCount),
      row_groups: this.#groups.map(rowGroupOf),
      metadata_length: 0,
    })
    this.#output.appendUint32(magic)
    const chunksOf = ({ column }: Leaf): Chunk[] =>
      this.#groups.map(({ chunks }) => present(chunks[column.firstLeaf], 'a chunk of each column'))
    const columns = this.#schema.leaves
      .filter(({ column }) => column.repetition === 0)
      .slice(0, metricCountMax)
      .map((leaf) => metricsOf(leaf, chunksOf(leaf)))
    return { bytes: new Uint8Array(this.#output.getBuffer()), rowCount, columns }
  }

  /** `definition` is the level that a null has here. */
  #addCell(column: Column, cell: Cell, definition: number, repetition: number): void {
    const first = column.children[0]
    if (cell === null) this.#addNulls(column, definition, repetition)
    else if (first === undefined) this.#addValue(column, cell, repetition)
    else if (column.kind === 'struct')
      this.#addParts(column, cellsOf(cell), column.definition, repetition)
    else {
      const items = cellsOf(cell)
      if (items.length === 0) this.#addNulls(column, column.definition, repetition)
      let level = repetition
      for (const item of items) {
        if (column.kind === 'list') this.#addCell(first, item, column.definition + 1, level)
        else this.#addParts(column, cellsOf(item), column.definition + 1, level)
        level = first.repetition
      }
    }
  }

  #addParts({ children }: Column, cells: Row, definition: number, repetition: number): void {
    let at = 0
    for (const child of children) this.#addCell(child, cells[at++] ?? null, definition, repetition)
  }

  #addValue(column: Column, cell: Cell, repetition: number): void {
    const pending = present(this.#pending[column.firstLeaf], 'a buffer for each column')
    pending.values.push(pending.isWide && typeof cell === 'number' ? BigInt(cell) : cell)
    pending.definitionLevels.push(column.definition)
    pending.repetitionLevels.push(repetition)
    pending.bytes += typeof cell === 'string' || cell instanceof Uint8Array ? cell.length + 4 : 8
  }

  #addNulls({ firstLeaf, leafCount }: Column, definition: number, repetition: number): void {
    for (let at = firstLeaf; at < firstLeaf + leafCount; at++) {
      const pending = present(this.#pending[at], 'a buffer for each column')
      pending.values.push(null)
      pending.definitionLevels.push(definition)
      pending.repetitionLevels.push(repetition)
    }
  }

  #flush(): void {
    const { rowCount } = this.#size
    if (rowCount === 0) return
    const chunks = this.#schema.leaves.map((leaf, at) =>
      this.#writeChunk(leaf, present(this.#pending[at], 'a buffer for each column')),
    )
    this.#groups.push({ rowCount, chunks })
    this.#pending = this.#emptyGroup()
    this.#size = { rowCount: 0, bytes: 0, valueCount: 0 }
  }

  #writeChunk(leaf: Leaf, { values, definitionLevels, repetitionLevels, bytes }: Pending): Chunk {
    const { column, element, path } = leaf
    const { chunk } = writeColumn({
      writer: this.#output,
      column: {
        columnName: element.name,
        element,
        schemaPath: path,
        codec: bytes < compressedBytesMin ? 'UNCOMPRESSED' : codec,
        compressors,
        stats: true,
        pageSize: 1024 * 1024,
        columnIndex: false,
        offsetIndex: false,
        // Only strings may get a dictionary, which would turn -0 into 0. Spark cannot read the default for booleans.
        ...(column.kind !== 'string' && { encoding: 'PLAIN' }),
      },
      pageData: {
        values,
        definitionLevels,
        repetitionLevels,
        maxDefinitionLevel: column.definition,
      },
    })
    const metadata = present(chunk.meta_data, 'the metadata of a written chunk')
    return { ...metadata, statistics: statisticsOf(leaf, metadata) }
  }

  #emptyGroup(): Pending[] {
    return this.#schema.leaves.map(({ column }) => ({
      values: [],
      definitionLevels: [],
      repetitionLevels: [],
      isWide: isWide(column),
      bytes: 0,
    }))
  }
}

export function startOf(chunk: Chunk): bigint {
  return chunk.dictionary_page_offset ?? chunk.data_page_offset
}

function rowGroupOf({ rowCount, chunks }: StoredGroup): RowGroup {
  return {
    columns: chunks.map((chunk) => ({ file_offset: startOf(chunk), meta_data: chunk })),
    num_rows: BigInt(rowCount),
    total_byte_size: chunks.reduce((total, chunk) => total + chunk.total_uncompressed_size, 0n),
    total_compressed_size: chunks.reduce((total, chunk) => total + chunk.total_compressed_size, 0n),
  }
}
