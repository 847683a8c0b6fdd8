/**
 * Loads and checks the golden cases that Apache Kafka's classes generated. Cases come from the directory in WIRE_CASES,
 * or from `kafka/` beside this file. Their JSON has bytes as base64 and integers beyond 2^53 as strings.
 */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'vitest'
import { concatBytes } from '../../../src/base/bytes.ts'
import { compile } from '../../../src/protocol/kafka/core/compile.ts'
import { codecOf, isFlexible } from '../../../src/protocol/kafka/core/codecs.ts'
import { WireReader } from '../../../src/protocol/kafka/core/reader.ts'
import { type Codec, scalarCodecs } from '../../../src/protocol/kafka/core/scalars.ts'
import { type Field, type Fields } from '../../../src/protocol/kafka/core/schema.ts'
import { WireWriter } from '../../../src/protocol/kafka/core/writer.ts'

const directory = process.env['WIRE_CASES'] ?? join(import.meta.dirname, 'kafka')

/** An encoded message and its expected contents. */
export interface Case {
  readonly version: number
  readonly json: Json
  readonly hex: string
  /** Tagged fields that no schema defines, which the reader must skip. */
  readonly unknownTags?: readonly { readonly tag: number; readonly hex: string }[]
}

type Json = Readonly<Record<string, unknown>>

/** Parses a case file. */
export function casesIn(name: string): unknown {
  return JSON.parse(readFileSync(join(directory, name), 'utf8'))
}

/** Lists the case files in a subdirectory. */
export function filesIn(name: string): readonly string[] {
  return readdirSync(join(directory, name)).map((file) => join(name, file))
}

export function fromHex(hex: string): Uint8Array {
  return new Uint8Array(Buffer.from(hex, 'hex'))
}

export function toHex(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('hex')
}

/** A lossless int64 codec. The production codec clamps at 2^53. */
const exactInt64: Codec<unknown> = {
  defaultValue: 0,
  bytesMin: 8,
  read(from) {
    const exact = (BigInt(from.int32()) << 32n) | BigInt(from.int32() >>> 0)
    return Number.isSafeInteger(Number(exact)) ? Number(exact) : exact
  },
  write(to, value) {
    const exact = BigInt(value as number | bigint)
    to.int32(Number(BigInt.asIntN(32, exact >> 32n)))
    to.int32(Number(BigInt.asIntN(32, exact)))
  },
}

const exactScalars = { ...scalarCodecs, int64: () => exactInt64 }

/**
 * Checks that a case decodes and encodes correctly, and that the production codec agrees with the lossless one apart
 * from clamping.
 */
export function checkCase(
  owner: { readonly flexible: string },
  fields: Fields,
  { version, json, hex, unknownTags = [] }: Case,
): void {
  const exact = compile(fields, {
    version,
    isFlexible: isFlexible(owner, version),
    scalars: exactScalars,
  })
  const expected = valuesOf(fields, json)
  const decoded = readFully(exact, hex)
  expect(decoded).toMatchObject(expected)

  const encoded = encode(exact, expected)
  let unknownBytes = 0
  for (const { tag, hex: value } of unknownTags) {
    const length = value.length / 2
    unknownBytes += varintBytes(tag) + varintBytes(length) + length
  }
  if (unknownBytes === 0) expect(encoded).toBe(hex)
  else expect(encoded.length / 2).toBe(hex.length / 2 - unknownBytes)
  expect(encode(exact, decoded)).toBe(encoded)

  const production = codecOf(owner, fields, version)
  expect(readFully(production, hex)).toEqual(clamped(decoded))
}

function readFully(codec: { read(from: WireReader): Json }, hex: string): Json {
  const from = new WireReader(fromHex(hex))
  const value = codec.read(from)
  expect(from.remaining, 'bytes left over').toBe(0)
  return value
}

function encode(codec: Codec<Record<string, unknown>>, value: Json): string {
  const to = new WireWriter()
  codec.write(to, value)
  return toHex(concatBytes(to.finish()))
}

function varintBytes(value: number): number {
  return value < 128 ? 1 : 1 + varintBytes(value >>> 7)
}

/** Converts a case's JSON to the values that the codec uses. */
function valuesOf(fields: Fields, json: Json): Json {
  return Object.fromEntries(
    Object.entries(json).map(([name, value]) => {
      const field = fields[name]
      expect(field, `the schema has no field ${name}`).toBeDefined()
      return [name, field && valueOf(field, value)]
    }),
  )
}

function valueOf(field: Field, json: unknown): unknown {
  if (json === null) return null
  if ('each' in field) return (json as Json[]).map((item) => valuesOf(field.each, item))
  if ('fields' in field) return valuesOf(field.fields, json as Json)
  const [type] = field
  if (type === 'bytes' || type === 'records') {
    return new Uint8Array(Buffer.from(json as string, 'base64'))
  }
  if (type === 'int64' && typeof json === 'string') return BigInt(json)
  return type === '[]int64' ? (json as (string | number)[]).map(parseInt64) : json
}

function parseInt64(value: string | number): number | bigint {
  return typeof value === 'string' ? BigInt(value) : value
}

/** Clamps integers beyond 2^53 as the production codec does. */
function clamped(value: unknown): unknown {
  if (typeof value === 'bigint')
    return value < 0 ? -Number.MAX_SAFE_INTEGER : Number.MAX_SAFE_INTEGER
  if (Array.isArray(value)) return value.map(clamped)
  if (value === null || typeof value !== 'object' || value instanceof Uint8Array) return value
  return Object.fromEntries(Object.entries(value).map(([name, part]) => [name, clamped(part)]))
}
