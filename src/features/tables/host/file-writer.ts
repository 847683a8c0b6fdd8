/**
 * Writes one Parquet file in memory. It splits rows into columns, and the library encodes the footer. Only one row group
 * is held uncompressed.
 */
import type { RowGroup } from 'hyparquet'
import { ByteWriter } from 'hyparquet-writer/src/bytewriter.js'
import { writeMetadata } from 'hyparquet-writer/src/metadata.js'
import { freeBuffer } from '../../../base/buffer-refcount.ts'
import { present } from '../../../base/assert.ts'
import { type Column, type RowSize } from '../core/rows/columns.ts'
import { type FileWriter } from '../core/rows/encoding.ts'
import { type TableSchema } from '../core/schema.ts'
import { ColumnWriter } from './column-writer.ts'
import { type Leaf, type ParquetSchema, parquetSchemaOf } from './parquet-schema.ts'
import { type Chunk, metricsOf } from './statistics.ts'
import { type Cell, cellsOf, type Row } from '../../schemas/core/index.ts'

/** A row group ends at the first of these. A null only has a level, which takes far less memory than a value. */
export const rowGroupLimits = {
  rowCount: 10_000,
  bytes: 8 * 1024 * 1024,
  valueCount: 400_000,
  levelCount: 6_000_000,
}
/** As in Iceberg's Java library. Metrics for every column would make the manifests of a wide table large. */
const metricCountMax = 100
const magic = 0x31_52_41_50

export interface StoredGroup {
  readonly rowCount: number
  readonly chunks: readonly Chunk[]
}

export class ParquetFileWriter implements FileWriter {
  readonly #schema: ParquetSchema
  readonly #output: ByteWriter
  readonly #groups: StoredGroup[] = []
  readonly #columns: readonly ColumnWriter[]
  #size = { rowCount: 0, bytes: 0, valueCount: 0, levelCount: 0 }

  constructor(schema: TableSchema, expectedBytes = 4096) {
    this.#schema = parquetSchemaOf(schema)
    this.#columns = this.#schema.leaves.map((leaf) => new ColumnWriter(leaf))
    this.#output = new ByteWriter(expectedBytes)
    this.#output.appendUint32(magic)
  }

  add(row: Row, { bytes, valueCount }: Readonly<RowSize>): void {
    this.#addParts(this.#schema.root, row, 0, 0)
    const size = this.#size
    size.rowCount++
    size.bytes += bytes
    size.levelCount += valueCount
    if (
      size.rowCount >= rowGroupLimits.rowCount ||
      size.bytes >= rowGroupLimits.bytes ||
      size.valueCount >= rowGroupLimits.valueCount ||
      size.levelCount >= rowGroupLimits.levelCount
    )
      this.#flush()
  }

  /** Appends a row group of another file with the same Parquet schema, without decoding it. */
  copyGroup(file: Uint8Array, { rowCount, chunks }: StoredGroup): void {
    this.#flush()
    const moved = chunks.map((chunk): Chunk => {
      const [from, to] = [Number(chunk.data_page_offset), BigInt(this.#output.offset)]
      this.#output.appendBytes(file.subarray(from, from + Number(chunk.total_compressed_size)))
      return { ...chunk, data_page_offset: to }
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
    const bytes = new Uint8Array(this.#output.getBuffer())
    freeBuffer(this.#output.buffer)
    for (const column of this.#columns) column.close()
    return { bytes, rowCount, columns }
  }

  /** `definition` is the level that a null has here. */
  #addCell(column: Column, cell: Cell, definition: number, repetition: number): void {
    const first = column.children[0]
    if (cell === null) this.#addNulls(column, definition, repetition)
    else if (first === undefined) {
      this.#columns[column.firstLeaf]?.add(cell, repetition)
      this.#size.valueCount++
    } else if (column.kind === 'struct')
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

  #addNulls({ firstLeaf, leafCount }: Column, definition: number, repetition: number): void {
    for (let at = firstLeaf; at < firstLeaf + leafCount; at++)
      this.#columns[at]?.addNull(definition, repetition)
  }

  #flush(): void {
    const { rowCount } = this.#size
    if (rowCount === 0) return
    const chunks = this.#columns.map((column) => column.flush(this.#output, rowCount))
    this.#groups.push({ rowCount, chunks })
    this.#size = { rowCount: 0, bytes: 0, valueCount: 0, levelCount: 0 }
  }
}

function rowGroupOf({ rowCount, chunks }: StoredGroup): RowGroup {
  return {
    columns: chunks.map((chunk) => ({ file_offset: chunk.data_page_offset, meta_data: chunk })),
    num_rows: BigInt(rowCount),
    total_byte_size: chunks.reduce((total, chunk) => total + chunk.total_uncompressed_size, 0n),
    total_compressed_size: chunks.reduce((total, chunk) => total + chunk.total_compressed_size, 0n),
  }
}
