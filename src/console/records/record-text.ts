/** Keys and values as text: JSON laid out without being read as numbers, hex, and lines for files. Nothing here touches the page. */
import type { JsonBytes, RecordView } from '../../core/web/views.ts'

export function bytesOf(field: JsonBytes): Uint8Array {
  if (field === null || typeof field === 'string') return new TextEncoder().encode(field ?? '')
  return Uint8Array.from(atob(field.base64), (character) => character.charCodeAt(0))
}

/** Bytes that are no UTF-8 become replacement characters. */
export function textOf(field: JsonBytes): string {
  return typeof field === 'string' ? field : new TextDecoder().decode(bytesOf(field))
}

/** Why a text is no JSON; undefined when it is. */
export function whyNotJson(text: string): string | undefined {
  try {
    JSON.parse(text)
    return undefined
  } catch (cause) {
    return cause instanceof Error ? cause.message : 'unreadable'
  }
}

/** A piece of JSON that was laid out. */
export interface JsonPiece {
  readonly text: string
  readonly is?: 'name' | 'string' | 'literal'
}

/** Lays valid JSON out token by token: `JSON.parse` would round ids beyond 2^53, reorder names that are numbers and drop repeated ones. */
export function jsonPieces(json: string): readonly JsonPiece[] {
  const tokens =
    json.match(/"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\],:]|[^\s{}[\],:"]+/g) ?? []
  let depth = 0
  const line = (): string => `\n${'  '.repeat(Math.min(depth, 40))}`
  return tokens.map((token, index): JsonPiece => {
    if (token === '{' || token === '[') depth += 1
    if (token === '}' || token === ']') depth -= 1
    if (token === '{' || token === '[' || token === ',') return { text: token + line() }
    if (token === '}' || token === ']') return { text: line() + token }
    if (token === ':') return { text: ': ' }
    if (!token.startsWith('"')) return { text: token, is: 'literal' }
    return { text: token, is: tokens[index + 1] === ':' ? 'name' : 'string' }
  })
}

export function hexOf(bytes: Uint8Array): string {
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join(' ')
}

/** Sixteen bytes a line, with their place and their characters. */
export function hexDump(bytes: Uint8Array): string {
  const lines = Array.from({ length: Math.ceil(bytes.length / 16) }, (_, index) => {
    const row = bytes.subarray(index * 16, index * 16 + 16)
    const characters = String.fromCharCode(
      ...row.map((byte) => (byte >= 32 && byte < 127 ? byte : 46)),
    )
    return `${(index * 16).toString(16).padStart(6, '0')}  ${hexOf(row).padEnd(47)}  ${characters}`
  })
  return lines.join('\n')
}

/** Each header, also of a name that repeats. */
export function headersOf({ headers }: RecordView): readonly (readonly [string, JsonBytes])[] {
  return Object.entries(headers).flatMap(([name, value]) =>
    [value].flat().map((one) => [name, one] as const),
  )
}

/** The record as `sluice produce --format json` takes it. */
export function lineOf(record: RecordView): string {
  return JSON.stringify({ ...record, readableKey: undefined, readableValue: undefined })
}

/** A table for spreadsheets. A cell that one would take for a formula gets an apostrophe before it. */
export function csvOf(records: readonly RecordView[]): string {
  const cell = (field: JsonBytes): string => {
    const text = typeof field === 'string' ? field : field === null ? '' : `base64:${field.base64}`
    // Where the separator is a semicolon or a tab, a cell begins behind each of those, too.
    const safe = text.replaceAll(/(^|[;\t\r\n])(?=[ "]*[=+\-@＝＋－＠])/g, "$1'")
    return `"${safe.replaceAll('"', '""')}"`
  }
  const rows = records.map((record) => {
    const { partition, offset, timestampMs, headers } = record
    const [key, value] = [
      record.readableKey?.json ?? record.key,
      record.readableValue?.json ?? record.value,
    ]
    const time = timestampMs < 0 ? null : new Date(timestampMs).toJSON()
    return [
      partition,
      offset,
      cell(time),
      cell(key),
      cell(value),
      cell(JSON.stringify(headers)),
    ].join(',')
  })
  // Without the byte order mark, Excel reads the file in the code page of its machine.
  return `\uFEFFpartition,offset,time,key,value,headers\r\n${rows.map((row) => `${row}\r\n`).join('')}`
}
