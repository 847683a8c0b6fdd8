/** The key-value store that user-defined processors use. It is backed by `OrderedRows`, so it supports range scans. */
import { copyWith, defensiveSerde } from '../../../../../base/deep-copy.ts'
import { type Serde } from '../../../../../base/serde.ts'
import { storeFormat } from './store-format.ts'
import { bytesFromText, textFromBytes } from './sort-key.ts'
import { OrderedRows } from './ordered-rows.ts'
import { bytesOf } from './row-cache.ts'
import { storeSerdes, type StoreRow, type StoreSpec } from './store.ts'
import { storedKeySerde, type StoreBacking } from './time-rows.ts'

/** A processor's key-value state store, ordered by serialized key. */
export class KeyValueStore<K, V> {
  readonly #key: Serde<K>
  readonly #value: Serde<V>
  readonly #rows: OrderedRows<V>
  readonly #checksEachWrite: boolean

  constructor(open: StoreBacking, key: Serde<K>, value: Serde<V>) {
    this.#key = defensiveSerde(key)
    this.#value = value
    this.#checksEachWrite = open.checksEachWrite === true
    this.#rows = new OrderedRows(open, defensiveSerde(value))
  }

  /** Returns a copy of the value, or `undefined` if the key is absent. Call `put` to save a change. */
  get(key: K): V | undefined {
    return this.#copied(this.#rows.get(this.#sortKeyOf(key)))
  }

  /** Sets the value; `undefined` deletes the key. */
  put(key: K, value: V | undefined): void {
    if (this.#checksEachWrite && value !== undefined) defensiveSerde(this.#value).serialize(value)
    if (value === undefined) this.#rows.delete(this.#sortKeyOf(key))
    else this.#rows.set(this.#sortKeyOf(key), copyWith(this.#value, value))
  }

  /** Deletes the key, if it exists. */
  delete(key: K): void {
    this.#rows.delete(this.#sortKeyOf(key))
  }

  /** Iterates over all entries in serialized key order. The store may be modified during iteration. */
  *all(): IterableIterator<readonly [key: K, value: V]> {
    for (const { sortKey, value } of this.#rows.range()) {
      yield [this.#keyOf(sortKey), copyWith(this.#value, value)]
    }
  }

  /**
   * Iterates over the entries from `from` to `to`, inclusive, in serialized key order. With
   * `serde.int64`, -1 sorts after 1.
   */
  *range(from: K, to: K): IterableIterator<readonly [key: K, value: V]> {
    for (const { sortKey, value } of this.#rows.range(
      this.#sortKeyOf(from),
      `${this.#sortKeyOf(to)}\0`,
    )) {
      yield [this.#keyOf(sortKey), copyWith(this.#value, value)]
    }
  }

  /** Returns the key's row for interactive queries, or an empty array. Processors use `get`. */
  find(key: K): readonly StoreRow[] {
    const value = this.get(key)
    return value === undefined ? [] : [{ key, value, timestampMs: undefined }]
  }

  /** Writes cached changes to the underlying store. The task calls this on every commit. */
  flush(): void {
    this.#rows.flush()
  }

  /** Deserializes one stored row, for interactive queries. */
  readRow(key: Uint8Array, value: Uint8Array): readonly StoreRow[] {
    return this.#rows.readRow(key, value).map((entry) => ({
      key: this.#keyOf(entry.sortKey),
      value: entry.value,
      timestampMs: undefined,
    }))
  }

  #copied(value: V | undefined): V | undefined {
    return value === undefined ? undefined : copyWith(this.#value, value)
  }

  #sortKeyOf(key: K): string {
    return textFromBytes(bytesOf(this.#key, key))
  }

  #keyOf(sortKey: string): K {
    return this.#key.deserialize(bytesFromText(sortKey))
  }
}

export function keyValueStore<K, V>(
  name: string,
  key: Serde<K>,
  value: Serde<V>,
): StoreSpec<KeyValueStore<K, V>> {
  const open = (rows: StoreBacking): KeyValueStore<K, V> =>
    new KeyValueStore(rows, storedKeySerde(rows, key), value)
  const holds = storeFormat('entries of a processor', { key, value })
  const serdes = storeSerdes(key, value)
  return { name, isOrdered: true, holds, retentionMs: undefined, open, serdes }
}
