/**
 * Serdes turn values into bytes and back. The SDK's topics and the stores of stream processors share this
 * interface, and the two serdes here, which write Kafka's formats.
 */
import { concatBytes, MalformedBytesError } from './bytes.ts'
import { int64At, setInt64 } from './fields.ts'

/** Serializer and deserializer for keys or values. `undefined` represents a null key or value. */
export interface Serde<T> {
  /** Converts a value to bytes. Returns `undefined` to write null. */
  readonly serialize: (value: T) => Uint8Array | undefined
  /** Converts bytes to a value. Receives `undefined` for null, and throws if the bytes are invalid. */
  readonly deserialize: (bytes: Uint8Array | undefined) => T
}

const formats = new WeakMap<object, string>()

/** Serdes that leave what they are given as it is, and keep no part of it. */
const readers = new WeakSet<object>()

/** Marks a serde that changes neither the values nor the bytes that it gets: whoever keeps them need not copy them. */
export function readsOnly<T>(serde: Serde<T>): Serde<T> {
  readers.add(serde)
  return serde
}

/** False for the serdes of users, which may do what they like. */
export function isReader(serde: object): boolean {
  return readers.has(serde)
}

/** Names the format of a serde, by which stores tell that another one wrote their rows. */
export function named<T>(format: string, serde: Serde<T>): Serde<T> {
  formats.set(serde, format)
  return serde
}

/** Absent for the serdes of users. */
export function formatOf(serde: object): string | undefined {
  return formats.get(serde)
}

/** The serdes that others are made of, and how to make each anew around another one. */
const wrappers = new WeakMap<object, Wrapper>()

interface Wrapper {
  readonly inner: Serde<unknown>
  readonly wrap: (inner: Serde<unknown>) => Serde<unknown>
}

/** Notes that `wrap` has made a serde of `inner`, so that a serde with a schema is found within it. */
export function around<T, I>(
  serde: Serde<T>,
  inner: Serde<I>,
  wrap: (inner: Serde<I>) => Serde<T>,
): Serde<T> {
  wrappers.set(serde, { inner, wrap } as unknown as Wrapper) // `rebuilt` keeps the types
  return serde
}

/** The innermost serde: itself, unless it was made of another. */
export function leafOf(serde: object): object {
  const inner = wrappers.get(serde)?.inner
  return inner === undefined ? serde : leafOf(inner)
}

/** The same serde around another innermost one, which has the same type. */
export function rebuilt<T>(serde: Serde<T>, leaf: Serde<unknown>): Serde<T> {
  const wrapper = wrappers.get(serde)
  return (wrapper === undefined ? leaf : wrapper.wrap(rebuilt(wrapper.inner, leaf))) as Serde<T>
}

const rehearsed = new WeakSet<object>()

/** Lets the serdes of a topic or store work without a cluster, although they have schemas: for tests. */
export function rehearse({ key, value }: { readonly key?: object; readonly value?: object }): void {
  for (const serde of [key, value]) if (serde !== undefined) rehearsed.add(leafOf(serde))
}

export function isRehearsed(serde: object): boolean {
  return rehearsed.has(serde)
}

/** A key with its time window. The end is inclusive for session and sliding windows, and exclusive for all others. */
export interface Windowed<K> {
  /** The record key. */
  readonly key: K
  /** Start of the window, in ms since the Unix epoch. */
  readonly startMs: number
  /** End of the window, in ms since the Unix epoch. */
  readonly endMs: number
}

const int64: Serde<number> = {
  serialize: (value) => {
    if (!Number.isSafeInteger(value)) {
      const what = typeof value === 'number' ? 'an integer below 2^53' : 'of type number'
      throw new MalformedBytesError(`not ${what}: ${String(value)}`)
    }
    const bytes = new Uint8Array(8)
    setInt64(bytes, 0, value)
    return bytes
  },
  deserialize: (bytes) => {
    if (bytes?.length !== 8) throw new MalformedBytesError(`${sizeOf(bytes)} where 8 are an int64`)
    const value = int64At(bytes, 0)
    if (!Number.isSafeInteger(value)) throw new MalformedBytesError('a number beyond 2^53')
    return value
  },
}

/** Whole numbers up to 2^53, as 8 bytes: what Kafka calls a long. */
export const int64Serde = named('int64', readsOnly(int64))

/**
 * Keys in windows: the key's bytes, then the start. For windows of one size the end is left out; without a
 * size (sessions) it comes before the start.
 */
export function windowedSerde<K>(key: Serde<K>, sizeMs?: number): Serde<Windowed<K>> {
  const timeBytes = sizeMs === undefined ? 16 : 8
  const serde: Serde<Windowed<K>> = {
    serialize: (windowed) => {
      const times = new Uint8Array(timeBytes)
      if (sizeMs === undefined) setInt64(times, 0, windowed.endMs)
      setInt64(times, timeBytes - 8, windowed.startMs)
      return concatBytes([key.serialize(windowed.key) ?? new Uint8Array(0), times])
    },
    deserialize: (bytes) => {
      if (bytes === undefined || bytes.length < timeBytes) {
        throw new MalformedBytesError(`${sizeOf(bytes)} are no key in a window`)
      }
      const startMs = int64At(bytes, bytes.length - 8)
      return {
        key: key.deserialize(bytes.subarray(0, bytes.length - timeBytes)),
        startMs,
        endMs: sizeMs === undefined ? int64At(bytes, bytes.length - 16) : startMs + sizeMs,
      }
    },
  }
  around(serde, key, (other) => windowedSerde(other, sizeMs))
  return isReader(key) ? readsOnly(serde) : serde
}

function sizeOf(bytes: Uint8Array | undefined): string {
  return bytes === undefined ? 'null' : `${bytes.length} bytes`
}
