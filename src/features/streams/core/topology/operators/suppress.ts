/**
 * The `suppress` operator (KIP-328) and its buffer. It either holds a window's changes until the window closes and
 * emits only the final result, or applies a time limit. With a time limit, a row's latest change is emitted once stream
 * time is that far past its first buffered change, or earlier if the buffer holds too many rows.
 */
import { copyOf } from '../../../../../base/deep-copy.ts'
import { type Serde, type Windowed } from '../../../../../base/serde.ts'
import { type Operator } from '../operator.ts'
import { type Change, type StreamRecord } from '../record.ts'
import {
  bytesFromText,
  textFromBytes,
  timeOfEntry,
  timeOfSortKey,
  timeSortKey,
} from '../stores/sort-key.ts'
import { storeFormat } from '../stores/store-format.ts'
import { OrderedRows } from '../stores/ordered-rows.ts'
import { bytesOf, RowCache } from '../stores/row-cache.ts'
import { type Store, type StoreSpec } from '../stores/store.ts'
import { storedKeySerde, type StoreBacking } from '../stores/time-rows.ts'
import { recordSerde } from './record-serde.ts'
import { changeSerde } from './table-aggregate.ts'
import { type MaterializationPlan } from './table.ts'

type SuppressedRecord<K, V> = StreamRecord<K, Change<V>>

/** The aggregations in the same task that produce a windowed table: one, or several after a join. */
export interface WindowSource {
  readonly stores: readonly StoreSpec<Store & { readonly rows: { readonly newestMs: number } }>[]
  readonly isSession: boolean
  /** How far a result's timestamp may precede the end of its window. */
  readonly spanMs: number
  /** True if a window contains its end, and so closes a millisecond later. */
  readonly includesEnd: boolean
  /** True if the table is also joined with a non-aggregated table, which contributes timestamps too. */
  readonly hasOtherInput?: boolean
}

/** Combines the window sources of the two sides of a table join. */
export function joinedWindows(
  left: WindowSource | undefined,
  right: WindowSource | undefined,
): WindowSource | undefined {
  const sides = [left, right].filter((side) => side !== undefined)
  if (sides.length === 0) return undefined
  return {
    stores: sides.flatMap(({ stores }) => stores),
    // A change on one side does not imply that a session on the other side has grown.
    isSession: false,
    spanMs: Math.max(...sides.map(({ spanMs }) => spanMs)),
    includesEnd: sides.some(({ includesEnd }) => includesEnd),
    hasOtherInput: sides.length === 1 || sides.some((side) => side.hasOtherInput === true),
  }
}

const indexPrefix = new Uint8Array([2])

/** The buffered changes, ordered by buffer time and key. The counterpart of `TimeOrderedKeyValueBuffer`. */
export class SuppressBuffer<K, V> {
  readonly #key: Serde<K>
  readonly #rows: OrderedRows<SuppressedRecord<K, V>>
  /** Maps each key to the sort key of its latest buffered change. */
  readonly #sortKeys: RowCache<K, string>
  #size: number | undefined

  constructor(open: StoreBacking, key: Serde<K>, value: Serde<V>) {
    this.#key = key
    this.#rows = new OrderedRows(open, recordSerde(key, changeSerde(value)))
    const codec = { write: bytesFromText, read: textFromBytes }
    this.#sortKeys = new RowCache({ ...open, prefix: indexPrefix, key, codec })
  }

  get size(): number {
    this.#size ??= [...this.#rows.range()].length // counted once, after a restart
    return this.#size
  }

