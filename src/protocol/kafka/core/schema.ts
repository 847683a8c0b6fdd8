/**
 * The format of the tables in `schemas/`, and the TypeScript types derived from them. As in Kafka's JSON message
 * definitions, each field has a type and a version range, and may be nullable, be tagged or have a default.
 */

/** A version range in Kafka's notation: `3+`, `0-12`, `8` or `none`. */
type Versions = string

/** The primitive types and their JavaScript representations. */
interface Scalars {
  readonly bool: boolean
  readonly int8: number
  readonly int16: number
  readonly uint16: number
  readonly int32: number
  /** Clamped to ±(2^53 − 1) when read. Sluice's offsets, timestamps and IDs never reach that limit. */
  readonly int64: number
  readonly float64: number
  readonly string: string
  /** 22 base64url characters. */
  readonly uuid: string
  readonly bytes: Uint8Array
  /** Complete record batches. The writer also accepts a list of slices. */
  readonly records: Uint8Array
}

export type ScalarName = keyof Scalars

interface FieldOptions {
  /** Versions in which the value can be null. */
  readonly nullable?: Versions
  /** A tagged field is written only when it differs from its default. */
  readonly tag?: number
  readonly default?: string | number | boolean | null
}

interface Nested extends FieldOptions {
  readonly versions: Versions
}

/** An array of structures. */
interface EachField extends Nested {
  readonly each: Fields
}

/** A nested structure. */
interface StructField extends Nested {
  readonly fields: Fields
}

type ScalarField = readonly [
  type: ScalarName | `[]${ScalarName}`,
  versions: Versions,
  options?: FieldOptions,
]

export type Field = ScalarField | EachField | StructField

/** The fields of a structure, in wire order. */
export interface Fields {
  readonly [name: string]: Field
}

/** A request and its response, which share their versions. */
export interface Api {
  readonly name: string
  readonly key: number
  readonly versions: Versions
  /** Versions with compact lengths and tagged fields (KIP-482). */
  readonly flexible: Versions
  readonly request: Fields
  readonly response: Fields
}

/** A standalone structure, which is prefixed with its version as an int16. */
export interface Schema {
  readonly versions: Versions
  readonly flexible: Versions
  readonly fields: Fields
}

/** The record types of a coordinator's log. A key starts with the record type, and a value with its version. */
export interface RecordSchemas {
  readonly [name: string]: {
    readonly type: number
    /** The value version that Kafka writes. */
    readonly writes: number
    readonly key: Schema
    readonly value: Schema
  }
}

type NullOf<F> = F extends { readonly nullable: Versions } ? null : never

type ScalarOf<T> = T extends ScalarName
  ? Scalars[T]
  : T extends `[]${infer E extends ScalarName}`
    ? readonly Scalars[E][]
    : never

type ReadOf<F> = F extends readonly [infer T, Versions, (infer G)?]
  ? ScalarOf<T> | NullOf<G>
  : F extends EachField
    ? readonly Read<F['each']>[] | NullOf<F>
    : F extends StructField
      ? Read<F['fields']> | NullOf<F>
      : never

/**
 * The type of a decoded message. It has the fields of all versions, and a field that the version lacks has its default.
 */
export type Read<S extends Fields> = { readonly [N in keyof S]: ReadOf<S[N]> }

type WrittenOf<F> = F extends readonly ['records', Versions, unknown?]
  ? Uint8Array | readonly Uint8Array[] | null
  : F extends readonly [infer T, Versions, (infer G)?]
    ? ScalarOf<T> | NullOf<G>
    : F extends EachField
      ? readonly Written<F['each']>[] | NullOf<F>
      : F extends StructField
        ? Written<F['fields']> | NullOf<F>
        : never

type Omittable = { readonly default: unknown } | { readonly tag: number }

/** True for fields that have a default, are tagged, or were removed in a later version. */
type IsOptional<F> = F extends readonly [unknown, infer V, (infer G)?]
  ? G extends Omittable
    ? true
    : V extends `${string}+`
      ? false
      : true
  : F extends Omittable
    ? true
    : F extends { readonly versions: `${string}+` }
      ? false
      : true

/** The type of a message to encode in any version. Fields that the version lacks are skipped. */
export type Written<S extends Fields> = {
  readonly [N in keyof S as IsOptional<S[N]> extends true ? never : N]: WrittenOf<S[N]>
} & {
  readonly [N in keyof S as IsOptional<S[N]> extends true ? N : never]?: WrittenOf<S[N]> | undefined
}

/** Returns true if `version` is in the range. */
export function hasVersion(versions: Versions, version: number): boolean {
  if (version < Number.parseInt(versions)) return false
  return versions.endsWith('+') || version <= Number(versions.slice(versions.indexOf('-') + 1))
}
