/**
 * The types of a parsed Avro schema. Every reference to a named type is the same object, so the graph can have cycles.
 */
import { type Json } from '../../../../base/json-value.ts'

export const primitives = [
  'null',
  'boolean',
  'int',
  'long',
  'float',
  'double',
  'bytes',
  'string',
] as const

/** The meaning of a type's values. A number or timestamp is stored as an integer count of `10^-scale`. */
export interface LogicalType {
  /** A `big-decimal` stores its scale in each value. */
  readonly kind:
    | 'decimal'
    | 'big-decimal'
    | 'uuid'
    | 'date'
    | 'time'
    | 'timestamp'
    | 'local-timestamp'
  readonly scale: number
  /** Maximum number of digits of a decimal. */
  readonly precision?: number
  /** The time can be negative or longer than a day. */
  readonly mayExceedDay?: boolean
}

/** The fields of Debezium's record `VariableScaleDecimal`. */
export interface VariableDecimal {
  readonly scale: number
  readonly value: Uint8Array
}

/** The value of a scalar type, between its bytes and its representation as JSON or in the SDK. */
export type Datum = null | boolean | number | bigint | string | Uint8Array | VariableDecimal

interface Annotated {
  readonly isZonedTimestamp?: true
  readonly logical?: LogicalType
}

interface Named extends Annotated {
  /** The full name, including the namespace. */
  readonly name: string
  /** Full names, including their namespaces. */
  readonly aliases: readonly string[]
}

export interface AvroField {
  readonly name: string
  readonly aliases: readonly string[]
  readonly schema: AvroType
  /** Undefined if the field has no default. */
  readonly default: Json | undefined
}

export interface AvroRecord extends Named {
  readonly type: 'record'
  readonly fields: AvroField[]
  logical?: LogicalType
}

export interface AvroEnum extends Named {
  readonly type: 'enum'
  readonly symbols: readonly string[]
  readonly default: string | undefined
}

export interface AvroUnion extends Annotated {
  readonly type: 'union'
  readonly branches: readonly AvroType[]
}

export type AvroType =
  | (Annotated & { readonly type: (typeof primitives)[number] })
  | (Annotated & { readonly type: 'array' | 'map'; readonly of: AvroType })
  | AvroUnion
  | (Named & { readonly type: 'fixed'; readonly size: number })
  | AvroRecord
  | AvroEnum

/** Whether a type's value is one `Datum`. With `logicalTypes`, that includes a record that stands for a decimal. */
export function isScalar(schema: AvroType, logicalTypes: boolean): boolean {
  if (schema.type === 'record') return logicalTypes && schema.logical !== undefined
  return schema.type !== 'union' && !('of' in schema)
}

/** The name that identifies a branch within a union. */
export function branchName(schema: AvroType): string {
  return 'name' in schema ? schema.name : schema.type
}

/** `Order` for `shop.Order`. */
export function shortName(name: string): string {
  return name.slice(name.lastIndexOf('.') + 1)
}

/** `shop` for `shop.Order`. */
export function namespaceOf(name: string): string {
  return name.slice(0, Math.max(0, name.lastIndexOf('.')))
}

/** Qualifies a name with a namespace. A name that contains a dot is already qualified. */
export function fullName(name: string, namespace: string): string {
  if (name.includes('.')) return name.replace(/^\./, '')
  return namespace === '' ? name : `${namespace}.${name}`
}

/** Formats a type for an error message: `long`, `null or shop.Address`. */
export function formatType(schema: AvroType): string {
  if (schema.type !== 'union') return branchName(schema)
  return schema.branches.slice(0, 8).map(branchName).join(' or ')
}
