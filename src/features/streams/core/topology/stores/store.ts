/**
 * The interface that all state stores implement, for tasks and interactive queries, and `StoreSpec`, which declares a
 * store in a topology.
 */
import { type Serde } from '../../../../../base/serde.ts'
import { type StoreBacking } from './time-rows.ts'
import { type UndoLog } from './undo-log.ts'

/** A state store row, as returned by a query. */
export interface StoreRow<K = unknown, V = unknown> {
  /** The deserialized key. In a window store, a `Windowed` key. */
  readonly key: K
  /** The deserialized value. */
  readonly value: V
  /** `undefined` if the store does not keep timestamps. */
  readonly timestampMs: number | undefined
}

export interface Store {
  /** Present in the stores of tables. @internal */
  readonly undoLog?: UndoLog
  /** Writes the cached changes to the underlying rows. The task calls this on commit. */
  readonly flush: () => void
  /** Deserializes the entries in one stored row. Scans use this to read the rows directly. */
  readonly readRow: (key: Uint8Array, value: Uint8Array) => readonly StoreRow[]
  /**
   * Returns the current row of a key or, for a window store, its windows that start within `time`. Absent in stores
   * that are internal to an operator.
   */
  find?(key: never, time: TimeRange): readonly StoreRow[]
  /** In a window store, `find` returns no window before this time. @internal */
  readonly keptFromMs?: number
  /** In an index, adds the entry for a stored row of its table. @internal */
  readonly indexRow?: (key: Uint8Array, value: Uint8Array) => void
}

/** A time range, inclusive at both ends. */
export interface TimeRange {
  readonly fromMs: number
  readonly toMs: number
}

/** The key and value serdes of a store, used to send interactive queries and their results between processes. */
export interface StoreSerdes {
  readonly key: Serde<unknown>
  readonly value: Serde<unknown>
}

/** The serdes of a topic or store, untyped, for schema registration. */
export interface SerdePair {
  readonly key: object
  readonly value: object
}

/** Declares a state store in a topology, like `StoreBuilder` in Kafka Streams. */
export interface StoreSpec<S extends Store = Store> {
  readonly name: string
  /** True if the store calls `Rows.pageKeys` when it opens. */
  readonly isOrdered: boolean
  /** True if the store calls `Rows.bucketStartsMs` when it opens. @internal */
  readonly listsBuckets?: boolean
  /** True for the buffer of a `suppress` operator. */
  readonly isChangeBuffer?: boolean
  /** True for a `History`, which is no part of the lineage. @internal */
  readonly isHistory?: boolean
  /** Holds the replaced rows of a table while a join looks it up by time. @internal */
  readonly replacedRows?: StoreSpec
  /** The store's data format, from `storeFormat`. If absent, the format of existing data is not checked. */
  readonly holds?: string
  /** How long rows are retained after their timestamp. If undefined, they are retained until deleted. */
  readonly retentionMs: number | undefined
  /** For an index, the name of its table's store. @internal */
  readonly indexes?: string
  /** True if the store keeps rows in the time buckets of `TimeRows`. @internal */
  readonly hasBuckets?: boolean
  readonly open: (rows: StoreBacking) => S
  /** Absent in stores that are internal to an operator and cannot be queried. */
  readonly serdes?: StoreSerdes
  /** The serdes that an internal store, which has no `serdes`, uses to write its rows. */
  readonly written?: SerdePair
}

/** Erases the types of a store's serdes, since queries are untyped at runtime. */
export function storeSerdes<K, V>(key: Serde<K>, value: Serde<V>): StoreSerdes {
  return { key: key as Serde<unknown>, value: value as Serde<unknown> }
}
