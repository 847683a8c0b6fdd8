/** Prints records as CSV or JSON Lines. A spreadsheet evaluates no cell of the CSV, and no field is left out silently. */
import { utf8 } from '../../../../base/bytes.ts'
import { isObject, type Json, printJson } from '../../../../core/schema/json-value.ts'
import { quoted } from '../../../../core/schema/limits.ts'
import { CommandError } from '../../../operations/failure.ts'
import { jsonBytes, jsonHeaders, type PrintableRecord } from '../../../operations/json-record.ts'
import { type SchemaLines } from '../schema-lines.ts'
import { fieldOf, jsonOrUndefined, plainTextOf } from './row-fields.ts'
import { columnsOf, type CsvOptions, delimiterOf } from './row-options.ts'

/** Formats one record, without a line ending. Returns undefined if it has no line. */
export type OutputPrinter = (
  record: PrintableRecord,
  schemas?: SchemaLines,
) => Uint8Array | undefined

/** Named like the columns of an Iceberg table. */
const recordColumns = new Map<string, (record: PrintableRecord, schemas?: SchemaLines) => Json>([
  ['_kafka_partition', ({ partition }) => String(partition)],
  ['_kafka_offset', ({ offset }) => String(offset)],
  [
    '_kafka_timestamp',
    ({ timestampMs }) => (timestampMs < 0 ? null : new Date(timestampMs).toJSON()),
  ],
  ['_kafka_key', ({ key }, schemas) => decoded(key, schemas) ?? rawOf(key)],
  ['_kafka_value', ({ value }, schemas) => decoded(value, schemas) ?? rawOf(value)],
  ['_kafka_headers', ({ headers }) => JSON.stringify(jsonHeaders(headers).headers)],
  ['_kafka_tombstone', ({ value }) => value === undefined],
])

/** Spreadsheets skip leading white space, and East Asian ones also take the full-width signs. */
const formulaStart = /^(?:[\s\p{Cc}]*[=+\-@＝＋－＠]|[\t\r\n])/u
const negativeNumber = /^-\d+(?:[.,]\d+)?(?:e[+-]?\d+)?$/i

export const printJsonLine: OutputPrinter = ({ value }, schemas) =>
  utf8(printJson(valueOf(value, schemas)))

/** Without `columns`, the fields of the first value are the columns. */
export function csvPrinter(options: CsvOptions): OutputPrinter {
  const [delimiter = ',', chosen] = [delimiterOf(options), columnsOf(options)]
  const lineOf = (cells: readonly Json[]): string =>
    cells.map((cell) => cellOf(cell, delimiter)).join(delimiter)
  let columns: ReadonlySet<string> | undefined
  return (record, schemas) => {
    if (record.value === undefined && chosen === undefined)
      throw new CommandError(
        'FAILED',
        `Offset ${record.offset} of ${record.topic}-${record.partition} is a tombstone, which has no row, so the output is incomplete. List the fields with --columns, and include _kafka_key and _kafka_tombstone.`,
      )
    const value = valueOf(record.value, schemas)
    const row = isObject(value)
      ? value
      : new Map([['value', decoded(record.value, schemas) ?? rawOf(record.value)]])
    const names = [...(columns ?? chosen ?? row.keys())]
    const header = columns === undefined ? `${lineOf(names)}\n` : ''
    const known = (columns ??= new Set(names))
    const added =
      chosen === undefined ? [...row.keys()].find((name) => !known.has(name)) : undefined
    if (added !== undefined)
      throw new CommandError(
        'FAILED',
        `Offset ${record.offset} of ${record.topic}-${record.partition} has the field ${quoted(added)}, which the first record lacks, so the output is incomplete. List the fields with --columns.`,
      )
    const cells = names.map(
      (name) =>
        (chosen && recordColumns.get(name)?.(record, schemas)) ?? fieldOf(row, name) ?? null,
    )
    const line = lineOf(cells)
    // Readers skip an empty line.
    return utf8(header + (line === '' ? '""' : line))
  }
}

function cellOf(json: Json, delimiter: string): string {
  if (json === null) return ''
  const text = plainTextOf(json)
  const isFormula = formulaStart.test(text) && !negativeNumber.test(text)
  const safe = isFormula ? `'${text}` : text
  return /["\r\n\t,;|]/.test(safe) || safe.includes(delimiter)
    ? `"${safe.replaceAll('"', '""')}"`
    : safe
}

function valueOf(bytes: Uint8Array | undefined, schemas: SchemaLines | undefined): Json {
  const registered = decoded(bytes, schemas)
  if (registered !== undefined) return registered
  const text = rawOf(bytes)
  const json = typeof text === 'string' ? jsonOrUndefined(text) : undefined
  return json === undefined ? text : json
}

function decoded(
  bytes: Uint8Array | undefined,
  schemas: SchemaLines | undefined,
): Json | undefined {
  const text = schemas?.decode(bytes)?.json
  return text === undefined ? undefined : jsonOrUndefined(text)
}

function rawOf(bytes: Uint8Array | undefined): Json {
  const json = jsonBytes(bytes)
  return json === null || typeof json === 'string' ? json : new Map(Object.entries(json))
}
