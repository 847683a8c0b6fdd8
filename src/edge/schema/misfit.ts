/**
 * Words for a value that its schema's library would write as something else. `avsc` and `@bufbuild/protobuf` take any object
 * for a map or a record, so a `Map` would be written as an empty one and a `Date` as the year 1970.
 */
import { halfCharacter, isWholeText } from '../../base/whole-text.ts'

/** A part of a value that does not fit. For `items.2.at is a Date`, `path` is `.items.2.at`. */
export interface Misfit {
  readonly path: string
  readonly what: string
}

/** True for a plain object and for one of a user's class; false for a `Map`, a `Set`, a `Date`, a list or bytes. */
export function holdsFields(value: unknown): value is Readonly<Record<string, unknown>> {
  if (typeof value !== 'object' || value === null) return false
  return (
    Object.getPrototypeOf(value) === Object.prototype ||
    Object.prototype.toString.call(value) === '[object Object]'
  )
}

/** The misfit of a value that stands where its schema says `wanted`. */
export function misfitOf(value: unknown, wanted: string): Misfit {
  return { path: '', what: `${describe(value)}, and its schema says ${wanted.slice(0, 100)}` }
}

/** The misfit of a text that UTF-8 cannot hold; undefined for any other value. */
export function textMisfit(value: unknown): Misfit | undefined {
  return typeof value !== 'string' || isWholeText(value)
    ? undefined
    : { path: '', what: halfCharacter }
}

/** The misfit of a part, as seen from the value that holds the part under `name`. */
export function below(name: string | number, misfit: Misfit | undefined): Misfit | undefined {
  return misfit && { ...misfit, path: `.${name}${misfit.path}` }
}

/** The first misfit among the items of a list, or the keys and values of an object. */
export function misfitAmong(
  items: object,
  look: (item: unknown) => Misfit | undefined,
): Misfit | undefined {
  if (!Array.isArray(items) && !Object.keys(items).every(isWholeText))
    return { path: '', what: `has a key that ${halfCharacter}` }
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
