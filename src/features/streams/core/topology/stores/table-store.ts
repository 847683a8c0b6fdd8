/**
 * The store that materializes a table: one value and timestamp per key, like `TimestampedKeyValueStore` in Kafka
 * Streams.
 */
import { copyWith, defensiveSerde } from '../../../../../base/deep-copy.ts'
import { int64At, setInt64 } from '../../../../../base/big-endian.ts'
import { type Serde } from '../../../../../base/serde.ts'
import { type ValueAndTimestamp } from '../record.ts'
import { storeFormat } from './store-format.ts'
import { bytesOf, identityOf, RowCache, type RowCodec } from './row-cache.ts'
import { type LookupLog } from './lookup-log.ts'
import { historyStore } from './history.ts'
import { type RowVersions, type RowWrite } from './row-versions.ts'
import { storeSerdes, type StoreRow, type StoreSpec } from './store.ts'
import { storedKeySerde, type StoreBacking } from './time-rows.ts'
import { type PastRows, UndoLog } from './undo-log.ts'
import { textFromBytes } from './sort-key.ts'

/** A cached row, which `put` updates in place. */
interface MemoryRow<V> {
  value: V
  timestampMs: number
}

/** The current record's lookup in all stores from which a table is computed. */
export interface Lookup {
  timeMs: number
  readonly log: LookupLog
  /** True if that time has not come. */
  isFuture: boolean
  /** Set by a store that no longer has the row of that time. */
  isForgotten: boolean
}

export class TableStore<K, V> {
  readonly undoLog = new UndoLog()
  /** Present if a stream looks up the rows by time. */
  history: RowVersions<V> | undefined
  /** A lookup finds no row that is this old, although the table's watermark may not have deleted it yet. */
  ttlMs = Infinity
  /** One for each join that looks up the rows by time. */
  readonly lookupLogs: LookupLog[] = []
  /** While this is set, `read` returns the rows of its time. */
  lookup: Lookup | undefined
  /** With a history, a copy of the row that `get` has last returned, which its caller may modify. */
  #original: { readonly key: K; readonly row: ValueAndTimestamp<V> | undefined } | undefined
  readonly #key: Serde<K>
  readonly #value: Serde<V>
  readonly #codec: RowCodec<ValueAndTimestamp<V>>
  readonly #cache: RowCache<K, MemoryRow<V>>

  constructor(open: StoreBacking, key: Serde<K>, value: Serde<V>) {
    this.#key = defensiveSerde(key)
    this.#value = value
    this.#codec = timestampedCodec(value)
    this.#cache = new RowCache({ ...open, prefix: new Uint8Array(0), key, codec: this.#codec })
  }

  /** Returns the cached row itself, which is valid until the next `put`. */
  get(key: K): ValueAndTimestamp<V> | undefined {
    const row = this.#cache.get(key)
    if (this.history !== undefined) this.#original = { key, row: this.#copied(row) }
    return row
  }