  /** The buffer time of the first change, or Infinity. */
  get firstMs(): number {
    return timeOfEntry(this.#rows.next(''))
  }

  /** Iterates over the buffered changes in order. */
  *changes(): IterableIterator<SuppressedRecord<K, V>> {
    for (const { value } of this.#rows.range()) yield value
  }

  /**
   * Buffers the latest change of a row. It keeps the position and the old value of the row's first buffered change. A
   * change is buffered after that one instead if it is at least `periodMs` later, or if that one's buffer time is at most
   * `dueMs`.
   */
  put(timeMs: number, record: SuppressedRecord<K, V>, periodMs = Infinity, dueMs = -1): void {
    const size = this.size
    const existingKey = this.#sortKeys.get(record.key)
    const first = existingKey === undefined ? undefined : this.#rows.get(existingKey)
    if (existingKey !== undefined && first !== undefined) {
      const firstMs = timeOfSortKey(existingKey)
      if (firstMs > dueMs && timeMs < firstMs + periodMs) {
        this.#rows.set(existingKey, { ...record, value: { ...record.value, old: first.value.old } })
        return
      }
    }
    const sortKey = this.#newSortKey(Math.max(timeMs, dueMs), record.key, first && existingKey)
    this.#sortKeys.put(record.key, sortKey)
    // A crash may have preserved the change but not its index entry.
    if (this.#rows.get(sortKey) === undefined) this.#size = size + 1
    this.#rows.set(sortKey, record)
  }

  /** A row's further changes with one buffer time get a sequence number, which could also be the end of a longer key. */
  #newSortKey(timeMs: number, key: K, previous = ''): string {
    const textOf = (of: K): string => textFromBytes(bytesOf(this.#key, of))
    const prefix = timeSortKey(timeMs) + textOf(key)
    let sequence = 0
    if (previous === prefix) sequence = 1
    else if (previous.startsWith(prefix))
      sequence = timeOfSortKey(previous.slice(prefix.length)) + 1
    for (; ; sequence++) {
      const sortKey = sequence === 0 ? prefix : prefix + timeSortKey(sequence)
      const occupant = this.#rows.get(sortKey)
      if (occupant === undefined || textOf(occupant.key) === textOf(key)) return sortKey
    }
  }

  /** Removes and returns the first change, if its buffer time is at or before `timeMs`. */
  take(timeMs: number): SuppressedRecord<K, V> | undefined {
    const first = this.#rows.next('')
    if (first === undefined || timeOfSortKey(first.sortKey) > timeMs) return undefined
    const size = this.size
    this.#rows.delete(first.sortKey)
    if (this.#sortKeys.get(first.value.key) === first.sortKey)
      this.#sortKeys.put(first.value.key, undefined)
    this.#size = size - 1
    return first.value
  }

  flush(): void {
    this.#rows.flush()
    this.#sortKeys.flush()
  }

  /** This store is a buffer and is not queryable. */
  readRow(): readonly [] {
    return []
  }
}

export function suppressBuffer<K, V>(
  name: string,
  key: Serde<K>,
  value: Serde<V>,
): StoreSpec<SuppressBuffer<K, V>> {
  const open = (rows: StoreBacking): SuppressBuffer<K, V> =>
    new SuppressBuffer(rows, storedKeySerde(rows, key), value)
  const holds = storeFormat('changes that wait', { key, value })
  const written = { key, value }
  return {
    name,
    isOrdered: true,
    isChangeBuffer: true,
    holds,
    retentionMs: undefined,
    open,
    written,
  }
}

export function suppress<K, V>(options: {
  readonly store: StoreSpec<SuppressBuffer<K, V>>
  readonly key: Serde<K>
  /** Set if changes are suppressed until these windows close. */
  readonly windows: WindowSource | undefined
  readonly parent: Pick<MaterializationPlan<K, V>, 'sendsOld'>
  /** Returns the buffer time of a change: its timestamp, or the end of its window. */
  readonly timeOf: (record: SuppressedRecord<K, V>) => number
  readonly waitMs: number
  readonly recordCountMax: number
  readonly dropsTombstones: boolean
}): Operator<K, Change<V>, K, Change<V>> {
  return (context) => {
    const buffer = context.open(options.store)
    const { windows } = options
    const clocks = windows?.stores.map((store) => context.open(store).rows)
    const newestMs = (): number => {
      if (clocks === undefined) return Infinity
      let ms = windows?.hasOtherInput === true ? context.time.streamTimeMs : -1
      for (const clock of clocks) ms = Math.max(ms, clock.newestMs)
      return ms
    }
    const deleteMergedSessions =
      windows?.isSession === true ? mergedSessionDeleter(buffer, options.key) : undefined
    let streamTimeMs = -1
    const send = (record: SuppressedRecord<K, V>): void => {
      if (record.value.value !== undefined || !options.dropsTombstones) context.forward(record)
    }
    const { watermark } = context
    const waitMs = options.waitMs + Number(watermark !== undefined && windows?.includesEnd === true)
    // One input may hold the watermark back while another delivers changes of later periods.
    const periodMs = watermark === undefined ? Infinity : Math.max(1, waitMs)
    const sendDue = (timeMs: number): void => {
      const dueMs = timeMs - waitMs
      for (let buffered = buffer.take(dueMs); buffered !== undefined; buffered = buffer.take(dueMs))
        send(buffered)
    }
    watermark?.setTimer({ dueMs: () => buffer.firstMs + waitMs, fire: sendDue })
    return (record) => {
      // A window that survived a crash carries the timestamp of records that are yet to be reprocessed. That timestamp
      // must not close other windows, whose records are also yet to be reprocessed.
      const timeMs = watermark?.nowMs() ?? Math.min(record.timestampMs, newestMs())
      streamTimeMs = Math.max(streamTimeMs, timeMs)
      deleteMergedSessions?.(record, streamTimeMs - waitMs)
      // If no input lagged, the changes that are due by the time of the record's partition would have left already.
      const dueMs = options.dropsTombstones ? -1 : (watermark?.ofRecordMs() ?? -1) - waitMs
      buffer.put(options.timeOf(record), record, periodMs, Math.floor(dueMs))
      sendDue(streamTimeMs)
      while (buffer.size > options.recordCountMax) {
        const buffered = buffer.take(Number.MAX_SAFE_INTEGER)
        if (buffered !== undefined) send(buffered)
      }
    }
  }
}

/**
 * Returns a function that deletes the buffered sessions that a change's session contains.
 *
 * A growing session emits tombstones for the sessions that it absorbs, but only once. If a crash leaves [0, 9] in the
 * aggregation's store and [0, 0] in the buffer, reprocessing the record at 9 deletes only [0, 9]. The function
 * therefore checks only the sessions that were in the buffer when the task started, until all of them are due.
 */
function mergedSessionDeleter<K, V>(
  buffer: SuppressBuffer<K, V>,
  serde: Serde<K>,
): (record: SuppressedRecord<K, V>, dueMs: number) => void {
  const windowOf = (key: K): Windowed<unknown> => key as Windowed<unknown> // the keys are session windows
  const recordKeyOf = (key: K): string =>
    textFromBytes(bytesOf(serde, { ...key, startMs: 0, endMs: 0 }))
  let restored: Map<string, K[]> | undefined
  let lastEndMs = -1
  return (record, dueMs) => {
    if (restored === undefined) {
      restored = new Map()
      for (const { key, value } of buffer.changes()) {
        if (value.value === undefined) continue
        const recordKey = recordKeyOf(key)
        restored.getOrInsert(recordKey, []).push(copyOf(key))
        lastEndMs = windowOf(key).endMs
      }
    }
    if (restored.size === 0) return
    const session = windowOf(record.key)
    // The change itself is buffered afterward, so it overwrites a tombstone for its own session.
    for (const key of restored.get(recordKeyOf(record.key)) ?? []) {
      const { startMs, endMs } = windowOf(key)
      if (startMs < session.startMs || endMs > session.endMs) continue
      buffer.put(endMs, { ...record, key, value: { ...record.value, value: undefined } })
    }
    if (dueMs >= lastEndMs) restored.clear()
  }
}
