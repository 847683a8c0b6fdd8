/**
 * Serializes values as JSON, and rejects those that JSON cannot represent. `JSON.stringify` silently writes a `Set` as
 * `{}` and `NaN` as `null`, so consumers would read a different value. Objects with a `toJSON` method, such as dates,
 * define their own encoding.
 */
import { builtinNameOf, isDate, isError } from '../base/builtin-types.ts'
import { SluiceError } from './errors.ts'

/** JSON omits `#private` fields. They are accepted only if the caller checks that readers miss nothing. */
type PrivateFieldPolicy = 'rejected' | 'validated'

/** Serializes a value as JSON. Throws `SERIALIZATION_FAILED` if JSON cannot represent it. */
export function checkedJsonText(value: unknown, policy?: PrivateFieldPolicy): string {
  return checkedJson(value, policy).text
}

/** Like `checkedJsonText`. `isVerbatim` is false if parsing the text may give another value, as for a `Date`. */
export function checkedJson(value: unknown, policy: PrivateFieldPolicy = 'rejected'): WrittenJson {
  if (value === undefined)
    throw new SluiceError('SERIALIZATION_FAILED', 'undefined is not JSON: use serde.nullable(…)')
  const written = jsonTextOf(value, policy)
  if ('text' in written) return written
  throw new SluiceError('SERIALIZATION_FAILED', written.rejection)
}

interface WrittenJson {
  readonly text: string
  readonly isVerbatim: boolean
}

/** Returns the JSON text, or an error message such as `items[2].tags is a Set, which JSON cannot represent`. */
function jsonTextOf(
  value: unknown,
  policy: PrivateFieldPolicy,
): WrittenJson | { readonly rejection: string } {
  let text: unknown // undefined for a function or for undefined, despite the declared return type
  let cause: unknown
  try {
    text = JSON.stringify(value)
  } catch (thrown) {
    cause = thrown
  }
  if (typeof text === 'string' && isPlain(value)) return { text, isVerbatim: true }
  const invalid = findInvalidValue(value, 0, policy)
  if (invalid !== undefined) {
    const path = invalid.path.replace(/^\./, '')
    const rejection = `${path === '' ? 'the value' : path} is ${invalid.what}, which JSON cannot represent`
    return { rejection }
  }
  if (typeof text === 'string') return { text, isVerbatim: false }
  const why = cause instanceof Error ? cause.message.replace(/\n[^]*/, '') : 'it is undefined'
  return { rejection: `the value cannot be written as JSON: ${why}` }
}

/** Values nested deeper than this are left to `JSON.stringify`, which rejects cycles. */
const depthMax = 100

/** Fast path for the common case: whether a value that `JSON.stringify` accepted needs no detailed check. */
function isPlain(value: unknown): boolean {
  if (typeof value === 'string' || typeof value === 'boolean' || value === null) return true
  if (typeof value === 'number') return Number.isFinite(value)
  if (typeof value !== 'object') return false
  if (Array.isArray(value)) {
    for (const item of value) if (!isPlain(item)) return false
    return true
  }
  if (Object.getPrototypeOf(value) !== Object.prototype) return false
  let hasFields = false
  for (const name in value) {
    const field = (value as Readonly<Record<string, unknown>>)[name]
    if (field !== undefined && !isPlain(field)) return false
    hasFields = true
  }
  return hasFields || !isIterable(value)
}

interface InvalidValue {
  readonly path: string
  readonly what: string
}

function findInvalidValue(
  value: unknown,
  depth: number,
  policy: PrivateFieldPolicy,
): InvalidValue | undefined {
  if (typeof value === 'string' || typeof value === 'boolean' || value === null) return undefined
  if (typeof value === 'number')
    return Number.isFinite(value) ? undefined : { path: '', what: String(value) }
  if (typeof value === 'function') return { path: '', what: 'a function' }
  if (typeof value !== 'object')
    return { path: '', what: typeof value === 'undefined' ? 'undefined' : `a ${typeof value}` }
  if (isDate(value) && Number.isNaN(value.getTime())) return { path: '', what: 'an invalid Date' }
  if (depth > depthMax || ('toJSON' in value && typeof value.toJSON === 'function'))
    return undefined
  if (Array.isArray(value)) return findInvalidItem(value, depth, policy)
  const kind = kindOf(value)
  if (kind !== undefined) return { path: '', what: kind }
  if (policy === 'rejected' && hasPrivateFields(Reflect.getPrototypeOf(value)))
    return { path: '', what: 'an object with #private fields and no toJSON' }
  for (const name in value) {
    if (!Object.hasOwn(value, name)) continue
    const field = (value as Readonly<Record<string, unknown>>)[name]
    if (field === undefined) continue // omitted from the JSON, and read back as undefined
    const invalid = findInvalidValue(field, depth + 1, policy)
    if (invalid !== undefined) return { ...invalid, path: `.${name}${invalid.path}` }
  }
  return undefined
}

function findInvalidItem(
  list: readonly unknown[],
  depth: number,
  policy: PrivateFieldPolicy,
): InvalidValue | undefined {
  for (let index = 0; index < list.length; index++) {
    const invalid = findInvalidValue(list[index], depth + 1, policy)
    if (invalid !== undefined) return { ...invalid, path: `[${index}]${invalid.path}` }
  }
  return undefined
}

const opaqueKinds = [Set, Map, RegExp, WeakMap, WeakSet, Promise]

/** Names the kind of an object whose content is not in its fields. Returns undefined for other objects. */
function kindOf(value: object): string | undefined {
  const name = builtinNameOf(value)
  if (ArrayBuffer.isView(value) || /ArrayBuffer$|^Blob$|^File$/.test(name)) return 'bytes'
  if (isError(value)) return 'an Error'
  // The name finds an object of another realm, and `instanceof` a subclass with its own `Symbol.toStringTag`.
  const kind = opaqueKinds.find((each) => each.name === name || value instanceof each)
  if (kind !== undefined) return `a ${kind.name}`
  // An iterable class that keeps its items in a field is serialized by its fields, like any other class.
  return isIterable(value) && Object.keys(value).length === 0 ? 'a non-array iterable' : undefined
}

const privateFieldsByPrototype = new WeakMap<object, boolean>()

/** Whether `JSON.stringify` would write an object as `{}`, because all of its content is in `#private` fields. */
export function hasOnlyPrivateFields(value: object): boolean {
  return hasPrivateFields(Reflect.getPrototypeOf(value)) && Object.keys(value).length === 0
}

/** No reflection can read `#private` fields, so this searches the source of the class. */
function hasPrivateFields(prototype: object | null): boolean {
  if (prototype === null) return false
  const known = privateFieldsByPrototype.get(prototype)
  if (known !== undefined) return known
  const created: unknown = Object.getOwnPropertyDescriptor(prototype, 'constructor')?.value
  const source = typeof created === 'function' ? Function.prototype.toString.call(created) : ''
  const found =
    /\bthis\.#[\w$]+(?![\w$(])/.test(source) || hasPrivateFields(Reflect.getPrototypeOf(prototype))
  privateFieldsByPrototype.set(prototype, found)
  return found
}

function isIterable(value: object): boolean {
  return Symbol.iterator in value || Symbol.asyncIterator in value
}
