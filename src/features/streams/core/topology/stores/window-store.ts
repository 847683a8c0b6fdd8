/**
 * The store for windowed and session aggregations. Windows are ordered by start time, and sessions by end time. A
 * window expires once the newest window is ahead of it by the retention period. If `isFinal` is set, the store also
 * indexes the open windows in the order in which they will close.
 */
import { concatBytes } from '../../../../../base/bytes.ts'
import { copyOf, copyWith, defensiveSerde } from '../../../../../base/deep-copy.ts'
import { type Serde, type Windowed } from '../../../../../base/serde.ts'
import { bytesFromText, textFromBytes, timeOfSortKey, timeSortKey } from './sort-key.ts'
import { storeFormat } from './store-format.ts'
import { OrderedRows } from './ordered-rows.ts'
import { bytesOf } from './row-cache.ts'
import { storeSerdes, type StoreRow, type StoreSpec, type TimeRange } from './store.ts'
import { TimeRows, storedKeySerde, type StoreBacking, type TimeEntry } from './time-rows.ts'
import { type PastRows, UndoLog } from './undo-log.ts'
import { timestampedCodec } from './table-store.ts'

export interface WindowStoreConfig<K, V> {
  readonly name: string
  readonly key: Serde<K>
  readonly value: Serde<V>
  /** The window size. Undefined for sessions. */
  readonly sizeMs: number | undefined
  /** A description of the window alignment, for `storeFormat`. Absent for sliding and session windows. */
  readonly starts?: string | undefined
  readonly retentionMs: number
  /**
   * The time span that one row covers. It equals the length of the ranges that the operator reads, so that each read
   * needs at most two rows.
   */
  readonly bucketMs: number
  readonly isFinal: boolean
}

/** A window whose final result has not been emitted yet. */
interface OpenWindow<K> {
  readonly key: K
  readonly otherMs: number
}

const generationKey = new Uint8Array([2])

export class WindowStore<K, V> {
  /**
   * For windows, `timeMs` is the start and `secondaryMs` is the newest record's timestamp. For sessions, `timeMs` is
   * the end and `secondaryMs` is the start.
   */
  readonly rows: TimeRows<K, V>
  readonly undoLog = new UndoLog()
  readonly #config: WindowStoreConfig<K, V>
  /** The index of open windows, ordered by time and then by arrival, so that new entries are appended to a page. */
  readonly #openWindows: OrderedRows<OpenWindow<K>> | undefined
  /** Incremented each time the store is opened, so that new index entries cannot collide with restored ones. */
  readonly #generation: string = ''
  #openCount = 0
  /**
   * The index entries whose final results were emitted. They are deleted on commit, when the results are durable, and
   * new entries are written before their windows' rows. A crash therefore never leaves a window that will not be
   * emitted.
   */
  readonly #closed = new Set<string>()
  /** A lower bound on the time of any open window. */
  #firstOpenMs = 0
  #newestMs = -1
  /** Windows may be ahead of the watermark. They must not make open ones expire. */
  #watermarkMs = Infinity

