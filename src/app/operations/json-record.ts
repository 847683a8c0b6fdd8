/**
 * The JSON lines format of records. `sluice produce --format json` accepts what `sluice consume --format json` prints,
 * without losing any bytes.
 *
 * Valid UTF-8 is a string, and other bytes are `{ "base64": … }`. `headers` is an object keyed by name, in which a
 * repeated name has an array of values. `headerOrder` is present only if the object alone would lose the order.
 */
import { nearestWord } from '../../base/nearest.ts'
import { shortLivedUtf8 } from '../../base/short-lived-bytes.ts'
import { type Writable } from '../../base/writable.ts'
import { SluiceError } from '../../client/errors.ts'
import { type ProducerRecord } from '../../client/records.ts'
import { type OutputBuffer } from './output-buffer.ts'

/** A consumed record. */
export interface PrintableRecord {
  readonly topic: string
  readonly partition: number
  readonly offset: number
  readonly timestampMs: number
  readonly key: Uint8Array | undefined
  readonly value: Uint8Array | undefined
  readonly headers: readonly Header[]
}

/** The key and value of a line that were already encoded with a schema (`schema-lines.ts`). */
export type EncodedFields = Readonly<Partial<Record<'key' | 'value', Uint8Array>>>

export type RecordToSend = ProducerRecord<Uint8Array | undefined, Uint8Array | undefined>

interface Header {
  readonly name: string
  readonly value: Uint8Array | undefined
}

type JsonBytes = string | null | { readonly base64: string }

// A decoder drops a byte-order mark by default, but here the mark is part of the data.
const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })

const fields = [
  'topic',
  'partition',
  'offset',
  'timestampMs',
  'key',
  'value',
  'headers',
  'headerOrder',
  'isAborted',
  ...['keySchemaId', 'keyMessage', 'valueSchemaId', 'valueMessage'],
  ...['keyRawDecimals', 'valueRawDecimals'],
]

/** JSON text that takes the place of a key or value, possibly followed by further members. */
export type ReplacedFields = Readonly<Partial<Record<'key' | 'value', string | undefined>>>

/** The text up to the offset of the latest record. Consecutive records mostly have the same. */
let latest = { topic: '', partition: -1, start: Buffer.alloc(0) }

/** Writes a record as a JSON object, but without its closing brace, so that the caller can add members. */
export function writeRecordMembers(
  output: OutputBuffer,
  record: PrintableRecord,
  replaced?: ReplacedFields,
): void {
  const { topic, partition, headers } = record
  if (topic !== latest.topic || partition !== latest.partition) {
    const start = `{"topic":${JSON.stringify(topic)},"partition":${partition},"offset":`
    latest = { topic, partition, start: Buffer.from(start) }
  }
  output.bytes(latest.start)
  output.integer(record.offset)
  output.text(',"timestampMs":')
  output.integer(record.timestampMs)
  output.text(',"key":')
  if (replaced?.key === undefined) writeJsonBytes(output, record.key)
  else output.text(replaced.key)
  output.text(',"value":')
  if (replaced?.value === undefined) writeJsonBytes(output, record.value)
  else output.text(replaced.value)
  writeHeaders(output, headers)
}

function writeJsonBytes(output: OutputBuffer, bytes: Uint8Array | undefined): void {
  if (bytes === undefined) output.text('null')
  else if (!output.jsonString(bytes)) output.text(`{"base64":"${bytes.toBase64()}"}`)
}

function writeHeaders(output: OutputBuffer, headers: readonly Header[]): void {
  if (headers.length > 0 && !hasPlainNames(headers)) {
    output.text(`,${JSON.stringify(jsonHeaders(headers)).slice(1, -1)}`)
    return
  }
  output.text(',"headers":{')
  let separator = '"'
  for (const { name, value } of headers) {
    output.text(separator)
    output.text(name)
    output.text('":')
    writeJsonBytes(output, value)
    separator = ',"'
  }
  output.text('}')
}

/** Whether a few names need no escapes, and an object keeps their order: none is repeated or numeric. */
function hasPlainNames(headers: readonly Header[]): boolean {
  if (headers.length > 16) return false
  return headers.every(
    ({ name }, index) =>
      /^[a-z_][\w.:-]*$/i.test(name) && headers.findIndex((one) => one.name === name) === index,
  )
}

export function jsonHeaders(headers: readonly Header[]): {
  readonly headers: Readonly<Record<string, JsonBytes | JsonBytes[]>>
  readonly headerOrder?: string[]
} {
  const byName = new Map<string, JsonBytes[]>()
  for (const header of headers) {
    byName.getOrInsert(header.name, []).push(jsonBytes(header.value))
  }
  const entries = Array.from(byName, ([name, values]) => {
    const [only = null] = values
    return [name, values.length === 1 ? only : values] as const
  })
  const object = Object.fromEntries(entries)
  const order = headers.map(({ name }) => name)
  const kept = Object.keys(object).flatMap((name) => (byName.get(name) ?? []).map(() => name))
  const isInOrder = kept.every((name, index) => name === order[index])
  return { headers: object, ...(!isInOrder && { headerOrder: order }) }
}

/**
 * Parses a line into a record, or throws `INVALID_RECORD`. `topic` and `offset` describe where the record was read, and
 * are ignored.
 */
