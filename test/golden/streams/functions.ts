/** The user functions that golden cases refer to by name: mappers, flat-mappers, predicates and combiners. */
import { type Windowed } from '../../../src/base/serde.ts'

/** A key or value in a case: a string, an integer or a windowed key. `undefined` represents null. */
export type Item = string | number | Windowed<Item> | undefined

type Mapper = (value: Item, key: Item) => Item

const ofValue =
  (fn: (value: string | number) => Item): Mapper =>
  (value) =>
    typeof value === 'string' || typeof value === 'number' ? fn(value) : undefined

const field = (index: number): Mapper => ofValue((value) => String(value).split(',')[index])

const window = (key: Item): Windowed<Item> => key as Windowed<Item> // cases use this only on windowed keys

export const mappers: Readonly<Record<string, Mapper>> = {
  key: (_, key) => key,
  withKey: (value, key) => `${textOf(key)}:${textOf(value)}`,
  plainKey: (_, key) => window(key).key,
  windowStart: (_, key) => window(key).startMs,
  value: (value) => value,
  upper: ofValue((value) => String(value).toUpperCase()),
  length: ofValue((value) => String(value).length),
  firstChar: ofValue((value) => (value === '' ? undefined : String(value).slice(0, 1))),
  emptyToNull: ofValue((value) => (value === '' ? undefined : value)),
  toText: ofValue(String),
  timesTen: ofValue((value) => Number(value) * 10),
  field0: field(0),
  field1: field(1),
}

export const flatMappers: Readonly<Record<string, (value: Item) => Item[]>> = {
  splitWords: (value) =>
    value === undefined
      ? []
      : textOf(value)
          .split(' ')
          .filter((word) => word !== ''),
  twice: (value) => (value === undefined ? [] : [value, value]),
}

export const predicates: Readonly<Record<string, (value: Item) => boolean>> = {
  notNull: (value) => value !== undefined,
  isLong: (value) => /^-?[0-9]+$/.test(textOf(value)),
  isEven: (value) => value !== undefined && Number(value) % 2 === 0,
  atLeast10: (value) => value !== undefined && Number(value) >= 10,
  isShort: (value) => value !== undefined && textOf(value).length <= 3,
}

const ofIntegers =
  (fn: (one: number, other: number) => Item) =>
  (one: Item, other: Item): Item =>
    fn(Number(one ?? 0), Number(other ?? 0))

export const combiners: Readonly<Record<string, (one: Item, other: Item) => Item>> = {
  concat: (one, other) => `${textOf(one)}+${textOf(other)}`,
  minus: (one, other) => `${textOf(one)}-${textOf(other)}`,
  concatFields: (one, other) => `${textOf(one)},${textOf(other)}`,
  sum: ofIntegers((one, other) => one + other),
  subtract: ofIntegers((one, other) => one - other),
  max: ofIntegers(Math.max),
  sumOrNull: ofIntegers((one, other) => (one + other === 0 ? undefined : one + other)),
  countUp: (one) => Number(one ?? 0) + 1,
  addLength: (one, other) => Number(one ?? 0) + (other === undefined ? 0 : textOf(other).length),
  addField0: (one, other) => Number(one ?? 0) + Number(mappers['field0']?.(other, undefined) ?? 0),
  first: (one) => one,
  last: (_, other) => other,
}

export function textOf(item: Item): string {
  if (item === undefined) return 'null'
  return typeof item === 'object' ? JSON.stringify(item) : String(item)
}

/** Looks up a function by name. Throws if the case names an unknown one. */
export function functionNamed<F>(group: Readonly<Record<string, F>>, name: unknown): F {
  const fn = group[String(name)]
  if (fn === undefined)
    throw new Error(`the case names a function ${String(name)}, which is unknown`)
  return fn
}
