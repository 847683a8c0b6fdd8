/**
 * Applies a Standard Schema validator (https://standardschema.dev) to the JSON that a serde writes and reads.
 *
 * Invariant: a record holds the validator's output, and validating that record gives the same output again. A field
 * that the validator strips is therefore never stored, and a value that readers would reject or change is never written.
 * `writes: 'input'` gives that up for the bytes of releases up to 0.3.3, because the bytes of a key are a stored format.
 */
import { builtinNameOf, isPlainObject, isPromise } from '../base/builtin-types.ts'
import { SluiceError } from './errors.ts'
import { checkedJsonText, hasOnlyPrivateFields } from './json-text.ts'

/** The subset of Standard Schema (v1) that the SDK uses. Asynchronous validators are rejected. */
export interface StandardSchema<T> {
  /** The properties that the Standard Schema specification defines. */
  readonly '~standard': {
    /** Validates a value synchronously. Returns `{ value }` on success or `{ issues }` on failure. */
    readonly validate: (value: unknown) => unknown
    /** Used only to infer the value type. Never read at runtime. */
    readonly types?: { readonly input: unknown; readonly output: T } | undefined
  }
}

const inputOption = "serde.json(validator, { writes: 'input' })"

type FailureCode = 'SERIALIZATION_FAILED' | 'DESERIALIZATION_FAILED'
type Path = readonly PropertyKey[]
type Fields = Readonly<Record<PropertyKey, unknown>>

interface Issue {
  readonly message?: unknown
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[]
}

interface Validation {
  readonly value?: unknown
  readonly issues?: readonly (Issue | undefined)[] | undefined
}

/** Returns the validator's output for a value that was read. Throws `DESERIALIZATION_FAILED`. */
export function validatedValue<T>(schema: StandardSchema<T>, value: unknown): T {
  const { value: output, issues } = validate(schema, value, 'DESERIALIZATION_FAILED')
  if (issues === undefined) return output as T // decoder: guaranteed by Standard Schema v1
  throw rejection('DESERIALIZATION_FAILED', 'the validator rejected the value', issues)
}

/** Which side of its validator a serde stores. */
export type WrittenForm = 'input' | 'output'

/** Returns a function that gives the JSON to store for a value. It throws `SERIALIZATION_FAILED`, and names the field. */
export function validatedJsonWriter(
  schema: StandardSchema<unknown>,
  writes: WrittenForm | undefined,
): (value: unknown) => string {
  // The validator decides which fields matter, and `outputText` rejects a value that loses one of them.
  if (writes !== 'input')
    return (value) => outputText(schema, value, checkedJsonText(value, 'validated'))
  return (value) => inputText(schema, value, checkedJsonText(value))
}

/** Readers validate the JSON, so a value whose JSON is invalid is rejected in this form too. */
function inputText(schema: StandardSchema<unknown>, value: unknown, given: string): string {
  outputOfJson(schema, value, JSON.parse(given))
  return given
}

function outputOfJson(schema: StandardSchema<unknown>, value: unknown, json: unknown): unknown {
  const code = 'SERIALIZATION_FAILED'
  const { value: output, issues } = validate(schema, json, code)
  if (issues !== undefined) {
    const isValidAsGiven = validate(schema, value, code).issues === undefined
    const what = isValidAsGiven
      ? 'the JSON of the value, which is all that readers get'
      : 'the value'
    throw rejection(code, `the validator rejected ${what}`, issues)
  }
  return output
}

function outputText(schema: StandardSchema<unknown>, value: unknown, given: string): string {
  const code = 'SERIALIZATION_FAILED'
  // Readers see only the JSON, so that is what counts. It also lacks whatever a `toJSON` method hides.
  const json: unknown = JSON.parse(given)
  const output = outputOfJson(schema, value, json)
  let asGiven: Validation | undefined
  const direct = (): unknown => (asGiven ??= validate(schema, value, code)).value
  const lost = lostInstance({ sent: value, json, read: output, direct })
  if (lost !== undefined)
    throw unstable(
      lost,
      'JSON keeps no types, getters or #private fields. Convert it to plain data, or let the validator restore it',
    )
  const text = checkedJsonText(inOrderOf(json, output))
  if (text === given) return text
  const again = validate(schema, JSON.parse(text), code)
  const advice =
    'a validator runs on writes and on reads, so it must accept its own output without changing it'
  if (again.issues !== undefined)
    throw rejection(
      code,
      `without ${inputOption}, ${advice}, but it rejected that output`,
      again.issues,
    )
  const changed = firstDifference(output, again.value)
  if (changed !== undefined) throw unstable(changed, advice)
  return text
}

function validate(schema: StandardSchema<unknown>, value: unknown, code: FailureCode): Validation {
  const result = schema['~standard'].validate(value)
  if (isObject(result) && !('then' in result)) {
    const { issues } = result
    return Array.isArray(issues) ? { issues } : { value: result['value'] }
  }
  // Zod also returns a promise, a rejected one, if a transform throws. Nothing else would handle it.
  if (isPromise(result)) result.catch(() => undefined)
  const message =
    'the validator returned a promise: only synchronous validators are supported, and their transforms must not throw'
  throw new SluiceError(code, message)
}

