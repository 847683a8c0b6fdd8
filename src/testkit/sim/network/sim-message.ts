/** Copies messages that cross the simulated network, so that sender and receiver never share mutable state. */
import { isBytes } from '../../../base/builtin-types.ts'
import { Defect } from '../../../base/assert.ts'

/**
 * Returns a deep copy of a message. A value that could not cross a real network (anything but plain objects, arrays,
 * bytes and primitives) is a defect. The copy is not frozen, because `Object.freeze` on such copies has crashed V8
 * 13.6.
 */
export function messageCopy<T>(message: T): T {
  return copyOf(message) as T
}

/** The total length of a message's byte arrays. */
export function payloadBytesOf(value: unknown): number {
  if (typeof value !== 'object' || value === null) return 0
  if (isBytes(value)) return value.length
  return Object.values(value).reduce<number>((sum, field) => sum + payloadBytesOf(field), 0)
}

function copyOf(value: unknown): unknown {
  if (typeof value === 'function' || typeof value === 'symbol')
    throw new Defect(`a ${typeof value} cannot be sent`)
  if (typeof value !== 'object' || value === null) return value
  if (isBytes(value)) return new Uint8Array(value)
  if (Array.isArray(value)) return value.map(copyOf)
  const prototype: unknown = Object.getPrototypeOf(value)
  if (prototype !== Object.prototype && prototype !== null)
    throw new Defect(`an instance of ${value.constructor.name} cannot be sent`)
  const copy: Record<string, unknown> = {}
  // A plain object has no inherited enumerable fields, and V8 runs `for...in` faster than it builds a list of keys.
  // eslint-disable-next-line guard-for-in -- see above
  for (const key in value) {
    const field = (value as Record<string, unknown>)[key]
    if (field !== undefined) copy[key] = copyOf(field)
  }
  return copy
}
