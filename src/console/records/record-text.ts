/**
 * Pure functions that format keys and values as indented JSON, hex dumps, JSON lines and CSV. None of them touches the
 * DOM.
 */
import type { JsonBytes, RecordView } from '../../core/web/views.ts'

export function bytesOf(field: JsonBytes): Uint8Array {
  if (field === null || typeof field === 'string') return new TextEncoder().encode(field ?? '')
  return Uint8Array.from(atob(field.base64), (character) => character.charCodeAt(0))
}

/** Invalid UTF-8 becomes replacement characters. */
export function textOf(field: JsonBytes): string {
  return typeof field === 'string' ? field : new TextDecoder().decode(bytesOf(field))
}

/** The parse error, or undefined for valid JSON. */
export function whyNotJson(text: string): string | undefined {
  try {
    JSON.parse(text)
    return undefined
  } catch (cause) {
    return cause instanceof Error ? cause.message : 'unreadable'
  }
}

/** One token of formatted JSON, with its highlighting class. */
export interface JsonPiece {
  readonly text: string
  readonly is?: 'name' | 'string' | 'literal'
}

/**
 * Indents valid JSON token by token. `JSON.parse` would round integers above 2^53, reorder numeric keys and drop
 * duplicate keys.
 */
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

/** Sixteen bytes per line, with their offset and printable characters. */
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

/** All headers as pairs, including repeated names. */
export function headersOf({ headers }: RecordView): readonly (readonly [string, JsonBytes])[] {
  return Object.entries(headers).flatMap(([name, value]) =>
    [value].flat().map((one) => [name, one] as const),
  )
}

/** The record in the input format of `sluice produce --format json`. */
export function lineOf(record: RecordView): string {
  return JSON.stringify({ ...record, readableKey: undefined, readableValue: undefined })
}

/** Formats records as CSV. A cell that a spreadsheet would run as a formula is prefixed with an apostrophe. */
export function csvOf(records: readonly RecordView[]): string {
  const cell = (field: JsonBytes): string => {
    const text = typeof field === 'string' ? field : field === null ? '' : `base64:${field.base64}`
    // Some spreadsheets split on semicolons or tabs, so a cell may also start after those.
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
  // Without a byte-order mark, Excel decodes the file with the system code page.
  return `\uFEFFpartition,offset,time,key,value,headers\r\n${rows.map((row) => `${row}\r\n`).join('')}`
}
