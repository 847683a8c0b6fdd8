/** Encodes and decodes a `protocol/core/api` shape by combining its translation with proto-loader's codec. */
import { type Kind } from '../../core/api/shape.ts'
import { type ServiceFile, codecIn, loadDefinitions, type MessageCodec } from '../proto.ts'
import { translationOf } from './translation.ts'
import { wireTypesOf, type WireType, type WireTypes } from './wire-types.ts'

export interface ShapeCodec<T> {
  readonly write: (value: T) => Buffer
  /** Throws `MalformedBytesError`. */
  readonly read: (bytes: Buffer) => T
}

const cache = new Map<string, unknown>()

/** By message name, which is unique across files because they share one package. */
const loaded = new Map<string, MessageCodec<object, unknown>>()

/** Returns the cached codec for a shape whose message is `name` in the service's file. */
export function shapeCodec<T>(kind: Kind<T>, file: ServiceFile, name: string): ShapeCodec<T> {
  const key = `${file}/${name}`
  const cached = cache.get(key) as ShapeCodec<T> | undefined
  if (cached !== undefined) return cached
  const codec = messageCodec<object, unknown>(file, name)
  const translation = translationOf(kind, name, wireTypesOf(file))
  const created: ShapeCodec<T> = {
    write: (value) => codec.serialize(translation.out(value) as object),
    read: (bytes) => translation.in(codec.deserialize(bytes)) as T,
  }
  cache.set(key, created)
  return created
}

/**
 * Loads the codecs of `sluice.v1` messages one at a time, each with only the types that it contains. Loading a whole
 * file would block a serving broker's event loop for tens of milliseconds whenever a service is first used.
 *
 * Returns the codec of a message that `file` defines or imports. The caller supplies the matching generated types.
 */
export function messageCodec<In extends object, Out>(
  file: ServiceFile,
  name: string,
): MessageCodec<In, Out> {
  let codec = loaded.get(name)
  if (codec === undefined) {
    const v1 = { nested: typesReachableFrom(name, wireTypesOf(file)) }
    codec = codecIn(
      loadDefinitions({ nested: { sluice: { nested: { v1 } } } }),
      `sluice.v1.${name}`,
    )
    loaded.set(name, codec)
  }
  return codec as MessageCodec<In, Out>
}

/** Returns a message together with the messages and enums that its fields use, directly or indirectly. */
function typesReachableFrom(message: string, types: WireTypes): WireTypes {
  const reachable: Record<string, WireType> = {}
  const visit = (name: string): void => {
    const type = types[name] // Undefined for a scalar type.
    if (type === undefined || name in reachable) return
    reachable[name] = type
    for (const field of Object.values(type.fields ?? {})) visit(field.type)
  }
  visit(message)
  return reachable
}
