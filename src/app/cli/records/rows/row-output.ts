/** Prints records as CSV or JSON Lines. No field is left out silently, and by default a spreadsheet evaluates no cell. */
import { textOf } from '../../../../base/bytes.ts'
import {
  isObject,
  type Json,
  type JsonObject,
  parseJson,
  printJson,
} from '../../../../base/json-value.ts'
import { shortLivedUtf8 } from '../../../../base/short-lived-bytes.ts'
import { quoted } from '../../../../base/step-budget.ts'
import { CommandError } from '../../../operations/failure.ts'
import { jsonBytes, jsonHeaders, type PrintableRecord } from '../../../operations/json-record.ts'
import { type OutputBuffer } from '../../../operations/output-buffer.ts'
import { type SchemaLines } from '../schema-lines.ts'
import { escapeFormula } from './csv-formulas.ts'
import { hasEscape, hasMarked, hasName, type JsonMember, JsonScanner } from './json-scanner.ts'
import { fieldOf, jsonOrUndefined, plainTextOf } from './row-fields.ts'
import { columnsOf, type CsvOptions, delimiterOf } from './row-options.ts'

/** Writes one record, without a line ending. */
export type RecordPrinter = (
  record: PrintableRecord,
  output: OutputBuffer,
  schemas?: SchemaLines,
) => void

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

export function jsonLinePrinter(): RecordPrinter {
  const scanner = new JsonScanner()
  return ({ value }, output, schemas) => {
    const readable = schemas?.decode(value)
    if (readable !== undefined) output.text(readable.json)
    else if (value !== undefined && scanner.scan(value) && scanner.isCanonical) output.bytes(value)
    else output.text(printJson(valueOf(value, undefined)))
  }
}

/** Without `columns`, the fields of the first value are the columns. */
export function csvPrinter(options: CsvOptions): RecordPrinter {
  const printer = new CsvPrinter(options)
  return (record, output, schemas) => {
    printer.print(record, output, schemas)
  }
}

interface Columns {
  readonly names: readonly string[]
  readonly known: ReadonlySet<string>
  readonly line: string
  readonly nameBytes: readonly Uint8Array[]
  readonly lineBytes: Uint8Array
}

/** The other delimiters could be detected instead, so a cell with one of them has quotes too. */
const usualDelimiters = ',;|'
const [quote, space, letterN, openArray, openObject] = [0x22, 0x20, 0x6e, 0x5b, 0x7b]

class CsvPrinter {
  readonly #delimiter: string
  readonly #chosen: readonly string[] | undefined
  readonly #isExact: boolean
  readonly #needsQuotes: RegExp
  /** Undefined with `--columns`, for which every row is parsed. */
  readonly #scanner: JsonScanner | undefined
  #columns: Columns | undefined

