/**
 * The stream-table join operator (`KStreamKTableJoin` in Kafka Streams) and its grace period buffer (KIP-923). Each
 * stream record looks up a table row. Table updates emit nothing.
 */
import { copyOf } from '../../../base/deep-copy.ts'
import { type Serde } from '../../../base/serde.ts'
import { type Operator } from '../operator.ts'
import { type StreamRecord } from '../record.ts'
import { textFromBytes, timeOfEntry, timeSortKey } from '../stores/sort-key.ts'
import { storeFormat } from '../stores/store-format.ts'
import { OrderedRows } from '../stores/ordered-rows.ts'
import { bytesOf } from '../stores/row-cache.ts'
import { type StoreSpec } from '../stores/store.ts'
import { TableStore } from '../stores/table-store.ts'
import { type StoreBacking } from '../stores/time-rows.ts'
import { requireSync } from '../topology-error.ts'
import { lookupMisses } from './lookup-misses.ts'
import { recordSerde } from './record-serde.ts'
import { type ValueGetterSupplier } from './table.ts'

export interface StreamTableJoin<K, V, KT, VT, V2> {
  readonly view: ValueGetterSupplier<KT, VT>
  /** Returns the key to look up: the record's key or, for a global table, a key derived from the record. */
  readonly keyOf: (value: V, key: K) => KT | undefined
  readonly joiner: (value: V, row: VT | undefined, key: K) => V2
  readonly isLeft: boolean
  readonly isGlobal?: boolean
  /** True if both sides come from one topic, whose order then decides which row a record sees. */
  readonly hasOneInput?: boolean
}

export function joinStreamTable<K, V, KT, VT, V2>(
  join: StreamTableJoin<K, V, KT, VT, V2>,
  buffer?: { readonly store: StoreSpec<RecordBuffer<K, V>>; readonly graceMs: number },
): Operator<K, V, K, V2> {
  return (context) => {
    const { get, getAsOf } = join.view.open(context)
    const graceBuffer = buffer && context.open(buffer.store)
    const onLookup = lookupMisses(context, join.isGlobal === true ? undefined : get)
    const isOrderedByTime = join.isGlobal !== true && join.hasOneInput !== true
    const misses = isOrderedByTime ? context.misses : undefined
    // A tombstone or a filter hides the newer row from the lookup, but not from the stores.
    const tables = join.view
      .stores()
      .map((spec) => context.open(spec))
      .filter((store) => store instanceof TableStore)
    const joinRecord = (record: StreamRecord<K, V>): void => {
      const { key, value, timestampMs, headers } = record
      const rowKey = join.keyOf(value, key)
      const row =
        rowKey === undefined ? undefined : getAsOf ? getAsOf(rowKey, timestampMs) : get(rowKey)
      onLookup(rowKey, timestampMs, row)
      const isRowNewer = (row?.timestampMs ?? -1) > timestampMs || hasReadAfter(tables, timestampMs)
      if (isRowNewer && misses?.cause() === null && context.mayBeOutOfOrder(timestampMs))
        misses.explain('newer-row')
      if (row === undefined && !join.isLeft) return
      forwardJoined(requireSync(join.joiner(value, row?.value, copyOf(key))))
      function forwardJoined(joined: V2): void {
        context.forward({ key, value: joined, timestampMs, headers })
      }
    }
    const { watermark } = context
    const graceMs = buffer?.graceMs ?? 0
    if (graceBuffer !== undefined) {
      watermark?.setTimer({
        dueMs: () => graceBuffer.firstMs + graceMs,
        fire: (timeMs) => {
          graceBuffer.release(timeMs - graceMs, watermark.guard(joinRecord))
        },
      })
    }
    let streamTimeMs = -1
    return (record) => {
      if (record.value === undefined || (!join.isLeft && !canMatch(join, record))) {
        context.drop(record.value === undefined ? 'they have no value' : 'they have no key')
        return
      }
      if (graceBuffer === undefined) {
        joinRecord(record)
        return
      }
      streamTimeMs = watermark?.nowMs() ?? Math.max(streamTimeMs, record.timestampMs)
      graceBuffer.add(record, streamTimeMs - graceMs, joinRecord)
    }
  }
}

function hasReadAfter(
  tables: readonly { readonly readMs: number }[],
  timestampMs: number,
): boolean {
  for (const { readMs } of tables) if (readMs > timestampMs) return true
  return false
}

function canMatch<K, V, KT, VT, V2>(
  join: StreamTableJoin<K, V, KT, VT, V2>,
  record: StreamRecord<K, V>,
): boolean {
  return join.keyOf(record.value, record.key) !== undefined
}

/** Buffers stream records until stream time is ahead of them by the grace period. Ordered by timestamp and key. */
export class RecordBuffer<K, V> {
  readonly #key: Serde<K>
  readonly #rows: OrderedRows<StreamRecord<K, V>>

  constructor(open: StoreBacking, key: Serde<K>, value: Serde<V>) {
    this.#key = key
    this.#rows = new OrderedRows(open, recordSerde(key, value))
  }

  /**
   * Buffers the record and calls `onDue` for each record whose grace period has passed. A record that is already older
   * than the grace period, or has no key, bypasses the buffer.
   */
  add(
    record: StreamRecord<K, V>,
    dueMs: number,
    onDue: (record: StreamRecord<K, V>) => void,
  ): void {
    if (record.timestampMs < dueMs || record.key === undefined) {
      onDue(record)
      return
    }
    this.#rows.set(this.#uniqueSortKey(record), record)
    this.release(dueMs, onDue)
  }

  /** The timestamp of the oldest record, or Infinity. */
  get firstMs(): number {
    return timeOfEntry(this.#rows.next(''))
  }

  /** Removes the records with timestamps up to `dueMs`, and calls `onDue` for each. */
  release(dueMs: number, onDue: (record: StreamRecord<K, V>) => void): void {
    if (dueMs < 0) return
    for (const { sortKey, value } of this.#rows.range('', timeSortKey(dueMs + 1))) {
      this.#rows.delete(sortKey)
      onDue(value)
    }
  }

  flush(): void {
    this.#rows.flush()
  }

  /** This store is a buffer and is not queryable. */
  readRow(): readonly [] {
    return []
  }

  /** Returns an unused sort key. Records with the same key and timestamp stay in arrival order. */
  #uniqueSortKey(record: StreamRecord<K, V>): string {
    const sortKey = timeSortKey(record.timestampMs) + textFromBytes(bytesOf(this.#key, record.key))
    let sequence = 0
    while (this.#rows.get(sortKey + timeSortKey(sequence)) !== undefined) sequence++
    return sortKey + timeSortKey(sequence)
  }
}

export function recordBuffer<K, V>(
  name: string,
  key: Serde<K>,
  value: Serde<V>,
): StoreSpec<RecordBuffer<K, V>> {
  const open = (rows: StoreBacking): RecordBuffer<K, V> => new RecordBuffer(rows, key, value)
  const holds = storeFormat('records that wait', { key, value })
  return { name, isOrdered: true, holds, retentionMs: undefined, open, written: { key, value } }
}
