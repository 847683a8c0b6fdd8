/**
 * The types of a parsed Avro schema. Every reference to a named type is the same object, so the graph can have cycles.
 */
import { type Json } from '../json-value.ts'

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

interface Named {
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
}

export interface AvroEnum extends Named {
  readonly type: 'enum'
  readonly symbols: readonly string[]
  readonly default: string | undefined
}

export type AvroType =
  | { readonly type: (typeof primitives)[number] }
  | { readonly type: 'array' | 'map'; readonly of: AvroType }
  | { readonly type: 'union'; readonly branches: readonly AvroType[] }
  | (Named & { readonly type: 'fixed'; readonly size: number })
  | AvroRecord
  | AvroEnum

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
