/**
 * Generates Avro test cases from a seed: a writer schema, an evolved reader schema, and a value.
 *
 * The value is in a neutral JSON form that the Java and Python programs of `test/interop` also use. An integer is its
 * digits, a float or double is the hex of its 64 bits, bytes are hex, a logical type is its text, and a union is
 * `[BRANCH, value]`.
 */
import { type Random, seededRandom } from '../../../src/base/random.ts'
import { parseAvro } from '../../../src/features/schemas/core/avro/parse.ts'
import {
  type AvroType,
  branchName,
  type LogicalType,
} from '../../../src/features/schemas/core/avro/types.ts'
import { StepBudget } from '../../../src/base/step-budget.ts'
import { avroCodec } from '../../../src/features/schemas/host/avro-codec.ts'
import { recordJson, type RecordJson } from '../../../src/features/schemas/host/record-json.ts'
import { avroPairs, ourVerdict } from './avro-pairs.ts'

export interface AvroCase {
  readonly writer: string
  readonly reader: string
  readonly value: unknown
}

const units = ['millis', 'micros', 'nanos']
const timestamps = units.flatMap((unit) => [`timestamp-${unit}`, `local-timestamp-${unit}`])

/** `without` matches the logical types that must not be used. */
export function avroCases(seed: string, count: number, without = /^$/): readonly AvroCase[] {
  const random = seededRandom(`${seed}/values`)
  const pickName = (names: readonly string[]) =>
    pick(
      random,
      names.filter((name) => !without.test(name)),
    )
  return avroPairs(seed, count * 2)
    .flatMap((pair) => {
      if (ourVerdict(pair) === '-') return []
      const precision = pick(random, [1, 9, 19, 38])
      const decimal = `"decimal","precision":${precision},"scale":${random.below(precision + 1)}`
      // Other libraries misread a change of the unit, so a pair never has both kinds of time.
      const int = pickName(['date', 'time-millis'])
      const names = {
        int: `"${int}"`,
        long: `"${pickName(int === 'date' ? [...timestamps, 'time-micros'] : timestamps)}"`,
        bytes:
          pickName(['decimal', 'decimal', 'big-decimal']) === 'decimal' ? decimal : '"big-decimal"',
        fixed: {
          plain: '"size":2',
          decimal: '"size":9,"logicalType":"decimal","precision":20,"scale":4',
          'fixed-uuid': '"size":16,"logicalType":"uuid"',
        }[pickName(['plain', 'decimal', 'fixed-uuid'])],
      }
      const [writer = '', reader = ''] = [pair.writer, pair.reader].map((text) =>
        text
          .replaceAll('"date"', names.int)
          .replaceAll('"timestamp-millis"', names.long)
          .replaceAll(/"decimal","precision":\d,"scale":\d/g, names.bytes)
          .replaceAll('"size":2', names.fixed ?? ''),
      )
      try {
        return [{ writer, reader, value: valueOf(typeOf(writer), random, 0) }]
      } catch (cause) {
        if (cause instanceof RangeError) return []
        throw cause
      }
    })
    .slice(0, count)
}

export function typeOf(text: string): AvroType {
  return parseAvro({ text, imports: [] }, { budget: new StepBudget(), isNew: true })
}

const writerSchema = (text: string) => ({
  schema: { type: 'AVRO', text, references: [] } as const,
  imports: [],
})

/** The SDK's codec, with lossless options by default. */
export function sdkCodec(
  text: string,
  options: { isBig?: boolean; logicalTypes?: boolean; rawBytes?: boolean } = {},
): {
  write: (value: unknown, id?: number) => Buffer
  read: (bytes: Uint8Array, writer?: string) => unknown
} {
  const codec = avroCodec<unknown>(text, {
    isBig: true,
    logicalTypes: true,
    rawBytes: false,
    imports: new Map(),
    ...options,
  })
  return {
    write: (value: unknown, id = 1) => Buffer.from(codec.write(value, id)),
    read: (bytes: Uint8Array, writer = text) => codec.readerFor(writerSchema(writer))(bytes),
  }
}

