/**
 * The public `serde` object: the basic serdes of `client`, plus the schema registry serdes, which need the
 * host's Avro, Protobuf and JSON Schema libraries.
 */
import { markReadOnly, type Serde } from '../../../base/serde.ts'
import { avroCodec } from '../host/avro-codec.ts'
import { jsonSchemaCodec, validatorCodec } from '../host/json-schema-codec.ts'
import { generatedCodec, textCodec } from '../host/protobuf/protobuf-codec.ts'
import { SluiceError } from '../../../client/errors.ts'
import { checkedJson } from '../../../client/json-text.ts'
import { type RegistryOptions, schemaSerde } from '../client/schema-serde.ts'
import { serde as plain } from '../../../client/serde.ts'
import { type StandardSchema, validatedJsonWriter } from '../../../client/validated-json.ts'
import { type SchemaCodec } from '../core/schema-codec.ts'
import { type AvroValue, type JsonOf, type JsonSchemaValue } from './schema-types.ts'
import { jsonCodec } from '../host/json-codec.ts'

/** Options common to all schema-based serdes. */
export interface SchemaOptions {
  /** Schema registry options. `true` is the same as `{}`: the subject is `TOPIC-key` or `TOPIC-value`. */
  readonly registry?: true | RegistryOptions
}

/** The options of `serde.avro`. */
export interface AvroOptions extends SchemaOptions {
  /** How longs are represented. Default `number`, which rejects values beyond 2^53 instead of rounding them. */
  readonly longs?: 'number' | 'bigint'
  /**
   * Converts logical types, including those of Kafka Connect and Debezium. A timestamp in milliseconds is a `Date`. A
   * decimal (`'40.58'`), date, time, UUID or any other timestamp is a string. A value that would be rounded is
   * rejected. Default false: a logical type is a value of its underlying type.
   *
   * The `connect.name` forms are `Date` and `Time`, Connect's `Decimal` and `Timestamp`, and Debezium's `Uuid`,
   * `VariableScaleDecimal`, `MicroTime`, `NanoTime`, and its local `Timestamp`, `MicroTimestamp` and `NanoTimestamp`.
   * A time must be within one day, except in Debezium's types, which also hold MySQL's intervals.
   */
  readonly logicalTypes?: boolean
  /** Schemas that this one references, by the full name of their type. Each is registered with that name as its subject. */
  readonly imports?: Readonly<Record<string, string | object>>
  /** Writes and reads the schema `"bytes"` without a length prefix, as Confluent's serializers do. Default false. */
  readonly rawBytes?: boolean
}

/** Options of `serde.protobuf` when it is given the source of a .proto file. */
export interface ProtobufOptions extends SchemaOptions {
  /** Name of the message type. Default: the first message in the file. */
  readonly message?: string
  /** Sources of imported files, by path. Those under `google/protobuf`, `google/type` and `confluent` are built in. */
  readonly imports?: Readonly<Record<string, string>>
  /**
   * Represents `Timestamp`, `google.type.Date`, `google.type.TimeOfDay` and `confluent.type.Decimal` as strings, such as
   * `2030-01-31` and `40.58`. A `Date` can be written to a `Timestamp` too. An impossible date, or a time with more than
   * nine fraction digits, is rejected. Default false: they are messages like any other.
   */
  readonly logicalTypes?: boolean
  /**
   * Whether the topic's producers skip or count map entries in message indexes. It matters only for a nested message
   * that is declared after a map. Sluice skips them, and Confluent's Python client counts them. By default, a record
   * that fits both rules is read if this serde would have written it, and is rejected otherwise.
   */
  readonly mapEntries?: 'skip' | 'count'
}

/** Options of `serde.json` when it is given a validator, such as Zod. */
export interface ValidatorOptions extends SchemaOptions {
  /**
   * What a record holds: the validator's `output`, or its `input`, as in releases up to 0.3.3. The input includes the
   * fields that the validator strips, and is not checked against a registered schema. Default `output`.
   */
  readonly writes?: 'input' | 'output'
}

