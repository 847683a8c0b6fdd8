/** The scalar types of each schema format, with boundary values: how each is written, and what its column must show. */
import { BinaryWriter } from '@bufbuild/protobuf/wire'
import { utf8 } from '../../../src/base/bytes.ts'
import { type SchemaType } from '../../../src/features/schemas/core/api/schemas.ts'
import { AvroOutput } from '../../../src/features/schemas/core/avro/binary.ts'
import { shownNumber } from './encoded-table.ts'

export interface Sample {
  readonly bytes: Uint8Array
  readonly shown: unknown
}

export interface Scalar {
  /** `NAME` stands for a unique name. */
  readonly schema: string
  readonly samples: readonly Sample[]
  /** The scalar that a later version can use for the same column. */
  readonly wider?: string
  readonly wireType?: number
}

const ints = [0, 1, -1, 300, 2 ** 31 - 1, -(2 ** 31)]
const longs = [0n, -1n, 2n ** 31n, 2n ** 53n + 1n, 2n ** 63n - 1n, -(2n ** 63n)]
const unsignedInts = [0, 7, 2 ** 31, 2 ** 32 - 1]
const unsignedLongs = [0n, 5n, 2n ** 63n, 2n ** 64n - 1n]
const floats = [0, -0, 1.5, Math.fround(0.1), NaN, Infinity, -Infinity, 2 ** -149]
const doubles = [0, -0, 0.1, -2.5, 1e308, 5e-324, NaN, -Infinity]
const strings = ['', 'a', 'a\0b', '\uFEFFé', '\uFFFF', '😀', 'ü'.repeat(20), '\u{10FFFF}'.repeat(5)]
const blobs = ['', '00', 'c328', 'ff'.repeat(20), '7f'.repeat(17)].map((hex) =>
  Buffer.from(hex, 'hex'),
)

function show(value: unknown): unknown {
  if (typeof value === 'number' || typeof value === 'bigint') return shownNumber(value)
  return Buffer.isBuffer(value) ? value.toString('hex') : value
}

/** Returns a function that writes one value with a method of `AvroOutput`. */
export function writing(
  method: 'boolean' | 'long' | 'float' | 'double' | 'bytes' | 'fixed' | 'string',
): (output: AvroOutput, value: unknown) => unknown {
  return (output, value) => Reflect.apply(Reflect.get(output, method), output, [value]) as unknown
}

export const avroLong = (value: number | bigint): Uint8Array =>
  avroBytes((output) => writing('long')(output, value))

export function avroBytes(write: (output: AvroOutput) => unknown): Uint8Array {
  const output = new AvroOutput()
  write(output)
  return output.written()
}

function avro<T>(
  schema: unknown,
  values: readonly T[],
  write: (output: AvroOutput, value: T) => unknown,
  options: { readonly wider?: string; readonly shown?: (value: T) => unknown } = {},
): Scalar {
  const { shown = (value) => value, ...rest } = options
  const samples = values.map((value) => ({
    bytes: avroBytes((output) => write(output, value)),
    shown: show(shown(value)),
  }))
  return { schema: JSON.stringify(schema), samples, ...rest }
}

const writeLong = writing('long')
const logical = (type: string, logicalType: string): unknown => ({ type, logicalType })
const millis = [0, -1, 1_800_000_000_123, 253_402_300_799_999]
const micros = [0n, -1n, 1_800_000_000_123_456n, -62_135_596_800_000_000n]

function avroDecimal(precision: number, wider?: string): Scalar {
  const max = 10n ** BigInt(precision) - 1n
  const bytesOf = (value: bigint): Buffer =>
    Buffer.from(BigInt.asUintN(128, value).toString(16).padStart(32, '0'), 'hex')
  const schema = { type: 'bytes', logicalType: 'decimal', precision, scale: 2 }
  const values = [0n, -1n, 128n, max, -max]
  return avro(
    schema,
    values,
    (output, value) => writing('bytes')(output, bytesOf(value)),
    wider === undefined ? {} : { wider },
  )
}

