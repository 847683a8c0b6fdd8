/**
 * Encodes JSON as Avro: the input of the CLI and the console, and the defaults in a schema. The input is untrusted and
 * can be encoded inside a broker, so every step is charged to the output's budget.
 */
import {
  formatJson,
  isObject,
  type Json,
  JsonNumber,
  type JsonObject,
} from '../../../../base/json-value.ts'
import { quoted, SchemaError, StepBudget } from '../../../../base/step-budget.ts'
import { AvroOutput } from './binary.ts'
import { parseDecimal, unscaledAt } from '../../../../base/decimal.ts'
import {
  type AvroMismatch,
  type Encoder,
  type EncoderModel,
  encodersFor,
  inside,
  mismatchAt,
} from './encoder.ts'
import { formatLogicalType, integerDatum, isDecimal, logicalDatum } from './logical-types.ts'
import { notFinite } from './parse.ts'
import {
  type AvroField,
  type AvroRecord,
  type AvroType,
  type AvroUnion,
  branchName,
  type Datum,
  formatType,
} from './types.ts'

/**
 * - `logical`: logical types are decimal numbers and ISO 8601 strings.
 * - `underlying`: they are values of their underlying types. A decimal's bytes must not look like a number.
 * - `raw`: like `underlying`, for input that is known to hold a decimal's bytes.
 * - `default`, `raw-default`: the same two for a field's default, in which a union never names its branch.
 */
export type JsonForm = 'logical' | 'underlying' | 'raw' | 'default' | 'raw-default'

const encoders = {
  logical: encodersFor(modelOf('logical')),
  underlying: encodersFor(modelOf('underlying')),
  raw: encodersFor(modelOf('raw')),
  default: encodersFor(modelOf('default')),
  'raw-default': encodersFor(modelOf('raw-default')),
}

export function jsonEncoder(type: AvroType, form: JsonForm): Encoder {
  return encoders[form](type)
}

/** The encoded default of a field, or a sentence about the field that says why it has none. */
export function defaultBytes(
  field: AvroField,
  form: 'default' | 'raw-default',
): Uint8Array | string {
  if (field.default === undefined) return 'is missing'
  const output = new AvroOutput(new StepBudget())
  const mismatch = encoders[form](field.schema)(field.default, output)
  return mismatch === undefined ? output.written() : invalidDefault(field, mismatch)
}

/** Whether the bytes of a decimal, as a string of code points, would be mistaken for the number that they spell. */
export function looksLikeNumber(text: string): boolean {
  return /^\s*[+-]?[\d,]*\.?\d+\s*$/.test(text.length > 100 ? text.slice(0, 100) : text)
}

/** The shortest text that identifies a float or double. */
export function realText(type: AvroType, value: number): string {
  if (Object.is(value, -0)) return '-0'
  if (type.type !== 'float') return String(value)
  const short = Number(value.toPrecision(7)) // the float 0.1 would print as 0.10000000149011612
  return String(Math.fround(short) === value ? short : value)
}

export function jsonMismatchError(
  { path, value, type, problem }: AvroMismatch,
  form: JsonForm,
): SchemaError {
  const where = path.map((step) => (typeof step === 'number' ? `[${step}]` : `.${step}`)).join('')
  const what = problem ?? `is ${formatJson(value as Json)}, but must be ${expectedOf(type, form)}`
  return new SchemaError(`value${where} ${what}`)
}

function expectedOf(type: AvroType, form: JsonForm): string {
  if (type.type === 'enum') return type.symbols.slice(0, 8).join(' or ')
  const plain = type.type === 'fixed' ? `${type.name} (${type.size} bytes)` : formatType(type)
  if (type.logical === undefined) return plain
  const logical = formatLogicalType(type.logical)
  return form === 'logical' ? logical : `${plain}: use --logical-types to write ${logical}`
}

