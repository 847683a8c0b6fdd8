/** Encodes records as a table's writer does, and shows rows in a form that tests can compare and print. */
import { concatBytes } from '../../../src/base/bytes.ts'
import { epoch, offset } from '../../../src/base/id.ts'
import { cellsOf } from '../../../src/features/schemas/core/rows/record-reader.ts'
import {
  type EncodedFile,
  type EncodeRequest,
} from '../../../src/features/tables/core/rows/requests.ts'
import { type Cell } from '../../../src/features/schemas/core/rows/cells.ts'
import {
  type IcebergType,
  initialSchema,
  type TableSchema,
} from '../../../src/features/tables/core/schema.ts'
import { batchHeaderBytes } from '../../../src/protocol/core/record/batch-header.ts'
import { encodeBatch, type RecordToEncode } from '../../../src/protocol/core/record/batch-writer.ts'
import { type TypedSource } from '../../../src/features/schemas/core/check-request.ts'
import { nativeCompressor } from '../../../src/host/compression/codecs.ts'
import { inlineTableEncoder } from '../../../src/features/tables/host/inline-encoder.ts'
import { type TableEncoder } from '../../../src/features/tables/ports.ts'

export const parquetEncoder = inlineTableEncoder(nativeCompressor())
export const someTimeMs = 1_800_000_000_000

export interface EncodedTable {
  readonly schema: TableSchema
  readonly files: readonly EncodedFile[]
  /** The result of each request. */
  readonly steps: readonly { schema: TableSchema; files: readonly EncodedFile[] }[]
}

/** A value with the header of a schema ID. */
export function framed(
  id: number,
  ...parts: readonly (Uint8Array | readonly number[])[]
): Uint8Array {
  const header = [0, 0, 0, id >> 8, id & 255]
  return concatBytes([header, ...parts].map((part) => Uint8Array.from(part)))
}

export function batchOf(records: readonly Partial<RecordToEncode>[], baseOffset = 0): Uint8Array {
  return encodeBatch({
    records: records.map((record) => ({ timestampMs: someTimeMs, ...record })),
    baseOffset: offset(baseOffset),
    leaderEpoch: epoch(0),
  })
}

/** The records section of a batch whose producer chose the offset deltas. Values and deltas must be short. */
export function recordsWithDeltas(
  records: readonly (readonly [delta: number, value: Uint8Array])[],
): Uint8Array {
  return concatBytes(
    records.map(([delta, value]) =>
      batchOf([{ value }])
        .subarray(batchHeaderBytes)
        .with(3, 2 * delta),
    ),
  )
}

/** The schemas get the IDs 1, 2 and so on. Without schemas, the mode is `bytes`. */
export function requestOf(
  batches: Uint8Array,
  schemas: readonly Omit<TypedSource, 'imports'>[] = [],
  fields: Partial<EncodeRequest> = {},
): EncodeRequest {
  const mode = fields.mode ?? (schemas.length === 0 ? 'bytes' : 'schema')
  return {
    schema: initialSchema({ mode, key: 'bytes' }),
    mode,
    partitioning: 'day',
    invalidRecords: 'keep',
    runs: [{ partition: 0, batches, fromOffset: 0 }],
    sources: new Map(schemas.map((schema, at) => [at + 1, { imports: [], ...schema }])),
    ...fields,
  }
}

/** Repeats the request until all its records are encoded. IDs that it lacks are not in the subject. */
export async function encodeAll(
  first: EncodeRequest,
  encoder: TableEncoder = parquetEncoder,
): Promise<EncodedTable> {
  const steps: EncodedTable['steps'][number][] = []
  for (let request = first; ;) {
    const result = await encoder.encode(request)
    if (result.type === 'needs-schemas') {
      const unknown = result.schemaIds.map((id) => [id, null] as const)
      request = { ...request, sources: new Map([...request.sources, ...unknown]) }
      continue
    }
    const { schema, stop } = result
    steps.push(result)
    if (stop === undefined) return { schema, steps, files: steps.flatMap(({ files }) => files) }
    if (stop.reason === 'invalid') throw new Error(`offset ${stop.offset}: ${stop.error}`)
    const runs = request.runs
      .slice(stop.runIndex)
      .map((run, at) => (at === 0 ? { ...run, fromOffset: stop.offset } : run))
    request = { ...request, schema, runs }
  }
}

export type ShownRow = Record<string, unknown>

/** All rows by column name, in the order of their offsets. */
export async function rowsOf(
  { schema, files }: Pick<EncodedTable, 'schema' | 'files'>,
  encoder: TableEncoder = parquetEncoder,
): Promise<ShownRow[]> {
  const rows = await Promise.all(files.map(async ({ bytes }) => encoder.read(bytes, schema)))
  return rows
    .flat()
    .map((row) => shown({ kind: 'struct', fields: schema.fields }, row) as ShownRow)
    .sort((one, other) => Number(one['_kafka_offset']) - Number(other['_kafka_offset']))
}

/** The value's columns of a row, and its error. */
export function valueColumns(row: ShownRow): ShownRow {
  const builtIn = /^_kafka_(partition|offset|timestamp|key|headers|raw_value|tombstone)$/
  return Object.fromEntries(Object.entries(row).filter(([name]) => !builtIn.test(name)))
}

export const shownNumber = (value: number | bigint): string =>
  Object.is(value, -0) ? '-0' : String(value)

/** Numbers are digits, bytes are hexadecimal, a map is its entries, and a struct leaves out its null fields. */
function shown(type: IcebergType, cell: Cell = null): unknown {
  if (cell === null) return null
  const cells = cellsOf(cell)
  if (type.kind === 'list') return cells.map((item) => shown(type.element.type, item))
  if (type.kind === 'map')
    return cells
      .map(cellsOf)
      .map(([key, value]) => [shown(type.key.type, key), shown(type.value.type, value)])
  if (type.kind === 'struct') {
    const entries = type.fields.map((field, at) => [field.name, shown(field.type, cells[at])])
    return Object.fromEntries(entries.filter(([, value]) => value !== null))
  }
  if (typeof cell === 'number' || typeof cell === 'bigint') return shownNumber(cell)
  return cell instanceof Uint8Array ? Buffer.from(cell).toString('hex') : cell
}
