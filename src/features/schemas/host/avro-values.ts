/**
 * Represents Avro values as JavaScript values for the SDK: records and maps are plain objects, and bytes are `Buffer`s.
 * If two branches of a union have the same JavaScript type, its values are wrapped: `{ int: 5 }`.
 *
 * The code for a record is generated, which makes property access several times as fast. A name enters that code only
 * as a JSON string literal.
 */
import { isBytes, isDate } from '../../../base/builtin-types.ts'
import { type AvroOutput } from '../core/avro/binary.ts'
import { type Decoder, type DecoderModel, type FieldStep } from '../core/avro/decoder.ts'
import { type Encoder, type EncoderModel, inside, mismatchAt } from '../core/avro/encoder.ts'
import { defaultBytes } from '../core/avro/json-encoder.ts'
import { logicalDatum, logicalText } from '../core/avro/logical-types.ts'
import { AvroReadError, type DatumDecoder } from '../core/avro/scalar-decoder.ts'
import {
  type AvroField,
  type AvroRecord,
  type AvroType,
  type AvroUnion,
  branchName,
} from '../core/avro/types.ts'
import { isRecordLike } from './mismatch.ts'

export interface AvroValueOptions {
  /** Every long is a `bigint`. */
  readonly isBig: boolean
  /** A timestamp in milliseconds is a `Date`, and every other logical type is a string. */
  readonly logicalTypes: boolean
}

export function valueEncoderModel(options: AvroValueOptions): EncoderModel {
  return {
    logicalTypes: options.logicalTypes,
    scalar: (type, encodeDatum) => scalarEncoder(type, encodeDatum, options),
    record: recordEncoder,
    union: (type, branches) =>
      isWrapped(type, options)
        ? wrappedEncoder(type, branches)
        : bareEncoder(type, branches, options),
    entriesOf: (value) => (isRecordLike(value) ? Object.entries(value) : undefined),
  }
}

export function valueDecoderModel(options: AvroValueOptions): DecoderModel {
  return {
    logicalTypes: options.logicalTypes,
    scalar: (type, decodeDatum) => scalarDecoder(type, decodeDatum, options),
    record: recordDecoder,
    branch: (type, branch, decode) => {
      if (branch.type === 'null' || !isWrapped(type, options)) return decode
      const name = branchName(branch)
      return (input) => ({ [name]: decode(input) })
    },
    mapOf: (entries) => {
      const map: Record<string, unknown> = {}
      for (const [key, item] of entries) {
        if (key === '__proto__') return Object.fromEntries(entries) // an assignment would drop this key
        map[key] = item
      }
      return map
    },
  }
}

/** The JavaScript type of a type's values, as `kindOfValue` names it. */
function kindOfType(
  { type, logical }: AvroType,
  { isBig, logicalTypes }: AvroValueOptions,
): string {
  if (logicalTypes && logical !== undefined)
    return logical.kind === 'timestamp' && logical.scale === 3 ? 'date' : 'string'
  if (type === 'long' && isBig) return 'bigint'
  if (type === 'int' || type === 'long' || type === 'float' || type === 'double') return 'number'
  if (type === 'map' || type === 'record') return 'object'
  return type === 'fixed' ? 'bytes' : type === 'enum' ? 'string' : type
}

function kindOfValue(value: unknown): string {
  if (typeof value !== 'object') return typeof value
  if (value === null) return 'null'
  if (Array.isArray(value)) return 'array'
  return isBytes(value) ? 'bytes' : isDate(value) ? 'date' : 'object'
}

function isWrapped({ branches }: AvroUnion, options: AvroValueOptions): boolean {
  return new Set(branches.map((branch) => kindOfType(branch, options))).size < branches.length
}

function scalarEncoder(type: AvroType, encodeDatum: Encoder, options: AvroValueOptions): Encoder {
  const kind = kindOfType(type, options)
  if (options.logicalTypes && type.logical !== undefined) {
    const isInstant = type.logical.kind === 'timestamp'
    return (value, output) => {
      const isValidDate = isInstant && isDate(value) && !Number.isNaN(value.getTime())
      if (isValidDate && kind === 'date') return encodeDatum(value.getTime(), output)
      const text = isValidDate ? value.toISOString() : value
      const datum = typeof text === 'string' ? logicalDatum(type, text) : undefined
      if (datum === undefined) return mismatchAt(value, type)
      const mismatch = encodeDatum(datum, output)
      return mismatch && { ...mismatch, value }
    }
  }
  if (type.type !== 'long') return encodeDatum
  return (value, output) =>
    (typeof value === 'bigint') === options.isBig
      ? encodeDatum(value, output)
      : mismatchAt(value, type)
}

