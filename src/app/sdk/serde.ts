/** The serdes of the SDK: the plain ones of `engine/client`, and those with a registered schema, whose libraries this host has. */
import { readsOnly, type Serde } from '../../base/serde.ts'
import { avroCodec } from '../../edge/schema/avro-codec.ts'
import { jsonCheck, jsonCodec } from '../../edge/schema/json-codec.ts'
import { generatedCodec, textCodec } from '../../edge/schema/protobuf-codec.ts'
import { SluiceError } from '../../engine/client/errors.ts'
import { type RegistryOptions, schemaSerde } from '../../engine/client/schemas/schema-serde.ts'
import { checkedJsonText, serde as plain, type StandardSchema } from '../../engine/client/serde.ts'
import { type SchemaCodec } from '../../engine/ports/schema-codec.ts'
import { type AvroValue, type JsonSchemaValue } from './schema-types.ts'

/** The options of every serde with a schema. */
export interface SchemaOptions {
  /** `true` is the same as `{}`: the schema is registered under `TOPIC-key` or `TOPIC-value`. */
  readonly registry?: true | RegistryOptions
}

/** The options of `serde.avro`. */
export interface AvroOptions extends SchemaOptions {
  /** Default `number`: a long beyond 2^53 is refused, never rounded. */
  readonly longs?: 'number' | 'bigint'
}

/** The options of `serde.protobuf` with the text of a .proto file. */
export interface ProtobufOptions extends SchemaOptions {
  /** Default: the first message of the file. */
  readonly message?: string
  /** The texts of the files that it imports, by their paths. Those of `google/protobuf` are known. */
  readonly imports?: Readonly<Record<string, string>>
}

type AvroSchema = string | readonly unknown[] | { readonly type: unknown }
type LongOf<O> = O extends { readonly longs: 'bigint' } ? bigint : number

