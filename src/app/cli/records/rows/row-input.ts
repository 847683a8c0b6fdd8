/** Converts CSV and JSON Lines into records. A row becomes the value, and its fields can give the key and the timestamp. */
import { isUtf8 } from 'node:buffer'
import { counted } from '../../../../base/counted.ts'
import { textOf, utf8 } from '../../../../base/bytes.ts'
import { shortLivedUtf8 } from '../../../../base/short-lived-bytes.ts'
import { withSortedFields } from '../../../../base/json-key.ts'
import { loneSurrogateMessage } from '../../../../base/well-formed.ts'
import {
  isObject,
  type Json,
  type JsonObject,
  parseJson,
  printJson,
} from '../../../../base/json-value.ts'
import { quoted, SchemaError } from '../../../../base/step-budget.ts'
import { existingTopic } from '../../../../client/cluster/request-any-broker.ts'
import { SluiceError } from '../../../../client/errors.ts'
import { CommandError } from '../../../operations/failure.ts'
import { parseInteger } from '../../../operations/integers.ts'
import { type RecordToSend, whyNotJson } from '../../../operations/json-record.ts'
import { unescaped } from '../../shell.ts'
import { lineBatches } from '../record-lines.ts'
import { type SchemaLinesDeps } from '../schema-lines.ts'
import { csvError, type CsvSettings, notUtf8 } from './csv-layout.ts'
import { type Cells, type NamedRow, openCsv } from './csv-reader.ts'
import { hasName, JsonScanner } from './json-scanner.ts'
import { fieldOf, invalidRow, plainTextOf, timestampOf, typedCell } from './row-fields.ts'
import { columnsOf, delimiterOf, type RowInputOptions } from './row-options.ts'
import { type RowSchema, type CellType, cellTypes } from '../../../operations/record-schemas.ts'
import { recordSchemas } from '../../../../features/admin.ts'

export interface LineRecord {
  readonly line: number
  readonly record: RecordToSend | SluiceError
}

/** Gives a field the type that a schema has for it. */
type Typing = (name: string, field: Json, type: CellType | undefined) => Json

const untyped: Typing = (_, field) => field

const lookupTimeoutMs = 30_000
const lineBytesMax = 16 * 1024 * 1024

export class RowInput {
  readonly warnings: string[] = []
  readonly #options: RowInputOptions
  readonly #csv: CsvSettings
  readonly #types: ReadonlyMap<string, CellType>
  readonly #scanner = new JsonScanner()
  /** The top-level fields that can hold a key or a timestamp. */
  readonly #usedFields: readonly { readonly name: string; readonly bytes: Uint8Array }[]
  #sortsKeys = false
  #keySchema: RowSchema | undefined
  #valueSchema: RowSchema | undefined

  /** Throws for invalid options, before any input is read. */
  constructor(options: RowInputOptions) {
    const { type = [], keyField = [], timestampField = [], skipLines, keepCr = false } = options
    if (options.timestampUnit !== undefined && options.timestampField === undefined)
      throw new CommandError('USAGE', '--timestamp-unit needs --timestamp-field.')
    this.#options = options
    this.#types = new Map(type.map(parseType))
    const used = [keyField, timestampField].flat().flatMap((name) => [name, ...name.split('.', 1)])
    this.#usedFields = Array.from(new Set(used), (name) => ({ name, bytes: utf8(name) }))
    const skippedLineCount =
      skipLines === undefined
        ? undefined
        : parseInteger(skipLines, { what: '--skip-lines', min: 0 })
    this.#csv = {
      delimiter: delimiterOf(options),
      columns: columnsOf(options),
      skippedLineCount,
      usedNames: [keyField, timestampField, ...this.#types.keys()].flat(),
      keepCr,
      relaxQuotes: options.relaxQuotes === true,
      // A row without its key or timestamp cannot be a record.
      emptyRows:
        options.emptyRows ?? ([keyField, timestampField].flat().length > 0 ? 'skip' : undefined),
      trim: options.trim,
      formulas: options.formulas,
    }
  }

