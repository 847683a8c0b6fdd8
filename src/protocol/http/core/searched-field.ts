/** A key, value or header as a search sees it: its text, its JSON, and the values at a JSON path. */
import { MalformedBytesError, textOf } from '../../../base/bytes.ts'

/** Returns the JSON of bytes that a registered schema decodes, otherwise undefined. */
export type SchemaDecode = (bytes: Uint8Array) => string | undefined

const lenientDecoder = new TextDecoder('utf-8')

/** Decodes lazily, and at most once for all terms. */
export class SearchedField {
  readonly #bytes: Uint8Array | undefined
  readonly #decode: SchemaDecode | undefined
  #read: { readonly source: string; readonly as: 'schema' | 'text' | 'binary' } | undefined
  #parsed: { readonly json: unknown } | undefined
  #folded: string | undefined

  constructor(bytes: Uint8Array | undefined, decode?: SchemaDecode) {
    this.#bytes = bytes
    this.#decode = decode
  }

  /** The text that the entire field is compared by. A string that a schema decodes has no quotes. */
  text(): string | undefined {
    const source = this.source()
    return this.#read?.as === 'schema' && source?.startsWith('"') === true
      ? String(this.json())
      : source
  }

  /** The decoded JSON or the text. Invalid UTF-8 is replaced, so that the words in other binary data are found. */
  source(): string | undefined {
    const bytes = this.#bytes
    if (bytes === undefined || this.#read !== undefined) return this.#read?.source
    const json = this.#decode?.(bytes)
    try {
      this.#read = { source: json ?? textOf(bytes), as: json === undefined ? 'text' : 'schema' }
    } catch (cause) {
      if (!(cause instanceof MalformedBytesError)) throw cause
      this.#read = { source: lenientDecoder.decode(bytes), as: 'binary' }
    }
    return this.#read.source
  }

  /** Ignores case. JSON also matches with its escapes resolved, because Python writes `ü` as `\u00fc` by default. */
  contains(operand: string): boolean {
    const source = this.source()
    if (source === undefined) return false
    this.#folded ??= folded(
      source.includes('\\') && this.json() !== undefined
        ? `${source}\0${unescaped(source)}`
        : source,
    )
    return this.#folded.includes(folded(operand))
  }

  /** Returns undefined if the field is not JSON. */
  json(): unknown {
    try {
      this.#parsed ??= { json: JSON.parse(this.source() ?? '') }
    } catch {
      this.#parsed = { json: undefined }
    }
    return this.#parsed.json
  }

  /** Whether the field has a type that `is:` names. */
  is(type: string): boolean {
    if (this.source() === undefined) return type === 'tombstone'
    if (this.#read?.as === 'binary') return type === 'binary'
    if (type === 'schema') return this.#read?.as === 'schema'
    return type === 'text' || (type === 'json' && this.json() !== undefined)
  }

  /** The values at a path. A key may itself contain dots, and an array is entered by index or through every item. */
  valuesAt(path: string): readonly unknown[] {
    const found: unknown[] = []
    const pending: (readonly [unknown, number])[] = [[this.json(), 0]]
    for (let next = pending.pop(); next !== undefined; next = pending.pop()) {
      const [json, at] = next
      if (Array.isArray(json) && !/^\d+(?:\.|$)/.test(path.slice(at)))
        for (const item of json) pending.push([item, at])
      else if (at > path.length) found.push(json)
      else if (typeof json === 'object' && json !== null)
        for (const key of keysAt(json, path, at))
          pending.push([Reflect.get(json, key), at + key.length + 1])
    }
    return found
  }
}

/** The keys of an object with which the path can continue at a position. */
function keysAt(json: object, path: string, at: number): readonly string[] {
  return Object.keys(json).filter(
    (key) => path.startsWith(key, at) && (path[at + key.length] ?? '.') === '.',
  )
}

/** Removes differences of case and of Unicode composition. */
export function folded(text: string): string {
  return text.toLowerCase().normalize()
}

function unescaped(json: string): string {
  return json.replaceAll(/(?:\\u[\da-f]{4}|\\.){1,1000}/gi, (escapes) =>
    String(JSON.parse(`"${escapes}"`)),
  )
}