function avro<const S extends AvroSchema, const O extends AvroOptions = AvroOptions>(
  schema: S,
  options?: O,
): Serde<AvroValue<S, LongOf<O>>>
function avro<T>(schema: unknown, options?: AvroOptions): Serde<T>
function avro(schema: unknown, options: AvroOptions = {}): unknown {
  const text =
    typeof schema === 'string' && /^\s*[{["]/.test(schema) ? schema : JSON.stringify(schema)
  const make = (): SchemaCodec<unknown> => avroCodec(text, { isBig: options.longs === 'bigint' })
  return readsOnly(registered('avro', make, { options, names: ['longs'] }))
}

function protobuf<T>(
  type: { readonly $codegenv2: { readonly a: T } },
  options?: SchemaOptions,
): Serde<T>
function protobuf<T = Record<string, unknown>>(
  type: string | { readonly kind: 'message' },
  options?: ProtobufOptions,
): Serde<T>
function protobuf<T>(type: unknown, options: ProtobufOptions = {}): Serde<T> {
  const make = (): SchemaCodec<T> => {
    if (typeof type === 'string') return textCodec(type, options.message, options.imports ?? {})
    const generated = type as Parameters<typeof generatedCodec>[0] | undefined // plain JavaScript may hand over anything
    if (generated?.kind === 'message') return generatedCodec(generated)
    throw new Error(
      'give it the text of a .proto file, or a schema that protoc-gen-es has generated',
    )
  }
  return registered('protobuf', make, { options, names: ['message', 'imports'] })
}

function json<T>(schema?: StandardSchema<T>, options?: SchemaOptions): Serde<T>
function json<const S extends object>(
  schema: S,
  options: Required<SchemaOptions>,
): Serde<JsonSchemaValue<S>>
function json<T>(schema: object, options: Required<SchemaOptions>): Serde<T>
function json<T>(schema?: object, options: SchemaOptions = {}): Serde<T> {
  const validator = schema as StandardSchema<T> | undefined // or a JSON Schema
  if (options.registry === undefined && Object.keys(options).length === 0)
    return plain.json(validator)
  const make = (): SchemaCodec<T> => {
    if (validator === undefined)
      throw new Error('the registry needs a JSON Schema, or a validator that has one')
    if (!('~standard' in (schema ?? {}))) return ofJsonSchema(JSON.stringify(schema))
    const write = (value: T): string => checkedJsonText(value, validator)
    return jsonCodec(jsonSchemaOf(validator), { write, read: plain.json(validator).deserialize })
  }
  return registered('json', make, { options, names: [] })
}

function ofJsonSchema<T>(text: string): SchemaCodec<T> {
  const [ofWritten, ofRead] = [jsonCheck(text, {}), jsonCheck(text, { fillsDefaults: true })]
  const { deserialize } = plain.json<T>()
  const checked = (value: T, check: typeof ofRead): T => {
    const misfit = check(value)
    if (misfit === undefined) return value
    throw new Error(misfit)
  }
  return jsonCodec(text, {
    write: (value) => quickJsonText(checked(value, ofWritten)),
    read: (bytes) => checked(deserialize(bytes), ofRead),
  })
}

/**
 * For a value that fits its schema. The look at each of its parts for what JSON cannot hold costs a third of a record, so it
 * is taken only when the text has a trace of that: `NaN` is written as `null`, a `Set` as `{}`, bytes as `{"0":…}`.
 */
function quickJsonText(value: unknown): string {
  try {
    const text = JSON.stringify(value)
    if (!text.includes('null') && !text.includes('{}') && !text.includes('0":')) return text
  } catch {
    // The close look says why.
  }
  return checkedJsonText(value, undefined)
}

/** Source: Standard JSON Schema (https://standardschema.dev). A validator that turns text into dates describes only its input. */
function jsonSchemaOf({ '~standard': standard }: StandardSchema<unknown>): string {
  type Convert = (options: { readonly target: string }) => unknown
  const { jsonSchema } = standard as {
    readonly jsonSchema?: Readonly<Record<'input' | 'output', Convert>>
  }
  if (jsonSchema === undefined)
    throw new Error(
      'this validator cannot describe itself as a JSON Schema: give the JSON Schema instead',
    )
  const options = { target: 'draft-07' }
  try {
    return JSON.stringify(jsonSchema.output(options))
  } catch {
    return JSON.stringify(jsonSchema.input(options))
  }
}

/** `names` are the options of the format itself. */
function registered<T>(
  format: string,
  make: () => SchemaCodec<T>,
  { options, names }: { readonly options: SchemaOptions; readonly names: readonly string[] },
): Serde<T> {
  try {
    const given: unknown = options.registry ?? true // plain JavaScript may hand over anything
    if (given !== true && typeof given !== 'object')
      throw new Error(
        'registry is true or { register, subject }: the registry is that of the client’s cluster',
      )
    const registry = given === true ? {} : { ...given }
    const [stranger] = [
      ...Object.keys(options).filter((name) => name !== 'registry' && !names.includes(name)),
      ...Object.keys(registry)
        .filter((name) => name !== 'register' && name !== 'subject')
        .map((name) => `registry.${name}`),
    ]
    if (stranger !== undefined) throw new Error(`there is no option ${stranger}`)
    return schemaSerde(make(), registry)
  } catch (cause) {
    const why = cause instanceof Error ? cause.message : String(cause)
    throw new SluiceError('INVALID_ARGUMENT', `serde.${format}: ${why}`, { cause })
  }
}

/**
 * The serdes that come with the SDK.
 *
 * @example
 * const orders = client.topic('orders', { key: serde.string, value: serde.json<Order>() })
 */
export const serde = {
  /** Bytes as they are; they must not change until the send is done. */
  bytes: plain.bytes,
  /** UTF-8 text. Half a character, as `'😀'.slice(0, 1)` leaves it, is refused. */
  string: plain.string,
  /**
   * JSON, checked by a Standard Schema validator when one is given. What JSON cannot hold, such as a `Set`, `Headers`
   * or an invalid `Date`, is refused with its place. An object with a `toJSON` is read back as what that returned: a
   * `Date` as text, a `Buffer` as `{ type: 'Buffer', data: [1, 2] }`. Whole numbers beyond 2^53 are read rounded: give
   * those as text. Keys go to one partition only if their fields come in one order.
   *
   * `serde.json(schema, { registry: true })` registers the schema and writes its id before each value. `schema` is a JSON
   * Schema then, or a validator that can describe itself as one, such as Zod's.
   */
  json,
  /**
   * Avro by a registered schema: `serde.avro(schema)`, with the schema as an object or as its text. The type of the values
   * follows from a literal. Records of other versions are read as this one.
   */
  avro,
  /**
   * Protobuf by a registered schema: `serde.protobuf(OrderSchema)` with what `protoc-gen-es` has generated, or
   * `serde.protobuf<Order>(text, { message: 'Order' })` with the text of a .proto file.
   */
  protobuf,
  /** Whole numbers up to 2^53 as 8 bytes, Kafka's long: what counts are. */
  int64: plain.int64,
  /**
   * Keys in windows of one length, as streams make them: `serde.windowed(serde.string, { sizeMs: 60_000 })`;
   * without a size, in sessions.
   */
  windowed: plain.windowed,
  /** Writes `undefined` and `null` as a null, the tombstone of a compacted topic, and reads that as `undefined`. */
  nullable: plain.nullable,
} as const
