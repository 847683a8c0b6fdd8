/**
 * Converts the input of `sluice produce` into records. Depending on `--format`, a record is a line, a line of JSON, a
 * CSV row or a file.
 */
import { equalBytes, utf8 } from '../../../base/bytes.ts'
import { type Writable } from '../../../base/writable.ts'
import { settings } from '../../../config/settings.ts'
import { type RecordHeader } from '../../../protocol/core/record/batch-writer.ts'
import { SluiceError } from '../../../client/errors.ts'
import { parseKeyValue } from '../../config/read-config.ts'
import { CommandError } from '../../operations/failure.ts'
import {
  type EncodedFields,
  type RecordToSend,
  recordOfJson,
} from '../../operations/json-record.ts'
import { checkEncoding, lineBatches, readInputs, requireLineFeeds, toUtf8 } from './record-lines.ts'
import { unescaped } from '../shell.ts'
import { parseInteger } from '../../operations/integers.ts'
import { checkFormatOptions, rowFormats, type RowInputOptions } from './rows/row-options.ts'
import type { LineRecord, RowInput } from './rows/row-input.ts'
import { type SchemaLines } from './schema-lines.ts'

/** The options that control how input is converted into records. */
export interface RecordOptions extends RowInputOptions {
  readonly encoding?: string
  readonly keySeparator?: string
  readonly header?: readonly string[]
  readonly partition?: string
}

/** An input record, or the error that makes it invalid. */
export interface InputRecord {
  /** The line number, counted from 1 across all files. With `--format file`, the file number. */
  readonly number: number
  readonly record: RecordToSend | SluiceError
}

/** The records of one chunk of input. Read them before the next chunk. */
export type InputBatch = Iterable<InputRecord>

/** The largest batch size that any topic accepts. A JSON line may be longer because of base64 and escapes. */
const recordBytesMax = settings['message.max.bytes'].max
const jsonBytesMax = 2 * recordBytesMax

export class RecordInput {
  readonly #format: string
  readonly #encoding: string | undefined
  readonly #keySeparator: Uint8Array | undefined
  readonly #nullMarker: Uint8Array | undefined
  readonly #keepCr: boolean
  readonly #headers: readonly RecordHeader[] | undefined
  readonly #partition: number | undefined
  #readBytes = 0

