/**
 * The types of records and changes between operators. They are immutable: an operator that changes something
 * makes a new one.
 */
import { type Serde } from '../../base/serde.ts'

/** A record header with an optional value. Names may repeat, and order is preserved. */
export interface RecordHeader {
  readonly name: string
  readonly value: Uint8Array | undefined
}

/** A record in a topology. A null key or value is represented as `undefined`. */
export interface StreamRecord<K, V> {
  readonly key: K
  readonly value: V
  readonly timestampMs: number
  readonly headers: readonly RecordHeader[]
}

/** A change of one row of a table. It has the old value for operators that have to undo it. */
export interface Change<V> {
  /** The new value; absent: the row was deleted. */
  readonly value: V | undefined
  /** The value that was sent before this one; absent also when no operator asks for it. */
  readonly old: V | undefined
  /** False for a late record that only went into the history of a versioned table. */
  readonly isLatest: boolean
}

/** A row of a table, with the time since when it has this value. */
export interface Stamped<V> {
  readonly value: V
  readonly timestampMs: number
}

/** A record as bytes, as a task reads it from a topic or writes it. */
export interface BytesRecord {
  readonly key: Uint8Array | undefined
  readonly value: Uint8Array | undefined
  readonly timestampMs: number
  readonly headers: readonly RecordHeader[]
}

/** A record that a task writes to a topic. */
export interface OutputRecord extends BytesRecord {
  readonly topic: string
  /** The topic with the serdes that made the bytes: the test driver reads them back with it. */
  readonly serdes: object
  /** The partition to which an answer has to go back; absent: the key decides. */
  readonly partition: number | undefined
}

export const noHeaders: readonly RecordHeader[] = []

/** Part of a type without `undefined`. */
export type Present<T> = Exclude<T, undefined>

/**
 * The key that a user's function has chosen. JSON writes a missing field as `null`, which is no key unless the
 * serde can write it.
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