  constructor(open: StoreBacking, config: WindowStoreConfig<K, V>) {
    this.#config = config
    this.rows = new TimeRows(open, {
      ...config,
      undoLog: this.undoLog,
      movesEntries: config.sizeMs === undefined,
      beforeEviction: () => this.#openWindows?.flush(),
    })
    if (!config.isFinal) return
    this.#openWindows = new OrderedRows(open, openSerde(config.key))
    const last = open.rows.get(generationKey)
    this.#generation = timeSortKey(last === undefined ? 0 : timeOfSortKey(textFromBytes(last)) + 1)
    open.rows.put(generationKey, bytesFromText(this.#generation))
  }

  /** A lower bound on the time of the windows that `takeClosed` has yet to return. */
  get firstOpenMs(): number {
    return this.#firstOpenMs
  }

  /** Advances the stream time of an input to a watermark, and returns it. */
  advanceWatermark(watermarkMs: number, input: number | undefined): number {
    // Sliding windows and sessions are still open at the end of their grace period.
    this.#watermarkMs = watermarkMs - Number(this.#config.starts === undefined)
    return this.rows.advance(watermarkMs, input)
  }

  /** Like `advanceWatermark`, for an operator that has no watermark, or no longer uses it. */
  advanceStreamTime(timestampMs: number, input: number | undefined): number {
    this.#watermarkMs = Infinity
    return this.rows.advance(timestampMs, input)
  }

  /** Returns the retention that has applied since a record was dropped with `earlierMs`. */
  retentionMsSince(earlierMs = Infinity): number {
    return Math.min(earlierMs, this.#config.retentionMs)
  }

  /** True if no window at or after this time has expired. After a restart, `get` cannot tell such a window from an empty one. */
  retains(timeMs: number, retentionMs: number): boolean {
    return timeMs > Math.max(this.#newestMs, this.rows.newestMs) - retentionMs
  }

  get(key: K, timeMs: number, past?: PastRows): TimeEntry<V> | undefined {
    const undo = past?.find(this.#idOf(key, timeMs))
    if (undo !== undefined) {
      const row = undo.row && timestampedCodec(this.#config.value).read(undo.row)
      return row && { timeMs, secondaryMs: row.timestampMs, value: row.value }
    }
    return timeMs <= this.#expiredMs() ? undefined : this.rows.get(key, timeMs)
  }

  range(key: K, fromMs: number, toMs: number): TimeEntry<V>[] {
    return this.rows.range(key, Math.max(fromMs, this.#expiredMs() + 1), toMs)
  }

  /** Sets a window's value. `undefined` deletes the window. */
  put(key: K, timeMs: number, value: V | undefined, secondaryMs: number): void {
    if (this.undoLog.isUsed) this.#logUndo(key, timeMs)
    if (timeMs > this.#newestMs) {
      this.#newestMs = timeMs
      this.rows.dropBefore(this.#expiredMs() + 1)
    }
    if (timeMs <= this.#expiredMs()) return
    if (value === undefined) this.rows.delete(key, timeMs)
    else this.rows.put(key, { timeMs, secondaryMs, value })
  }

  /** Adds a window to the index of open windows, so that `takeClosed` returns it once it has closed. */
  trackOpen(key: K, timeMs: number, otherMs: number): void {
    const sortKey = timeSortKey(timeMs) + this.#generation + timeSortKey(this.#openCount++)
    this.#openWindows?.set(sortKey, { key: copyOf(key), otherMs })
    this.#firstOpenMs = Math.min(this.#firstOpenMs, timeMs)
  }

  /**
   * Removes the indexed windows up to `toMs`, and returns those that still exist, ordered by `timeMs`, then
   * `secondaryMs`, then key.
   */
  takeClosed(toMs: number): readonly ClosedWindow<K, V>[] {
    if (this.#openWindows === undefined || toMs < this.#firstOpenMs) return []
    const closing = new Map<string, ClosedWindow<K, V>>() // a window may have been indexed twice
    const end = timeSortKey(toMs + 1)
    for (const { sortKey, value } of this.#openWindows.range(timeSortKey(this.#firstOpenMs), end)) {
      if (this.#closed.has(sortKey)) continue
      this.#closed.add(sortKey)
      const { key, otherMs } = value
      const timeMs = timeOfSortKey(sortKey)
      const row = this.get(key, timeMs)
      if (row === undefined || (this.#config.sizeMs === undefined && row.secondaryMs !== otherMs))
        continue
      const order = textFromBytes(bytesOf(this.#config.key, key))
      closing.set(timeSortKey(timeMs) + timeSortKey(otherMs) + order, { key, row })
    }
    const next = this.#openWindows.next(end)
    this.#firstOpenMs = next === undefined ? Infinity : timeOfSortKey(next.sortKey)
    return [...closing].sort(([one], [other]) => (one < other ? -1 : 1)).map(([, window]) => window)
  }

  get keptFromMs(): number {
    const newestMs = Math.max(this.#newestMs, this.rows.newestMs)
    return Math.min(newestMs, this.#watermarkMs) - this.#config.retentionMs + 1
  }

  /** Returns the windows of a key that start within the time range. */
  find(key: K, { fromMs, toMs }: TimeRange): readonly StoreRow[] {
    const { sizeMs } = this.#config
    const newestMs = Math.max(this.#newestMs, this.rows.newestMs)
    const oldestMs = Math.max(0, fromMs, this.keptFromMs)
    // Sessions are stored by their end, which can be arbitrarily later than their start.
    const lastMs = sizeMs === undefined ? this.rows.lastMs : Math.min(toMs, newestMs)
    return this.rows
      .range(key, oldestMs, lastMs, true)
      .map((entry) => this.#toStoreRow(key, entry))
      .filter(({ key: { startMs } }) => startMs >= fromMs && startMs <= toMs)
  }

  flush(): void {
    for (const sortKey of this.#closed) this.#openWindows?.delete(sortKey)
    this.#closed.clear()
    this.#openWindows?.flush()
    this.rows.flush()
  }

  readRow(key: Uint8Array, value: Uint8Array): readonly StoreRow[] {
    if (key[0] !== 0) return []
    const row = this.rows.readRow(key, value)
    if (row === undefined) return []
    // After a restart, the newest window is unknown. It starts at most one window size before the stream time.
    const { sizeMs = 0, retentionMs } = this.#config
    const expiredMs = Math.max(this.#expiredMs(), this.rows.newestMs - sizeMs - retentionMs)
    return row.entries
      .filter(({ timeMs }) => timeMs > expiredMs)
      .map((entry) => this.#toStoreRow(row.key, entry))
  }

  #logUndo(key: K, timeMs: number): void {
    this.undoLog.add(() => {
      const entry = this.get(key, timeMs)
      const row = entry && { value: entry.value, timestampMs: entry.secondaryMs }
      return {
        rowId: this.#idOf(key, timeMs),
        row: row && timestampedCodec(this.#config.value).write(row),
      }
    })
  }

  #idOf(key: K, timeMs: number): string {
    return timeSortKey(timeMs) + textFromBytes(bytesOf(this.#config.key, key))
  }

  #toStoreRow(key: K, entry: TimeEntry<V>): StoreRow & { readonly key: Windowed<K> } {
    const { sizeMs } = this.#config
    const timestampMs = sizeMs === undefined ? undefined : entry.secondaryMs
    const value = copyWith(this.#config.value, entry.value)
    return { key: windowOf(copyOf(key), entry, sizeMs), value, timestampMs }
  }

  #expiredMs(): number {
    return (
      Math.min(this.#newestMs, this.#watermarkMs, this.undoLog.readerMs - 1) -
      this.#config.retentionMs
    )
  }
}

/** A window that no longer accepts records. */
export interface ClosedWindow<K, V> {
  readonly key: K
  readonly row: TimeEntry<V>
}

function openSerde<K>(key: Serde<K>): Serde<OpenWindow<K>> {
  return {
    serialize: (window) =>
      concatBytes([bytesFromText(timeSortKey(window.otherMs)), bytesOf(key, window.key)]),
    deserialize: (bytes = new Uint8Array(8)) => ({
      key: defensiveSerde(key).deserialize(bytes.subarray(8)),
      otherMs: timeOfSortKey(textFromBytes(bytes.subarray(0, 8))),
    }),
  }
}

function windowOf<K>(key: K, entry: TimeEntry<unknown>, sizeMs: number | undefined): Windowed<K> {
  return sizeMs === undefined
    ? { key, startMs: entry.secondaryMs, endMs: entry.timeMs }
    : { key, startMs: entry.timeMs, endMs: entry.timeMs + sizeMs }
}

export function windowStore<K, V>(config: WindowStoreConfig<K, V>): StoreSpec<WindowStore<K, V>> {
  const open = (rows: StoreBacking): WindowStore<K, V> =>
    new WindowStore(rows, { ...config, key: storedKeySerde(rows, config.key) })
  const { name, isFinal: isOrdered, retentionMs } = config
  const { sizeMs, bucketMs } = config
  // `bucketMs` is part of the format, because it determines which row holds a window.
  const kind = sizeMs === undefined ? 'sessions' : `windows of ${sizeMs} ms`
  const holds = storeFormat(`${kind} in rows of ${bucketMs} ms`, config)
  const serdes = storeSerdes(config.key, config.value)
  const listsBuckets = sizeMs === undefined
  return { name, isOrdered, listsBuckets, holds, retentionMs, hasBuckets: true, open, serdes }
}