/** The codec of the CLI and the console. */
export function jsonCodec(
  text: string,
  logicalTypes = true,
): { read: RecordJson['read']; write: (json: string, rawDecimals?: boolean) => Buffer } {
  const { read, write } = recordJson(1, writerSchema(text), { logicalTypes })
  return {
    read,
    write: (json: string, rawDecimals?: boolean) =>
      Buffer.from(write(json, undefined, rawDecimals)),
  }
}

export const realOf = (hex: string): number => Buffer.from(hex, 'hex').readDoubleBE()

interface Conversion {
  readonly scalar: (type: AvroType, value: string) => unknown
  readonly union: (branches: readonly AvroType[], branch: AvroType, value: unknown) => unknown
}

export function converted(type: AvroType, value: unknown, to: Conversion): unknown {
  if (type.type === 'union') {
    const [name, inner] = value as [string, unknown]
    const branch = type.branches.find((one) => branchName(one) === name)
    if (branch === undefined) throw new Error(`the union has no branch ${name}`)
    return inner === null ? null : to.union(type.branches, branch, converted(branch, inner, to))
  }
  const fields = value as Record<string, unknown>
  if (type.type === 'record')
    return Object.fromEntries(
      type.fields.map(({ name, schema }) => [name, converted(schema, fields[name], to)]),
    )
  if (!('of' in type)) return typeof value === 'string' ? to.scalar(type, value) : value
  if (Array.isArray(value)) return value.map((item) => converted(type.of, item, to))
  return Object.fromEntries(
    Object.entries(fields).map(([key, item]) => [key, converted(type.of, item, to)]),
  )
}

const kinds: Record<string, string> = {
  int: 'number',
  float: 'number',
  double: 'number',
  fixed: 'bytes',
  enum: 'string',
  map: 'record',
}

function kindOf({ type, logical }: AvroType): string {
  if (logical === undefined) return kinds[type] ?? type
  return logical.kind === 'timestamp' && logical.scale === 3 ? 'date' : 'string'
}

/** The value as the SDK represents it with `{ longs: 'bigint', logicalTypes: true }`. */
export function sdkValue(type: AvroType, value: unknown): unknown {
  return converted(type, value, {
    scalar: (scalar, text) => {
      const kind = kindOf(scalar)
      if (kind === 'number') return scalar.type === 'int' ? Number(text) : realOf(text)
      if (kind === 'long') return BigInt(text)
      return kind === 'bytes' ? Buffer.from(text, 'hex') : kind === 'date' ? new Date(text) : text
    },
    union: (branches, branch, inner) =>
      new Set(branches.map(kindOf)).size < branches.length
        ? { [branchName(branch)]: inner }
        : inner,
  })
}

/** The value as the input of `sluice produce --logical-types`. */
export function jsonText(type: AvroType, value: unknown): string {
  const json = converted(type, value, {
    scalar: (scalar, text) => {
      const kind = kindOf(scalar)
      if (kind === 'bytes') return Buffer.from(text, 'hex').toString('latin1')
      if (kind !== 'number' && kind !== 'long') return text
      if (scalar.type === 'int' || scalar.type === 'long') return `number ${text}`
      const real = realOf(text)
      return Number.isFinite(real) ? `number ${Object.is(real, -0) ? '-0' : real}` : String(real)
    },
    union: (_, branch, inner) => ({ [branchName(branch)]: inner }),
  })
  return JSON.stringify(json).replaceAll(/"number ([^"]+)"/g, '$1')
}

const strings = [
  '',
  'A',
  'tea',
  'Müller',
  '😀',
  '\uFEFFa\0',
  '40.58',
  '2030-01-31',
  'NaN',
  'x'.repeat(64),
]
const keys = ['a', 'b', 'int', 'map', 'ü', '__proto__', 'constructor']
const reals = [0, -0, 5, 0.1, -1.5, 2 ** 60, 1e-30, 1e30, Infinity, -Infinity, NaN]

