/**
 * Copies what one part of the program keeps and another may change: an object that a user's function gets is
 * the function's own. A copy costs about a tenth of what reading the object from JSON does.
 */
import { isReader, type Serde } from './serde.ts'

/** Deeper objects are taken for ones that contain themselves, and copied more slowly. */
const depthMax = 100
const tooDeep = new RangeError('the object is too deep')
const plain = Object.prototype
/** Counts the objects that were not copied. */
let sharedCount = 0

/**
 * A copy of data at any depth: objects, arrays, maps, sets, dates and bytes. An object of another class comes as it
 * is, since only its class knows how to copy it.
 */
export function copyOf<T>(value: T): T {
  if (typeof value !== 'object' || value === null) return value
  try {
    return copied(value, 0, undefined) as T
  } catch (error) {
    if (error !== tooDeep) throw error
    return copied(value, 0, new Map()) as T
  }
}

/** As `copyOf`; with objects of other classes the value is written and read anew. */
export function copyWith<T>(serde: Serde<T>, value: T): T {
  const before = sharedCount
  const copy = copyOf(value)
  return sharedCount === before ? copy : serde.deserialize(serde.serialize(value))
}

/** Blocks for copies of bytes: an array with memory of its own takes ten times as long to make. */
const blockBytes = 65_536
let block = new ArrayBuffer(0)
/** Beyond the end at first, so that the first array makes a block. */
let usedBytes = blockBytes + 1

export function copyOfBytes(bytes: Uint8Array): Uint8Array {
  const copy = pooledBytes(bytes.length)
  copy.set(bytes)
  return copy
}

/** A new array. A small one is part of a block, all of which stays in memory for as long as the array does. */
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
 * The serde for what stays in a store: a user's own serde may change what it is given. Its values are copied
 * before they are written, its bytes before they are read.
 */
export function keeping<T>(serde: Serde<T>): Serde<T> {
  if (isReader(serde)) return serde
  return {
    serialize: (value) => serde.serialize(copyOf(value)),
    deserialize: (bytes) => serde.deserialize(bytes && copyOfBytes(bytes)),
  }
}

/** `seen` has the copies made so far, for objects that contain themselves. */
function copied(value: object, depth: number, seen: Map<object, object> | undefined): object {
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
      if (typeof item === 'object' && item !== null) copy[at] = copied(item, depth + 1, seen)
    }
    return copy
  }
  if (!isPlain(value)) return copyOfClass(value, depth, seen)
  const fields = value as Readonly<Record<string, unknown>>
  const copy = { ...fields }
  seen?.set(value, copy)
  for (const name in fields) {
    const item = fields[name]
    if (typeof item === 'object' && item !== null) copy[name] = copied(item, depth + 1, seen)
  }
  return copy
}

/** True for the objects of JSON, also for those that another realm made, as test runners do. */
function isPlain(value: object): boolean {
  const prototype: unknown = Object.getPrototypeOf(value)
  if (prototype === plain || prototype === null) return true
  return Object.getPrototypeOf(prototype) === null
}

function copyOfClass(value: object, depth: number, seen: Map<object, object> | undefined): object {
  const part = (item: unknown): unknown =>
    typeof item === 'object' && item !== null ? copied(item, depth + 1, seen) : item
  const prototype: unknown = Object.getPrototypeOf(value)
  if (value instanceof Uint8Array) {
    const copy = copyOfBytes(value)
    if (prototype !== Uint8Array.prototype) Object.setPrototypeOf(copy, prototype as object) // a `Buffer`
    return copy
  }
  if (value instanceof Float64Array) return value.slice()
  if (prototype === Date.prototype) return new Date(value as Date)
  if (prototype === Set.prototype) return new Set(Array.from(value as Set<unknown>, part))
  if (prototype === Map.prototype) {
    const entries = Array.from(value as Map<unknown, unknown>, ([key, item]) => {
      return [part(key), part(item)] as const
    })
    return new Map(entries)
  }
  sharedCount++
  return value
}
