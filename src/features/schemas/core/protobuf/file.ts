/** The syntax tree of a .proto file, parsed from its text or from its descriptor. Comments are not kept. */

/** Option names with their values in source form: `true`, `"com.acme"`, `{ min : 1 }`. */
export type ProtoOptions = readonly (readonly [name: string, value: string])[]

export interface ProtoField {
  readonly name: string
  readonly number: number
  readonly label: 'optional' | 'required' | 'repeated' | undefined
  /** A scalar type, or the name of a message or enum as written. For a map, this is the value type. */
  readonly type: string
  /** The key type of a map. */
  readonly keyType: string | undefined
  readonly oneof: string | undefined
  readonly options: ProtoOptions
}

export interface ProtoEnum {
  readonly name: string
  readonly values: readonly { name: string; number: number; options: ProtoOptions }[]
  readonly options: ProtoOptions
  /** Statements that do not affect the wire format, such as `reserved`, in source form. */
  readonly others: readonly string[]
}

/** The declarations that both a file and a message can contain. */
export interface ProtoScope {
  readonly messages: readonly ProtoMessage[]
  readonly enums: readonly ProtoEnum[]
  readonly options: ProtoOptions
  /** The `reserved`, `extensions`, `extend` and `service` statements, in source form. */
  readonly others: readonly string[]
}

export interface ProtoMessage extends ProtoScope {
  readonly name: string
  readonly fields: readonly ProtoField[]
  /** The number of `map<K, V>` fields that precede this message in its parent. */
  readonly mapsBefore: number
  /** The number of declared map entries that precede it. Each adds one to its message index. */
  readonly entriesBefore: number
}

export interface ProtoFile extends ProtoScope {
  readonly syntax: 'proto2' | 'proto3'
  readonly package: string
  readonly imports: readonly { readonly path: string; readonly isPublic: boolean }[]
}

/** The scalar types, with their type numbers in a descriptor. */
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

export const scalarNames: ReadonlyMap<number, string> = new Map(
  [...scalarNumbers].map(([name, number]) => [number, name]),
)

/** Qualifies a name: `Order` in the scope `shop` is `shop.Order`. */
export function nameWithin(scope: string, name: string): string {
  return scope === '' ? name : `${scope}.${name}`
}