const avroScalars = {
  boolean: avro('boolean', [true, false], writing('boolean')),
  string: avro('string', strings, writing('string')),
  int: avro('int', ints, writeLong, { wider: 'long' }),
  long: avro('long', longs, writeLong),
  float: avro('float', floats, writing('float'), { wider: 'double' }),
  double: avro('double', doubles, writing('double')),
  bytes: avro('bytes', blobs, writing('bytes')),
  fixed: avro({ type: 'fixed', name: 'NAME', size: 2 }, [Buffer.of(255, 0)], writing('fixed')),
  enum: avro({ type: 'enum', name: 'NAME', symbols: ['A', 'B'] }, [0, 1], writeLong, {
    shown: (at) => 'AB'[at],
  }),
  uuid: avro(
    logical('string', 'uuid'),
    ['123e4567-e89b-12d3-a456-426614174000'],
    writing('string'),
  ),
  date: avro(logical('int', 'date'), [0, -1, 20_000, 2_932_896], writeLong),
  time: avro(logical('long', 'time-micros'), [3_600_000_001], writeLong, {
    shown: () => '01:00:00.000001',
  }),
  millis: avro(logical('long', 'timestamp-millis'), millis, writeLong, {
    wider: 'micros',
    shown: (ms) => BigInt(ms) * 1000n,
  }),
  micros: avro(logical('long', 'timestamp-micros'), micros, writeLong),
  local: avro(logical('long', 'local-timestamp-micros'), micros, writeLong),
  nanos: avro(logical('long', 'timestamp-nanos'), longs, writeLong),
  decimal9: avroDecimal(9, 'decimal18'),
  decimal18: avroDecimal(18, 'decimal19'),
  decimal19: avroDecimal(19, 'decimal38'),
  decimal38: avroDecimal(38),
}

function proto(
  schema: string,
  wireType: number,
  values: readonly unknown[],
  wider?: string,
): Scalar {
  const samples = values.map((value) => {
    const writer = new BinaryWriter()
    Reflect.apply(Reflect.get(writer, schema) as () => unknown, writer, [value])
    return { bytes: writer.finish(), shown: show(value) }
  })
  return { schema, wireType, samples, ...(wider !== undefined && { wider }) }
}

const protobufScalars = {
  boolean: proto('bool', 0, [true, false]),
  string: proto('string', 2, strings),
  bytes: proto('bytes', 2, blobs),
  int32: proto('int32', 0, ints, 'int64'),
  sint32: proto('sint32', 0, ints, 'sint64'),
  sfixed32: proto('sfixed32', 5, ints),
  uint32: proto('uint32', 0, unsignedInts),
  fixed32: proto('fixed32', 5, unsignedInts),
  int64: proto('int64', 0, longs),
  sint64: proto('sint64', 0, longs),
  sfixed64: proto('sfixed64', 1, longs),
  uint64: proto('uint64', 0, unsignedLongs),
  fixed64: proto('fixed64', 1, unsignedLongs),
  float: proto('float', 5, floats, 'double'),
  double: proto('double', 1, doubles),
  enum: {
    schema: 'Color',
    wireType: 0,
    samples: ['RED', 'GREEN', '2'].map((shown, at) => ({ bytes: Uint8Array.of(at), shown })),
  },
}

function json(schema: unknown, texts: readonly (readonly [string, unknown])[]): Scalar {
  const samples = texts.map(([text, value]) => ({ bytes: utf8(text), shown: show(value) }))
  return { schema: JSON.stringify(schema), samples }
}

const jsonScalars = {
  boolean: json({ type: 'boolean' }, [
    ['true', true],
    ['false', false],
  ]),
  string: json(
    { type: 'string' },
    strings.map((one) => [JSON.stringify(one), one]),
  ),
  integer: json({ type: 'integer' }, [
    ...longs.map((one) => [String(one), one] as const),
    ['1.0e3', 1000],
    ['-0', 0],
  ]),
  number: json({ type: 'number' }, [
    ['-0.0', -0],
    ['0.10000000000000001', 0.1],
    ['1E308', 1e308],
    ['5e-324', 5e-324],
    ['12.50', 12.5],
  ]),
  enum: json({ enum: ['x', 'y'] }, [['"x"', 'x']]),
  untyped: json({}, [
    ['{"a": [1e400, 9007199254740993]}', '{"a":[1e400,9007199254740993]}'],
    ['"s"', '"s"'],
  ]),
}

export const scalars: Readonly<Record<SchemaType, Readonly<Record<string, Scalar>>>> = {
  AVRO: avroScalars,
  PROTOBUF: protobufScalars,
  JSON: jsonScalars,
}