/** Options of `serde.json` when it is given a JSON Schema. */
export interface JsonSchemaOptions extends Required<SchemaOptions> {
  /** The schemas that a `$ref` points to, by name. Each is registered with its name as the subject. */
  readonly imports?: Readonly<Record<string, object>>
  /** How to read an integer that a `number` cannot hold exactly. Default `reject`. */
  readonly largeIntegers?: 'reject' | 'round'
}

type AvroSchema = string | readonly unknown[] | { readonly type: unknown }
type LongOf<O> = O extends { readonly longs: 'bigint' } ? bigint : number
type LogicalOf<O> = O extends { readonly logicalTypes: true } ? true : false

function avro<const S extends AvroSchema, const O extends AvroOptions = AvroOptions>(
  schema: S,
  options?: O,
): Serde<AvroValue<S, LongOf<O>, LogicalOf<O>>>
function avro<T>(schema: unknown, options?: AvroOptions): Serde<T>
function avro(schema: unknown, options: AvroOptions = {}): unknown {
  const createCodec = (): SchemaCodec<unknown> => {
    const { longs = 'number', logicalTypes = false, rawBytes = false, imports = {} } = options
    if (!['number', 'bigint'].includes(longs)) throw new Error("longs must be 'number' or 'bigint'")
    if ([logicalTypes, rawBytes].some((flag) => typeof flag !== 'boolean'))
      throw new Error('logicalTypes and rawBytes must be true or false')
    const texts = Object.entries(imports).map(([name, one]) => [name, avroText(one)] as const)
    return avroCodec(avroText(schema), {
      isBig: longs === 'bigint',
      logicalTypes,
      rawBytes,
      imports: new Map(texts),
    })
  }
  const names = ['longs', 'logicalTypes', 'imports', 'rawBytes']
  return markReadOnly(registered('avro', createCodec, { options, names }))
}

