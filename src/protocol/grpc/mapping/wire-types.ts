/** Describes the messages and enums of a .proto file, in as much detail as codecs, translations and item counting need. */
import { present } from '../../../base/assert.ts'
import { pathOf, type ServiceFile } from '../proto.ts'
import { protos } from '../protos.ts'

export interface WireField {
  readonly id: number
  readonly type: string
  readonly rule?: 'repeated'
  /** Present only for a map field. */
  readonly keyType?: string
}

export interface WireType {
  /** Present only for a message. */
  readonly fields?: Readonly<Record<string, WireField>>
  /** Present only for an enum. */
  readonly values?: Readonly<Record<string, number>>
}

/** Types by name, including those of imported files. */
export type WireTypes = Readonly<Record<string, WireType>>

const parsed = new Map<string, WireTypes>()

/** Returns the types that a service uses. */
export function wireTypesOf(file: ServiceFile): WireTypes {
  const cached = parsed.get(file)
  if (cached !== undefined) return cached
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
