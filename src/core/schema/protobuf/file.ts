/** A .proto file after it was parsed, from its text or from its descriptor. Comments are not kept. */

/** Options by name, each value as it is written in a file: `true`, `"com.acme"`, `{ min : 1 }`. */
export type ProtoOptions = readonly (readonly [name: string, value: string])[]

export interface ProtoField {
  readonly name: string
  readonly number: number
  readonly label: 'optional' | 'required' | 'repeated' | undefined
  /** A scalar, or the name of a message or enum as it is written. For a map, the type of its values. */
  readonly type: string
  /** The type of a map's keys. */
  readonly keyType: string | undefined
  readonly oneof: string | undefined
  readonly options: ProtoOptions
}

export interface ProtoEnum {
  readonly name: string
  readonly values: readonly { name: string; number: number; options: ProtoOptions }[]
  readonly options: ProtoOptions
  /** Statements that say nothing about records, such as `reserved`, as they are written. */
  readonly others: readonly string[]
}

/** A file and a message both hold messages and enums. */
export interface ProtoScope {
  readonly messages: readonly ProtoMessage[]
  readonly enums: readonly ProtoEnum[]
  readonly options: ProtoOptions
  /** `reserved`, `extensions`, `extend` and `service`, as they are written. */
  readonly others: readonly string[]
}

export interface ProtoMessage extends ProtoScope {
  readonly name: string
  readonly fields: readonly ProtoField[]
}

export interface ProtoFile extends ProtoScope {
  readonly syntax: 'proto2' | 'proto3'
  readonly package: string
  readonly imports: readonly { readonly path: string; readonly isPublic: boolean }[]
}

/** The scalar types, with their numbers in a descriptor. */
export const scalarNumbers: ReadonlyMap<string, number> = new Map([
  ['double', 1],
  ['float', 2],
  ['int64', 3],
  ['uint64', 4],
  ['int32', 5],
  ['fixed64', 6],
  ['fixed32', 7],
  ['bool', 8],
  ['string', 9],
  ['bytes', 12],
  ['uint32', 13],
  ['sfixed32', 15],
  ['sfixed64', 16],
  ['sint32', 17],
  ['sint64', 18],
])

/** `shop.Order` for `Order` within `shop`. */
export function nameWithin(scope: string, name: string): string {
  return scope === '' ? name : `${scope}.${name}`
}

/** Whether every registry has the file without a reference: clients do not register these. */
export function isBuiltIn(path: string): boolean {
  return /^(google\/(protobuf|type)|confluent)\//.test(path)
}