  constructor(options: CsvOptions) {
    const delimiter = delimiterOf(options) ?? ','
    this.#delimiter = delimiter
    this.#chosen = columnsOf(options)
    this.#isExact = options.formulas === 'exact'
    // An empty cell without quotes is null, and a name loses its spaces.
    this.#needsQuotes = new RegExp(String.raw`["\r\n\t${usualDelimiters}${delimiter}]|^\s|\s$|^$`)
    if (this.#chosen === undefined) this.#scanner = new JsonScanner(usualDelimiters + delimiter)
  }

  print(record: PrintableRecord, output: OutputBuffer, schemas: SchemaLines | undefined): void {
    const start = output.length
    if (this.#copyRow(record, output, schemas)) return
    output.length = start
    const text = this.#textOf(record, schemas)
    if (!text.isWellFormed())
      throw incompleteError(
        record,
        'has a lone surrogate, which UTF-8 cannot encode',
        'Use --format jsonl',
      )
    output.text(text)
  }

  #textOf(record: PrintableRecord, schemas: SchemaLines | undefined): string {
    const chosen = this.#chosen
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
    const isFirst = this.#columns === undefined
    const columns = (this.#columns ??= this.#columnsOf(record, chosen ?? [...row.keys()]))
    if (chosen === undefined) checkFields(record, row, columns.known)
    const cells = columns.names.map(
      (name) =>
        (chosen && recordColumns.get(name)?.(record, schemas)) ?? fieldOf(row, name) ?? null,
    )
    let line = this.#lineOf(cells)
    // Readers skip a blank line, and an import rejects a repeated header.
    if (line === '') line = '""'
    else if (line === columns.line) line = this.#lineOf(cells, true)
    return isFirst ? `${columns.line}\n${line}` : line
  }

  #columnsOf(record: PrintableRecord, names: readonly string[]): Columns {
    if (names.join('').trim() === '')
      throw incompleteError(record, 'has no field with a name', 'List the fields with --columns')
    const line = this.#lineOf(names)
    const nameBytes = names.map((name) => Buffer.from(name))
    return { names, known: new Set(names), line, nameBytes, lineBytes: Buffer.from(line) }
  }

  #lineOf(cells: readonly Json[], isQuoted = false): string {
    return cells.map((cell) => this.#cellOf(cell, isQuoted)).join(this.#delimiter)
  }

  #cellOf(json: Json, isQuoted = false): string {
    if (json === null) return ''
    const text = this.#isExact ? plainTextOf(json) : escapeFormula(plainTextOf(json))
    return isQuoted || this.#needsQuotes.test(text) ? `"${text.replaceAll('"', '""')}"` : text
  }

  /**
   * Writes what `#textOf` returns, without parsing the row. Returns false unless the row has exactly the columns, in
   * their order, and nothing that needs a special rule.
   */
  #copyRow(
    record: PrintableRecord,
    output: OutputBuffer,
    schemas: SchemaLines | undefined,
  ): boolean {
    const scanner = this.#scanner
    if (scanner === undefined || this.#columns === undefined) return false
    const { nameBytes, lineBytes } = this.#columns
    const { value } = record
    const readable = schemas?.decode(value)
    const bytes = readable === undefined ? value : shortLivedUtf8(readable.json)
    if (bytes === undefined || !scanner.scan(bytes)) return false
    if (scanner.hasEscapedName || scanner.memberCount !== nameBytes.length) return false
    const start = output.length
    let index = 0
    for (const name of nameBytes) {
      if (index > 0) output.byte(this.#delimiter.charCodeAt(0))
      const member = scanner.members[index++]
      if (member === undefined || !hasName(bytes, member, name)) return false
      if (!this.#copyCell(bytes, member, output)) return false
    }
    const length = output.length - start
    return length > 0 && (length !== lineBytes.length || !output.written(start).equals(lineBytes))
  }

  #copyCell(bytes: Uint8Array, member: JsonMember, output: OutputBuffer): boolean {
    const { valueAt, valueEnd, flags } = member
    const first = bytes[valueAt] ?? 0
    if (first === letterN) return true
    if (first !== quote && first !== openArray && first !== openObject)
      output.range(bytes, valueAt, valueEnd)
    else if (first !== quote || (flags & hasEscape) !== 0 || !hasPlainEnds(bytes, member)) {
      const cell = this.#cellOf(parseJson(textOf(bytes.subarray(valueAt, valueEnd))))
      output.text(cell)
      return cell.isWellFormed()
    } else if ((flags & hasMarked) === 0) output.range(bytes, valueAt + 1, valueEnd - 1)
    else output.range(bytes, valueAt, valueEnd)
    return true
  }
}

/** Whether a string starts with an ASCII letter or digit, and so is no formula, and ends with ASCII other than a space. */
function hasPlainEnds(bytes: Uint8Array, { valueAt, valueEnd }: JsonMember): boolean {
  const first = bytes[valueAt + 1] ?? 0
  const last = bytes[valueEnd - 2] ?? 0
  const isLetter = (first | space) >= 0x61 && (first | space) <= 0x7a
  return (isLetter || (first >= 0x30 && first <= 0x39)) && last > space && last < 0x80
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
