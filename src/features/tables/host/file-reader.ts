/**
 * Reads the Parquet files that `file-writer.ts` wrote, without loss. The library decodes pages to physical values and
 * levels. Its conversion to rows is not used, because it rounds decimals and timestamps and decodes bytes as text.
 */
import * as zlib from 'node:zlib'
import type { SchemaElement } from 'hyparquet'
import { parquetHeader } from 'hyparquet/src/column.js'
import { DEFAULT_PARSERS } from 'hyparquet/src/convert.js'
import { readDataPageV2 } from 'hyparquet/src/datapage.js'
import { parquetMetadata } from 'hyparquet/src/metadata.js'
import { deserializeTCompactProtocol } from 'hyparquet/src/thrift.js'
import { MalformedBytesError, textOf } from '../../../base/bytes.ts'
import { type Column, isWide } from '../core/rows/columns.ts'
import { type TableSchema } from '../core/schema.ts'
import { unscaledOf } from '../../../base/decimal.ts'
import { type StoredGroup } from './file-writer.ts'
import { type Leaf, type ParquetSchema, parquetSchemaOf } from './parquet-schema.ts'
import { type Chunk, type StoredStatistics, storedStatisticsOf } from './statistics.ts'
import { type Cell, type Row } from '../../schemas/core/index.ts'

/** The path to a chunk's statistics in Thrift's `FileMetaData`. */
interface StoredFooter {
  readonly field_4: readonly {
    readonly field_1: readonly { readonly field_3: { readonly field_12: StoredStatistics } }[]
  }[]
}

/** One column of a row group, and the position of its next entry. `values` has no nulls. */
interface Cursor {
  readonly values: Cell[]
  readonly definitions: Uint8Array
  readonly repetitions: Uint8Array
  at: number
  valueAt: number
}

const compressors = { ZSTD: (bytes: Uint8Array): Uint8Array => zlib.zstdDecompressSync(bytes) }

/** Every member throws if the file is corrupt, or has a column that the table lacks. */
export class ParquetFileReader {
  readonly groups: readonly StoredGroup[]
  /** Whether the file was written with the table's current columns and types. */
  readonly isCurrent: boolean
  readonly #bytes: Uint8Array
  readonly #schema: ParquetSchema
  /** The table's columns that the file has, each with the element that it has there. */
  readonly #leaves: readonly Leaf[]

  constructor(bytes: Uint8Array, schema: TableSchema) {
    this.#bytes = bytes
    this.#schema = parquetSchemaOf(schema)
    const footer = footerOf(bytes)
    const metadata = parquetMetadata(footer.buffer, { geoparquet: false })
    const raw: unknown = deserializeTCompactProtocol({
      view: new DataView(footer.buffer),
      offset: 0,
    })
    const stored = raw as StoredFooter // decoder: `parquetMetadata` has read the same bytes
    const byId = new Map(this.#schema.leaves.map((leaf) => [leaf.column.field.id, leaf]))
    this.#leaves = metadata.schema
      .filter(({ type }) => type !== undefined)
      .map((element) => ({ ...required(byId.get(element.field_id ?? 0), 'a column'), element }))
    this.isCurrent =
      this.#leaves.length === byId.size &&
      this.#schema.leaves.every(({ element }, at) => isSame(element, this.#leaves[at]?.element))
    this.groups = metadata.row_groups.map((group, groupAt) => ({
      rowCount: Number(group.num_rows),
      chunks: this.#leaves.map((leaf, at) => {
        const statistics = stored.field_4[groupAt]?.field_1[at]?.field_3.field_12
        return {
          ...required(group.columns[at]?.meta_data, 'a column chunk'),
          statistics: storedStatisticsOf(leaf, required(statistics, 'the statistics of a chunk')),
        }
      }),
    }))
  }

  /** Reads only the first `columnCount` top-level columns. */
  *rowsOf({ rowCount, chunks }: StoredGroup, columnCount = Infinity): Generator<Row> {
    const { root } = this.#schema
    const wanted = { ...root, children: root.children.slice(0, columnCount) }
    const leafCount = root.children[columnCount]?.firstLeaf ?? Infinity
    const cursors: (Cursor | undefined)[] = this.#schema.leaves.map(() => undefined)
    for (const [at, leaf] of this.#leaves.entries())
      if (leaf.column.firstLeaf < leafCount)
        cursors[leaf.column.firstLeaf] = this.#readChunk(
          leaf,
          required(chunks[at], 'a column chunk'),
        )
    for (let count = 0; count < rowCount; count++) yield partsOf(wanted, cursors)
    if (cursors.some((cursor) => cursor !== undefined && cursor.at !== cursor.definitions.length))
      throw new MalformedBytesError('a column does not have as many rows as its row group')
  }

  /** A chunk has one page. */
  #readChunk({ column, element, path }: Leaf, chunk: Chunk): Cursor {
    const { type, codec } = chunk
    const schemaPath = path.map((one) => ({ element: one, children: [], count: 0, path: [] }))
    const decoder = {
      type,
      element,
      codec,
      compressors,
      schemaPath,
      pathInSchema: [],
      parsers: DEFAULT_PARSERS,
    }
    const input = { view: viewOf(this.#bytes), offset: Number(chunk.data_page_offset) }
    const header = parquetHeader(input)
    const stored = this.#bytes.subarray(input.offset, input.offset + header.compressed_page_size)
    const page = readDataPageV2(stored, header, decoder)
    const values = page.dataPage as ArrayLike<Cell> // decoder: physical values
    return {
      values: Array.from(values, (value) => cellOf(column, value)),
      definitions: new Uint8Array(page.definitionLevels ?? []),
      repetitions: new Uint8Array(page.repetitionLevels),
      at: 0,
      valueAt: 0,
    }
  }
}

