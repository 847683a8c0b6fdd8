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

/** Options common to all schema-based serdes. */
export interface SchemaOptions {
  /** `true` is the same as `{}`: the schema is registered under `TOPIC-key` or `TOPIC-value`. */
  readonly registry?: true | RegistryOptions
}

/** The options of `serde.avro`. */
export interface AvroOptions extends SchemaOptions {
  /** How longs are represented. Default `number`, which rejects values beyond 2^53 instead of rounding them. */
  readonly longs?: 'number' | 'bigint'
}

/** Options of `serde.protobuf` when it is given the source of a .proto file. */
export interface ProtobufOptions extends SchemaOptions {
  /** Name of the message type. Default: the first message in the file. */
  readonly message?: string
  /** Sources of imported files, by path. The `google/protobuf` files are built in. */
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
  /** Raw bytes. Do not modify them until the send completes. */
  bytes: plain.bytes,
  /** UTF-8 strings. Rejects lone surrogates, such as the result of `'😀'.slice(0, 1)`. */
  string: plain.string,
  /**
   * JSON, optionally checked by a Standard Schema validator. A value that JSON cannot represent, such as a `Set`,
   * `Headers` or an invalid `Date`, is rejected with its path. An object with `toJSON` is read back as that method's
   * result: a `Date` as a string, a `Buffer` as `{ type: 'Buffer', data: [1, 2] }`. Integers beyond 2^53 are rounded
   * when read, so encode them as strings. Equal keys map to the same partition only if their fields are in the same
   * order.
   *
   * `serde.json(schema, { registry: true })` registers the schema and prefixes each value with the schema ID. `schema`
   * must then be a JSON Schema, or a validator that can export one, such as Zod.
   */
  json,
  /**
   * Avro with the schema registry: `serde.avro(schema)`, where `schema` is an object or a string. The value type is
   * inferred from a schema literal. Records written with other versions are resolved to this schema.
   */
  avro,
  /**
   * Protobuf with the schema registry: `serde.protobuf(OrderSchema)` with a schema generated by `protoc-gen-es`, or
   * `serde.protobuf<Order>(text, { message: 'Order' })` with the source of a .proto file.
   */
  protobuf,
  /** Integers up to 2^53, encoded in 8 bytes like Kafka's long. Stream counts use this format. */
  int64: plain.int64,
  /**
   * Windowed keys, as produced by stream processing. For fixed-size windows, use
   * `serde.windowed(serde.string, { sizeMs: 60_000 })`. Omit the size for session windows.
   */
  windowed: plain.windowed,
  /** Serializes `undefined` and `null` as null (a tombstone in a compacted topic), and deserializes null as `undefined`. */
  nullable: plain.nullable,
} as const
