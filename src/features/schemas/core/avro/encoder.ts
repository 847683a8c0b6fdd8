/**
 * Builds the function that writes the values of a schema in Avro's binary encoding. It decides what each type can hold.
 * An `EncoderModel` says how values are represented: as JSON (`json-encoder.ts`) or as JavaScript values (the SDK).
 *
 * An encoder returns a mismatch instead of throwing it, because a union tries its branches in turn.
 */
import { isBytes } from '../../../../base/builtin-types.ts'
import { loneSurrogateMessage } from '../../../../base/well-formed.ts'
import { type AvroOutput } from './binary.ts'
import {
  type AvroRecord,
  type AvroType,
  type AvroUnion,
  isScalar,
  type VariableDecimal,
} from './types.ts'

/** The part of a value that does not match its type. */
export interface AvroMismatch {
  /** Field names, map keys and array indexes, from the outermost value. */
  readonly path: readonly (string | number)[]
  readonly value: unknown
  readonly type: AvroType
  /** Replaces the usual description, which compares the value with the type. */
  readonly problem?: string
  /** The value is meant for this type, so a union must not try another branch. */
  readonly isFinal?: boolean
}

/** After a mismatch, the output holds a part of the value. */
export type Encoder = (value: unknown, output: AvroOutput) => AvroMismatch | undefined

export interface EncoderModel {
  readonly logicalTypes: boolean
  /** Converts a value to a `Datum`, and passes it to `encodeDatum`. */
  readonly scalar: (type: AvroType, encodeDatum: Encoder) => Encoder
  readonly record: (type: AvroRecord, encoderOf: (type: AvroType) => Encoder) => Encoder
  /** Selects a branch. Each of the `branches` also writes its index. */
  readonly union: (type: AvroUnion, branches: readonly Encoder[]) => Encoder
  /** The entries of a map, or undefined if the value is not a map. */
  readonly entriesOf: (value: unknown) => readonly (readonly [string, unknown])[] | undefined
  /** Wraps every encoder, to limit its cost. */
  readonly guard?: (encode: Encoder) => Encoder
}

export function mismatchAt(value: unknown, type: AvroType, problem?: string): AvroMismatch {
  return problem === undefined ? { path: [], value, type } : { path: [], value, type, problem }
}

export function inside(step: string | number, mismatch: AvroMismatch): AvroMismatch {
  return { ...mismatch, path: [step, ...mismatch.path] }
}

/** Returns a function that builds the encoder of each type once. A record's encoder is built on first use. */
export function encodersFor(model: EncoderModel): (type: AvroType) => Encoder {
  const encoders = new WeakMap<AvroType, Encoder>()
  const build = (type: AvroType): Encoder => {
    if (isScalar(type, model.logicalTypes)) return model.scalar(type, datumEncoder(type))
    if ('of' in type)
      return type.type === 'array'
        ? arrayEncoder(type, encoderOf(type.of))
        : mapEncoder(type, encoderOf(type.of), model)
    if (type.type === 'union')
      return model.union(
        type,
        type.branches.map((branch, index) => branchEncoder(index, encoderOf(branch))),
      )
    let encode: Encoder | undefined
    return (value, output) =>
      (encode ??= model.record(type as AvroRecord, encoderOf))(value, output)
  }
  const encoderOf = (type: AvroType): Encoder => {
    const known = encoders.get(type)
    if (known !== undefined) return known
    const plain = build(type)
    const encode = model.guard?.(plain) ?? plain
    encoders.set(type, encode)
    return encode
  }
  return encoderOf
}

function branchEncoder(index: number, encode: Encoder): Encoder {
  return (value, output) => {
    output.int(index)
    return encode(value, output)
  }
}

function arrayEncoder(type: AvroType, encodeItem: Encoder): Encoder {
  return (value, output) => {
    if (!Array.isArray(value)) return mismatchAt(value, type)
    if (value.length > 0) output.int(value.length)
    for (let index = 0; index < value.length; index++) {
      const mismatch = encodeItem(value[index], output)
      if (mismatch !== undefined) return inside(index, mismatch)
    }
    output.int(0)
    return undefined
  }
}

function mapEncoder(type: AvroType, encodeItem: Encoder, { entriesOf }: EncoderModel): Encoder {
  return (value, output) => {
    const entries = entriesOf(value)
    if (entries === undefined) return mismatchAt(value, type)
    output.budget?.spend(entries.length >> 4)
    if (entries.length > 0) output.int(entries.length)
    for (const [key, item] of entries) {
      output.budget?.spend(key.length >> 6)
      if (!output.string(key))
        return mismatchAt(value, type, `has a key that ${loneSurrogateMessage}`)
      const mismatch = encodeItem(item, output)
      if (mismatch !== undefined) return inside(key, mismatch)
    }
    output.int(0)
    return undefined
  }
}

function datumEncoder(type: AvroType): Encoder {
  switch (type.type) {
    case 'null':
      return (value) => (value === null ? undefined : mismatchAt(value, type))
    case 'boolean':
      return (value, output) => {
        if (typeof value !== 'boolean') return mismatchAt(value, type)
        output.boolean(value)
        return undefined
      }
    case 'string':
      return (value, output) => {
        if (typeof value !== 'string') return mismatchAt(value, type)
        return output.string(value) ? undefined : mismatchAt(value, type, loneSurrogateMessage)
      }
    case 'bytes':
      return (value, output) => {
        if (!isBytes(value)) return mismatchAt(value, type)
        output.bytes(value)
        return undefined
      }
    case 'fixed':
      return (value, output) => {
        if (!isBytes(value) || value.length !== type.size) return mismatchAt(value, type)
        output.fixed(value)
        return undefined
      }
    case 'enum': {
      const indexes = new Map<unknown, number>(type.symbols.map((symbol, index) => [symbol, index]))
      return (value, output) => {
        const index = indexes.get(value)
        if (index === undefined) return mismatchAt(value, type)
        output.int(index)
        return undefined
      }
    }
    case 'record':
      return (datum, output) => {
        const { scale, value } = datum as VariableDecimal // only `logicalDatum` creates a datum for a record
        output.int(scale)
        output.bytes(value)
        return undefined
      }
    default:
      return numberEncoder(type)
  }
}

function numberEncoder(type: AvroType): Encoder {
  switch (type.type) {
    case 'int':
      return (value, output) => {
        if (typeof value !== 'number' || (value | 0) !== value) return mismatchAt(value, type)
        output.int(value)
        return undefined
      }
    case 'long':
      return (value, output) => {
        if (!isLong(value)) return mismatchAt(value, type)
        output.long(value)
        return undefined
      }
    case 'float':
      return (value, output) => {
        // A float has 32 bits, so 1e39 would be read back as Infinity.
        if (
          typeof value !== 'number' ||
          Number.isFinite(Math.fround(value)) !== Number.isFinite(value)
        )
          return mismatchAt(value, type)
        output.float(value)
        return undefined
      }
    default:
      return (value, output) => {
        if (typeof value !== 'number') return mismatchAt(value, type)
        output.double(value)
        return undefined
      }
  }
}

function isLong(value: unknown): value is number | bigint {
  return typeof value === 'bigint'
    ? BigInt.asIntN(64, value) === value
    : Number.isSafeInteger(value)
}