/** Copies the metadata with its length and the magic bytes, because the library takes a whole buffer. */
function footerOf(bytes: Uint8Array): Uint8Array<ArrayBuffer> {
  const length = viewOf(bytes).getUint32(bytes.length - 8, true) + 8
  return new Uint8Array(bytes.subarray(Math.max(0, bytes.length - length)))
}

function viewOf(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
}

function required<T>(value: T | undefined, what: string): T {
  if (value === undefined) throw new MalformedBytesError(`${what} is missing or unknown`)
  return value
}

function isSame(one: SchemaElement, other: SchemaElement | undefined): boolean {
  return (
    one.field_id === other?.field_id &&
    one.type === other?.type &&
    one.precision === other?.precision
  )
}

/** The file may have a narrower type than the column. */
function cellOf(column: Column, value: Cell): Cell {
  if (typeof value === 'number') return isWide(column) ? BigInt(value) : value
  if (!(value instanceof Uint8Array)) return value
  if (column.kind === 'decimal') return unscaledOf(value)
  return column.kind === 'string' ? textOf(value) : value
}

function partsOf({ children }: Column, cursors: readonly (Cursor | undefined)[]): Row {
  return children.map((child) => nextCell(child, cursors))
}

/** A column's first leaf is as old as the column, so it shows whether the file has the column, and what its shape is. */
function nextCell(column: Column, cursors: readonly (Cursor | undefined)[]): Cell {
  const cursor = cursors[column.firstLeaf]
  if (cursor === undefined) return null
  const definition = required(cursor.definitions[cursor.at], 'a row')
  const first = column.children[0]
  if (definition < column.definition) return skip(column, cursors, null)
  if (first === undefined) {
    cursor.at++
    return required(cursor.values[cursor.valueAt++], 'a value')
  }
  if (column.kind === 'struct') return partsOf(column, cursors)
  if (definition === column.definition) return skip(column, cursors, [])
  const items: Cell[] = []
  do items.push(column.kind === 'list' ? nextCell(first, cursors) : partsOf(column, cursors))
  while (cursor.repetitions[cursor.at] === first.repetition)
  return items
}

function skip(column: Column, cursors: readonly (Cursor | undefined)[], cell: Cell): Cell {
  for (let at = column.firstLeaf; at < column.firstLeaf + column.leafCount; at++) {
    const cursor = cursors[at]
    if (cursor !== undefined) cursor.at++
  }
  return cell
}
