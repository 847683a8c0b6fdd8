/**
 * Avro by the library `avsc`, which compiles a function for each schema. Here its records become plain objects, it takes any
 * `Uint8Array` for bytes, and its errors get the path of the field.
 */
import type * as Avsc from 'avsc'
import { headBytes } from '../../core/schema/framing.ts'
import { type SchemaCodec, type WriterSchema } from '../../engine/ports/schema-codec.ts'
import { library } from './library.ts'
import { RecordMemory } from './record-memory.ts'

/** Throws when the text is no schema. With `isBig` every long is a `bigint`. */
export function avroCodec<T>(text: string, { isBig }: { readonly isBig: boolean }): SchemaCodec<T> {
  const avsc = library('avsc') as typeof Avsc
  const options = { omitRecordMethods: true, ...(isBig && { typeHook: bigLongs(avsc) }) }
  const type = avsc.Type.forSchema(JSON.parse(text) as Avsc.Schema, options)
  makePlain(type, new Set())
  const memory = new RecordMemory()
  const encode = (value: unknown, id: number): Uint8Array => {
    const end = type.encode(value, memory.block, memory.at)
    if (end >= 0) return memory.take(end, id)
    memory.reserve(memory.block.length - end - memory.at)
    return encode(value, id)
  }
  let hasArrays = false
  const write = (value: T, id: number): Uint8Array => {
    try {
      return encode(hasArrays ? withBuffers(value) : value, id)
    } catch (cause) {
      const given = withBuffers(value)
      if (hasArrays || !type.isValid(given))
        throw new Error(misfitOf(type, given) ?? String(cause), { cause })
      hasArrays = true
      return write(value, id)
    }
  }
  return {
    type: 'AVRO',
    file: { text, imports: [] },
    write,
    readerFor: (writer) =>
      reader(type, writer && resolverFor(type, writerType(avsc, writer))) as (
        bytes: Uint8Array,
      ) => T,
  }
}

function reader(
  type: Avsc.Type,
  resolver: Avsc.Resolver | undefined,
): (bytes: Uint8Array) => unknown {
  return (bytes) => {
    const body = Buffer.from(bytes.buffer, bytes.byteOffset + headBytes, bytes.length - headBytes)
    try {
      return type.fromBuffer(body, resolver) as unknown
    } catch (cause) {
      if (!String(cause).includes('precision loss')) throw cause
      throw new Error(
        "a long is beyond 2^53: read it with serde.avro(schema, { longs: 'bigint' })",
        { cause },
      )
    }
  }
}

/** A writer's defaults say nothing about its records, and avsc refuses some that other libraries take. */
function writerType(avsc: typeof Avsc, { schema, imports }: WriterSchema): Avsc.Type {
  const registry = {}
  const parse = (text: string): Avsc.Type => {
    const json: unknown = JSON.parse(text, (key, value: unknown) =>
      key === 'default' ? undefined : value,
    )
    return avsc.Type.forSchema(json as Avsc.Schema, { registry })
  }
  for (const text of new Set(imports.map((one) => one.text))) parse(text)
  return parse(schema.text)
}

/** Avro compares names without their namespaces. They are tried first, so that a union can tell `a.Event` from `b.Event`. */
function resolverFor(type: Avsc.Type, writer: Avsc.Type): Avsc.Resolver | undefined {
  if (type.equals(writer)) return undefined
  try {
    return type.createResolver(writer)
  } catch {
    const lenient: { createResolver: (of: Avsc.Type, options: object) => Avsc.Resolver } = type
    return lenient.createResolver(writer, { ignoreNamespaces: true })
  }
}

function bigLongs(avsc: typeof Avsc): (schema: Avsc.Schema | string) => Avsc.Type | undefined {
  const long = avsc.types.LongType.__with({
    fromBuffer: (bytes: Buffer) => bytes.readBigInt64LE(),
    toBuffer: (value: bigint) => {
      const bytes = Buffer.allocUnsafe(8)
      bytes.writeBigInt64LE(value)
      return bytes
    },
    fromJSON: BigInt,
    toJSON: Number,
    isValid: (value: unknown) => typeof value === 'bigint' && BigInt.asIntN(64, value) === value,
    compare: (one: bigint, other: bigint) => Number(one > other) - Number(one < other),
  })
  return (schema) =>
    schema === 'long' || (schema as { type?: unknown }).type === 'long' ? long : undefined
}

/** The parts of avsc's types that hold other types, and the constructors of their values. */
interface Composite {
  readonly fields?: readonly { readonly type: object }[]
  readonly types?: readonly object[]
  readonly itemsType?: object
  readonly valuesType?: object
  readonly recordConstructor?: { prototype: object }
  readonly _branchConstructor?: { prototype: object } | null
}

/** Lets avsc's constructors make plain objects, which compare equal to literals and can be copied. */
function makePlain(given: object, seen: Set<object>): void {
  const type: Composite = given
  if (seen.has(type)) return
  seen.add(type)
  for (const made of [type.recordConstructor, type._branchConstructor])
    if (made) made.prototype = Object.prototype
  const { fields = [], types = [], itemsType, valuesType } = type
  for (const inner of [...fields.map((field) => field.type), ...types, itemsType, valuesType])
    if (inner !== undefined) makePlain(inner, seen)
}

/** The value with a `Buffer` for each `Uint8Array`. One that contains itself is left to avsc below some depth. */
function withBuffers(value: unknown, depth = 0): unknown {
  if (typeof value !== 'object' || value === null || depth > 100) return value
  if (value instanceof Uint8Array) return Buffer.from(value.buffer, value.byteOffset, value.length)
  if (Array.isArray(value)) return value.map((item) => withBuffers(item, depth + 1))
  if (value instanceof Date) return value
  return Object.fromEntries(
    Object.entries(value).map(([key, item]) => [key, withBuffers(item, depth + 1)]),
  )
}

function misfitOf(type: Avsc.Type, value: unknown): string | undefined {
  let first: string | undefined
  type.isValid(value, {
    errorHook: (path, found: unknown, wanted) => {
      const shown =
        typeof found === 'object' && found !== null
          ? `a ${found.constructor.name}`
          : `${typeof found} ${String(found).slice(0, 40)}`
      const what = found === undefined ? 'is missing' : `is ${found === null ? 'null' : shown}`
      first ??= `${path.length === 0 ? 'the value' : path.join('.')} ${what}, and its schema says ${String(wanted).slice(0, 100)}`
    },
  })
  return first
}
