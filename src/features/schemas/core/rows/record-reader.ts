/**
 * What each schema format provides to read records as rows: the fields that a schema maps to, and a decoder from a record's
 * value to their cells. A reader knows nothing about the table.
 */
import { MalformedBytesError } from '../../../../base/bytes.ts'
import { AvroReadError } from '../avro/scalar-decoder.ts'
import { type SchemaSource } from '../format.ts'
import { quoted, SchemaError, type StepBudget } from '../../../../base/step-budget.ts'
import {
  type Cell,
  InexactCell,
  type Row,
  type PrimitiveType,
  columnCountMax,
  fieldNameLengthMax,
  nestingDepthMax,
  valueCountMax,
} from './cells.ts'

/** An Iceberg type without field IDs. A struct has at least one field, because Parquet cannot store an empty one. */
export type SourceType =
  | PrimitiveType
  | TextType
  | { readonly kind: 'struct'; readonly fields: readonly SourceField[] }
  | { readonly kind: 'list'; readonly element: SourceType }
  | { readonly kind: 'map'; readonly key: PrimitiveType; readonly value: SourceType }

/** A string that stands for a value of another type, such as a timestamp. Its column can have either type. */
export interface TextType {
  readonly kind: 'string'
  readonly parsed: PrimitiveType
  readonly parse: (text: string) => Cell
}

/** A string with JSON text, recognized by identity. It never shares a column with plain strings, which have no quotes. */
export const jsonText: PrimitiveType = { kind: 'string' }

export interface SourceField {
  readonly name: string
  /** What identifies the field across versions: its name or number, then its aliases. */
  readonly keys: readonly string[]
  readonly type: SourceType
  /** The key is a Protobuf field number. */
  readonly isNumbered?: true
  /** The field is a branch of a union. */
  readonly isBranch?: true
}

export interface RecordReader {
  readonly fields: readonly SourceField[]
  /** Takes the whole value, and returns its cells in the order of `fields`. Throws if it cannot be decoded. */
  readonly read: (value: Uint8Array, budget: StepBudget) => Row
}

/**
 * Parses a schema. The result selects the reader for a value, because a Protobuf schema has several messages. It returns
 * the same object for the same message. Both functions throw if there is no reader. `headerBytes` is 0 for plain JSON.
 */
export type RowFormat = (
  source: SchemaSource,
  headerBytes?: number,
) => (value: Uint8Array) => RecordReader

/** The cells of a top-level struct are columns. Any other type is the column `value`. */
export function readerOf(
  type: SourceType,
  read: (value: Uint8Array, budget: StepBudget) => Cell,
): RecordReader {
  if (type.kind === 'struct')
    return { fields: type.fields, read: (value, budget) => cellsOf(read(value, budget)) }
  const fields = [{ name: 'value', keys: ['value'], type }]
  return { fields, read: (value, budget) => [read(value, budget)] }
}

const noCells: Row = []

/** The parts of a struct, list or map. */
export function cellsOf(cell: Cell | undefined): Row {
  return Array.isArray(cell) ? (cell as Row) : noCells // decoder: `isArray` loses the type of a readonly array
}

/** Builds a map's cell. The last of duplicate keys wins, as in every format. */
export function mapCell(entries: ReadonlyMap<Cell, Cell>): Cell {
  return [...entries]
}

/** Tracks the mapping of one schema, whose named types can refer to each other and so expand without limit. */
export class TypeWalk<T> {
  readonly #path: T[] = []
  #count = 0

  /** Counts one column. */
  count(name = ''): void {
    if (name.length > fieldNameLengthMax)
      throw new SchemaError(
        `the field name ${quoted(name)} has more than ${fieldNameLengthMax} characters`,
      )
    if (++this.#count > columnCountMax)
      throw new SchemaError(`it has more than ${columnCountMax} fields`)
  }

  /** Maps the inside of a type. Returns undefined if the type contains itself or is nested too deeply. */
  enter<R>(type: T, map: () => R): R | undefined {
    if (this.#path.length > nestingDepthMax || this.#path.includes(type)) return undefined
    this.#path.push(type)
    const result = map()
    this.#path.pop()
    return result
  }
}

/** A part of a value that its column cannot hold exactly. The message continues a sentence that starts with the path. */
export class InexactError extends Error {
  override readonly name = 'InexactError'
  readonly path: (string | number)[] = []
}

/** Adds a step to the path of an error that a decoder threw. */
export function inside(step: string | number, cause: unknown): unknown {
  const error = inexactErrorOf(cause)
  if (error instanceof InexactError) error.path.unshift(step)
  return error
}

function inexactErrorOf(cause: unknown): unknown {
  if (cause instanceof MalformedBytesError)
    return new InexactError(`is malformed: ${cause.message}`)
  if (!(cause instanceof AvroReadError)) return cause
  const error = new InexactError(cause.message)
  error.path.push(...cause.path)
  return error
}

export function microsOf(millis: number | bigint): Cell {
  if (typeof millis === 'number' && Number.isSafeInteger(millis * 1000)) return millis * 1000
  const micros = BigInt(millis) * 1000n
  if (BigInt.asIntN(64, micros) === micros) return micros
  return new InexactCell(`is ${millis} ms, which is outside the range of a timestamp column`)
}

export const tooManyValues = `the record has more than ${valueCountMax} values`

/** Describes what a reader threw. */
export function problemOf(cause: unknown): string {
  const error = inexactErrorOf(cause)
  if (error instanceof InexactError)
    return `${error.path.length === 0 ? 'the value' : error.path.join('.')} ${error.message}`
  return error instanceof Error ? error.message : String(error)
}
