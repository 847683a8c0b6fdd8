/**
 * The Avro codec, built on `avsc`, which compiles a function for each schema. This wrapper decodes records to plain
 * objects, accepts any `Uint8Array` for bytes, and adds the field's path to errors.
 */
import type * as Avsc from 'avsc'
import { schemaHeaderBytes } from '../../core/schema/wire-format.ts'
import { type SchemaCodec, type WriterSchema } from '../../engine/ports/schema-codec.ts'
import { loadLibrary } from './library.ts'
import {
  prefixPath,
  isRecordLike,
  type Mismatch,
  firstMismatch,
  mismatchOf,
  formatMismatch,
  stringMismatch,
} from './mismatch.ts'
import { RecordMemory } from './record-memory.ts'

/** Throws if the schema is invalid. With `isBig`, every long is a `bigint`. */
export function avroCodec<T>(text: string, { isBig }: { readonly isBig: boolean }): SchemaCodec<T> {
  const avsc = loadLibrary('avsc') as typeof Avsc
  const longs = isBig ? bigLongs(avsc) : undefined
  const typeHook = (schema: Avsc.Schema | string): Avsc.Type | undefined =>
    longs?.(schema) ?? strictType(avsc, schema)
  const options = { omitRecordMethods: true, typeHook }
  const type = avsc.Type.forSchema(JSON.parse(text) as Avsc.Schema, options)
  const parts = new Set<Composite>()
  makePlain(type, parts)
  const memory = new RecordMemory()
  const encode = (value: unknown, id: number): Uint8Array => {
    const end = type.encode(value, memory.block, memory.at)
    if (end >= 0) return memory.take(end, id)
    memory.reserve(memory.block.length - end - memory.at)
    return encode(value, id)
  }
  // In a union with a map or record, avsc silently picks that branch for a `Uint8Array` that is not a `Buffer`.
  let hasArrays = [...parts].some(({ types = [] }) => types.some(isBytes) && types.some(isObject))
  const write = (value: T, id: number): Uint8Array => {
    try {
      return encode(hasArrays ? withBuffers(value) : value, id)
    } catch (cause) {
      const given = withBuffers(value)
      const mismatch = invalidPartOf(type, given)
      if (hasArrays || mismatch !== undefined)
        throw new Error(mismatch === undefined ? String(cause) : formatMismatch(mismatch), {
          cause,
        })
      hasArrays = true
      return write(value, id)
    }
  }
  const writeChecked = (value: T, id: number): Uint8Array => {
    const bytes = write(value, id) // write first: that rejects circular values
    const mismatch = uncheckedPartOf(type, value)
    if (mismatch !== undefined) throw new Error(formatMismatch(mismatch))
    return bytes
  }
  return {
    type: 'AVRO',
    file: { text, imports: [] },
    write: [...parts].some(acceptsAnyObject) ? writeChecked : write,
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
    const body = Buffer.from(
      bytes.buffer,
      bytes.byteOffset + schemaHeaderBytes,
      bytes.length - schemaHeaderBytes,
    )
    try {
      return type.fromBuffer(body, resolver) as unknown
    } catch (cause) {
      if (!String(cause).includes('precision loss')) throw cause
      throw new Error(
        "a long is too large for a JavaScript number (2^53): read it with serde.avro(schema, { longs: 'bigint' })",
        { cause },
      )
    }
  }
}

/** Strips the writer's defaults. They do not affect its records, and avsc rejects some that other libraries accept. */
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

/**
 * Avro resolves names without their namespaces. Full names are tried first, so that a union can distinguish `a.Event`
 * from `b.Event`.
 */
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

/** The fields of avsc's type objects that hold child types and value constructors. */
interface Composite {
  readonly typeName?: string
  readonly branchName?: string | undefined
  readonly fields?: readonly {
    readonly name: string
    readonly type: object
    readonly defaultValue: () => unknown
  }[]
  readonly types?: readonly object[]
  readonly itemsType?: object
  readonly valuesType?: object
  readonly recordConstructor?: { prototype: object }
  readonly _branchConstructor?: { prototype: object } | null
}

/** Makes avsc's constructors create plain objects, which compare equal to object literals and can be cloned. */
function makePlain(given: object, seen: Set<object>): void {
  const type: Composite = given
  if (seen.has(type)) return
  seen.add(type)
  for (const valueConstructor of [type.recordConstructor, type._branchConstructor])
    if (valueConstructor) valueConstructor.prototype = Object.prototype
  const { fields = [], types = [], itemsType, valuesType } = type
  for (const inner of [...fields.map((field) => field.type), ...types, itemsType, valuesType])
    if (inner !== undefined) makePlain(inner, seen)
}

/** Checks, by type name, for values that have the right JavaScript type but that avsc would silently alter. */
const scalarChecks = new Map<unknown, (value: unknown) => Mismatch | undefined>([
  ['string', stringMismatch],
  ['float', floatMismatch],
])

/** A float has 32 bits, so 1e39 would be read back as Infinity. */
function floatMismatch(value: unknown): Mismatch | undefined {
  const isTooLarge =
    typeof value === 'number' && Number.isFinite(value) && !Number.isFinite(Math.fround(value))
  return isTooLarge ? mismatchOf(value, '"float" (at most 3.4e38)') : undefined
}