  /** Throws for conflicting options, before any input is read. */
  constructor(options: RecordOptions) {
    const { format, keySeparator, nullMarker, keepCr, header, partition } = options
    if (!['lines', 'json', 'file', ...rowFormats].includes(format))
      throw new CommandError(
        'USAGE',
        `--format takes lines, csv, jsonl, json or file, not '${format}'.`,
      )
    checkFormatOptions(format, [
      ['--encoding', options.encoding, ['lines', 'json', ...rowFormats]],
      ['--key-separator', keySeparator, ['lines']],
      ['--null-marker', nullMarker, ['lines', 'csv']],
      ['--keep-cr', keepCr, ['lines', 'csv']],
      ['--key-field', options.keyField, rowFormats],
      ['--timestamp-field', options.timestampField, rowFormats],
      ['--timestamp-unit', options.timestampUnit, rowFormats],
      ['--no-schemas', options.schemas === false ? false : undefined, rowFormats],
      ['--type', options.type, ['csv']],
      ['--decimal-separator', options.decimalSeparator, ['csv']],
      ['--delimiter', options.delimiter, ['csv']],
      ['--columns', options.columns, ['csv']],
      ['--skip-lines', options.skipLines, ['csv']],
      ['--empty-rows', options.emptyRows, ['csv']],
      ['--formulas', options.formulas, ['csv']],
      ['--trim', options.trim, ['csv']],
      ['--relax-quotes', options.relaxQuotes, ['csv']],
    ])
    if (keySeparator === '')
      throw new CommandError('USAGE', '--key-separator takes at least one character.')
    this.#format = format
    this.#encoding = options.encoding === undefined ? undefined : checkEncoding(options.encoding)
    this.#keySeparator = keySeparator === undefined ? undefined : utf8(unescaped(keySeparator))
    this.#nullMarker = nullMarker === undefined ? undefined : utf8(unescaped(nullMarker))
    this.#keepCr = keepCr === true
    this.#headers = header?.map((text) => {
      const [name, value] = parseKeyValue(text)
      return { name, value: utf8(value) }
    })
    this.#partition =
      partition === undefined ? undefined : parseInteger(partition, { what: '--partition' })
  }

  /** Yields the records of the files in order. `-`, or an empty list, means stdin. */
  async *read(
    files: readonly string[],
    signal: AbortSignal,
    schemas?: SchemaLines,
  ): AsyncGenerator<InputBatch> {
    let count = 0
    const batches = readInputs(files, signal, (chunks, name) =>
      this.#format === 'file'
        ? wholeFile(this.#counted(chunks))
        : this.#linesOf(this.#counted(chunks), name),
    )
    for await (const pieces of batches) {
      const encoded = schemas && (await encodeLines(pieces, schemas))
      yield this.#recordsOf(pieces, count + 1, encoded)
      count += pieces.length
    }
  }

  /** Like `read`, for the formats of `RowInput`. */
  async *readRows(
    files: readonly string[],
    signal: AbortSignal,
    rows: RowInput,
  ): AsyncGenerator<InputBatch> {
    let [number, firstNumber, file] = [0, 0, '']
    const batches = readInputs(files, signal, (chunks, name) => {
      ;[firstNumber, file] = [number, name]
      return rows.read(toUtf8(this.#counted(chunks), name, this.#encoding), name)
    })
    const numbered = ({ line, record }: LineRecord): InputRecord => {
      number = firstNumber + line
      if (!(record instanceof SluiceError)) return { number, record: this.#completed(record) }
      if (files.length <= 1) return { number, record }
      const message = `${record.message} (line ${line} of ${file})`
      return { number, record: new SluiceError(record.code, message) }
    }
    for await (const lines of batches) yield Iterator.from(lines).map(numbered)
  }

  get readBytes(): number {
    return this.#readBytes
  }

  #linesOf(
    chunks: AsyncIterable<Uint8Array>,
    name: string,
  ): AsyncIterable<readonly (Uint8Array | undefined)[]> {
    const isJson = this.#format === 'json'
    const bytesMax = isJson ? jsonBytesMax : recordBytesMax
    const keepCr = this.#keepCr
    const bytes = toUtf8(chunks, name, this.#encoding)
    return lineBatches(isJson || keepCr ? bytes : requireLineFeeds(bytes, name), {
      keepCr,
      bytesMax,
    })
  }

  #recordsOf(
    pieces: readonly (Uint8Array | undefined)[],
    firstNumber: number,
    encoded: ReadonlyMap<number, EncodedFields | SluiceError> | undefined,
  ): InputBatch {
    const records: InputRecord[] = []
    pieces.forEach((piece, index) => {
      const fields = encoded?.get(index)
      const record = fields instanceof SluiceError ? fields : this.#recordOf(piece, fields)
      if (record !== undefined) records.push({ number: firstNumber + index, record })
    })
    return records
  }

  /** Returns undefined for a blank line in JSON input. */
  #recordOf(
    bytes: Uint8Array | undefined,
    encoded: EncodedFields | undefined,
  ): RecordToSend | SluiceError | undefined {
    if (bytes === undefined)
      return new SluiceError(
        'MESSAGE_TOO_LARGE',
        `the record exceeds the maximum of ${recordBytesMax} bytes for any topic`,
      )
    if (this.#format === 'json' && isBlank(bytes)) return undefined
    try {
      const record = this.#format === 'json' ? recordOfJson(bytes, encoded) : this.#plain(bytes)
      return this.#completed(record)
    } catch (cause) {
      if (cause instanceof SluiceError) return cause
      throw cause
    }
  }

  #completed(record: RecordToSend): RecordToSend {
    if (this.#headers === undefined && this.#partition === undefined) return record
    const own = (record.headers ?? []) as readonly RecordHeader[]
    const added = this.#headers ?? []
    const { key, value, timestampMs, partition } = record
    const completed: Writable<RecordToSend> = { key, value }
    if (own.length + added.length > 0)
      completed.headers = own.length === 0 ? added : own.concat(added)
    if (timestampMs !== undefined) completed.timestampMs = timestampMs
    const chosen = this.#partition ?? partition
    if (chosen !== undefined) completed.partition = chosen
    return completed
  }

  async *#counted(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    for await (const chunk of chunks) {
      this.#readBytes += chunk.length
      yield chunk
    }
  }

  #plain(bytes: Uint8Array): RecordToSend {
    if (this.#format === 'file') return { value: bytes }
    const { key, value } = splitLine(bytes, this.#keySeparator)
    if (this.#keySeparator !== undefined && key === undefined) {
      const separator = JSON.stringify(Buffer.from(this.#keySeparator).toString())
      const message = `the line has no key, because it lacks the --key-separator ${separator}`
      throw new SluiceError('INVALID_RECORD', message)
    }
    const isNull = this.#nullMarker !== undefined && equalBytes(value, this.#nullMarker)
    return { key, value: isNull ? undefined : value }
  }
}

/** Encodes the lines that have a key or value with a schema. Returns the results by index. */
async function encodeLines(
  lines: readonly (Uint8Array | undefined)[],
  schemas: SchemaLines,
): Promise<ReadonlyMap<number, EncodedFields | SluiceError>> {
  const encoded = new Map<number, EncodedFields | SluiceError>()
  for (const [index, line] of lines.entries())
    if (line !== undefined && schemas.mayEncode(line))
      encoded.set(index, await schemas.encode(line))
  return encoded
}

/** Splits a line into key and value. Without a separator, or when the line has none, there is no key. */
export function splitLine(
  bytes: Uint8Array,
  separator: Uint8Array | undefined,
): { readonly key: Uint8Array | undefined; readonly value: Uint8Array } {
  if (separator === undefined) return { key: undefined, value: bytes }
  const at =
    separator.length === 1
      ? bytes.indexOf(separator[0] ?? 0)
      : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).indexOf(separator)
  if (at < 0) return { key: undefined, value: bytes }
  return { key: bytes.subarray(0, at), value: bytes.subarray(at + separator.length) }
}

/** Yields the whole file as one buffer, or undefined if it exceeds the maximum record size. */
async function* wholeFile(
  chunks: AsyncIterable<Uint8Array>,
): AsyncGenerator<readonly [Uint8Array | undefined]> {
  const pieces: Uint8Array[] = []
  let length = 0
  for await (const chunk of chunks) {
    length += chunk.length
    if (length > recordBytesMax) {
      yield [undefined]
      return
    }
    pieces.push(chunk)
  }
  yield [Buffer.concat(pieces)]
}

function isBlank(bytes: Uint8Array): boolean {
  return bytes.every((byte) => byte === 0x20 || byte === 0x09 || byte === 0x0d)
}
