/**
 * The records and table changes that flow between operators. They are immutable: an operator creates a new record
 * instead of modifying its input.
 */
import { type Serde } from '../../../../base/serde.ts'

/** A record header with an optional value. Names may repeat, and order is preserved. */
export interface RecordHeader {
  /** The header name. */
  readonly name: string
  /** The header value, or `undefined` for null. */
  readonly value: Uint8Array | undefined
}

/** A record in a topology. A null key or value is represented as `undefined`. */
export interface StreamRecord<K, V> {
  /** The deserialized key. */
  readonly key: K
  /** The deserialized value. */
  readonly value: V
  /** The event time, in ms since the Unix epoch. */
  readonly timestampMs: number
  /** The record headers. */
  readonly headers: readonly RecordHeader[]
}

/** An update of one table row, like `Change` in Kafka Streams. The old value lets downstream operators retract it. */
export interface Change<V> {
  /** The new value, or undefined if the row was deleted. */
  readonly value: V | undefined
  /** The previously emitted value. Also undefined if no downstream operator needs old values. */
  readonly old: V | undefined
  /** False for an out-of-order record that only updated the history of a versioned table. */
  readonly isLatest: boolean
  /** The time of the input that caused the change, if that may be earlier than the change's timestamp. */
  readonly inputMs?: number | undefined
}

/** A table row's value, with the timestamp of its last update. */
export interface ValueAndTimestamp<V> {
  readonly value: V
  readonly timestampMs: number
}

/** A serialized record, as a task reads it from a topic or writes it. */
export interface BytesRecord {
  readonly key: Uint8Array | undefined
  readonly value: Uint8Array | undefined
  readonly timestampMs: number
  readonly headers: readonly RecordHeader[]
}

/** A record that a task writes to a topic. */
export interface OutputRecord extends BytesRecord {
  readonly topic: string
  /** True if a user's function chose the topic, so that the topology does not name it. */
  readonly isChosen?: boolean | undefined
  /** The serdes that serialized the record. The test driver uses them to deserialize it. */
  readonly serdes: { readonly key: object }
  /** An explicit partition, used by foreign-key join responses. If undefined, the key determines the partition. */
  readonly partition: number | undefined
}

export const noHeaders: readonly RecordHeader[] = []

/** `T` without `undefined`. */
export type Present<T> = Exclude<T, undefined>

/**
 * Normalizes a key that a user function returned. JSON represents a missing field as `null`, so `null` counts as no key
 * unless the serde can serialize it.
 */
export function keyOrNone<K>(
  serde: Pick<Serde<K>, 'serialize'>,
  key: K | undefined,
): K | undefined {
  if (key !== null) return key
  try {
    serde.serialize(key)
    return key
  } catch {
    return undefined
  }
}
