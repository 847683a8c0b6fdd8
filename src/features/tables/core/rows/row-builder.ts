/**
 * Turns one record into one row. The row holds the record exactly, or it holds the record's bytes and every column
 * that could be filled. Nothing that a record or a schema contains makes this fail.
 */
import { lenientTextOf, MalformedBytesError, textOf } from '../../../../base/bytes.ts'
import {
  headerCountMax,
  varintAt,
  walkHeaders,
} from '../../../../protocol/core/record/batch-reader.ts'
import { StepBudget } from '../../../../base/step-budget.ts'
import { schemaIdAt } from '../../../../protocol/core/record/schema-id.ts'
import { type Evolution, evolveSchema } from '../schema-evolution.ts'
import {
  builtInColumns,
  keyFieldsColumn,
  type TableSchema,
  tombstoneColumn,
  typeOfMode,
} from '../schema.ts'
import { type Column, measure, rootColumn, type RowSize, withoutInexact } from './columns.ts'
import { decodedBytesMax, recordBytesMax } from './limits.ts'
import { declaredIds, type EncodeRequest, type Side } from './requests.ts'
import {
  type Cell,
  cellsOf,
  microsOf,
  problemOf,
  readerOf,
  type RecordReader,
  type Row,
  type RowFormat,
  type SchemaType,
  tooManyValues,
  valueCountMax,
} from '../../../schemas/core/index.ts'

export type RowFormats = Readonly<Record<SchemaType, RowFormat>>

/** The position of a record in its batch, with the fields of `RecordCursor`. */
export interface RecordPosition {
  readonly bytes: Uint8Array
  readonly offset: number
  readonly timestampMs: number
  readonly keyAt: number
  readonly keyBytes: number
  readonly valueAt: number
  readonly valueBytes: number
  readonly headersAt: number
  readonly recordEnd: number
}

/** How a key or value is converted, or why it cannot be. */
export type Binding = (Evolution & Pick<RecordReader, 'read'>) | string

export interface BuiltRow extends Readonly<RowSize> {
  readonly row: Row
  readonly error?: string
}

/** The years 1 to 9999, which every engine can represent. */
const [timestampMsMin, timestampMsMax] = [-62_135_596_800_000, 253_402_300_799_999]
const errorLengthMax = 500
const keyAt = builtInColumns.indexOf('_kafka_key')
const errorAt = builtInColumns.indexOf('_kafka_error')
const rawKeyAt = builtInColumns.indexOf('_kafka_raw_key')
const rawValueAt = builtInColumns.indexOf('_kafka_raw_value')
const headersAt = builtInColumns.indexOf('_kafka_headers')

const plainReaders = {
  bytes: readerOf(typeOfMode('bytes'), (value) => value),
  string: readerOf(typeOfMode('string'), textOf),
}

/** Null for a record without a timestamp, or with one that its column cannot hold. */
export function timestampOf({ timestampMs }: Pick<RecordPosition, 'timestampMs'>): number | null {
  const isValid = timestampMs >= timestampMsMin && timestampMs <= timestampMsMax
  return isValid && timestampMs !== -1 ? timestampMs : null
}