/** Wraps a scalar type so that it checks each value while writing it, which avoids a second pass over the record. */
function strictType(avsc: typeof Avsc, schema: Avsc.Schema | string): Avsc.Type | undefined {
  const name = typeof schema === 'string' ? schema : (schema as { type?: unknown }).type
  const check = scalarChecks.get(name)
  if (check === undefined) return undefined
  const type = avsc.Type.forSchema(name as Avsc.Schema) as Avsc.Type & ScalarWriter
  const write: ScalarWriter['_write'] = (tap, value) => {
    const mismatch = check(value)
    if (mismatch !== undefined) throw new Error(formatMismatch(mismatch))
    type._write(tap, value)
  }
  return Object.create(type, { _write: { value: write } }) as Avsc.Type // avsc freezes its types
}

interface ScalarWriter {
  readonly _write: (tap: unknown, value: unknown) => void
}

/**
 * Copies a value and replaces each `Uint8Array` with a `Buffer`. The depth limit leaves circular values for avsc to
 * reject.
 */
function withBuffers(value: unknown, depth = 0): unknown {
  if (typeof value !== 'object' || value === null || depth > 100) return value
  if (value instanceof Uint8Array) return Buffer.from(value.buffer, value.byteOffset, value.length)
  if (Array.isArray(value)) return value.map((item) => withBuffers(item, depth + 1))
  if (!isRecordLike(value)) return value
  return Object.fromEntries(
    Object.entries(value).map(([key, item]) => [key, withBuffers(item, depth + 1)]),
  )
}

/** Finds the first part of a value that avsc or a `strictType` rejects. */
function invalidPartOf(type: Avsc.Type, value: unknown): Mismatch | undefined {
  let first: Mismatch | undefined
  const errorHook = (path: readonly string[], found: unknown, expected: Avsc.Type): void => {
    first ??= {
      ...mismatchOf(found, String(expected)),
      path: path.map((one) => `.${one}`).join(''),
    }
  }
  try {
    type.isValid(value, { errorHook })
  } catch (cause) {
    // avsc's int check throws on a bigint, without naming the field.
    if (!(cause instanceof TypeError)) throw cause
  }
  return first ?? uncheckedPartOf(type, value)
}

function isBytes({ typeName }: Composite): boolean {
  return typeName === 'bytes' || typeName === 'fixed'
}

function isObject({ fields, valuesType }: Composite): boolean {
  return (fields ?? valuesType) !== undefined
}

/**
 * True for a map, and for a record whose fields all have defaults. Any other record rejects a `Map` because its fields
 * are missing.
 */
function acceptsAnyObject({ valuesType, fields }: Composite): boolean {
  return (
    valuesType !== undefined || fields?.every((one) => one.defaultValue() !== undefined) === true
  )
}

/**
 * Finds the first mismatch that avsc does not report. For example, it writes a `Map` as an empty map or as a record of
 * defaults.
 */
function uncheckedPartOf(type: Composite, value: unknown): Mismatch | undefined {
  const { fields, types, itemsType, valuesType } = type
  if (type.typeName === 'int' && typeof value !== 'number') return mismatchOf(value, '"int"')
  if (types !== undefined) return uncheckedBranchOf(type, value)
  if (itemsType !== undefined)
    return firstMismatch(value as object, (item) => uncheckedPartOf(itemsType, item))
  if (valuesType !== undefined)
    return isRecordLike(value)
      ? firstMismatch(value, (item) => uncheckedPartOf(valuesType, item))
      : mismatchOf(value, 'a map (a plain object)')
  if (fields === undefined) return scalarChecks.get(type.typeName)?.(value)
  if (!isRecordLike(value) && acceptsAnyObject(type))
    return mismatchOf(value, type.branchName ?? '')
  for (const field of fields) {
    const given = (value as Readonly<Record<string, unknown>>)[field.name]
    const mismatch = given === undefined ? undefined : uncheckedPartOf(field.type, given)
    if (mismatch !== undefined) return prefixPath(field.name, mismatch)
  }
  return undefined
}

/** An unwrapped union has at most one branch each for strings, numbers, arrays and other objects. */
function uncheckedBranchOf(
  { typeName, types = [] }: Composite,
  value: unknown,
): Mismatch | undefined {
  const branches: readonly Composite[] = types
  if (typeof value === 'number' && branches.some((one) => one.typeName === 'float'))
    return floatMismatch(value)
  if (typeof value !== 'object' || value === null) return stringMismatch(value)
  if (value instanceof Uint8Array && types.some(isBytes)) return undefined
  if (typeName === 'union:wrapped') {
    const [name = '', given] = Object.entries(value)[0] ?? []
    const branch = branches.find(({ branchName }) => branchName === name)
    return branch && prefixPath(name, uncheckedPartOf(branch, given))
  }
  const branch = branches.find((one) =>
    Array.isArray(value) ? one.itemsType !== undefined : isObject(one),
  )
  return branch && uncheckedPartOf(branch, value)
}
