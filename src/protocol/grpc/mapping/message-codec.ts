/**
 * Loads the codecs of `sluice.v1` messages one at a time, each with only the types that it contains. Loading a whole
 * file would block a serving broker's event loop for tens of milliseconds whenever a service is first used.
 */
import { codecIn, loadDefinitions, type MessageCodec, type ServiceFile } from '../proto.ts'
import { type WireType, type WireTypes, wireTypesOf } from './wire-types.ts'

/** By message name, which is unique across files because they share one package. */
const loaded = new Map<string, MessageCodec<object, unknown>>()

/** Returns the codec of a message that `file` defines or imports. The caller supplies the matching generated types. */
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
