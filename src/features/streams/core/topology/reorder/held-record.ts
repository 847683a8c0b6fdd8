/**
 * Serializes a record that waits between two operators, where it need not have serdes. Plain data becomes JSON, in which
 * every array starts with a type tag. Only a key or value that contains a class instance needs its serde.
 * The next operator must get the same value whether or not the record has waited.
 */
import {
  builtinNameOf,
  isBytes,
  isDate,
  isMap,
  isPlainObject,
  isSet,
} from '../../../../../base/builtin-types.ts'
import { textOf, utf8 } from '../../../../../base/bytes.ts'
import { defensiveSerde } from '../../../../../base/deep-copy.ts'
import { type Serde } from '../../../../../base/serde.ts'
import { Slab } from '../../../../../base/slab.ts'
import { type GraphNode } from '../graph.ts'
import { type StreamRecord } from '../record.ts'
import { bytesFromText, textFromBytes } from '../stores/sort-key.ts'
import { type StoreSerdes } from '../stores/store.ts'

type AnyRecord = StreamRecord<unknown, unknown>
type Stored = readonly [unknown, unknown, number, readonly (readonly [string, string | null])[]]

/** Deeper data is assumed to be cyclic. */
const depthMax = 100
const encoder = new TextEncoder()
const notPlain = new TypeError('the value is not plain data')
/** This layer has no Node.js types. Only a runtime that has the class can have stored one of its instances. */
const runtime = globalThis as {
  readonly Buffer?: { readonly from: (bytes: Uint8Array) => unknown }
}

export class HeldRecordCodec {
  /** Dedicated, so that the records that share a buffer also leave at about the same time. */
  readonly #slab = new Slab()
  readonly #isChange: boolean
  readonly #key: Serde<unknown> | undefined
  readonly #value: Serde<unknown> | undefined

  /** The records are the output of this node. */
  constructor({ role, serdes, table }: GraphNode) {
    const { key, value } = ((role.type === 'source' ? role.serdes : serdes) ??
      {}) as Partial<StoreSerdes> // the graph is untyped
    this.#key = key && defensiveSerde(key)
    this.#value = value && defensiveSerde(value)
    this.#isChange = table !== undefined
  }

  /** Returns undefined if the record cannot be serialized. */
  encode({ key, value, timestampMs, headers }: AnyRecord): Uint8Array | undefined {
    try {
      const stored: Stored = [
        fieldOf(key, this.#key),
        this.#isChange
          ? mapFields(value as object, (side) => fieldOf(side, this.#value))
          : fieldOf(value, this.#value),
        timestampMs,
        headers.map((each) => [
          each.name,
          each.value === undefined ? null : textFromBytes(each.value),
        ]),
      ]
      const text = JSON.stringify(stored)
      const bytes = this.#slab.take(text.length)
      return encoder.encodeInto(text, bytes).read === text.length ? bytes : utf8(text)
    } catch {
      return undefined
    }
  }

  decode(bytes: Uint8Array): AnyRecord {
    const [key, value, timestampMs, headers] = JSON.parse(textOf(bytes)) as Stored
    return {
      key: untagged(key, this.#key),
      value: untagged(value, this.#value),
      timestampMs,
      headers: headers.map(([name, text]) => ({
        name,
        value: text === null ? undefined : bytesFromText(text),
      })),
    }
  }

  /** Returns the same sort key for equal keys. The key must be that of a record that `encode` accepts. */
  idOf(key: unknown): string {
    return textFromBytes(utf8(JSON.stringify(fieldOf(key, this.#key))))
  }
}

/** Returns a copy of the value that JSON can hold. Throws if it has a class instance that the serde does not restore. */
export function fieldOf(value: unknown, serde: Serde<unknown> | undefined): unknown {
  try {
    return tagged(value, 0)
  } catch (error) {
    const bytes = serde?.serialize(value)
    if (bytes === undefined || !isRestored(value, serde?.deserialize(bytes), 0)) throw error
    return ['serde', textFromBytes(bytes)]
  }
}

/** True if `copy` has the classes and fields of `value`. A serde may be meant only for output, as JSON is for an instance. */
function isRestored(value: unknown, copy: unknown, depth: number): boolean {
  if (Object.is(value, copy)) return true
  if (!isObject(value) || !isObject(copy))
    return typeof value === 'function' && typeof copy === 'function'
  if (depth > depthMax || classOf(value) !== classOf(copy)) return false
  if (isBytes(value)) return isBytes(copy) && textFromBytes(value) === textFromBytes(copy)
  const [fields, copied] = [contentOf(value), contentOf(copy)]
  return Reflect.ownKeys({ ...fields }).every((name) =>
    isRestored(Reflect.get(fields, name), Reflect.get(copied, name), depth + 1),
  )
}

function isObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null
}

function classOf(value: object): string {
  return isPlainObject(value) ? 'Object' : value.constructor.name
}

function contentOf(value: object): object {
  if (isMap(value) || isSet(value)) return Array.from<unknown>(value)
  return isDate(value) ? [value.getTime()] : value
}

function tagged(value: unknown, depth: number): unknown {
  if (typeof value === 'string' || typeof value === 'boolean' || value === null) return value
  if (value === undefined) return []
  if (typeof value === 'bigint') return ['bigint', String(value)]
  if (Object.is(value, -0)) return ['number', '-0']
  if (typeof value === 'number') return Number.isFinite(value) ? value : ['number', String(value)]
  if (typeof value !== 'object' || depth > depthMax) throw notPlain
  return taggedObject(value, (item) => tagged(item, depth + 1))
}

function taggedObject(value: object, tag: (item: unknown) => unknown): unknown {
  if (Object.getOwnPropertySymbols(value).length > 0) throw notPlain
  if (isPlainObject(value)) return mapFields(value, tag)
  if (isBytes(value) && classOf(value) === 'Buffer') return ['Buffer', textFromBytes(value)]
  // Any other subclass would lose its methods.
  const name = builtinNameOf(value)
  if (classOf(value) !== name) throw notPlain
  if (Array.isArray(value) && Object.keys(value).length <= value.length)
    return ['array', Array.from(value, tag)]
  if (isBytes(value)) return ['bytes', textFromBytes(value)]
  if (isMap(value) || isSet(value)) return [name, Array.from<unknown, unknown>(value, tag)]
  if (name === 'Date') return [name, String(Number(value))]
  throw notPlain
}

/** The inverse of `fieldOf`. */
export function untagged(json: unknown, serde?: Serde<unknown>): unknown {
  if (typeof json !== 'object' || json === null) return json
  if (!Array.isArray(json)) return mapFields(json, (field) => untagged(field, serde))
  const [tag = '', content = ''] = json as [string?, (string | unknown[])?]
  if (typeof content !== 'string') {
    const items = content.map((item) => untagged(item))
    if (tag === 'Map') return new Map(items as [unknown, unknown][])
    return tag === 'Set' ? new Set(items) : items
  }
  if (tag !== 'serde') return parsers[tag]?.(content)
  if (serde === undefined)
    throw new TypeError('a waiting record needs the serde that the previous topology had for it')
  return serde.deserialize(bytesFromText(content))
}

const parsers: Readonly<Record<string, (text: string) => unknown>> = {
  bigint: BigInt,
  number: Number,
  bytes: bytesFromText,
  Buffer: (text) => runtime.Buffer?.from(bytesFromText(text)),
  Date: (text) => new Date(Number(text)),
}

function mapFields(value: object, map: (field: unknown) => unknown): object {
  const fields: Record<string, unknown> = { ...value }
  for (const name in fields) fields[name] = map(fields[name])
  return fields
}
