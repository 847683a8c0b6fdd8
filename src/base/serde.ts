/**
 * The `Serde` interface, which converts values to and from bytes for SDK topics and Streams state stores. This file
 * also tracks internal properties of serdes, and defines the int64 and windowed serdes, which use Kafka's formats.
 */
import { concatBytes, MalformedBytesError } from './bytes.ts'
import { int64At, setInt64 } from './big-endian.ts'

/** Serializer and deserializer for keys or values. `undefined` represents a null key or value. */
export interface Serde<T> {
  /** Converts a value to bytes. Returns `undefined` to write null. */
  readonly serialize: (value: T) => Uint8Array | undefined
  /** Converts bytes to a value. Receives `undefined` for null, and throws if the bytes are invalid. */
  readonly deserialize: (bytes: Uint8Array | undefined) => T
}

const formats = new WeakMap<object, string>()

/** Serdes that neither mutate nor retain their input. */
const readOnlySerdes = new WeakSet<object>()

/** Marks a serde that neither mutates nor retains its input, so that callers can skip defensive copies. */
export function markReadOnly<T>(serde: Serde<T>): Serde<T> {
  readOnlySerdes.add(serde)
  return serde
}

/** Returns false for user-defined serdes, which may mutate their input. */
export function isReadOnlySerde(serde: object): boolean {
  return readOnlySerdes.has(serde)
}

/** By `serialize` function, which an application may replace. */
const textWriters = new WeakMap<object, (value: never) => string | undefined>()

/**
 * Records that a serde writes the UTF-8 of the well-formed string that `write` returns, so that callers can encode it.
 * `write` returns undefined for a value that only `serialize` can handle.
 */
export function withTextWriter<T>(
  write: (value: T) => string | undefined,
  serde: Serde<T>,
): Serde<T> {
  textWriters.set(serde.serialize, write)
  return serde
}

export function textWriterOf<T>(
  serde: Pick<Serde<T>, 'serialize'>,
): ((value: T) => string | undefined) | undefined {
  return textWriters.get(serde.serialize) as ((value: T) => string | undefined) | undefined // `withTextWriter` checked the type
}

/** Names a serde's format, so that a state store can detect rows that were written with a different serde. */
export function withFormat<T>(format: string, serde: Serde<T>): Serde<T> {
  formats.set(serde, format)
  return serde
}

/** Returns undefined for user-defined serdes. */
export function formatOf(serde: object): string | undefined {
  return formats.get(serde)
}

/**
 * For each serde that wraps another: the inner serde, and a function that builds the same wrapper around a different
 * one.
 */
const wrappers = new WeakMap<object, Wrapper>()

interface Wrapper {
  readonly inner: Serde<unknown>
  readonly wrap: (inner: Serde<unknown>) => Serde<unknown>
}

/** Records that `serde` is `wrap(inner)`, so that a schema-based serde can be found inside it. */
export function registerWrapper<T, I>(
  serde: Serde<T>,
  inner: Serde<I>,
  wrap: (inner: Serde<I>) => Serde<T>,
): Serde<T> {
  wrappers.set(serde, { inner, wrap } as unknown as Wrapper) // `withInnermostSerde` preserves the types.
  return serde
}

/** Unwraps a serde completely. Returns the serde itself if it wraps no other. */
export function innermostSerde(serde: object): object {
  const inner = wrappers.get(serde)?.inner
  return inner === undefined ? serde : innermostSerde(inner)
}

/**
 * Rebuilds a serde with `leaf` as its innermost serde. `leaf` must have the same value type as the serde it replaces.
 */
export function withInnermostSerde<T>(serde: Serde<T>, leaf: Serde<unknown>): Serde<T> {
  const wrapper = wrappers.get(serde)
  return (
    wrapper === undefined ? leaf : wrapper.wrap(withInnermostSerde(wrapper.inner, leaf))
  ) as Serde<T>
}

const offlineSerdes = new WeakSet<object>()

/** Allows the schema-based serdes of a topic or store to work without a cluster. Used for tests. */
export function allowOffline({
  key,
  value,
}: {
  readonly key?: object
  readonly value?: object
}): void {
  for (const serde of [key, value])
    if (serde !== undefined) offlineSerdes.add(innermostSerde(serde))
}

export function isOfflineAllowed(serde: object): boolean {
  return offlineSerdes.has(serde)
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
    if (bytes?.length !== 8)
      throw new MalformedBytesError(`an int64 must be 8 bytes, not ${describeSize(bytes)}`)
    const value = int64At(bytes, 0)
    if (!Number.isSafeInteger(value))
      throw new MalformedBytesError('an int64 is outside the safe integer range')
    return value
  },
}

/** Safe integers as 8 big-endian bytes, the format of Kafka's `LongSerializer`. */
export const int64Serde = withFormat('int64', markReadOnly(int64))

/**
 * Serde for windowed keys: the key's bytes, followed by the window start. If `sizeMs` is given, the end is derived from
 * it. Otherwise, as for session windows, the end is stored before the start.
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
        throw new MalformedBytesError(`too short for a windowed key: ${describeSize(bytes)}`)
      }
      const startMs = int64At(bytes, bytes.length - 8)
      return {
        key: key.deserialize(bytes.subarray(0, bytes.length - timeBytes)),
        startMs,
        endMs: sizeMs === undefined ? int64At(bytes, bytes.length - 16) : startMs + sizeMs,
      }
    },
  }
  registerWrapper(serde, key, (other) => windowedSerde(other, sizeMs))
  return isReadOnlySerde(key) ? markReadOnly(serde) : serde
}

function describeSize(bytes: Uint8Array | undefined): string {
  return bytes === undefined ? 'null' : `${bytes.length} bytes`
}
