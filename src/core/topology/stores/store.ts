/** The functions that all stores have, for the task that opens them and for queries. */
import { type Serde } from '../../../base/serde.ts'
import { type OpenRows } from './time-rows.ts'

/** A state store row, as returned by a query. */
export interface StoreRow {
  readonly key: unknown
  readonly value: unknown
  /** `undefined` if the store does not keep timestamps. */
  readonly timestampMs: number | undefined
}

export interface Store {
  /** Writes changed entries to the rows; the task calls it when it commits. */
  readonly flush: () => void
  /** The entries in one stored row. Queries read rows without the task. */
  readonly readRow: (key: Uint8Array, value: Uint8Array) => readonly StoreRow[]
  /**
   * The present rows of a key: its only one, or its windows that start within a time. Absent in stores that
   * only their operator reads.
   */
  find?(key: never, time: TimeRange): readonly StoreRow[]
}

/** From one time to another, both included. */
export interface TimeRange {
  readonly fromMs: number
  readonly toMs: number
}

/** How keys and values of a store become bytes: queries from other processes travel so. */
export interface StoreSerdes {
  readonly key: Serde<unknown>
  readonly value: Serde<unknown>
}

/** The serdes of a topic or store, for whoever looks for their schemas. */
export interface SerdePair {
  readonly key: object
  readonly value: object
}

/** The declaration of a store in a topology. */
export interface StoreSpec<S extends Store = Store> {
  readonly name: string
  /** Whether it calls `Rows.pageKeys` when it opens. */
  readonly isOrdered: boolean
  /** Whether it holds changes that `suppress` has not sent yet. */
  readonly isChangeBuffer?: boolean
  /** `heldData` describes the rows of the store in this text. Absent: the store is not compared with an earlier one. */
  readonly holds?: string
  /** How long rows are kept after their time; absent: until they are deleted. */
  readonly retentionMs: number | undefined
  /** A bucket of `TimeRows` that begins so long before the stream time is of no more use. Absent without buckets. */
  readonly bucketLifeMs?: number
  readonly open: (rows: OpenRows) => S
  /** Absent in stores that only their operator reads. */
  readonly serdes?: StoreSerdes
  /** The serdes by which a store without `serdes` writes its rows. */
  readonly written?: SerdePair
}

/** The serdes of a store, whose types whoever asks for a row has forgotten. */
export function storeSerdes<K, V>(key: Serde<K>, value: Serde<V>): StoreSerdes {
  return { key: key as Serde<unknown>, value: value as Serde<unknown> }
}
