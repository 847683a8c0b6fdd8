/**
 * Describes values that a schema library would silently write as something else. `avsc` and `@bufbuild/protobuf` accept
 * any object as a map or record, so a `Map` would be written as an empty map and a `Date` as the year 1970.
 */
import { loneSurrogateMessage, isWellFormed } from '../../base/whole-text.ts'

/** A part of a value that does not match its schema. For `items.2.at is a Date`, `path` is `.items.2.at`. */
export interface Misfit {
  readonly path: string
  readonly what: string
}

/** True for a plain object or an instance of a user's class. False for a `Map`, `Set`, `Date`, array or typed array. */
export function holdsFields(value: unknown): value is Readonly<Record<string, unknown>> {
  if (typeof value !== 'object' || value === null) return false
  return (
    Object.getPrototypeOf(value) === Object.prototype ||
    Object.prototype.toString.call(value) === '[object Object]'
  )
}

/** The mismatch for a value where the schema expects `expected`. */
export function misfitOf(value: unknown, wanted: string): Misfit {
  return { path: '', what: `${describe(value)}, but the schema expects ${wanted.slice(0, 100)}` }
}

/** The mismatch for a string with a lone surrogate, which UTF-8 cannot encode. Undefined for any other value. */
export function textMisfit(value: unknown): Misfit | undefined {
  return typeof value !== 'string' || isWellFormed(value)
    ? undefined
    : { path: '', what: loneSurrogateMessage }
}

/** Prefixes the path of a child's mismatch with its name in the parent. */
export function below(name: string | number, misfit: Misfit | undefined): Misfit | undefined {
  return misfit && { ...misfit, path: `.${name}${misfit.path}` }
}

/** Finds the first mismatch among the items of an array, or among the keys and values of an object. */
export function misfitAmong(
  items: object,
  look: (item: unknown) => Misfit | undefined,
): Misfit | undefined {
  if (!Array.isArray(items) && !Object.keys(items).every(isWellFormed))
    return { path: '', what: `has a key that ${loneSurrogateMessage}` }
  const all: readonly unknown[] = Array.isArray(items) ? items : Object.values(items)
  for (let index = 0; index < all.length; index++) {
    const misfit = look(all[index])
    if (misfit !== undefined) return below(Object.keys(items)[index] ?? index, misfit)
  }
  return undefined
}

export function sentenceOf({ path, what }: Misfit): string {
  return `${path === '' ? 'the value' : path.slice(1)} ${what}`
}

function describe(value: unknown): string {
  if (typeof value === 'object' && value !== null)
    return `is a ${Object.getPrototypeOf(value) === null ? 'Object' : value.constructor.name}`
  const text = String(value).slice(0, 40)
  if (value === undefined) return 'is missing'
  return value === null ? 'is null' : `is ${typeof value} ${text}`
}