function rejection(
  code: FailureCode,
  what: string,
  issues: NonNullable<Validation['issues']>,
): SluiceError {
  const [first] = issues
  const path = first?.path?.map((step) => (typeof step === 'object' ? step.key : step)) ?? []
  const where = path.length === 0 ? '' : `${formatPath(path)}: `
  const text = typeof first?.message === 'string' ? first.message : ''
  return new SluiceError(code, `${what}: ${where}${text}`, { cause: issues })
}

function unstable(path: Path, why: string): SluiceError {
  const where = path.length === 0 ? 'the value' : formatPath(path)
  return new SluiceError(
    'SERIALIZATION_FAILED',
    `${where} would be read back as another value: ${why}. If that is intended, use ${inputOption}`,
  )
}

/** For example `lines[0].sku`. */
function formatPath(path: Path): string {
  const steps = path.map((step) => (typeof step === 'number' ? `[${step}]` : `.${String(step)}`))
  return steps.join('').replace(/^\./, '')
}

/** One position in a value: as the application passed it, as JSON, and as readers get it. */
interface Forms {
  readonly sent: unknown
  readonly json: unknown
  readonly read: unknown
  /** The validator's output for `sent` itself. Undefined if it accepts only the JSON. */
  readonly direct: () => unknown
}

/**
 * Finds an instance, such as a `Date`, that readers would get as something else. An instance of the application's own
 * class counts as data, except where a validator that copies objects passes it through unchecked, as `z.unknown()` does.
 */
function lostInstance({ sent, json, read, direct }: Forms, isInCopy = false): Path | undefined {
  if (!isObject(sent) || read === undefined) return undefined
  const hasOwnJson = typeof sent['toJSON'] === 'function'
  if (isInstance(sent)) {
    if (!isObject(read) || (hasOwnJson && builtinNameOf(sent) !== builtinNameOf(read))) return []
    if ((isInCopy && read === json) || (!hasOwnJson && hasOnlyPrivateFields(sent))) return []
    if (isInstance(read) && hasOwnJson && JSON.stringify(sent) !== JSON.stringify(read)) return []
  }
  if (hasOwnJson || !isObject(read)) return undefined
  const getter = isInstance(sent) ? lostGetter(sent, read, direct()) : undefined
  if (getter !== undefined) return [getter]
  for (const key of keysOf(sent)) {
    if (!isObject(sent[key]) || !Object.hasOwn(read, key)) continue
    const inner = {
      sent: sent[key],
      json: fieldOf(json, key),
      read: read[key],
      direct: () => fieldOf(direct(), key),
    }
    const path = lostInstance(inner, read !== json)
    if (path !== undefined) return [key, ...path]
  }
  return undefined
}

/** Finds a field that the validator takes from an instance but that JSON omits, such as a getter of its class. */
function lostGetter(sent: Fields, read: Fields, direct: unknown): string | undefined {
  const written = new Set(Object.keys(sent))
  return [...Object.keys(read), ...Object.keys(direct ?? {})].find(
    (name) =>
      !written.has(name) &&
      sent[name] !== undefined &&
      firstDifference(read[name], sent[name]) !== undefined,
  )
}

/**
 * Puts the fields of `output` into the order in which the application wrote them. A validator may reorder them, which
 * would move a key to another partition, and hide its rows in a state store.
 */
function inOrderOf(given: unknown, output: unknown): unknown {
  if (!isObject(given) || !isObject(output) || isInstance(output)) return output
  if (Array.isArray(output)) return output.map((item, index) => inOrderOf(given[index], item))
  const names = new Set([
    ...Object.keys(given).filter((name) => Object.hasOwn(output, name)),
    ...Object.keys(output),
  ])
  return Object.fromEntries(
    Array.from(names, (name) => [name, inOrderOf(given[name], output[name])]),
  )
}

/** Compares two outputs of a validator. The first is known to be representable as JSON. */
function firstDifference(one: unknown, other: unknown): Path | undefined {
  if (!isObject(one) || !isObject(other)) return one === other ? undefined : []
  if (builtinNameOf(one) !== builtinNameOf(other) || isInstance(one) !== isInstance(other))
    return []
  if (typeof one['toJSON'] === 'function')
    return JSON.stringify(one) === JSON.stringify(other) ? undefined : []
  for (const key of new Set([...keysOf(one), ...keysOf(other)])) {
    const path = firstDifference(one[key], other[key])
    if (path !== undefined) return [key, ...path]
  }
  return undefined
}

function keysOf(value: Fields): Iterable<PropertyKey> {
  return Array.isArray(value) ? value.keys() : Object.keys(value)
}

function fieldOf(value: unknown, key: PropertyKey): unknown {
  return isObject(value) ? value[key] : undefined
}

function isObject(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null
}

function isInstance(value: unknown): boolean {
  return isObject(value) && !Array.isArray(value) && !isPlainObject(value)
}
