/**
 * The stream-table join operator (`KStreamKTableJoin` in Kafka Streams) and its grace period buffer (KIP-923). Each
 * stream record looks up a table row. Table updates emit nothing.
 */
import { copyOf } from '../../../../../base/deep-copy.ts'
import { type Serde } from '../../../../../base/serde.ts'
import { lateRowReason, type Operator, type OperatorContext } from '../operator.ts'
import { type StreamRecord, type ValueAndTimestamp } from '../record.ts'
import { textFromBytes, timeOfEntry, timeSortKey } from '../stores/sort-key.ts'
import { storeFormat } from '../stores/store-format.ts'
import { LookupLog } from '../stores/lookup-log.ts'
import { OrderedRows } from '../stores/ordered-rows.ts'
import { bytesOf } from '../stores/row-cache.ts'
import { type StoreSpec } from '../stores/store.ts'
import { type History } from '../stores/history.ts'
import { RowVersions } from '../stores/row-versions.ts'
import { type Lookup, TableStore } from '../stores/table-store.ts'
import { VersionedStore } from '../stores/versioned-store.ts'
import { type StoreBacking } from '../stores/time-rows.ts'
import { requireSync } from '../topology-error.ts'
import { recordSerde } from './record-serde.ts'
import { type ValueGetter, type ValueGetterSupplier } from './table.ts'

export interface StreamTableJoin<K, V, KT, VT, V2> {
  readonly view: ValueGetterSupplier<KT, VT>
  /** Returns the key to look up: the record's key or, for a global table, a key derived from the record. */
  readonly keyOf: (value: V, key: K) => KT | undefined
  readonly joiner: (value: V, row: VT | undefined, key: K) => V2
  readonly isLeft: boolean
  readonly isGlobal?: boolean
}

const sampleCountMax = 16

export function joinStreamTable<K, V, KT, VT, V2>(
  join: StreamTableJoin<K, V, KT, VT, V2>,
  buffer?: { readonly store: StoreSpec<RecordBuffer<K, V>>; readonly graceMs: number },
): Operator<K, V, K, V2> {
  return (context) => {
    const { get, getAsOf } = join.view.open(context)
    const graceBuffer = buffer && context.open(buffer.store)
    const onLookup = lookupMisses(context, join.isGlobal === true ? undefined : get)
    const rowOf = lookupOf(context, join.view, { get, getAsOf })
    const joinRecord = (record: StreamRecord<K, V>): void => {
      const { key, value, timestampMs, headers } = record
      const rowKey = join.keyOf(value, key)
      const row = rowKey === undefined ? undefined : rowOf(rowKey, timestampMs)
      if (row === 'forgotten') {
        context.drop('their table no longer has the row of their time', record, {})
        return
      }
      onLookup(rowKey, timestampMs, row)
      if (row === undefined && !join.isLeft) {
        // Such as an import of old records. Whether the row applies to them is for the user to say.
        const isAsOf = context.looksUpByTime && rowKey !== undefined
        if (isAsOf && (get(rowKey)?.timestampMs ?? -1) > timestampMs)
          context.drop('their table has only a newer row', record, {})
        return
      }
      const joined = requireSync(join.joiner(value, row?.value, copyOf(key)))
      context.forward({ key, value: joined, timestampMs, headers })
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

/**
 * Returns the function that finds a record's row. With watermarks, all stores from which the table is computed answer as
 * of the record's time, or say that they cannot.
 */
function lookupOf<K, V>(
  context: Omit<OperatorContext<never, never>, 'forward' | 'forwardTo'>,
  view: ValueGetterSupplier<K, V>,
  { get, getAsOf }: ValueGetter<K, V>,
): (key: K, timestampMs: number) => ValueAndTimestamp<V> | undefined | 'forgotten' {
  const { open, isFuture } = context
  const rowOf = (key: K, timestampMs: number): ValueAndTimestamp<V> | undefined =>
    getAsOf ? getAsOf(key, timestampMs) : get(key)
  if (!context.looksUpByTime) return rowOf
  const stores = view
    .stores()
    .map((spec) => open(spec))
    .filter((store) => store instanceof TableStore || store instanceof VersionedStore)
  for (const spec of view.stores()) {
    const store = open(spec)
    if (!(store instanceof TableStore)) continue
    const writes = context.historyOf(spec.replacedRows as StoreSpec<History<unknown>>, 0) // `tableStore` sets it
    store.history = writes && new RowVersions(writes, isFuture)
  }
  const log = new LookupLog(context.tableDelayMs, (row) => {
    context.drop(lateRowReason, row)
  })
  for (const store of stores) store.lookupLogs.push(log)
  const lookup: Lookup = { timeMs: -1, log, isFuture: false, isForgotten: false }
  const hasForgotten = (): boolean => lookup.isForgotten
  return (key, timestampMs) => {
    lookup.timeMs = timestampMs
    lookup.isFuture = isFuture(timestampMs) || context.isAheadOfStamp(timestampMs)
    lookup.isForgotten = false
    for (const store of stores) store.lookup = lookup
    try {
      const row = rowOf(key, timestampMs)
      return hasForgotten() ? 'forgotten' : row
    } finally {
      for (const store of stores) store.lookup = undefined
    }
  }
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

/**
 * Counts the records for which a stream-table join finds no row, and detects a table that is newer than its stream. It
 * keeps a few of the missed keys, and looks them up again at each commit while most lookups miss. Returns the function
 * to call after each lookup. `get` is undefined for a global table, which ignores time.
 */
function lookupMisses<K>(
  { misses, onCommit }: Pick<OperatorContext<never, never>, 'misses' | 'onCommit'>,
  get: ValueGetter<K, unknown>['get'] | undefined,
): (
  key: K | undefined,
  timestampMs: number,
  row: { readonly timestampMs: number } | undefined,
) => void {
  if (misses === undefined) return () => undefined
  const samples: { readonly key: K; readonly timestampMs: number }[] = []
  /** Misses minus matches. */
  let balance = 0
  let isExplained = false
  const rowMsOf = (key: K): number => {
    try {
      return get?.(copyOf(key))?.timestampMs ?? -1
    } catch {
      return -1 // a lookup may run a user's function, whose error belongs to a record and not to this commit
    }
  }
  const hasNewerRow = ({ key, timestampMs }: (typeof samples)[number]): boolean =>
    rowMsOf(key) > timestampMs
  onCommit(() => {
    if (isExplained || balance <= 0 || !samples.some(hasNewerRow)) return
    isExplained = true
    misses.explain('newer-table')
  })
  return (key, timestampMs, row) => {
    const isFound = row !== undefined
    balance += isFound ? -1 : 1
    if (isFound) return
    misses.count()
    if (key !== undefined && samples.length < sampleCountMax)
      samples.push({ key: copyOf(key), timestampMs })
  }
}
