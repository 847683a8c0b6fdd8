/**
 * JSON Schema compatibility rules for the keywords that constrain a value without containing subschemas, such as
 * `minimum` and `maxLength`. A reader may only relax them.
 */
import { type Incompatibility } from '../format.ts'
import { JsonNumber, type JsonObject, formatJson } from '../../../../base/json-value.ts'
import { incompatible } from '../pair-walk.ts'

type Pair = Readonly<Record<'reader' | 'writer', JsonObject>>

/** Compares a pair of `min…` and `max…` keywords. For `minLength` and `maxLength`, `suffix` is `Length`. */
export function counts({ reader, writer }: Pair, suffix: string): readonly Incompatibility[] {
  const [min, max] = [`min${suffix}`, `max${suffix}`]
  const isHigher = (numberAt(reader, min) ?? 0) > (numberAt(writer, min) ?? 0)
  const isLower = (numberAt(reader, max) ?? Infinity) < (numberAt(writer, max) ?? Infinity)
  const keys = [...(isHigher ? [min] : []), ...(isLower ? [max] : [])]
  return keys.flatMap((key) => stricter({ reader, writer }, key))
}

export function strings(pair: Pair): readonly Incompatibility[] {
  const pattern = pair.reader.get('pattern')
  const isSame = pattern === undefined || pattern === pair.writer.get('pattern')
  return [...counts(pair, 'Length'), ...(isSame ? [] : stricter(pair, 'pattern'))]
}

export function numbers(pair: Pair): readonly Incompatibility[] {
  const { reader, writer } = pair
  const bounds = [1, -1].flatMap((sign) => {
    const [read, written] = [boundOf(reader, sign), boundOf(writer, sign)]
    const isWider = read.value > written.value
    const isSame = read.value === written.value && (written.isOpen || !read.isOpen)
    return isWider || isSame ? [] : stricter(pair, read.key)
  })
  const step = numberAt(reader, 'multipleOf')
  const ratio = (numberAt(writer, 'multipleOf') ?? NaN) / (step ?? 1)
  const isDivisor =
    step === undefined || (ratio > 0.5 && Math.abs(ratio - Math.round(ratio)) < 1e-9)
  return [...bounds, ...(isDivisor ? [] : stricter(pair, 'multipleOf'))]
}

/**
 * Returns the upper bound for `sign` 1, or the negated lower bound for -1. Draft 4 writes `exclusiveMaximum: true`
 * beside `maximum`.
 */
function boundOf(
  schema: JsonObject,
  sign: number,
): { key: string; value: number; isOpen: boolean } {
  const [closed, open] =
    sign > 0 ? ['maximum', 'exclusiveMaximum'] : ['minimum', 'exclusiveMinimum']
  const valueAt = (key: string): number => sign * (numberAt(schema, key) ?? sign * Infinity)
  if (valueAt(open) <= valueAt(closed) && Number.isFinite(valueAt(open)))
    return { key: open, value: valueAt(open), isOpen: true }
  const isOpen = schema.get(open) === true
  return { key: isOpen ? open : closed, value: valueAt(closed), isOpen }
}

/** The incompatibility for a keyword that is stricter in the reader's schema. */
export function stricter({ reader, writer }: Pair, key: string): readonly Incompatibility[] {
  const written = writer.has(key) ? formatJson(writer.get(key)) : 'none'
  return incompatible(
    `has ${key} ${formatJson(reader.get(key))} in the reader schema but ${written} in the writer schema`,
  )
}

function numberAt(schema: JsonObject, key: string): number | undefined {
  const value = schema.get(key)
  return value instanceof JsonNumber ? Number(value.text) : undefined
}
