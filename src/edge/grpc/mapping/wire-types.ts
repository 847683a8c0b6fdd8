/** The messages and enums of a .proto file, as far as translations need them. */
import { present } from '../../../base/assert.ts'
import { pathOf, type ServiceFile } from '../proto.ts'
import { protos } from '../protos.ts'

export interface WireField {
  readonly id: number
  readonly type: string
  readonly rule?: 'repeated'
  /** Only a map has one. */
  readonly keyType?: string
}

export interface WireType {
  /** A message has fields, an enum has none. */
  readonly fields?: Readonly<Record<string, WireField>>
  /** An enum has values, a message has none. */
  readonly values?: Readonly<Record<string, number>>
}

/** By name; those of the files that it imports are among them. */
export type WireTypes = Readonly<Record<string, WireType>>

const parsed = new Map<string, WireTypes>()

/** The types that a service uses. */
export function wireTypesOf(file: ServiceFile): WireTypes {
  const known = parsed.get(file)
  if (known !== undefined) return known
  const path = pathOf(file)
  const root = JSON.parse(present(protos[path], path)) as {
    readonly nested: {
      readonly sluice: { readonly nested: { readonly v1: { readonly nested: WireTypes } } }
    }
  }
  const types = root.nested.sluice.nested.v1.nested
  parsed.set(file, types)
  return types
}
