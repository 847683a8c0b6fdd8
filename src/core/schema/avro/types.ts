/** An Avro schema after it was parsed. A name that is used again is the same object, so types may contain themselves. */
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
  /** With its namespace. */
  readonly name: string
  /** With their namespaces. */
  readonly aliases: readonly string[]
}

export interface AvroField {
  readonly name: string
  readonly aliases: readonly string[]
  readonly schema: AvroType
  /** Undefined: it has none. */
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

/** The name by which a union tells its branches apart. */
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

/** A name with a dot in it has its namespace already. */
export function fullName(name: string, namespace: string): string {
  if (name.includes('.')) return name.replace(/^\./, '')
  return namespace === '' ? name : `${namespace}.${name}`
}

/** A type in a message: `long`, `null or shop.Address`. */
export function shownType(schema: AvroType): string {
  if (schema.type !== 'union') return branchName(schema)
  return schema.branches.slice(0, 8).map(branchName).join(' or ')
}
