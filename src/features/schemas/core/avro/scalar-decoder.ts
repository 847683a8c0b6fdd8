/**
 * Reads a scalar of the writer's type as a `Datum` of the reader's type. The result is the value that was written, or
 * the read fails: no promotion rounds, and a logical type whose scale has changed is converted.
 */
import { MalformedBytesError } from '../../../../base/bytes.ts'
import { type AvroInput } from './binary.ts'
import { unscaledAt } from '../../../../base/decimal.ts'
import { integerDatum, isDecimal, logicalDatum, logicalText } from './logical-types.ts'
import { isPromotable, namesResolve } from './resolution.ts'
import { type AvroEnum, type AvroType, type Datum, formatType, type LogicalType } from './types.ts'

export type DatumDecoder = (input: AvroInput) => Datum

/** A part of a record that the reader cannot represent. The message continues a sentence that starts with the path. */
export class AvroReadError extends Error {
  override readonly name = 'AvroReadError'
  readonly path: (string | number)[] = []
}

/** A decoder that fails only if a record uses it, because other branches of a union may be readable. */
export function failing(problem: string): () => never {
  return () => {
    throw new AvroReadError(problem)
  }
}

export function typeMismatch(reader: AvroType, writer: AvroType): () => never {
  return failing(
    `is ${nameOf(writer)} in the writer schema but ${nameOf(reader)} in the reader schema`,
  )
}

export function datumDecoder(reader: AvroType, writer: AvroType): DatumDecoder {
  const isSame = reader.type === writer.type && namesResolve(reader, writer)
  if (!isSame && !isPromotable(reader, writer)) return typeMismatch(reader, writer)
  // The bytes of a decimal are not text, and text is not the bytes of a decimal.
  if (!isSame && (isDecimal(reader) || isDecimal(writer))) return typeMismatch(reader, writer)
  if (reader.type === 'enum' && writer.type === 'enum') return enumDecoder(reader, writer)
  if (reader.type === 'fixed' && writer.type === 'fixed' && reader.size !== writer.size)
    return failing(
      `has size ${writer.size} in the writer schema but ${reader.size} in the reader schema`,
    )
  if (reader.type === 'record' && writer.logical === undefined) return typeMismatch(reader, writer)
  const decode = plainDecoder(reader.type === 'string' || reader.type === 'bytes' ? reader : writer)
  if (writer.type === 'long' && reader.type !== 'long') return (input) => exactReal(input.long())
  const [from, to] = [writer.logical, reader.logical]
  if (from === undefined || to === undefined) return decode
  if (familyOf(from) !== familyOf(to)) return typeMismatch(reader, writer)
  if (from.scale === to.scale && (from.kind === to.kind || !isDecimal(reader))) return decode
  return (input) => rescaled(decode(input), from, reader)
}

export function readChoice<T>(items: readonly T[], input: AvroInput): T {
  const index = input.int()
  const item = items[index]
  if (item === undefined)
    throw new MalformedBytesError(`the enum or union index ${index} is out of range`)
  return item
}

function plainDecoder(type: AvroType): DatumDecoder {
  switch (type.type) {
    case 'boolean':
      return (input) => input.boolean()
    case 'int':
      return (input) => input.int()
    case 'long':
      return (input) => input.long()
    case 'float':
      return (input) => input.float()
    case 'double':
      return (input) => input.double()
    case 'string':
      return (input) => input.string()
    case 'bytes':
      return (input) => input.bytes()
    case 'fixed':
      return (input) => input.fixed(type.size)
    case 'record':
      return (input) => ({ scale: input.int(), value: input.bytes() })
    default:
      return () => null
  }
}

function enumDecoder(reader: AvroEnum, writer: AvroEnum): DatumDecoder {
  if (reader === writer) return (input) => readChoice(writer.symbols, input)
  const known = new Set(reader.symbols)
  return (input) => {
    const symbol = readChoice(writer.symbols, input)
    if (known.has(symbol)) return symbol
    if (reader.default !== undefined) return reader.default
    throw new AvroReadError(`is ${symbol}, which is missing from the reader’s enum`)
  }
}

function exactReal(long: number | bigint): number {
  if (typeof long === 'number' || BigInt(Number(long)) === long) return Number(long)
  throw new AvroReadError(`is the long ${long}, which the reader’s floating-point type would round`)
}

/** Logical types of one family differ only in their scale or notation. */
function familyOf({ kind }: LogicalType): string {
  return kind.replace(/^(local|big)-/, '')
}

function rescaled(datum: Datum, from: LogicalType, reader: AvroType): Datum {
  if (typeof datum === 'number' || typeof datum === 'bigint') {
    const units = unscaledAt(
      { unscaled: BigInt(datum), scale: from.scale },
      reader.logical?.scale ?? 0,
    )
    const bitCount = reader.type === 'int' ? 32 : 64
    if (units !== undefined && BigInt.asIntN(bitCount, units) === units) return integerDatum(units)
  } else {
    const converted = logicalDatum(reader, logicalText(from, datum))
    if (converted !== undefined) return converted
  }
  throw new AvroReadError(
    `is ${logicalText(from, datum)}, which the reader’s ${nameOf(reader)} cannot hold exactly`,
  )
}

function nameOf(type: AvroType): string {
  return type.logical === undefined
    ? formatType(type)
    : `${formatType(type)} (${type.logical.kind})`
}