function scalarDecoder(
  type: AvroType,
  decodeDatum: DatumDecoder,
  options: AvroValueOptions,
): Decoder {
  const { logical } = type
  const kind = kindOfType(type, options)
  if (kind === 'date')
    return (input) => {
      const epochMs = decodeDatum(input) as number | bigint
      const date = new Date(Number(epochMs))
      if (!Number.isNaN(date.getTime())) return date
      throw new AvroReadError(
        `is the timestamp ${epochMs}, which a Date cannot hold: read it without logicalTypes`,
      )
    }
  if (options.logicalTypes && logical !== undefined)
    return (input) => logicalText(logical, decodeDatum(input))
  if (kind === 'bytes') return (input) => Buffer.from(decodeDatum(input) as Uint8Array)
  if (kind === 'bigint') return (input) => BigInt(decodeDatum(input) as number | bigint)
  if (type.type !== 'long') return decodeDatum
  return (input) => {
    const long = decodeDatum(input)
    if (typeof long !== 'bigint') return long
    throw new AvroReadError(
      `is ${long}, which is too large for a JavaScript number (2^53): read it with serde.avro(schema, { longs: 'bigint' })`,
    )
  }
}

function bareEncoder(
  type: AvroUnion,
  branches: readonly Encoder[],
  options: AvroValueOptions,
): Encoder {
  const byKind = new Map(
    type.branches.map((branch, index) => [kindOfType(branch, options), branches[index]]),
  )
  const others = branches.filter((_, index) => type.branches[index]?.type !== 'null')
  const only = others.length === 1 ? others[0] : undefined
  return (value, output) => {
    const encode = byKind.get(kindOfValue(value)) ?? only
    return encode === undefined ? mismatchAt(value, type) : encode(value, output)
  }
}

function wrappedEncoder(type: AvroUnion, branches: readonly Encoder[]): Encoder {
  const byName = new Map(
    type.branches.map((branch, index) => [branchName(branch), branches[index]]),
  )
  const example = byName.keys().find((name) => name !== 'null') ?? ''
  const problem = `must name one branch of its union, as in { ${JSON.stringify(example)}: … }`
  return (value, output) => {
    const entries: readonly (readonly [string, unknown])[] =
      value === null ? [['null', null]] : isRecordLike(value) ? Object.entries(value) : []
    const [entry] = entries
    const encode = entry && entries.length === 1 ? byName.get(entry[0]) : undefined
    if (entry === undefined || encode === undefined) return mismatchAt(value, type, problem)
    const mismatch = encode(entry[1], output)
    return mismatch && inside(entry[0], mismatch)
  }
}

function recordEncoder(type: AvroRecord, encoderOf: (type: AvroType) => Encoder): Encoder {
  // Any other record rejects a `Map` or `Date` because its fields are missing.
  const acceptsAnyObject = type.fields.every((field) => field.default !== undefined)
  const lines = type.fields.map(({ name }, index) => {
    const key = JSON.stringify(name)
    // A missing field named `constructor` must not be taken from `Object.prototype`.
    const isOwn = name in Object.prototype ? `!Object.hasOwn(value, ${key}) ? undefined : ` : ''
    return `item = ${isOwn}value[${key}]
      mismatch = item === undefined ? defaults[${index}](output) : f${index}(item, output)
      if (mismatch !== undefined) return inside(${key}, mismatch)`
  })
  const body = `(value, output) => {
    if (${acceptsAnyObject ? '!isRecordLike(value)' : "typeof value !== 'object' || value === null"})
      return mismatchAt(value, type)
    let item, mismatch
    ${lines.join('\n')}
  }`
  const fields = type.fields.map((field) => encoderOf(field.schema))
  const defaults = type.fields.map(defaultEncoder)
  return generated(body, fields, { type, defaults, inside, isRecordLike, mismatchAt }) as Encoder
}

function defaultEncoder(field: AvroField): (output: AvroOutput) => ReturnType<Encoder> {
  let bytes: Uint8Array | string | undefined
  return (output) => {
    bytes ??= defaultBytes(field, 'default')
    if (typeof bytes === 'string') return mismatchAt(undefined, field.schema, bytes)
    output.fixed(bytes)
    return undefined
  }
}

function recordDecoder({ fields }: AvroRecord, steps: readonly FieldStep[]): Decoder {
  const indexes = new Map(steps.map(({ name }, index) => [name, index]))
  const properties = fields.map(({ name }) => {
    const key = name === '__proto__' ? '["__proto__"]' : JSON.stringify(name)
    return `${key}: v${indexes.get(name) ?? ''}`
  })
  const body = `(input) => {
    ${steps.map((_, index) => `const v${index} = f${index}(input)`).join('\n')}
    return { ${properties.join(', ')} }
  }`
  const decoders = steps.map(({ decode }) => decode)
  return generated(body, decoders, {}) as Decoder
}

/** Evaluates an expression in which `functions` are named `f0`, `f1` and so on, and `scope` supplies the other names. */
function generated(expression: string, functions: readonly unknown[], scope: object): unknown {
  const constants = functions.map((_, index) => `const f${index} = functions[${index}]\n`).join('')
  const source = `'use strict'\n${constants}return ${expression}`
  // oxlint-disable-next-line typescript/no-implied-eval -- the source holds only fixed text, numbers and JSON strings
  const create = new Function('functions', ...Object.keys(scope), source) as (
    ...values: unknown[]
  ) => unknown
  return create(functions, ...(Object.values(scope) as unknown[]))
}
