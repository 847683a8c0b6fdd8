/**
 * Pure functions that format keys and values as indented JSON, fields, hex dumps, JSON lines and CSV. None of them touches the
 * DOM.
 */
import type { JsonBytes, RecordView } from '../../protocol/http/core/views.ts'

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

function tokensOf(json: string): readonly string[] {
  return json.match(/"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\],:]|[^\s{}[\],:"]+/g) ?? []
}

/**
 * Indents valid JSON token by token. `JSON.parse` would round integers above 2^53, reorder numeric keys and drop
 * duplicate keys.
 */
export function indentJson(json: string): string {
  let depth = 0
  const line = (): string => `\n${'  '.repeat(Math.min(depth, 40))}`
  const pieces = tokensOf(json).map((token) => {
    if (token === '{' || token === '[') depth += 1
    if (token === '}' || token === ']') depth -= 1
    if (token === '{' || token === '[' || token === ',') return token + line()
    if (token === '}' || token === ']') return line() + token
    return token === ':' ? ': ' : token.replace(/^([{[])\s+/, '$1')
  })
  return pieces.join('')
}

/** Objects below this depth, and all arrays, are one field. */
const fieldDepthMax = 3

/** The JSON of each field of an object, by its dotted path. Empty for any other text. */
export function jsonFields(json: string): ReadonlyMap<string, string> {
  const fields = new Map<string, string>()
  if (!/^\s*\{/.test(json) || whyNotJson(json) !== undefined) return fields
  const tokens = tokensOf(json)
  const path: string[] = []
  for (let at = 1; at < tokens.length;) {
    const token = tokens[at++] ?? ''
    if (token === '}') path.pop()
    if (!token.startsWith('"')) continue
    const name = String(JSON.parse(token))
    const start = ++at
    if (tokens[at] === '{' && path.length + 1 < fieldDepthMax) {
      path.push(name)
      at += 1
      continue
    }
    for (let depth = 0; at === start || depth > 0; at++)
      depth += Number(/^[{[]$/.test(tokens[at] ?? '')) - Number(/^[}\]]$/.test(tokens[at] ?? ''))
    fields.set([...path, name].join('.'), tokens.slice(start, at).join(''))
  }
  return fields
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
export function headersOf({
  headers,
  headerOrder,
}: Pick<RecordView, 'headers' | 'headerOrder'>): readonly (readonly [string, JsonBytes])[] {
  const byName = new Map(Object.entries(headers).map(([name, value]) => [name, [value].flat()]))
  const order = headerOrder ?? [...byName].flatMap(([name, values]) => values.map(() => name))
  return order.map((name) => [name, byName.get(name)?.shift() ?? null] as const)
}

/** A field as one string: its text, or its bytes in base64. */
export function previewOf(field: JsonBytes): string {
  return typeof field === 'string' ? field : field === null ? '' : `base64:${field.base64}`
}

/** The exact bytes of a record, in the input format of `sluice produce --format json`. */
export function rawLineOf(record: RecordView): string {
  return JSON.stringify({ ...record, readableKey: undefined, readableValue: undefined })
}

/** The record as `sluice consume --format json` prints it: a key or value with a schema is JSON, followed by its schema ID. */
export function lineOf({ readableKey, readableValue, ...record }: RecordView): string {
  const fields = Object.entries(record).flatMap(([name, field]) => {
    const readable = name === 'key' ? readableKey : name === 'value' ? readableValue : undefined
    if (readable === undefined) return `"${name}":${JSON.stringify(field)}`
    const { json, schemaId, message } = readable
    const named = message === undefined ? [] : [`"${name}Message":${JSON.stringify(message)}`]
    return [`"${name}":${json}`, `"${name}SchemaId":${schemaId}`, ...named]
  })
  return `{${fields.join(',')}}`
}

/**
 * Quotes a cell, and prefixes an apostrophe where a spreadsheet would start a formula. Some spreadsheets split on
 * semicolons or tabs and then ignore the quotes, so a cell may also start after those or after a line break. A number is
 * no formula, and neither is a dash before plain words, as in a YAML list.
 */
function csvCell(text: string): string {
  const safe = text.replaceAll(/(?<=^|[;\t\r\n])[ "]*[=+\-@＝＋－＠][^;\t\r\n]*/g, (cell) =>
    /^ *(?:[+-]\d+(?:[.,]\d+)?(?:e[+-]?\d+)?|- [\p{L}\p{N} _.,:/-]*|-+)$/iu.test(cell)
      ? cell
      : `'${cell}`,
  )
  return `"${safe.replaceAll('"', '""')}"`
}

export function csvOf(records: readonly RecordView[]): string {
  const rows = records.map((record) => {
    const { partition, offset, timestampMs, headers } = record
    const cells = [
      timestampMs < 0 ? null : new Date(timestampMs).toJSON(),
      record.readableKey?.json ?? record.key,
      record.readableValue?.json ?? record.value,
      JSON.stringify(headers),
    ]
    return [partition, offset, ...cells.map((field) => csvCell(previewOf(field)))].join(',')
  })
  // Without a byte-order mark, Excel decodes the file with the system code page.
  return `\uFEFFpartition,offset,time,key,value,headers\r\n${rows.map((row) => `${row}\r\n`).join('')}`
}
