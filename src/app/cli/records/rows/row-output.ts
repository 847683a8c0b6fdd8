/** Prints records as CSV or JSON Lines. No field is left out silently, and by default a spreadsheet evaluates no cell. */
import { isObject, type Json, type JsonObject, printJson } from '../../../../base/json-value.ts'
import { quoted } from '../../../../base/step-budget.ts'
import { CommandError } from '../../../operations/failure.ts'
import { jsonBytes, jsonHeaders, type PrintableRecord } from '../../../operations/json-record.ts'
import { type SchemaLines } from '../schema-lines.ts'
import { escapeFormula } from './csv-formulas.ts'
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

export const printJsonLine: OutputPrinter = ({ value }, schemas) =>
  Buffer.from(printJson(valueOf(value, schemas)))

/** Without `columns`, the fields of the first value are the columns. */
export function csvPrinter(options: CsvOptions): OutputPrinter {
  const [delimiter = ',', chosen] = [delimiterOf(options), columnsOf(options)]
  // The other delimiters could be detected instead. An empty cell without quotes is null, and a name loses its spaces.
  const needsQuotes = new RegExp(String.raw`["\r\n\t,;|${delimiter}]|^\s|\s$|^$`)
  const cellOf = (json: Json, isQuoted = false): string => {
    if (json === null) return ''
    const text = options.formulas === 'exact' ? plainTextOf(json) : escapeFormula(plainTextOf(json))
    return isQuoted || needsQuotes.test(text) ? `"${text.replaceAll('"', '""')}"` : text
  }
  const lineOf = (cells: readonly Json[], isQuoted = false): string =>
    cells.map((cell) => cellOf(cell, isQuoted)).join(delimiter)
  let columns: { names: readonly string[]; known: ReadonlySet<string>; line: string } | undefined
  return (record, schemas) => {
    if (record.value === undefined && chosen === undefined)
      throw incompleteError(
        record,
        'is a tombstone, which has no row',
        'List the fields with --columns, and include _kafka_key and _kafka_tombstone',
      )
    const value = valueOf(record.value, schemas)
    const row = isObject(value)
      ? value
      : new Map([['value', decoded(record.value, schemas) ?? rawOf(record.value)]])
    const isFirst = columns === undefined
    const names = columns?.names ?? chosen ?? [...row.keys()]
    if (isFirst && names.join('').trim() === '')
      throw incompleteError(record, 'has no field with a name', 'List the fields with --columns')
    columns ??= { names, known: new Set(names), line: lineOf(names) }
    if (chosen === undefined) checkFields(record, row, columns.known)
    const cells = names.map(
      (name) =>
        (chosen && recordColumns.get(name)?.(record, schemas)) ?? fieldOf(row, name) ?? null,
    )
    let line = lineOf(cells)
    // Readers skip a blank line, and an import rejects a repeated header.
    if (line === '') line = '""'
    else if (line === columns.line) line = lineOf(cells, true)
    const text = isFirst ? `${columns.line}\n${line}` : line
    if (!text.isWellFormed())
      throw incompleteError(
        record,
        'has a lone surrogate, which UTF-8 cannot encode',
        'Use --format jsonl',
      )
    return Buffer.from(text)
  }
}

function checkFields(record: PrintableRecord, row: JsonObject, known: ReadonlySet<string>): void {
  for (const name of row.keys())
    if (!known.has(name))
      throw incompleteError(
        record,
        `has the field ${quoted(name)}, which the first record lacks`,
        'List the fields with --columns',
      )
}

function incompleteError(record: PrintableRecord, problem: string, advice: string): CommandError {
  return new CommandError(
    'FAILED',
    `Offset ${record.offset} of ${record.topic}-${record.partition} ${problem}, so the output is incomplete. ${advice}.`,
  )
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