function invalidDefault(field: AvroField, { problem }: AvroMismatch): string {
  const why = problem ?? `is not a valid ${formatType(field.schema)}`
  return `is missing, and its default ${formatJson(field.default)} ${why}`
}

function isDefault(form: JsonForm): boolean {
  return form === 'default' || form === 'raw-default'
}

function modelOf(form: JsonForm): EncoderModel {
  return {
    logicalTypes: form === 'logical',
    scalar: (type, encodeDatum) => scalarEncoder(type, encodeDatum, form),
    record: (type, encoderOf) => recordEncoder(type, encoderOf, form),
    union: (type, branches) => unionEncoder(type, branches, form),
    entriesOf: (value) => (value instanceof Map ? [...(value as Map<string, unknown>)] : undefined),
    guard: (encode) => (value, output) =>
      output.budget === undefined
        ? encode(value, output)
        : output.budget.descendInto(encode, value, output),
  }
}

function scalarEncoder(type: AvroType, encodeDatum: Encoder, form: JsonForm): Encoder {
  const isLogical = form === 'logical' && type.logical !== undefined
  return (value, output) => {
    const text = value instanceof JsonNumber ? value.text : typeof value === 'string' ? value : ''
    output.budget?.spend(text.length >> 6)
    const problem =
      typeof value === 'string' && isDecimal(type) ? numberAsBytes(text, form) : undefined
    if (problem !== undefined) return { ...mismatchAt(value, type, problem), isFinal: true }
    const datum =
      isLogical && (typeof value === 'string' || isDecimal(type))
        ? logicalDatum(type, text)
        : datumOf(type, value)
    if (datum === undefined) return mismatchAt(value, type)
    const start = output.at
    const mismatch = encodeDatum(datum, output)
    if (isLogical) output.budget?.spend((output.at - start) >> 2) // 1e9999 is short but costly
    return mismatch && { ...mismatch, value }
  }
}

/** Explains why a string must not be stored as the bytes of a decimal. The bytes of "40.58" are 2241466340.40. */
function numberAsBytes(text: string, form: JsonForm): string | undefined {
  if (form === 'underlying' && looksLikeNumber(text))
    return `is ${quoted(text)}, whose characters would be stored as a different decimal: use --logical-types to write it as a number`
  // Kafka Connect writes the default 0.48 as "0", so only a decimal point shows that a default is a mistake.
  if (form === 'default' && /^-?\d+\.\d+$/.test(text))
    return 'is a number, but Avro reads the default of a decimal as bytes: correct the schema'
  return undefined
}

function datumOf({ type }: AvroType, value: unknown): Datum | undefined {
  if (type === 'int' || type === 'long')
    return value instanceof JsonNumber ? integerOf(value) : undefined
  if (type === 'float' || type === 'double') {
    if (typeof value === 'string') return notFinite.test(value) ? Number(value) : undefined
    const real = value instanceof JsonNumber ? Number(value.text) : NaN
    return Number.isFinite(real) ? real : undefined
  }
  if (typeof value !== 'string')
    return value === null || typeof value === 'boolean' ? value : undefined
  if (type !== 'bytes' && type !== 'fixed') return value
  return /[^\0-\xff]/.test(value) ? undefined : Uint8Array.from(value, (one) => one.charCodeAt(0))
}

/** Accepts `2.0` and `2e3`, as pandas and others write integers. */
function integerOf(json: JsonNumber): number | bigint | undefined {
  if (json.text.length < 16 && json.isInteger()) return Number(json.text)
  const decimal = parseDecimal(json.text)
  const integer = decimal && Math.abs(decimal.scale) < 100 ? unscaledAt(decimal, 0) : undefined
  return integer === undefined ? undefined : integerDatum(integer)
}

