/**
 * The order of the fields in a JSON key. Partitioning, compaction and state stores compare keys as bytes, so
 * `{"shop":"a","id":1}` and `{"id":1,"shop":"a"}` would be two keys. Where keys are new, their fields are sorted. Where
 * unsorted keys may already be stored, the bytes must stay, and `FieldOrderCheck` rejects a second order instead.
 *
 * Everything here works on the UTF-8 of valid JSON, so numbers and escapes stay as they are. Bytes around the JSON, such
 * as a schema ID or a window, are kept.
 */
import { textOf } from './bytes.ts'
import { RecentMap } from './recent-map.ts'
import { innermostSerde, isReadOnlySerde, markReadOnly, type Serde } from './serde.ts'

/** The topic config that says whether writers sort the fields. */
export const jsonKeyOrderKey = 'sluice.json.key.order'

const quote = 0x22
const comma = 0x2c
const colon = 0x3a
const backslash = 0x5c
const openArray = 0x5b
const closeArray = 0x5d
const openObject = 0x7b
const closeObject = 0x7d

/** By `serialize` function, which an application may replace. */
const jsonStarts = new WeakMap<object, number>()

/** Records that a serde writes JSON, which begins at byte `start`. */
export function markJson<T>(serde: Serde<T>, start: number): Serde<T> {
  jsonStarts.set(serde.serialize, start)
  return serde
}

/** Returns where the JSON begins in the output of a serde, or undefined if it writes another format. */
export function jsonStartOf(serde: object): number | undefined {
  const { serialize } = innermostSerde(serde) as Partial<Serde<unknown>> // untyped callers may pass anything
  return serialize && jsonStarts.get(serialize)
}

/** Whether the JSON at `start` is an object or an array. No other value has fields. */
export function isComposite(key: Uint8Array, start: number): boolean {
  return key[start] === openObject || key[start] === openArray
}

/** Returns a key in which the fields of every object are sorted by the bytes of their quoted names. */
export function withSortedFields(key: Uint8Array, start: number): Uint8Array {
  if (!isComposite(key, start)) return key
  const sorted = new Uint8Array(key)
  sortInPlace(sorted, start)
  return sorted
}

/** Returns a serde that sorts the fields of the JSON that it writes. Any other serde is returned unchanged. */
export function sortingFields<T>(serde: Serde<T>): Serde<T> {
  const start = jsonStartOf(serde)
  if (start === undefined) return serde
  const sorting: Serde<T> = {
    serialize: (value) => {
      const bytes = serde.serialize(value)
      return bytes && withSortedFields(bytes, start)
    },
    deserialize: (bytes) => serde.deserialize(bytes),
  }
  return isReadOnlySerde(serde) ? markReadOnly(sorting) : sorting
}

/** Sorts the object or array that begins at `start`, and returns the position of its closing bracket. */
function sortInPlace(bytes: Uint8Array, start: number): number {
  /** The position of the opening bracket, of each comma, and of the closing bracket. */
  const separators = [start]
  let at = start + 1
  for (; at < bytes.length; at++) {
    const byte = bytes[at]
    if (byte === quote) at = closingQuote(bytes, at)
    else if (byte === openObject || byte === openArray) at = sortInPlace(bytes, at)
    else if (byte === comma) separators.push(at)
    else if (byte === closeObject || byte === closeArray) break
  }
  if (bytes[start] !== openObject || separators.length < 2) return at
  const fields = separators.map((before, index) => ({
    from: before + 1,
    to: separators[index + 1] ?? at,
    name: bytes.indexOf(quote, before),
  }))
  const sorted = fields.toSorted((one, other) => compareNames(bytes, one.name, other.name))
  if (sorted.every((field, index) => field === fields[index])) return at
  const before = bytes.slice(start, at)
  let next = start
  for (const { from, to } of sorted) {
    if (next > start) bytes[next] = comma
    for (let read = from; read < to; read++) bytes[++next] = before[read - start] ?? 0
    next++
  }
  return at
}

/** Names are distinct, so they differ at or before the closing quote of the shorter one. */
function compareNames(bytes: Uint8Array, one: number, other: number): number {
  for (let step = 1; one + step < bytes.length; step++) {
    const difference = (bytes[one + step] ?? 0) - (bytes[other + step] ?? 0)
    if (difference !== 0) return difference
  }
  return 0
}

function closingQuote(bytes: Uint8Array, opening: number): number {
  let at = opening + 1
  while (at < bytes.length && bytes[at] !== quote) at += bytes[at] === backslash ? 2 : 1
  return at
}

/** Calls `visit` with the range of each bracket and each field name of a key. */
function visitLayout(
  key: Uint8Array,
  start: number,
  visit: (from: number, to: number) => void,
): void {
  let depth = 0
  let stringFrom = 0
  let stringTo = 0
  for (let at = start; at < key.length; at++) {
    const byte = key[at]
    if (byte === quote) {
      stringFrom = at
      at = closingQuote(key, at)
      stringTo = at + 1
    } else if (byte === colon) visit(stringFrom, stringTo)
    else if (byte === openObject || byte === openArray) {
      depth++
      visit(at, at + 1)
    } else if (byte === closeObject || byte === closeArray) {
      visit(at, at + 1)
      if (--depth === 0) return
    }
  }
}

/** A key without its values, such as `{"shop", "id"}`. */
function layoutOf(key: Uint8Array, start: number): string {
  let layout = ''
  visitLayout(key, start, (from, to) => {
    layout += `${key[from] === quote && !layout.endsWith('{') ? ', ' : ''}${textOf(key.subarray(from, to))}`
  })
  return layout
}

/** Keys may take their field names from data, so the number of remembered layouts is limited. */
const layoutCountMax = 1000

/** Finds keys that have the fields of an earlier key in another order. */
export class FieldOrderCheck {
  /** Hashes of the accepted layouts. They spare all but the first key of a layout any allocation. */
  readonly #accepted = new RecentMap<number, true>(layoutCountMax)
  /** The first layout of each set of fields, by its sorted layout. */
  readonly #first = new RecentMap<string, string>(layoutCountMax)
  #key: Uint8Array = new Uint8Array(0)
  #hash = 0
  readonly #addToHash = (from: number, to: number): void => {
    for (let at = from; at < to; at++)
      this.#hash = Math.imul(this.#hash ^ (this.#key[at] ?? 0), 0x01000193)
  }

  /** Returns undefined if the key is accepted, or else a description of the two orders. It has no values. */
  conflictOf(key: Uint8Array, start: number): string | undefined {
    if (!isComposite(key, start)) return undefined
    this.#key = key
    this.#hash = 0
    visitLayout(key, start, this.#addToHash)
    if (this.#accepted.get(this.#hash) === true) return undefined
    const layout = layoutOf(key, start)
    const fields = layoutOf(withSortedFields(key, start), start)
    const first = this.#first.get(fields) ?? layout
    if (first !== layout)
      return `a key has the fields ${layout.slice(0, 200)}, but an earlier key had the order ${first.slice(0, 200)}`
    this.#first.set(fields, layout)
    this.#accepted.set(this.#hash, true)
    return undefined
  }
}