  /** Returns a copy of the row. */
  read(key: K, past?: PastRows): ValueAndTimestamp<V> | undefined {
    const undo = past?.find(this.#idOf(key))
    const row = undo === undefined ? this.#cache.get(key) : undo.row && this.#codec.read(undo.row)
    const { history, lookup } = this
    if (lookup === undefined) return this.#copied(row)
    const id = identityOf(this.#key, key)
    lookup.log.add(id, lookup)
    if (history === undefined) return this.#copied(row)
    const stored = undo === undefined ? row : this.#cache.get(key)
    const storedMs = stored?.timestampMs ?? -1
    // A reorder buffer hides writes by their stamps, which for a record from the future are below its time.
    let found = history.rowAt(id, lookup.timeMs, stored, storedMs)
    if (found === 'forgotten' && undo !== undefined)
      found = history.rowAt(id, lookup.timeMs, row, storedMs)
    if (found === 'forgotten') lookup.isForgotten = true
    else if ((found?.timestampMs ?? 0) + this.ttlMs > lookup.timeMs) return this.#copied(found)
    return undefined
  }

  /** Sets the row. `undefined` deletes it. An aggregate passes its input's time as `inputMs`, which may be earlier. */
  put(key: K, value: V | undefined, timestampMs: number, inputMs = timestampMs): void {
    if (this.lookupLogs.length > 0 && !(value === undefined && this.#hasExpired(key, inputMs)))
      for (const log of this.lookupLogs) log.check(identityOf(this.#key, key), key, value, inputMs)
    if (this.undoLog.isUsed) this.#logUndo(key)
    if (this.history !== undefined) this.#remember(key, { value, timestampMs, inputMs })
    if (value === undefined) {
      this.#cache.put(key, undefined)
      return
    }
    // Reuse the object. A new one per update would live long enough for the garbage collector to copy it.
    const row = this.#cache.last(key) ?? { value, timestampMs }
    row.value = value
    row.timestampMs = timestampMs
    this.#cache.put(key, row)
  }

  /** Lets lookups find a row that a newer one has already replaced. */
  putOlder(key: K, value: V | undefined, timestampMs: number): void {
    const id = identityOf(this.#key, key)
    for (const log of this.lookupLogs) log.check(id, key, value, timestampMs)
    this.history?.insert(id, value, timestampMs)
  }

  find(key: K): readonly StoreRow[] {
    const row = this.#copied(this.#cache.peek(key))
    return row === undefined ? [] : [{ key, ...row }]
  }

  flush(): void {
    this.#cache.flush()
  }

  readRow(key: Uint8Array, value: Uint8Array): readonly StoreRow[] {
    return [{ key: this.#key.deserialize(key), ...this.#codec.read(value) }]
  }

  #hasExpired(key: K, timeMs: number): boolean {
    return (this.#cache.peek(key)?.timestampMs ?? Infinity) + this.ttlMs <= timeMs
  }

  #remember(key: K, write: RowWrite<V>): void {
    const original = this.#original
    this.#original = undefined
    const row = original?.key === key ? original.row : this.#cache.get(key)
    this.history?.add(identityOf(this.#key, key), write, row, this.ttlMs)
  }

  #logUndo(key: K): void {
    this.undoLog.add(() => {
      const row = this.#cache.peek(key)
      return { rowId: this.#idOf(key), row: row && this.#codec.write(row) }
    })
  }

  #idOf(key: K): string {
    return textFromBytes(bytesOf(this.#key, key))
  }

  #copied(row: ValueAndTimestamp<V> | undefined): ValueAndTimestamp<V> | undefined {
    return row && { value: copyWith(this.#value, row.value), timestampMs: row.timestampMs }
  }
}

export function tableStore<K, V>(
  name: string,
  key: Serde<K>,
  value: Serde<V>,
): StoreSpec<TableStore<K, V>> {
  const open = (rows: StoreBacking): TableStore<K, V> =>
    new TableStore(rows, storedKeySerde(rows, key), value)
  const holds = storeFormat('rows', { key, value })
  const serdes = storeSerdes(key, value)
  const replacedRows = historyStore(`${name}-replaced-rows`, value)
  return { name, isOrdered: false, holds, retentionMs: undefined, open, serdes, replacedRows }
}

/** Encodes a row as an 8-byte timestamp followed by the value. */
export function timestampedCodec<V>(serde: Serde<V>): RowCodec<ValueAndTimestamp<V>> {
  const value = defensiveSerde(serde)
  return {
    write: (row) => {
      const content = value.serialize(row.value) ?? new Uint8Array(0)
      const bytes = new Uint8Array(8 + content.length)
      setInt64(bytes, 0, row.timestampMs)
      bytes.set(content, 8)
      return bytes
    },
    read: (bytes) => ({
      value: value.deserialize(bytes.subarray(8)),
      timestampMs: int64At(bytes, 0),
    }),
  }
}
