/**
 * A lossless JSON parser and printer. `JSON.parse` is unsuitable for schemas: it rounds 9223372036854775807, a common
 * default in Avro schemas, moves numeric keys to the front, and has no depth limit.
 */
import { depthMax, type StepBudget, formatPosition, quoted, SchemaError } from './step-budget.ts'

/** A number that keeps its source text. */
export class JsonNumber {
  readonly text: string

  constructor(text: string) {
    this.text = text
  }

  isInteger(): boolean {
    return /^-?\d+$/.test(this.text)
  }
}

export type JsonObject = ReadonlyMap<string, Json>
export type Json = null | boolean | string | JsonNumber | readonly Json[] | JsonObject

export function isObject(json: Json | undefined): json is JsonObject {
  return json instanceof Map
}

export function isList(json: Json | undefined): json is readonly Json[] {
  return Array.isArray(json)
}

/** The items of an array, or an empty array for any other value. */
export function itemsOf(json: Json | undefined): readonly Json[] {
  return isList(json) ? json : []
}

/** The strings in an array. */
export function stringsOf(json: Json | undefined): readonly string[] {
  return itemsOf(json).filter((item) => typeof item === 'string')
}

/** Throws `SchemaError` with a line and column. A byte-order mark is skipped, and the last of duplicate keys wins. */
export function parseJson(text: string, budget?: StepBudget): Json {
  return new JsonParser(text, budget).parse()
}

/** Prints JSON without whitespace. With `isSorted`, the keys of each object are sorted. */
export function printJson(json: Json, isSorted = false): string {
  if (typeof json === 'string') return needsEscape.test(json) ? JSON.stringify(json) : `"${json}"`
  if (json instanceof JsonNumber) return json.text
  if (isList(json)) return `[${json.map((item) => printJson(item, isSorted)).join(',')}]`
  if (!isObject(json)) return JSON.stringify(json)
  const entries = isSorted ? [...json].sort(([one], [other]) => (one < other ? -1 : 1)) : json
  let text = ''
  for (const [key, item] of entries)
    text += `${text === '' ? '' : ','}${printJson(key)}:${printJson(item, isSorted)}`
  return `{${text}}`
}

/** Formats a value for an error message, and truncates it if it is long. */
export function formatJson(json: Json | undefined): string {
  const text = json === undefined ? 'nothing' : printJson(json)
  return text.length > 60 ? `${text.slice(0, 60)}…` : text
}

/** Most strings have no quote, backslash, control character or surrogate, and a call of `JSON` costs more than this test. */
const needsEscape = /[^ !#-[\]-\uD7FF\uE000-\uFFFF]/
const [quote, backslash, blank, byteOrderMark] = [0x22, 0x5c, 0x20, 0xfeff]
const [comma, colon, openList, closeList, openObject, closeObject] = [
  0x2c, 0x3a, 0x5b, 0x5d, 0x7b, 0x7d,
]
/** What `#peek` returns at the end of the text. */
const noCode = -1
const space = /[ \t\r\n\uFEFF]*/y
const number = /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?/y
/** A loop is faster for the first characters of a string, and `plainRun` for the rest. */
const loopLengthMax = 24
const plainRun = /[ !#-[\]-\uFFFF]*/y
const keywords = [true, false, null].map((value) => ({ word: String(value), value }))

class JsonParser {
  readonly #text: string
  readonly #budget: StepBudget | undefined
  #at = 0

  constructor(text: string, budget: StepBudget | undefined) {
    this.#text = text
    this.#budget = budget
  }

  parse(): Json {
    const json = this.#value(0)
    if (this.#peek() !== noCode) throw this.#expected('the end of the input')
    return json
  }

  #value(depth: number): Json {
    if (depth > depthMax)
      throw new SchemaError(`the JSON is nested more than ${depthMax} levels deep`)
    this.#budget?.spend()
    const first = this.#peek()
    if (first === quote) return this.#string()
    if (first === openList) return this.#list(depth + 1)
    if (first === openObject) return this.#object(depth + 1)
    const start = this.#at
    number.lastIndex = start
    if (number.test(this.#text)) {
      this.#at = number.lastIndex
      return new JsonNumber(this.#text.slice(start, this.#at))
    }
    for (const { word, value } of keywords) {
      if (!this.#text.startsWith(word, start)) continue
      this.#at += word.length
      return value
    }
    throw this.#expected('a value')
  }

  #object(depth: number): JsonObject {
    const object = new Map<string, Json>()
    this.#at += 1
    if (this.#accept(closeObject)) return object
    do {
      if (this.#peek() !== quote) throw this.#expected('a key in double quotes')
      const key = this.#string()
      if (!this.#accept(colon)) throw this.#expected('a colon')
      object.set(key, this.#value(depth))
    } while (this.#accept(comma))
    if (!this.#accept(closeObject)) throw this.#expected('a comma or }')
    return object
  }

  #list(depth: number): Json[] {
    const items: Json[] = []
    this.#at += 1
    if (this.#accept(closeList)) return items
    do items.push(this.#value(depth))
    while (this.#accept(comma))
    if (!this.#accept(closeList)) throw this.#expected('a comma or ]')
    return items
  }

  #string(): string {
    const text = this.#text
    const start = this.#at + 1
    let end = start
    let code = text.charCodeAt(end)
    while (code >= blank && code !== quote && code !== backslash) {
      if (++end - start === loopLengthMax) {
        plainRun.lastIndex = end
        plainRun.test(text)
        end = plainRun.lastIndex
      }
      code = text.charCodeAt(end)
    }
    if (code === quote) {
      this.#at = end + 1
      return text.slice(start, end)
    }
    while (end < text.length && text.charCodeAt(end) !== quote)
      end += text.charCodeAt(end) === backslash ? 2 : 1
    try {
      const value = String(JSON.parse(text.slice(this.#at, end + 1)))
      this.#at = end + 1
      return value
    } catch {
      throw this.#expected('a string with a closing quote and no line breaks')
    }
  }

  #accept(code: number): boolean {
    if (this.#peek() !== code) return false
    this.#at += 1
    return true
  }

  /** Skips white space, and returns the code of the next character. */
  #peek(): number {
    const text = this.#text
    if (this.#at >= text.length) return noCode
    const code = text.charCodeAt(this.#at)
    if (code > blank && code !== byteOrderMark) return code
    space.lastIndex = this.#at
    space.test(text)
    this.#at = space.lastIndex
    return this.#at < text.length ? text.charCodeAt(this.#at) : noCode
  }

  #expected(what: string): SchemaError {
    const rest = this.#text.slice(this.#at, this.#at + 20)
    const found = rest === '' ? 'the end of the input' : quoted(rest)
    return new SchemaError(
      `invalid JSON at ${formatPosition(this.#text, this.#at)}: expected ${what}, but found ${found}`,
    )
  }
}