  /** Looks up the topic's schemas, and the field order of its JSON keys. */
  async loadTopic(deps: Pick<SchemaLinesDeps, 'client' | 'topic'>): Promise<void> {
    const { schemas, keyField, format, logicalTypes = format === 'csv' } = this.#options
    if (keyField !== undefined) {
      const cluster = deps.client.connection()
      const deadline = { atMs: cluster.ports.clock.nowMs() + lookupTimeoutMs }
      this.#sortsKeys = (await existingTopic(cluster, deps.topic, deadline))?.sortsJsonKeys === true
    }
    if (schemas === false || recordSchemas === undefined) return
    this.#valueSchema = await recordSchemas.rowSchemaOf({ ...deps, logicalTypes }, 'value')
    if (keyField !== undefined)
      this.#keySchema = await recordSchemas.rowSchemaOf({ ...deps, logicalTypes }, 'key')
  }

  /** Takes one file in UTF-8, and yields the records of each chunk. Read them before the next chunk. */
  read(chunks: AsyncIterable<Uint8Array>, file: string): AsyncIterable<Iterable<LineRecord>> {
    return this.#options.format === 'csv'
      ? this.#readCsv(chunks, file)
      : this.#readJsonLines(chunks)
  }

  async *#readCsv(
    chunks: AsyncIterable<Uint8Array>,
    file: string,
  ): AsyncGenerator<Iterable<LineRecord>> {
    const { decimalSeparator, nullMarker } = this.#options
    const { names, header, delimiter, rows, emptyRowCount } = await openCsv(chunks, file, this.#csv)
    const missing = this.#csv.usedNames.find((name) => !names.includes(name))
    if (missing !== undefined && names.length > 0)
      throw csvError(file, header?.line ?? 1, missingColumnProblem(missing, names))
    // Only a comma as the delimiter rules out a decimal comma.
    const point = decimalSeparator ?? (delimiter === ',' ? '.' : undefined)
    const marker = nullMarker === undefined ? undefined : unescaped(nullMarker)
    const typed: Typing = (name, cell, type = 'string') =>
      (cell === null ? marker === '' : cell === marker && cell !== '')
        ? null
        : typedCell(name, plainTextOf(cell ?? ''), this.#types.get(name) ?? type, point)
    for await (const batch of rows) yield this.#recordsOfRows(batch, typed)
    if (emptyRowCount() > 0)
      this.warnings.push(`Skipped ${counted(emptyRowCount(), 'empty row')} of ${file}.`)
  }

  *#recordsOfRows(rows: Iterable<NamedRow>, typed: Typing): Generator<LineRecord> {
    for (const { line, cells } of rows)
      yield {
        line,
        record:
          cells instanceof SluiceError
            ? cells
            : recordOrError(() => this.#recordOfCells(cells, typed)),
      }
  }

  async *#readJsonLines(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<readonly LineRecord[]> {
    let line = 0
    for await (const batch of lineBatches(chunks, { keepCr: false, bytesMax: lineBytesMax })) {
      const records: LineRecord[] = []
      for (const bytes of batch) {
        line += 1
        const record = recordOrError(() => this.#recordOfLine(bytes))
        if (record !== undefined) records.push({ line, record })
      }
      yield records
    }
  }

  #recordOfCells(cells: Cells, typed: Typing): RecordToSend {
    const schema = this.#valueSchema
    const row = new Map<string, Json>()
    for (const [name, cell] of cells) {
      const isNull = cell === null && schema?.nullable.has(name) === true
      const field = isNull ? null : typed(name, cell, schema?.types.get(name))
      if (field !== null || schema?.omitsNulls !== true) row.set(name, field)
    }
    return this.#recordOf(cells, typed, schema?.encode(row) ?? shortLivedUtf8(printJson(row)))
  }

  /** Returns undefined for a blank line. */
  #recordOfLine(bytes: Uint8Array | undefined): RecordToSend | undefined {
    if (bytes === undefined) throw invalidRow(`the line has more than ${lineBytesMax} bytes`)
    const used = this.#valueSchema === undefined ? this.#usedFieldsOf(bytes) : undefined
    if (used !== undefined) return this.#recordOf(used, untyped, bytes)
    if (!isUtf8(bytes)) throw invalidRow(notUtf8)
    const line = textOf(bytes)
    const text = line.trim()
    if (text === '') return undefined
    const row = objectOf(text)
    const value = this.#valueSchema?.encode(row) ?? (text === line ? bytes : utf8(text))
    return this.#recordOf(row, untyped, value)
  }

  /** Parses only the fields that the options name. Returns undefined if the whole line must be parsed. */
  #usedFieldsOf(line: Uint8Array): JsonObject | undefined {
    const scanner = this.#scanner
    if (!scanner.scan(line) || !scanner.isObject || scanner.hasEscapedName) return undefined
    const row = new Map<string, Json>()
    for (const { name, bytes } of this.#usedFields)
      for (let index = 0; index < scanner.memberCount; index++) {
        const member = scanner.members[index]
        if (member !== undefined && hasName(line, member, bytes))
          row.set(name, parseJson(textOf(line.subarray(member.valueAt, member.valueEnd))))
      }
    return row
  }

  #recordOf(row: JsonObject, typed: Typing, value: Uint8Array): RecordToSend {
    const { keyField, timestampField: time, timestampUnit } = this.#options
    const key = keyField && this.#keyOf(keyField, row, typed)
    if (time === undefined) return { key, value }
    const field = required('timestamp', time, fieldOf(row, time))
    return { key, value, timestampMs: timestampOf(time, field, timestampUnit) }
  }

  /** One field is the key itself, unless the key's schema has a field of that name. Several are an object. */
  #keyOf(names: readonly string[], row: JsonObject, typed: Typing): Uint8Array {
    const schema = this.#keySchema
    const partOf = (name: string, declaredAs = name): Json => {
      const type =
        schema === undefined ? this.#valueSchema?.types.get(name) : schema.types.get(declaredAs)
      return required('key', name, typed(name, required('key', name, fieldOf(row, name)), type))
    }
    const first = names[0] ?? ''
    const isScalar = names.length === 1 && schema?.types.has(first) !== true
    const given = isScalar
      ? partOf(first, 'value')
      : new Map(names.map((name) => [name, partOf(name)]))
    const isSorted = this.#sortsKeys && (isObject(given) || Array.isArray(given))
    const key = isSorted ? parseJson(textOf(withSortedFields(utf8(printJson(given)), 0))) : given
    if (schema !== undefined) return schema.encode(key)
    if (typeof key === 'string' && !key.isWellFormed())
      throw invalidRow(`the key field ${first} ${loneSurrogateMessage}`)
    return shortLivedUtf8(plainTextOf(key))
  }
}

