/**
 * Describes values that a schema library would silently write as something else. `@bufbuild/protobuf` accepts
 * any object as a map or message, so a `Map` would be written as an empty map and a `Date` as the year 1970.
 */
import { loneSurrogateMessage } from '../../../base/well-formed.ts'

/** A part of a value that does not match its schema. For `items.2.at is a Date`, `path` is `.items.2.at`. */
export interface Mismatch {
  readonly path: string
  readonly problem: string
}

/** True for a plain object or an instance of a user's class. False for a `Map`, `Set`, `Date`, array or typed array. */
export function isRecordLike(value: unknown): value is Readonly<Record<string, unknown>> {
  if (typeof value !== 'object' || value === null) return false
  return (
    Object.getPrototypeOf(value) === Object.prototype ||
    Object.prototype.toString.call(value) === '[object Object]'
  )
}

/** The mismatch for a value where the schema expects `expected`. */
export function mismatchOf(value: unknown, expected: string): Mismatch {
  return {
    path: '',
    problem: `${describe(value)}, but the schema expects ${expected.slice(0, 100)}`,
  }
}

/** The mismatch for a string with a lone surrogate, which UTF-8 cannot encode. Undefined for any other value. */
export function stringMismatch(value: unknown): Mismatch | undefined {
  return typeof value !== 'string' || value.isWellFormed()
    ? undefined
    : { path: '', problem: loneSurrogateMessage }
}

/** Prefixes the path of a child's mismatch with its name in the parent. */
export function prefixPath(
  name: string | number,
  mismatch: Mismatch | undefined,
): Mismatch | undefined {
  return mismatch && { ...mismatch, path: `.${name}${mismatch.path}` }
}

/** Finds the first mismatch among the items of an array, or among the keys and values of an object. */
export function firstMismatch(
  items: object,
  check: (item: unknown) => Mismatch | undefined,
): Mismatch | undefined {
  if (!Array.isArray(items) && !Object.keys(items).every((key) => key.isWellFormed()))
    return { path: '', problem: `has a key that ${loneSurrogateMessage}` }
  const all: readonly unknown[] = Array.isArray(items) ? items : Object.values(items)
  for (let index = 0; index < all.length; index++) {
    const mismatch = check(all[index])
    if (mismatch !== undefined) return prefixPath(Object.keys(items)[index] ?? index, mismatch)
  }
  return undefined
}

export function formatMismatch({ path, problem }: Mismatch): string {
  return `${path === '' ? 'the value' : path.slice(1)} ${problem}`
}

function describe(value: unknown): string {
  if (typeof value === 'object' && value !== null)
    return `is a ${Object.getPrototypeOf(value) === null ? 'Object' : value.constructor.name}`
  const text = String(value).slice(0, 40)
  if (value === undefined) return 'is missing'
  return value === null ? 'is null' : `is ${typeof value} ${text}`
}