export class RowBuilder {
  /** The work so far, in the unit of `requestLimits.stepCount`. */
  stepCount = 0
  readonly #request: EncodeRequest
  readonly #formats: RowFormats
  readonly #selectors = new Map<number, ReturnType<RowFormat> | string>()
  readonly #bindings = {
    key: new Map<RecordReader, Binding>(),
    value: new Map<RecordReader, Binding>(),
  }
  /** The positions of the appended built-in columns, or -1. */
  readonly #tombstoneAt: number
  #keyFieldsAt: number
  #schema: TableSchema
  #root: Column

  constructor(request: EncodeRequest, formats: RowFormats) {
    this.#request = request
    this.#formats = formats
    this.#schema = request.schema
    this.#root = rootColumn(request.schema.fields)
    this.#tombstoneAt = this.#positionOf(tombstoneColumn)
    this.#keyFieldsAt = this.#positionOf(keyFieldsColumn)
  }

  get schema(): TableSchema {
    return this.#schema
  }

  get leafCount(): number {
    return this.#root.leafCount
  }

  /** Continues with the schema that a binding needs. */
  adopt(schema: TableSchema): void {
    this.#schema = schema
    this.#root = rootColumn(schema.fields)
    this.#keyFieldsAt = this.#positionOf(keyFieldsColumn)
  }

  /** The schema that decodes a key or value, if the table uses one. */
  schemaIdOf(side: Side, bytes: Uint8Array | undefined): number | undefined {
    const { mode, hasKeyFields = false } = this.#request
    const isDecoded = side === 'key' ? hasKeyFields : mode === 'schema'
    return isDecoded && bytes !== undefined ? (schemaIdAt(bytes) ?? declaredIds[side]) : undefined
  }

  bindingOf(side: Side, bytes: Uint8Array): Binding {
    const reader = this.#readerOf(side, bytes)
    if (typeof reader === 'string') return reader
    let binding = this.#bindings[side].get(reader)
    if (binding !== undefined) return binding
    this.stepCount += 20 * (this.leafCount + reader.fields.length)
    const options = { isKey: side === 'key' }
    try {
      binding = { ...evolveSchema(this.#schema, reader.fields, options), read: reader.read }
    } catch (cause) {
      binding = `the ${side}’s schema does not fit: ${problemOf(cause)}`
    }
    this.#bindings[side].set(reader, binding)
    return binding
  }

  /** `binding` is undefined for a tombstone. The schemas that the key and the value need must have been adopted. */
  build(partition: number, record: RecordPosition, binding: Binding | undefined): BuiltRow {
    const timestampMs = timestampOf(record)
    const micros = timestampMs === null ? null : microsOf(timestampMs)
    const row: Cell[] = [partition, record.offset, micros, null, null, null, null, null]
    const recordBytes = record.recordEnd - record.keyAt
    if (recordBytes > recordBytesMax) {
      const limit = `a table stores at most ${recordBytesMax}`
      setCell(row, this.#tombstoneAt, record.valueBytes < 0)
      return this.#invalid(row, `the record has ${recordBytes} bytes, but ${limit}`)
    }
    const value = valueOf(record)
    const cells = value === undefined || binding === undefined ? [] : this.#decode(value, binding)
    if (typeof cells !== 'string') for (const cell of cells) row.push(cell)
    setCell(row, this.#tombstoneAt, value === undefined)
    const keyProblem = this.#addKey(row, record)
    const headerProblem = addHeaders(row, record)
    let problem = (typeof cells === 'string' ? cells : undefined) ?? keyProblem ?? headerProblem
    if (timestampMs === null && record.timestampMs !== -1)
      problem ??= `the timestamp ${record.timestampMs} is outside the years 1 to 9999`
    let built = this.#measured(row)
    if (problem !== undefined || built.isInexact === true)
      built = this.#withRawValue(row, value, problem)
    if (built.valueCount <= valueCountMax && built.bytes <= recordBytesMax) return built
    row.length = builtInColumns.length
    setCell(row, this.#tombstoneAt, value === undefined)
    const excess =
      built.valueCount > valueCountMax
        ? tooManyValues
        : `the row has more than ${recordBytesMax} bytes`
    return this.#withRawValue(row, value, problem ?? excess)
  }

  /** The row that stands for the records of a batch that cannot be read. */
  unreadable(partition: number, offset: number, problem: string): BuiltRow {
    return this.#invalid([partition, offset, null, null, null, null], problem)
  }

  #withRawValue(row: Row, value: Uint8Array | undefined, known: string | undefined): BuiltRow {
    let problem = known
    const exact = withoutInexact(this.#root, row, '', (path, inexact) => {
      if (inexact.problem !== undefined) problem ??= `${path.slice(1)} ${inexact.problem}`
    })
    const cells = cellsOf(exact).with(rawValueAt, value ?? null)
    return problem === undefined ? this.#measured(cells) : this.#invalid(cells, problem)
  }

  #invalid(row: Cell[], problem: string): BuiltRow {
    const error = problem.slice(0, errorLengthMax).toWellFormed()
    row[errorAt] = error
    return { ...this.#measured(row), error }
  }

  #measured(row: Row): BuiltRow {
    const built = { row, valueCount: 0, bytes: 0, isInexact: false }
    measure(this.#root, row, built)
    this.stepCount += Math.min(built.valueCount, valueCountMax)
    return built
  }

  #addKey(row: Cell[], record: RecordPosition): string | undefined {
    const key = keyOf(record)
    if (key === undefined) return undefined
    const cell = this.#root.children[keyAt]?.kind === 'string' ? exactTextOf(key) : key
    row[cell === undefined ? rawKeyAt : keyAt] = cell ?? key
    if (cell === undefined) return 'the key is not UTF-8'
    if (this.#request.hasKeyFields !== true) return undefined
    const cells = this.#decode(key, this.bindingOf('key', key))
    if (typeof cells === 'string') return `the key cannot be decoded: ${cells}`
    setCell(row, this.#keyFieldsAt, cells)
    return undefined
  }

  /** Returns the cells, or why there are none. */
  #decode(bytes: Uint8Array, binding: Binding): Row | string {
    if (typeof binding === 'string') return binding
    const budget = new StepBudget(valueCountMax)
    try {
      return binding.project(binding.read(bytes, budget), budget)
    } catch (cause) {
      // This includes the errors of libraries, so that no record can stop its table.
      return budget.spentCount > valueCountMax ? tooManyValues : problemOf(cause)
    } finally {
      this.stepCount += Math.min(budget.spentCount, valueCountMax)
    }
  }

  #readerOf(side: Side, bytes: Uint8Array): RecordReader | string {
    const id = this.schemaIdOf(side, bytes)
    if (id === undefined) return plainReaders[this.#request.mode === 'string' ? 'string' : 'bytes']
    if (bytes.length > decodedBytesMax)
      return `the ${side} has ${bytes.length} bytes, but a table decodes at most ${decodedBytesMax}`
    const select = this.#selectors.get(id) ?? this.#parse(side, id)
    this.#selectors.set(id, select)
    try {
      return typeof select === 'string' ? select : select(bytes)
    } catch (cause) {
      return `schema ${id} cannot read the ${side}: ${problemOf(cause)}`
    }
  }

  #parse(side: Side, id: number): ReturnType<RowFormat> | string {
    const source = this.#request.sources.get(id) ?? null
    const isDeclared = id === declaredIds[side]
    if (source === null)
      return isDeclared
        ? `the ${side} does not start with a schema ID. For plain JSON, set sluice.iceberg.${side}.schema`
        : `the registry has no schema ${id}`
    for (const { text } of [source, ...source.imports]) this.stepCount += text.length
    try {
      return this.#formats[source.type](source, isDeclared ? 0 : undefined)
    } catch (cause) {
      return `${isDeclared ? 'the declared schema' : `schema ${id}`} cannot be mapped to columns: ${problemOf(cause)}`
    }
  }

  #positionOf(column: string): number {
    return this.#schema.fields.findIndex(({ name }) => name === column)
  }
}

