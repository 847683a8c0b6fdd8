/**
 * Defensive deep copies, so that a user function can mutate its arguments without corrupting stored state. A copy costs
 * about a tenth as much as parsing the object from JSON.
 */
import { builtinNameOf, isBytes, isPlainObject } from './builtin-types.ts'
import { isReadOnlySerde, type Serde } from './serde.ts'

/**
 * An object that is nested deeper than this is assumed to be cyclic, and is copied again with slower cycle tracking.
 */
const depthMax = 100
const tooDeep = new RangeError('the object is nested too deeply')
/** Counts the class instances that were shared instead of copied. */
let uncopiedCount = 0

/**
 * Deep-copies plain objects, arrays, maps, sets, dates and byte arrays. Instances of other classes are shared, because
 * only the class knows how to copy them.
 */
export function copyOf<T>(value: T): T {
  if (typeof value !== 'object' || value === null) return value
  try {
    return copyObject(value, 0, undefined) as T
  } catch (error) {
    if (error !== tooDeep) throw error
    return copyObject(value, 0, new Map()) as T
  }
}

/** Like `copyOf`, but falls back to a round trip through the serde if the value contains instances of other classes. */
export function copyWith<T>(serde: Serde<T>, value: T): T {
  const before = uncopiedCount
  const copy = copyOf(value)
  return uncopiedCount === before ? copy : serde.deserialize(serde.serialize(value))
}

/**
 * Size of the blocks from which small arrays are allocated. An array with its own `ArrayBuffer` takes ten times as long
 * to create.
 */
const blockBytes = 65_536
let block = new ArrayBuffer(0)
/** Starts beyond the end, so that the first allocation creates a block. */
let usedBytes = blockBytes + 1

export function copyOfBytes(bytes: Uint8Array): Uint8Array {
  const copy = pooledBytes(bytes.length)
  copy.set(bytes)
  return copy
}

/**
 * Allocates an array. A small array is a view of a shared block, and keeps the entire block in memory while it is
 * reachable.
 */
export function pooledBytes(length: number): Uint8Array {
  if (length > blockBytes / 16) return new Uint8Array(length)
  if (usedBytes + length > blockBytes) {
    block = new ArrayBuffer(blockBytes)
    usedBytes = 0
  }
  const bytes = new Uint8Array(block, usedBytes, length)
  usedBytes += length
  return bytes
}

/**
 * Wraps a user's serde, which may mutate its input, for use in a state store. Values are copied before they are
 * serialized, and bytes before they are deserialized.
 */
export function defensiveSerde<T>(serde: Serde<T>): Serde<T> {
  if (isReadOnlySerde(serde)) return serde
  return {
    serialize: (value) => serde.serialize(copyOf(value)),
    deserialize: (bytes) => serde.deserialize(bytes && copyOfBytes(bytes)),
  }
}

/** `seen` maps each visited object to its copy. It is set only on the second attempt, for cyclic objects. */
function copyObject(value: object, depth: number, seen: Map<object, object> | undefined): object {
  if (seen === undefined) {
    if (depth > depthMax) throw tooDeep
  } else {
    const known = seen.get(value)
    if (known !== undefined) return known
  }
  if (Array.isArray(value)) {
    const copy: unknown[] = value.slice()
    seen?.set(value, copy)
    for (let at = 0; at < copy.length; at++) {
      const item = copy[at]
      if (typeof item === 'object' && item !== null) copy[at] = copyObject(item, depth + 1, seen)
    }
    return copy
  }
  if (!isPlainObject(value)) return copyInstance(value, depth, seen)
  const fields = value as Readonly<Record<string, unknown>>
  const copy = { ...fields }
  seen?.set(value, copy)
  for (const name in fields) {
    const item = fields[name]
    if (typeof item === 'object' && item !== null) copy[name] = copyObject(item, depth + 1, seen)
  }
  return copy
}

function copyInstance(value: object, depth: number, seen: Map<object, object> | undefined): object {
  const copyItem = (item: unknown): unknown =>
    typeof item === 'object' && item !== null ? copyObject(item, depth + 1, seen) : item
  const prototype: unknown = Object.getPrototypeOf(value)
  if (isBytes(value)) {
    const copy = copyOfBytes(value)
    if (prototype !== Uint8Array.prototype) Object.setPrototypeOf(copy, prototype as object) // Keeps a `Buffer` a `Buffer`.
    return copy
  }
  const name = builtinNameOf(value)
  if (name === 'Float64Array') return (value as Float64Array).slice()
  // A subclass is one step further from `Object.prototype`, and only it knows how to copy itself.
  const builtin = isPlainObject(prototype as object) ? name : undefined
  if (builtin === 'Date') return new Date(value as Date)
  if (builtin === 'Set') return new Set(Array.from(value as Set<unknown>, copyItem))
  if (builtin === 'Map') {
    const entries = Array.from(value as Map<unknown, unknown>, ([key, item]) => {
      return [copyItem(key), copyItem(item)] as const
    })
    return new Map(entries)
  }
  uncopiedCount++
  return value
}
