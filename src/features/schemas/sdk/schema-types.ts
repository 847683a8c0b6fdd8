/**
 * Infers the TypeScript value type from an Avro or JSON schema that is written as a literal or `as const`. Any other
 * schema yields `unknown`.
 */

/** The value type of an Avro schema. `Long` is the type used for Avro longs, and `Logical` is the option `logicalTypes`. */
export type AvroValue<S, Long = number, Logical = false> = unknown extends S
  ? unknown
  : Avro<S, Definitions<S>, { long: Long; logical: Logical }>

/** The value type of a JSON Schema. */
export type JsonSchemaValue<S> = S extends { readonly const: infer Only }
  ? Only
  : S extends { readonly enum: readonly (infer One)[] }
    ? One
    : S extends
          | { readonly oneOf: readonly (infer One)[] }
          | { readonly anyOf: readonly (infer One)[] }
      ? JsonSchemaValue<One>
      : S extends { readonly type: infer Name }
        ? JsonOfType<Name extends readonly (infer One)[] ? One : Name, S>
        : unknown

interface JsonScalars {
  null: null
  boolean: boolean
  integer: number
  number: number
  string: string
}

type JsonOfType<Name, S> = Name extends keyof JsonScalars
  ? JsonScalars[Name]
  : Name extends 'array'
    ? (S extends { readonly items: infer Item } ? JsonSchemaValue<Item> : unknown)[]
    : Name extends 'object'
      ? JsonObject<S, S extends { readonly required: readonly (infer Key)[] } ? Key : never>
      : unknown

type JsonObject<S, Required> = S extends { readonly properties: infer P }
  ? Flat<
      { -readonly [K in keyof P as K extends Required ? K : never]: JsonSchemaValue<P[K]> } & {
        -readonly [K in keyof P as K extends Required ? never : K]?: JsonSchemaValue<P[K]>
      }
    >
  : Record<string, unknown>

type Flat<T> = { [K in keyof T]: T[K] }

interface AvroScalars<Long> {
  null: null
  boolean: boolean
  int: number
  long: Long
  float: number
  double: number
  string: string
  bytes: Uint8Array
  fixed: Uint8Array
}

/** All named types defined within a schema. */
type Definitions<S> = S extends readonly (infer Branch)[]
  ? Definitions<Branch>
  : S extends { readonly fields: readonly { readonly type: infer Field }[] }
    ? S | Definitions<Field>
    : S extends { readonly items: infer Inner } | { readonly values: infer Inner }
      ? Definitions<Inner>
      : S extends { readonly name: string }
        ? S
        : never

type Short<Name> = Name extends `${string}.${infer Rest}` ? Short<Rest> : Name

type Defined<Name, All> = All extends { readonly name: infer Own }
  ? Short<Own> extends Short<Name>
    ? All
    : never
  : never

type DateSchema =
  | { readonly logicalType: 'timestamp-millis' }
  | { readonly 'connect.name': 'org.apache.kafka.connect.data.Timestamp' }

type TimeUnit = 'millis' | 'micros' | 'nanos'

/** The schemas for which `features/schemas/core/avro/logical-types.ts` has a text form. */
type TextSchema =
  | {
      readonly logicalType:
        | 'decimal'
        | 'big-decimal'
        | 'uuid'
        | 'date'
        | `time-${'millis' | 'micros'}`
        | `${'' | 'local-'}timestamp-${TimeUnit}`
    }
  | {
      readonly 'connect.name':
        | `org.apache.kafka.connect.data.${'Decimal' | 'Date' | 'Time'}`
        | `io.debezium.data.${'Uuid' | 'VariableScaleDecimal'}`
        | `io.debezium.time.${'Date' | `${'' | 'Micro' | 'Nano'}${'Time' | 'Timestamp'}`}`
    }

/** The value type of a logical type that is converted, or `undefined`. */
type Converted<S, Mode> = Mode extends { logical: true }
  ? S extends DateSchema
    ? Date
    : S extends TextSchema
      ? string
      : undefined
  : undefined

type Avro<S, All, Mode> = S extends unknown
  ? Converted<S, Mode> extends undefined
    ? Underlying<S, All, Mode>
    : Converted<S, Mode>
  : never

type Underlying<S, All, Mode> = S extends keyof AvroScalars<unknown>
  ? AvroScalars<Mode extends { long: infer Long } ? Long : never>[S]
  : S extends string
    ? [Defined<S, All>] extends [never]
      ? unknown
      : Avro<Defined<S, All>, All, Mode>
    : S extends readonly unknown[]
      ? Union<S, All, Mode>
      : S extends {
            readonly type: 'record' | 'error'
            readonly fields: readonly (infer F extends Field)[]
          }
        ? { [One in F as One['name']]: Avro<One['type'], All, Mode> }
        : S extends { readonly type: 'enum'; readonly symbols: readonly (infer One)[] }
          ? One
          : S extends { readonly type: 'array'; readonly items: infer Item }
            ? Avro<Item, All, Mode>[]
            : S extends { readonly type: 'map'; readonly values: infer Item }
              ? { [key: string]: Avro<Item, All, Mode> }
              : S extends { readonly type: infer Name }
                ? Avro<Name, All, Mode>
                : unknown

interface Field {
  readonly name: string
  readonly type: unknown
}

/**
 * If two branches map to the same JavaScript type, each value is wrapped in an object keyed by its branch name:
 * `{ int: 5 }`.
 */
type Union<S extends readonly unknown[], All, Mode> =
  IsAmbiguous<S, All, Mode, never> extends true
    ? | { [branch: string]: Avro<Exclude<S[number], 'null'>, All, Mode> }
      | ('null' extends S[number] ? null : never)
    : Avro<S[number], All, Mode>

type IsAmbiguous<S, All, Mode, Seen> = S extends readonly [infer First, ...infer Rest]
  ? Kind<First, All, Mode> extends Seen
    ? true
    : IsAmbiguous<Rest, All, Mode, Seen | Kind<First, All, Mode>>
  : false

interface Kinds {
  int: 'number'
  long: 'number'
  float: 'number'
  double: 'number'
  fixed: 'bytes'
  enum: 'string'
  map: 'record'
  error: 'record'
}

type Kind<S, All, Mode> =
  Converted<S, Mode> extends string | Date
    ? Converted<S, Mode> extends string
      ? 'string'
      : 'date'
    : S extends { readonly type: infer Name }
      ? Kind<Name, All, Mode>
      : [S, Mode] extends ['long', { long: bigint }]
        ? 'bigint'
        : S extends keyof Kinds
          ? Kinds[S]
          : [Defined<S, All>] extends [never]
            ? S
            : Kind<Defined<S, All>, never, Mode>

/** The type in which JSON returns a `T`: an object with `toJSON`, such as a `Date`, becomes that method's result. */
export type JsonOf<T> = [T] extends [AfterToJson<T>] ? T : AfterToJson<T>

type AfterToJson<T> = unknown extends T
  ? T
  : T extends { toJSON: () => infer Result }
    ? Result
    : T extends string | number | boolean | null | undefined | ((...values: never[]) => unknown)
      ? T
      : T extends readonly [unknown, ...unknown[]]
        ? { [Index in keyof T]: AfterToJson<T[Index]> }
        : T extends (infer Item)[]
          ? AfterToJson<Item>[]
          : T extends readonly (infer Item)[]
            ? readonly AfterToJson<Item>[]
            : { [Name in keyof T]: AfterToJson<T[Name]> }
