/**
 * Turns one record into one row. The row holds the record exactly, or it holds an error and the record's bytes. Nothing
 * that a record or a schema contains makes this fail.
 */
/// <reference lib="es2024.string" />
import { lenientTextOf, MalformedBytesError, textOf } from '../../../base/bytes.ts'
import { type SchemaType } from '../../api/schemas.ts'
import { headerCountMax, varintAt, walkHeaders } from '../../record/batch-reader.ts'
import { type TypedSource } from '../../schema/check-request.ts'
import { StepBudget } from '../../schema/limits.ts'
import { schemaIdAt } from '../../schema/wire-format.ts'
import { type Evolution, evolveSchema } from '../schema-evolution.ts'
import { builtInColumns, type TableSchema, typeOfMode } from '../schema.ts'
import { type Column, measure, rootColumn, type RowSize } from './columns.ts'
import { decodedBytesMax, recordBytesMax, valueCountMax } from './limits.ts'
import {
  microsOf,
  problemOf,
  readerOf,
  type RecordReader,
  type RowFormat,
  tooManyValues,
} from './record-reader.ts'
import { type Cell, type EncodeRequest, type Row } from './requests.ts'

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

/** How a value is converted, or why it cannot be. */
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
  readonly #bindings = new Map<RecordReader, Binding>()
  #schema: TableSchema
  #root: Column

  constructor(request: EncodeRequest, formats: RowFormats) {
    this.#request = request
    this.#formats = formats
    this.#schema = request.schema
    this.#root = rootColumn(request.schema.fields)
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
  }

  bindingOf(value: Uint8Array): Binding {
    const reader = this.#readerOf(value)
    if (typeof reader === 'string') return reader
    let binding = this.#bindings.get(reader)
    if (binding !== undefined) return binding
    this.stepCount += 20 * (this.leafCount + reader.fields.length)
    try {
      binding = { ...evolveSchema(this.#schema, reader.fields), read: reader.read }
    } catch (cause) {
      binding = `the value’s schema does not fit: ${problemOf(cause)}`
    }
    this.#bindings.set(reader, binding)
    return binding
  }

  /** `binding` is undefined for a tombstone. Its schema must be the current one. */
  build(partition: number, record: RecordPosition, binding: Binding | undefined): BuiltRow {
    const timestampMs = timestampOf(record)
    const micros = timestampMs === null ? null : microsOf(timestampMs)
    const row: Cell[] = [partition, record.offset, micros, null, null, null, null, null]
    const recordBytes = record.recordEnd - record.keyAt
    if (recordBytes > recordBytesMax) {
      const limit = `a table stores at most ${recordBytesMax}`
      return this.#invalid(row, `the record has ${recordBytes} bytes, but ${limit}`)
    }
    const value = valueOf(record)
    const keyProblem = this.#addKey(row, record)
    const headerProblem = addHeaders(row, record)
    let problem = keyProblem ?? headerProblem
    if (timestampMs === null && record.timestampMs !== -1)
      problem ??= `the timestamp ${record.timestampMs} is outside the years 1 to 9999`
    if (value !== undefined && binding !== undefined)
      problem ??= typeof binding === 'string' ? binding : this.#addValue(row, value, binding)
    if (problem === undefined) {
      const built = this.#measured(row)
      if (built.valueCount > valueCountMax) problem = tooManyValues
      else if (built.bytes > recordBytesMax)
        problem = `the row has more than ${recordBytesMax} bytes`
      else return built
    }
    row.length = builtInColumns.length
    row[rawValueAt] = value ?? null
    return this.#invalid(row, problem)
  }

  /** The row that stands for the records of a batch that cannot be read. */
  unreadable(partition: number, offset: number, problem: string): BuiltRow {
    return this.#invalid([partition, offset, null, null, null, null], problem)
  }

  #invalid(row: Cell[], problem: string): BuiltRow {
    const error = problem.slice(0, errorLengthMax).toWellFormed()
    row[errorAt] = error
    return { ...this.#measured(row), error }
  }

  #measured(row: Row): BuiltRow {
    const built = { row, valueCount: 0, bytes: 0 }
    measure(this.#root, row, built)
    this.stepCount += Math.min(built.valueCount, valueCountMax)
    return built
  }

  #addKey(row: Cell[], record: RecordPosition): string | undefined {
    if (record.keyBytes < 0) return undefined
    const key = record.bytes.subarray(record.keyAt, record.keyAt + record.keyBytes)
    const cell = this.#root.children[keyAt]?.kind === 'string' ? exactTextOf(key) : key
    row[cell === undefined ? rawKeyAt : keyAt] = cell ?? key
    return cell === undefined ? 'the key is not UTF-8' : undefined
  }

  #addValue(row: Cell[], value: Uint8Array, binding: Exclude<Binding, string>): string | undefined {
    const budget = new StepBudget(valueCountMax)
    try {
      for (const cell of binding.project(binding.read(value, budget), budget)) row.push(cell)
      return undefined
    } catch (cause) {
      // This includes the errors of libraries, so that no record can stop its table.
      return budget.spentCount > valueCountMax ? tooManyValues : problemOf(cause)
    } finally {
      this.stepCount += Math.min(budget.spentCount, valueCountMax)
    }
  }

  #readerOf(value: Uint8Array): RecordReader | string {
    const { mode, sources } = this.#request
    if (mode !== 'schema') return plainReaders[mode]
    const id = schemaIdAt(value)
    if (id === undefined) return 'the value does not start with a schema ID'
    if (value.length > decodedBytesMax)
      return `the value has ${value.length} bytes, but a table decodes at most ${decodedBytesMax}`
    const select = this.#selectors.get(id) ?? this.#parse(id, sources.get(id) ?? null)
    this.#selectors.set(id, select)
    try {
      return typeof select === 'string' ? select : select(value)
    } catch (cause) {
      return `schema ${id} cannot read the value: ${problemOf(cause)}`
    }
  }

  #parse(id: number, source: TypedSource | null): ReturnType<RowFormat> | string {
    if (source === null) return `schema ${id} is not a version of the topic’s value subject`
    for (const { text } of [source, ...source.imports]) this.stepCount += text.length
    try {
      return this.#formats[source.type](source)
    } catch (cause) {
      return `schema ${id} cannot be mapped to columns: ${problemOf(cause)}`
    }
  }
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