function missingColumnProblem(missing: string, names: readonly string[]): string {
  const near = names.find((name) => name.toLowerCase() === missing.toLowerCase())
  const listed = names.slice(0, 50).map((name) => quoted(name))
  return near === undefined
    ? `there is no column ${quoted(missing)}, only ${listed.join(', ')}`
    : `there is no column ${quoted(missing)}, because names are case-sensitive: use ${quoted(near)} in the option`
}

function parseType(text: string): readonly [string, CellType] {
  const [, name, given] = /^(.+)=(.*)$/.exec(text) ?? []
  const type = cellTypes.find((one) => one === given)
  if (name !== undefined && type !== undefined) return [name, type]
  throw new CommandError('USAGE', `--type takes COLUMN=${cellTypes.join('|')}, not '${text}'.`)
}

function objectOf(text: string): JsonObject {
  let json: Json
  try {
    json = parseJson(text)
  } catch (cause) {
    if (!(cause instanceof SchemaError)) throw cause
    throw invalidRow(`the line is not one JSON object: ${whyNotJson(text, cause)}`)
  }
  if (isObject(json)) return json
  throw invalidRow(
    'the line is not a JSON object: split an array with jq -c ".[]", or send other values with --format lines',
  )
}

function required(role: string, name: string, field: Json | undefined): Json {
  if (field !== undefined && field !== null && field !== '') return field
  throw invalidRow(`the ${role} field ${name} is ${field === undefined ? 'missing' : 'empty'}`)
}

function recordOrError<T>(convert: () => T): T | SluiceError {
  try {
    return convert()
  } catch (cause) {
    if (cause instanceof SluiceError && cause.code === 'INVALID_RECORD') return cause
    throw cause
  }
}
