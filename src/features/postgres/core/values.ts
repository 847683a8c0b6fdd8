/**
 * Converts between PostgreSQL's text form of a value and JSON text, without loss. A value is a JSON number only if
 * every parser reads it exactly. The JSON of a key selects its partition, so this mapping is a stored format.
 */

/** How the values of a column appear in JSON. A domain has the form of its base type. */
export interface ValueForm {
  readonly scalar: 'boolean' | 'number' | 'timestamp' | 'json' | 'string'
  readonly isArray: boolean
}

/** The header that lists the columns that hold JSON's `null`, which a row cannot distinguish from SQL's NULL. */
export const jsonNullsHeader = 'sluice-json-nulls'

const scalars = new Map<number, ValueForm['scalar']>([
  [16, 'boolean'],
  [21, 'number'], // smallint
  [23, 'number'], // integer
  [26, 'number'], // oid
  [700, 'number'], // real
  [701, 'number'], // double precision
  [114, 'json'],
  [3802, 'json'], // jsonb
  [1114, 'timestamp'],
  [1184, 'timestamp'], // timestamptz
])

export function scalarFormOf(typeId: number): ValueForm {
  return { scalar: scalars.get(typeId) ?? 'string', isArray: false }
}

type Encoder = (text: string) => string

const encoders: Readonly<Record<ValueForm['scalar'], Encoder>> = {
  boolean: (text) => (text === 't' ? 'true' : 'false'),
  number: (text) => (text === 'NaN' || text.endsWith('Infinity') ? `"${text}"` : text),
  timestamp: (text) => `"${text.replace(' ', 'T').replace('+00', 'Z')}"`,
  json: (text) => text.trim(),
  string: (text) => JSON.stringify(text),
}

/** Returns the function from PostgreSQL's text to JSON text. The session must use ISO dates in UTC. */
export function jsonEncoderOf({ scalar, isArray }: ValueForm): Encoder {
  if (!isArray) return encoders[scalar]
  // JSON has no lower bounds, and could not distinguish a dimension from a document that is an array.
  return (text) =>
    scalar === 'json' || !text.startsWith('{')
      ? JSON.stringify(text)
      : arrayJson(text, encoders[scalar])
}

const arraySyntax: Readonly<Record<string, string>> = { '{': '[', '}': ']', ',': ',' }

function arrayJson(text: string, encode: Encoder): string {
  let json = ''
  for (let at = 0; at < text.length; at++) {
    const from = at
    const syntax = arraySyntax[text.charAt(at)]
    if (syntax !== undefined) json += syntax
    else if (text[at] === '"') {
      at = closingQuoteOf(text, at)
      json += encode(text.slice(from + 1, at).replaceAll(/\\(.)/g, '$1'))
    } else {
      while (!',}'.includes(text.charAt(at + 1))) at += 1
      const item = text.slice(from, at + 1)
      json += item === 'NULL' ? 'null' : encode(item)
    }
  }
  return json
}

/** PostgreSQL's own limit. */
const dimensionsMax = 6

/** The inverse of `jsonEncoderOf`. PostgreSQL decides whether the text is valid for the column. */
export function postgresTextOf(json: string, form: ValueForm): string | null {
  if (json === 'null') return null
  if (form.isArray && json.startsWith('['))
    return arrayLiteral(json, { ...form, isArray: false }, 1)
  if (form.scalar === 'json' && !form.isArray) return json
  return json.startsWith('"') ? jsonString(json) : json
}

function arrayLiteral(json: string, form: ValueForm, dimension: number): string {
  const items = jsonItems(json).map((item) => {
    if (item.startsWith('[') && form.scalar !== 'json' && dimension <= dimensionsMax)
      return arrayLiteral(item, form, dimension + 1)
    const text = postgresTextOf(item, form)
    return text === null ? 'NULL' : `"${text.replaceAll(/["\\]/g, '\\$&')}"`
  })
  return `{${items.join(',')}}`
}

/**
 * The JSON text of each field of an object. The last of duplicate names wins. Like `jsonItems`, it splits valid JSON
 * one level deep. Numbers therefore keep their digits, and a nested document is neither rewritten nor limited in depth.
 */
export function jsonFields(object: string): Map<string, string> {
  const parts = jsonItems(object)
  const fields = new Map<string, string>()
  for (let at = 0; at < parts.length; at += 2)
    fields.set(jsonString(parts[at] ?? ''), parts[at + 1] ?? '')
  return fields
}

/** The JSON text of each item of an array. For an object, names and values alternate. */
export function jsonItems(text: string): readonly string[] {
  const parts: string[] = []
  let depth = 0
  let from = 1
  for (let at = 1; at < text.length - 1; at++) {
    const character = text[at]
    if (character === '"') at = closingQuoteOf(text, at)
    else if (character === '{' || character === '[') depth += 1
    else if (character === '}' || character === ']') depth -= 1
    else if (depth === 0 && (character === ',' || character === ':')) {
      parts.push(text.slice(from, at).trim())
      from = at + 1
    }
  }
  const last = text.slice(from, -1).trim()
  if (last !== '') parts.push(last)
  return parts
}

/** The value of a JSON string. */
export function jsonString(text: string): string {
  return text.includes('\\') ? String(JSON.parse(text)) : text.slice(1, -1)
}

/** Also applies to PostgreSQL's array literals, which escape with a backslash too. */
function closingQuoteOf(text: string, opening: number): number {
  let at = opening + 1
  while (at < text.length && text[at] !== '"') at += text[at] === '\\' ? 2 : 1
  return at
}