/** Throws `RangeError` for a type that has no finite value. */
function valueOf(type: AvroType, random: Random, depth: number): unknown {
  if (depth > 8) throw new RangeError('too deep')
  const inner = (of: AvroType) => valueOf(of, random, depth + 1)
  const listOf = <T>(item: () => T, length = depth > 4 ? 0 : random.below(4)) =>
    Array.from({ length }, item)
  if (type.logical !== undefined) return logicalOf(type.logical, random)
  switch (type.type) {
    case 'null':
      return null
    case 'boolean':
      return random.chance(0.5)
    case 'int':
    case 'long': {
      const bitCount = type.type === 'int' ? 32 : 64
      const power = 2n ** BigInt(pick(random, [0, 27, 31, 52, 53, 63, random.below(64)]) % bitCount)
      return String(
        BigInt.asIntN(bitCount, (power + BigInt(random.below(3) - 1)) * pick(random, [1n, -1n])),
      )
    }
    case 'float':
    case 'double': {
      const real = random.chance(0.5) ? pick(random, reals) : random.next() * 1000
      const bytes = Buffer.alloc(8)
      bytes.writeDoubleBE(type.type === 'float' ? Math.fround(real) : real)
      return bytes.toString('hex')
    }
    case 'string':
      return pick(random, strings)
    case 'bytes':
    case 'fixed': {
      const length = type.type === 'fixed' ? type.size : random.below(4)
      return listOf(() => pick(random, ['00', '34', '41', '80', 'ff']), length).join('')
    }
    case 'enum':
      return pick(random, type.symbols)
    case 'array':
      return listOf(() => inner(type.of))
    case 'map':
      return Object.fromEntries(listOf(() => [pick(random, keys), inner(type.of)]))
    case 'record':
      return Object.fromEntries(type.fields.map(({ name, schema }) => [name, inner(schema)]))
    case 'union': {
      if (type.branches.length === 0) throw new RangeError('no branch')
      const branch = pick(random, type.branches)
      return [branchName(branch), inner(branch)]
    }
  }
}

function logicalOf({ kind, scale, precision = 30 }: LogicalType, random: Random): string {
  const digits = (length: number, base = 10) =>
    Array.from({ length }, () => random.below(base).toString(base)).join('')
  if (kind === 'uuid') return [8, 4, 4, 4, 12].map((length) => digits(length, 16)).join('-')
  if (kind === 'decimal' || kind === 'big-decimal') {
    const places = kind === 'decimal' ? scale : random.below(6)
    const unscaled = BigInt(
      random.chance(0.2) ? '9'.repeat(precision) : digits(1 + random.below(precision)),
    )
    const text = String(unscaled).padStart(places + 1, '0')
    const sign = unscaled > 0n && random.chance(0.5) ? '-' : ''
    return sign + (places === 0 ? text : `${text.slice(0, -places)}.${text.slice(-places)}`)
  }
  // A long holds nanoseconds only from 1678 to 2261.
  const [from, to] = scale === 9 || random.chance(0.5) ? ['1700', '2250'] : ['0002', '9999']
  const iso = new Date(
    Date.parse(`${from}-01-01`) +
      random.next() * (Date.parse(`${to}-01-01`) - Date.parse(`${from}-01-01`)),
  ).toISOString()
  const time = `${iso.slice(11, 20)}${digits(scale)}`
  if (kind === 'date' || kind === 'time') return kind === 'date' ? iso.slice(0, 10) : time
  return `${iso.slice(0, 11)}${time}${kind === 'timestamp' ? 'Z' : ''}`
}

function pick<T>(random: Random, items: readonly T[]): T {
  return items[random.below(items.length)] as T
}