/** A string is the text of a schema, unless it is the bare name of a type. A default may be a `bigint`. */
function avroText(schema: unknown): string {
  if (schema === undefined) throw new Error('pass a schema, as an object or as JSON text')
  if (typeof schema === 'string' && /^\s*[{["/]/.test(schema)) return schema
  const marked = JSON.stringify(schema, (_, value: unknown) =>
    typeof value === 'bigint' ? `\0bigint ${value}` : value,
  )
  return marked.replace(/"\\u0000bigint (-?\d+)"/g, '$1')
}

function protobuf<T>(
  type: { readonly $codegenv2: { readonly a: T } },
  options?: SchemaOptions & Pick<ProtobufOptions, 'mapEntries'>,
): Serde<T>
function protobuf<T = Record<string, unknown>>(
  type: string | { readonly kind: 'message' },
  options?: ProtobufOptions,
): Serde<T>
function protobuf<T>(type: unknown, options: ProtobufOptions = {}): Serde<T> {
  const createCodec = (): SchemaCodec<T> => {
    checkChoice('mapEntries', options.mapEntries, ['skip', 'count'])
    checkChoice('logicalTypes', options.logicalTypes, [true, false])
    if (typeof type === 'string') return textCodec(type, options)
    const generated = type as Parameters<typeof generatedCodec>[0] | undefined // untyped callers may pass anything
    if (generated?.kind === 'message') return generatedCodec(generated, options)
    throw new Error('pass the source of a .proto file, or a schema generated by protoc-gen-es')
  }
  return registered('protobuf', createCodec, {
    options,
    names: ['message', 'imports', 'logicalTypes', 'mapEntries'],
  })
}

function json<T>(): Serde<JsonOf<T>>
function json<T>(schema: StandardSchema<T> | undefined, options?: ValidatorOptions): Serde<T>
function json<const S extends object>(
  schema: S,
  options: JsonSchemaOptions,
): Serde<JsonSchemaValue<S>>
function json<T>(schema: object, options: JsonSchemaOptions): Serde<T>
function json<T>(
  schema?: object,
  { writes, ...options }: Partial<JsonSchemaOptions> & ValidatorOptions = {},
): Serde<T> {
  const validator = schema as StandardSchema<T> | undefined // or a JSON Schema
  const isValidator = '~standard' in Object(schema)
  if (writes !== undefined && !(isValidator && ['input', 'output'].includes(writes))) {
    const message = "serde.json: writes must be 'input' or 'output', and needs a validator"
    throw new SluiceError('INVALID_ARGUMENT', message)
  }
  if (Object.keys(options).length === 0) return plain.json(validator, writes)
  const createCodec = (): SchemaCodec<T> => {
    if (validator === undefined)
      throw new Error('the registry needs a JSON Schema, or a validator that has one')
    checkChoice('largeIntegers', options.largeIntegers, ['reject', 'round'])
    if (!isValidator)
      return jsonSchemaCodec<T>(JSON.stringify(schema), options, {
        deserialize: plain.json<T>().deserialize,
        checkedJson,
      })
    const text = jsonSchemaOf(validator)
    const functions = {
      write: validatedJsonWriter(validator, writes),
      read: plain.json(validator).deserialize,
    }
    // The schema describes the output, which the input need not match. Another schema would change the ID in each key.
    return writes === 'input'
      ? jsonCodec({ text, imports: [] }, functions)
      : validatorCodec(text, functions)
  }
  const names = isValidator ? [] : ['imports', 'largeIntegers']
  return registered('json', createCodec, { options, names })
}

function checkChoice(name: string, value: unknown, choices: readonly unknown[]): void {
  if (value !== undefined && !choices.includes(value))
    throw new Error(`${name} must be ${choices.join(' or ')}`)
}

/**
 * Exports a validator's schema through Standard JSON Schema (https://standardschema.dev). A validator that transforms
 * strings into dates can describe only its input.
 */
function jsonSchemaOf({ '~standard': standard }: StandardSchema<unknown>): string {
  type Convert = (options: { readonly target: string }) => unknown
  const { jsonSchema } = standard as {
    readonly jsonSchema?: Readonly<Record<'input' | 'output', Convert>>
  }
  if (jsonSchema === undefined)
    throw new Error('this validator cannot export a JSON Schema: pass the JSON Schema instead')
  const options = { target: 'draft-07' }
  try {
    return JSON.stringify(jsonSchema.output(options))
  } catch {
    return JSON.stringify(jsonSchema.input(options))
  }
}

/** Creates a schema registry serde and validates its options. `names` lists the format-specific options. */
function registered<T>(
  format: string,
  createCodec: () => SchemaCodec<T>,
  { options, names }: { readonly options: SchemaOptions; readonly names: readonly string[] },
): Serde<T> {
  try {
    const given: unknown = options.registry ?? true // untyped callers may pass anything
    if (given !== true && typeof given !== 'object')
      throw new Error(
        'registry must be true or { register, subject }: the client always uses its cluster’s registry',
      )
    const registry = given === true ? {} : { ...given }
    const [unknownOption] = [
      ...Object.keys(options).filter((name) => name !== 'registry' && !names.includes(name)),
      ...Object.keys(registry)
        .filter((name) => name !== 'register' && name !== 'subject')
        .map((name) => `registry.${name}`),
    ]
    if (unknownOption !== undefined) throw new Error(`there is no option ${unknownOption}`)
    return schemaSerde(createCodec(), registry)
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
   * `Headers`, an invalid `Date` or an object with `#private` fields, is rejected with its path. An object with `toJSON`
   * is written as that method's result, such as a string for a `Date`, and the serde's type says so. Integers beyond 2^53
   * are rounded when read, so encode them as strings. Keys that differ only in the order of their fields are one key.
   *
   * With a validator, the record holds its output: stripped fields are not written, and defaults are. A value that the
   * validator would reject or change when it is read back, such as a `Date` for `z.date()`, is rejected with its path.
   * `{ writes: 'input' }` stores the value as it was sent instead.
   *
   * `serde.json(schema, { registry: true })` registers the schema and prefixes each value with the schema ID. `schema`
   * must then be a JSON Schema, or a validator that can export one, such as Zod. With a JSON Schema, an integer that
   * would be rounded is rejected instead.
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