function recordEncoder(
  type: AvroRecord,
  encoderOf: (type: AvroType) => Encoder,
  form: JsonForm,
): Encoder {
  const names = new Set(type.fields.map(({ name }) => name))
  const fields = type.fields.map((field) => ({ field, encode: encoderOf(field.schema) }))
  return (value, output) => {
    const json = value as Json
    if (!isObject(json)) return mismatchAt(value, type)
    output.budget?.spend(json.size >> 4)
    const unknownField = isDefault(form) ? undefined : keyOutside(json, names)
    if (unknownField !== undefined)
      return mismatchAt(
        value,
        type,
        `has ${quoted(unknownField)}, which is not a field of ${type.name}`,
      )
    for (const { field, encode } of fields) {
      const item = json.get(field.name)
      const mismatch =
        item === undefined ? encodeDefault(field, output, form) : encode(item, output)
      if (mismatch !== undefined) return inside(field.name, mismatch)
    }
    return undefined
  }
}

function keyOutside(json: JsonObject, names: ReadonlySet<string>): string | undefined {
  for (const key of json.keys()) if (!names.has(key)) return key
  return undefined
}

function encodeDefault(
  field: AvroField,
  output: AvroOutput,
  form: JsonForm,
): AvroMismatch | undefined {
  if (field.default === undefined) return mismatchAt(undefined, field.schema, 'is missing')
  const mismatch = encoders[isDefault(form) ? form : 'default'](field.schema)(field.default, output)
  return mismatch && mismatchAt(undefined, field.schema, invalidDefault(field, mismatch))
}

/** Selects the branch that the value names, or else the first branch that it matches. */
function unionEncoder(type: AvroUnion, branches: readonly Encoder[], form: JsonForm): Encoder {
  const all = type.branches.flatMap((branch, index) => {
    const encode = branches[index]
    return encode === undefined ? [] : [{ branch, encode }]
  })
  const byName = new Map(all.map(({ branch, encode }) => [branchName(branch), encode]))
  const numeric = all.filter(({ branch }) => isNumeric(branch) || isDecimal(branch))
  const hasOneType = all.filter(({ branch }) => branch.type !== 'null').length === 1
  return (value, output) => {
    const json = value as Json
    const start = output.at
    const [entry] = !isDefault(form) && isObject(json) && json.size === 1 ? json : []
    const named = entry && byName.get(entry[0])
    let best = named?.(entry?.[1], output)
    if (named !== undefined && (best === undefined || best.isFinal === true)) return best
    const isChoice = json instanceof JsonNumber && numeric.length > 1 && !isDefault(form)
    const candidates = isChoice
      ? numeric.toSorted((one, other) => lossOf(one.branch, json) - lossOf(other.branch, json))
      : all
    for (const { branch, encode } of candidates) {
      output.at = start
      const mismatch = encode(value, output)
      if (mismatch === undefined || mismatch.isFinal === true) return mismatch
      const isTelling = hasOneType || mismatch.problem !== undefined || mismatch.path.length > 0
      if (branch.type !== 'null' && isTelling) best ??= mismatch
    }
    return best ?? mismatchAt(value, type)
  }
}

function isNumeric({ type }: AvroType): boolean {
  return type === 'int' || type === 'long' || type === 'float' || type === 'double'
}

/** Ranks the branches for a number: 0 keeps it as it is written, 1 turns `2.0` into `2`, and 2 and 3 round it. */
function lossOf(branch: AvroType, json: JsonNumber): number {
  if (branch.type === 'int' || branch.type === 'long') return json.isInteger() ? 0 : 1
  if (branch.type !== 'float' && branch.type !== 'double') return 0
  const real = branch.type === 'float' ? Math.fround(Number(json.text)) : Number(json.text)
  const [given, stored] = [parseDecimal(json.text), parseDecimal(realText(branch, real))]
  const isComparable = given !== undefined && stored !== undefined && Math.abs(given.scale) < 400
  if (isComparable && unscaledAt(stored, given.scale) === given.unscaled) return 0
  return branch.type === 'double' ? 2 : 3
}
