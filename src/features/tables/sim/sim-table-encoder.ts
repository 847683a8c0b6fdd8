/**
 * The simulator's `TableEncoder`. It makes rows as a node does, but stores them as JSON, because Parquet and Protobuf
 * need libraries. Its files have no column metrics, and a Protobuf record is invalid.
 */
import { fromBase64 } from '../../../base/base64.ts'
import { textOf, utf8 } from '../../../base/bytes.ts'
import { isWide } from '../core/rows/columns.ts'
import { type EncodingParts } from '../core/rows/encoding.ts'
import { type EncodedFile } from '../core/rows/requests.ts'
import { matchesFilter } from '../core/rows/row-filter.ts'
import { childrenOf, type IcebergType } from '../core/schema.ts'
import { SchemaError } from '../../../base/step-budget.ts'
import { type Compressor } from '../../../ports/compressor.ts'
import { StorageFault } from '../../../ports/fault.ts'
import { type TableEncoder } from '../ports.ts'
import { encodeBatches } from '../broker/encode-batches.ts'
import { type Cell, cellsOf, type Row } from '../../schemas/core/index.ts'
import { avroRows, jsonRows } from '../../schemas/core/rows/index.ts'

const parts: EncodingParts = {
  formats: {
    AVRO: avroRows,
    JSON: jsonRows,
    PROTOBUF: () => {
      throw new SchemaError('the simulator does not decode Protobuf')
    },
  },
  openFile: () => {
    const rows: Row[] = []
    return { add: (row) => rows.push(row), finish: () => fileOf(rows.map(stored)) }
  },
}

export function simTableEncoder(compressor: Compressor): TableEncoder {
  return {
    encode: async (request) => encodeBatches(request, compressor, parts),
    merge: async ({ schema: { fields }, files, partitionValue, without }) => {
      const isKept = (row: Cell): boolean =>
        without === undefined ||
        !matchesFilter(without, cellsOf(restored({ kind: 'struct', fields }, row)))
      return Promise.resolve({ ...fileOf(files.flatMap(rowsIn).filter(isKept)), partitionValue })
    },
    read: async (file, { fields }) =>
      Promise.resolve(
        rowsIn(file).map((row) => cellsOf(restored({ kind: 'struct', fields }, row))),
      ),
  }
}

function fileOf(rows: readonly Cell[]): Omit<EncodedFile, 'partitionValue'> {
  return { bytes: utf8(JSON.stringify(rows)), rowCount: rows.length, columns: [] }
}

function rowsIn(file: Uint8Array): Row {
  try {
    return JSON.parse(textOf(file)) as Row // decoder: written by `fileOf`
  } catch (cause) {
    throw new StorageFault('corrupt', 'a data file cannot be read', { cause })
  }
}

/** Numbers and bytes become strings. The column's type says how to read them. */
function stored(cell: Cell): Cell {
  if (typeof cell === 'number' || typeof cell === 'bigint')
    return Object.is(cell, -0) ? '-0' : String(cell)
  if (cell instanceof Uint8Array) return cell.toBase64()
  return Array.isArray(cell) ? cellsOf(cell).map(stored) : cell
}

function restored(type: IcebergType, cell: Cell = null): Cell {
  const partsOf = (whole: Cell): Row =>
    childrenOf(type).map((child, at) => restored(child.type, cellsOf(whole)[at]))
  if (cell === null) return null
  if (type.kind === 'struct') return partsOf(cell)
  if (type.kind === 'map') return cellsOf(cell).map(partsOf)
  if (type.kind === 'list') return cellsOf(cell).map((item) => restored(type.element.type, item))
  if (typeof cell !== 'string' || type.kind === 'string') return cell
  if (type.kind === 'binary') return fromBase64(cell) ?? null
  return isWide(type) ? BigInt(cell) : Number(cell)
}
