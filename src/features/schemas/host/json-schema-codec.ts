/**
 * The codecs for a JSON Schema that the application passes itself, and for one that its validator exports. Both write
 * only JSON that conforms to the schema.
 */
import { textOf } from '../../../base/bytes.ts'
import { type Serde } from '../../../base/serde.ts'
import { isList, isObject, type Json, JsonNumber, parseJson } from '../../../base/json-value.ts'
import { parseJsonSchema } from '../core/json/parse.ts'
import { type SchemaCodec, type SchemaFile } from '../core/schema-codec.ts'
import { jsonCodec, jsonValidator } from './json-codec.ts'
import { formatMismatch, type Mismatch, prefixPath } from './mismatch.ts'

/** How the SDK reads and writes JSON without a schema. Both functions throw for what JSON cannot represent. */
interface PlainJson<T> {
  readonly deserialize: Serde<T>['deserialize']
  readonly checkedJson: (value: T) => { readonly text: string; readonly isVerbatim: boolean }
}

/** Throws if the schema is invalid. */
export function jsonSchemaCodec<T>(
  text: string,
  options: {
    readonly imports?: Readonly<Record<string, object>>
    readonly largeIntegers?: 'reject' | 'round'
  },
  { deserialize, checkedJson }: PlainJson<T>,
): SchemaCodec<T> {
  const imports = Object.entries(options.imports ?? {}).map(([name, one]) => ({
    name,
    text: JSON.stringify(one),
  }))
  const check = jsonValidator(text, { imports })
  const hasDefaults = [{ text }, ...imports].some((one) => one.text.includes('"default"'))
  const fill = hasDefaults ? jsonValidator(text, { imports, fillsDefaults: true }) : undefined
  const checked = (value: T): T => {
    const violation = check(value)
    if (violation === undefined) return value
    throw new Error(violation)
  }
  const read = (bytes: Uint8Array): T => {
    const value = deserialize(bytes)
    if (options.largeIntegers !== 'round' && hasLargeNumber(value)) rejectRounded(bytes)
    if (fill === undefined) return checked(value)
    // Many schemas have a default that they do not allow. That must not make a valid record unreadable.
    return isValid(value, fill) ? value : checked(deserialize(bytes))
  }
  // A property whose value is undefined counts for this keyword, but is not written.
  const countsProperties = [{ text }, ...imports].some((one) =>
    one.text.includes('"minProperties"'),
  )
  const write = (value: T): string => {
    const json = checkedJson(checked(value))
    // A `Date` is an object to the schema, but a string in the record.
    if (!json.isVerbatim || countsProperties) requireConforming(json.text, check)
    return json.text
  }
  return jsonCodec(fileOf(text, imports), { write, read })
}

/**
 * The codec for a validator that has exported the schema `text`. An export can be stricter than its validator, as when
 * it drops the flags of a regular expression. Reads use only the validator.
 */
export function validatorCodec<T>(
  text: string,
  { write, read }: Parameters<typeof jsonCodec<T>>[1],
): SchemaCodec<T> {
  let check: ReturnType<typeof jsonValidator> | undefined
  const writeConforming = (value: T): string => {
    const json = write(value)
    requireConforming(json, (check ??= jsonValidator(text, {})))
    return json
  }
  return jsonCodec({ text, imports: [] }, { write: writeConforming, read })
}

function requireConforming(json: string, check: (value: unknown) => string | undefined): void {
  const violation = check(JSON.parse(json))
  if (violation !== undefined)
    throw new Error(`its JSON does not match the registered schema: ${violation}`)
}

function isValid(value: unknown, check: (value: unknown) => string | undefined): boolean {
  try {
    return check(value) === undefined
  } catch (cause) {
    if (cause instanceof RangeError) return false // the defaults of a recursive schema never end
    throw cause
  }
}

/** The schema with the imports that it uses, each with those that it uses in turn. */
function fileOf(
  text: string,
  imports: readonly { readonly name: string; readonly text: string }[],
): SchemaFile {
  const { importNames } = parseJsonSchema({ text, imports }, { isNew: false })
  const known = new Map<string, SchemaFile['imports']>()
  const importsOf = (from: string, path: readonly string[]): SchemaFile['imports'] => {
    const names = importNames.get(from) ?? new Set()
    if ([from, ...path].some((name) => names.has(name)))
      throw new Error(`${from} has a circular reference to another schema: merge the two schemas`)
    return known.getOrInsertComputed(from, () =>
      imports
        .filter(({ name }) => names.has(name))
        .map((one) => ({ ...one, imports: importsOf(one.name, [...path, from]) })),
    )
  }
  return { text, imports: importsOf('', []) }
}

function hasLargeNumber(value: unknown): boolean {
  if (typeof value === 'number') return Math.abs(value) > Number.MAX_SAFE_INTEGER
  if (typeof value !== 'object' || value === null) return false
  if (Array.isArray(value)) return value.some(hasLargeNumber)
  for (const key in value) if (hasLargeNumber((value as Record<string, unknown>)[key])) return true
  return false
}

function rejectRounded(bytes: Uint8Array): void {
  const mismatch = roundedIn(parseJson(textOf(bytes)))
  if (mismatch !== undefined) throw new Error(formatMismatch(mismatch))
}

/** A number survives if it has the same value as a double, or if it is how JavaScript prints that double. */
function roundedIn(json: Json): Mismatch | undefined {
  if (json instanceof JsonNumber) {
    const number = Number(json.text)
    const isKept =
      Number.isFinite(number) &&
      (!json.isInteger() || String(number) === json.text || BigInt(number) === BigInt(json.text))
    const problem = `is ${json.text.slice(0, 40)}, which a number cannot hold exactly: to round it, set largeIntegers: 'round'`
    return isKept ? undefined : { path: '', problem }
  }
  for (const [key, item] of isList(json) || isObject(json) ? json.entries() : []) {
    const mismatch = prefixPath(key, roundedIn(item))
    if (mismatch !== undefined) return mismatch
  }
  return undefined
}
