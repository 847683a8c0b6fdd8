/**
 * The typed cells that a record with a schema is read into, and the limits of a row. Iceberg tables store such cells, and
 * CSV input takes the types of its columns from them.
 */

/** The fields of a table, including nested ones and the elements of lists and maps. */
export const columnCountMax = 1000
/** A part of a schema that is nested more deeply becomes JSON text. */
export const nestingDepthMax = 16
export const fieldNameLengthMax = 255
/** A Protobuf message that becomes JSON text. The library needs about 50 bytes of heap for each byte of a `bytes` field. */
export const jsonMessageBytesMax = 1024 * 1024
/** The values in one row. A null counts once for each column below it. */
export const valueCountMax = 250_000

/** Timestamps count microseconds. `time` and `uuid` are left out, because Spark cannot read them. */
export const primitiveKinds = [
  'boolean',
  'int',
  'long',
  'float',
  'double',
  'date',
  'timestamp',
  'timestamptz',
  'string',
  'binary',
] as const

export type PrimitiveType =
  | { readonly kind: (typeof primitiveKinds)[number] }
  | { readonly kind: 'decimal'; readonly precision: number; readonly scale: number }

/**
 * Stands in a reader's result for a value that its column cannot hold exactly. The row keeps its other cells and the
 * record's bytes. It never reaches a file.
 */
export class InexactCell {
  readonly cell: Cell
  /** Continues a sentence that starts with the column's path. Without it the record is still valid. */
  readonly problem: string | undefined

  constructor(problem: string | undefined, cell: Cell = null) {
    this.problem = problem
    this.cell = cell
  }
}

/**
 * A value of a column. `int`, `date`, `float` and `double` are numbers. `long`, timestamps and the unscaled value
 * of a decimal are bigints. A struct is an array in the order of its fields, a list is an array, and a map is an array
 * of `[key, value]`. On its way into a file, a struct may lack its last fields, and a bigint may be a safe integer.
 */
export type Cell =
  | null
  | boolean
  | number
  | bigint
  | string
  | Uint8Array
  | InexactCell
  | readonly Cell[]

/** The cells of a row, in the order of the schema's fields. */
export type Row = readonly Cell[]