export function recordOfJson(line: Uint8Array, encoded?: EncodedFields): RecordToSend {
  const json = parse(line)
  const unknownField = Object.keys(json).find((name) => !fields.includes(name))
  if (unknownField !== undefined) {
    const near = nearestWord(unknownField, fields)
    const hint = near === undefined ? '' : `, did you mean ${near}?`
    throw invalid(
      `unknown record field ${JSON.stringify(unknownField)}${hint} (--format jsonl takes each line as a value)`,
    )
  }
  return recordOfFields(json, encoded)
}

/** Like `recordOfJson`, for a parsed object whose unknown fields are ignored. */
export function recordOfFields(
  json: Readonly<Record<string, unknown>>,
  encoded?: EncodedFields,
): RecordToSend {
  if (!('value' in json)) throw invalid('the record has no value: use null for a tombstone')
  const { partition, timestampMs } = json
  const time = optionalInteger(timestampMs, 'timestampMs')
  const partitionIndex = optionalInteger(partition, 'partition')
  const record: Writable<RecordToSend> = {
    key: encoded?.key ?? bytesOf(json['key'] ?? null, 'key'),
    value: encoded?.value ?? bytesOf(json['value'], 'value'),
    headers: headersOf(json['headers'] ?? {}, json['headerOrder']),
  }
  if (time !== undefined && time >= 0) record.timestampMs = time // -1 means no timestamp
  if (partitionIndex !== undefined) record.partition = partitionIndex
  return record
}

function parse(line: Uint8Array): Readonly<Record<string, unknown>> {
  let text: string
  try {
    text = decoder.decode(line)
  } catch {
    throw invalid('the line is not UTF-8: save the file as UTF-8')
  }
  let value: unknown
  try {
    value = JSON.parse(text)
  } catch (cause) {
    throw invalid(`the line is not JSON: ${whyNotJson(text, cause)}`)
  }
  if (isObject(value)) return value
  throw invalid('the line is not a JSON object such as {"key":"ann","value":"tea"}')
}

/** Recognizes JSON that is not one record per line, for which the parser would only report an unexpected character. */
export function whyNotJson(text: string, cause: unknown): string {
  if (text.includes('\r'))
    return 'it contains carriage returns, but only a line feed ends a line: save the file with LF line endings'
  if (text.trimStart().startsWith('['))
    return 'it starts an array, but each record needs a separate line: convert it with jq -c ".[]"'
  return cause instanceof Error ? cause.message : 'unreadable'
}

function headersOf(json: unknown, order: unknown): readonly Header[] {
  if (!isObject(json)) throw invalid('headers is not an object such as {"trace":"x1"}')
  if (!Array.isArray(order)) {
    const listed: Header[] = []
    for (const name in json) {
      const given = json[name]
      checkWellFormed(name, 'the name of a header')
      for (const one of Array.isArray(given) ? given : [given])
        listed.push({ name, value: bytesOf(one, `header ${name}`) })
    }
    return listed
  }
  const byName = Map.groupBy(headersOf(json, undefined), ({ name }) => name)
  const names: readonly unknown[] = order
  const taken = new Map<unknown, number>()
  const headers = names.map((name) => {
    const index = taken.get(name) ?? 0
    taken.set(name, index + 1)
    const header = typeof name === 'string' ? byName.get(name)?.[index] : undefined
    if (header === undefined)
      throw invalid(
        `headerOrder lists ${JSON.stringify(name)} more often than it occurs in headers`,
      )
    return header
  })
  const count = [...byName.values()].reduce((sum, values) => sum + values.length, 0)
  if (headers.length < count) throw invalid('headerOrder omits some of the headers')
  return headers
}

function bytesOf(json: unknown, what: string): Uint8Array | undefined {
  if (json === null) return undefined
  if (typeof json === 'string') return shortLivedUtf8(checkWellFormed(json, what))
  if (isObject(json) && typeof json['base64'] === 'string' && Object.keys(json).length === 1) {
    const bytes = Buffer.from(json['base64'], 'base64')
    const isExact = bytes.toString('base64') === json['base64']
    if (isExact) return bytes
    throw invalid(`${what} is not base64`)
  }
  throw invalid(
    `${what} must be a string, null or {"base64":"…"}: encode other JSON as a string, such as "{\\"total\\":1}"`,
  )
}

/** Rejects lone surrogates, which UTF-8 would silently replace with another character. */
function checkWellFormed(text: string, what: string): string {
  if (text.isWellFormed()) return text
  throw invalid(`${what} contains a lone surrogate`)
}

function optionalInteger(json: unknown, name: string): number | undefined {
  if (json === undefined || json === null) return undefined
  if (typeof json === 'number' && Number.isSafeInteger(json)) return json
  throw invalid(`${name} is not an integer: ${JSON.stringify(json)}`)
}

/** A string for valid UTF-8, null for null, and `{ base64 }` otherwise, so that no byte is lost. */
export function jsonBytes(bytes: Uint8Array | undefined): JsonBytes {
  if (bytes === undefined) return null
  try {
    return decoder.decode(bytes)
  } catch {
    return { base64: bytes.toBase64() }
  }
}

function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

function invalid(message: string): SluiceError {
  return new SluiceError('INVALID_RECORD', message)
}