/** Does nothing if the table lacks the column. */
function setCell(row: Cell[], at: number, cell: Cell): void {
  while (row.length < at) row.push(null)
  if (at >= 0) row[at] = cell
}

export function keyOf({ bytes, keyAt: at, keyBytes }: RecordPosition): Uint8Array | undefined {
  return keyBytes < 0 ? undefined : bytes.subarray(at, at + keyBytes)
}

export function valueOf({ bytes, valueAt, valueBytes }: RecordPosition): Uint8Array | undefined {
  return valueBytes < 0 ? undefined : bytes.subarray(valueAt, valueAt + valueBytes)
}

function exactTextOf(bytes: Uint8Array): string | undefined {
  try {
    return textOf(bytes)
  } catch {
    return undefined
  }
}

function addHeaders(row: Cell[], record: RecordPosition): string | undefined {
  const headers: Cell[] = []
  let problem: string | undefined
  try {
    if (varintAt(record.bytes, record.headersAt) > headerCountMax)
      return `the record has more than ${headerCountMax} headers`
    walkHeaders(record.bytes, record.headersAt, record.recordEnd, (name, value) => {
      const key = exactTextOf(name)
      if (key === undefined) problem = 'the name of a header is not UTF-8'
      headers.push([key ?? lenientTextOf(name), value ?? null])
      return true
    })
  } catch (cause) {
    if (!(cause instanceof MalformedBytesError)) throw cause
    return `the headers are malformed: ${cause.message}`
  }
  row[headersAt] = headers
  return problem
}
