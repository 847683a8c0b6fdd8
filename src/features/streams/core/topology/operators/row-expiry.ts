/**
 * Deletes the rows of a table or an aggregate once they have not been written for `ttlMs` of event time. An index in a
 * second store orders the keys by their rows' timestamps, so it stays valid when `ttlMs` changes. An update leaves the
 * index alone: its entry is moved when it comes due, so a busy row costs one index write per time to live.
 */
import { int64At } from '../../../../../base/big-endian.ts'
import { defensiveSerde } from '../../../../../base/deep-copy.ts'
import { type Serde } from '../../../../../base/serde.ts'
import { type OperatorContext, type RecordHandler } from '../operator.ts'
import { noHeaders, type StreamRecord } from '../record.ts'
import { OrderedRows } from '../stores/ordered-rows.ts'
import { bytesOf } from '../stores/row-cache.ts'
import { bytesFromText, textFromBytes, timeOfSortKey, timeSortKey } from '../stores/sort-key.ts'
import { storeFormat } from '../stores/store-format.ts'
import { type StoreSpec } from '../stores/store.ts'
import { type TableStore } from '../stores/table-store.ts'
import { storedKeySerde, type StoreBacking } from '../stores/time-rows.ts'

const noValue = new Uint8Array(0)
const presence: Serde<true> = { serialize: () => noValue, deserialize: () => true }

class ExpiryIndex<K> {
  /** At most the time at which the first entry is due. */
  firstMs: number
  readonly #ttlMs: number
  readonly #key: Serde<K>
  readonly #rows: OrderedRows<true>

  constructor(backing: StoreBacking, key: Serde<K>, ttlMs: number) {
    this.#ttlMs = ttlMs
    this.#key = defensiveSerde(storedKeySerde(backing, key))
    this.#rows = new OrderedRows(backing, presence)
    const first = this.#rows.next('')
    this.firstMs = first === undefined ? Infinity : timeOfSortKey(first.sortKey) + ttlMs
  }

  add(key: K, dueMs: number): void {
    this.#add(bytesOf(this.#key, key), dueMs - this.#ttlMs)
  }

  /** A stored row of a `TableStore` starts with its timestamp. */
  indexRow(key: Uint8Array, value: Uint8Array): void {
    this.#add(key, int64At(value, 0))
  }

  #add(key: Uint8Array, timestampMs: number): void {
    this.#rows.set(timeSortKey(timestampMs) + textFromBytes(key), true)
    this.firstMs = Math.min(this.firstMs, timestampMs + this.#ttlMs)
  }

  /** Removes the first entry, if it is due at `timeMs`. */
  take(timeMs: number): { readonly key: K; readonly dueMs: number } | undefined {
    if (timeMs < this.firstMs) return undefined
    const { sortKey } = this.#rows.next('') ?? {}
    this.firstMs = sortKey === undefined ? Infinity : timeOfSortKey(sortKey) + this.#ttlMs
    if (sortKey === undefined || timeMs < this.firstMs) return undefined
    this.#rows.delete(sortKey)
    return { key: this.#key.deserialize(bytesFromText(sortKey.slice(8))), dueMs: this.firstMs }
  }

  flush(): void {
    this.#rows.flush()
  }

  /** This store is not queryable. */
  readRow(): readonly [] {
    return []
  }
}

/** The time to live of a table's rows, with the store of their index. */
export interface Expiry<K> {
  readonly ttlMs: number
  readonly index: StoreSpec<ExpiryIndex<K>>
}

export function expiryOf<K>(store: string, key: Serde<K>, ttlMs: number): Expiry<K> {
  const index = {
    name: `${store}-expiry`,
    indexes: store,
    isOrdered: true,
    // Without transactions, a row must not survive a crash without its entry.
    isChangeBuffer: true,
    holds: storeFormat('expiry times', { key }),
    retentionMs: undefined,
    open: (backing: StoreBacking) => new ExpiryIndex(backing, key, ttlMs),
    written: { key, value: presence },
  }
  return { ttlMs, index }
}

/** Wraps `write`, which applies a record to `store`. `remove` deletes a row and forwards its tombstone. */
export function withExpiry<K, V>(
  context: Pick<OperatorContext<never, never>, 'open' | 'watermark' | 'time'>,
  { ttlMs, index: spec }: Expiry<K>,
  table: {
    readonly store: Pick<TableStore<K, unknown>, 'get'> & { ttlMs?: number }
    readonly write: RecordHandler<K | undefined, V>
    readonly remove: (tombstone: StreamRecord<K, undefined>) => void
  },
): RecordHandler<K | undefined, V> {
  const { store, write } = table
  const { watermark } = context
  const index = context.open(spec)
  store.ttlMs = ttlMs
  const expiresAtMs = (key: K): number => (store.get(key)?.timestampMs ?? Infinity) + ttlMs
  const remove = (key: K, timestampMs: number): void => {
    table.remove({ key, value: undefined, timestampMs, headers: noHeaders })
  }
  const expire = (timeMs: number): void => {
    for (let entry = index.take(timeMs); entry !== undefined; entry = index.take(timeMs)) {
      const atMs = expiresAtMs(entry.key)
      if (atMs <= entry.dueMs) remove(entry.key, atMs)
      else if (atMs < Infinity) index.add(entry.key, atMs)
    }
  }
  watermark?.setTimer({ dueMs: () => index.firstMs, fire: expire })
  return (record) => {
    const { key, timestampMs } = record
    if (watermark === undefined) expire(context.time.streamTimeMs)
    if (key === undefined) {
      write(record)
      return
    }
    let beforeMs = expiresAtMs(key)
    // The watermark may lag behind the record, which must not find the row either way.
    if (beforeMs <= timestampMs) {
      remove(key, beforeMs)
      beforeMs = Infinity
    }
    try {
      write(record)
    } finally {
      // A later operator may fail after the row has been written.
      const afterMs = expiresAtMs(key)
      if (afterMs < beforeMs) index.add(key, afterMs)
    }
    // The row of an old record may be due already.
    if (watermark !== undefined && beforeMs === Infinity)
      expire(Math.min(expiresAtMs(key), watermark.nowMs()))
  }
}
