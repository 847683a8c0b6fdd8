/**
 * The store for windowed and session aggregations. Windows are ordered by start time, and sessions by end time. A
 * window expires once the newest window is ahead of it by the retention period. If `isFinal` is set, the store also
 * indexes the open windows in the order in which they will close.
 */
import { concatBytes } from '../../../base/bytes.ts'
import { copyOf, copyWith, keeping } from '../../../base/copy-of.ts'
import { type Serde, type Windowed } from '../../../base/serde.ts'
import { bytesFromText, textFromBytes, timeOfText, timeText } from './order-text.ts'
import { heldData } from './held-data.ts'
import { OrderedRows } from './ordered-rows.ts'
import { bytesOf } from './row-cache.ts'
import { storeSerdes, type StoreRow, type StoreSpec, type TimeRange } from './store.ts'
import { TimeRows, type OpenRows, type TimeEntry } from './time-rows.ts'

export interface WindowStoreShape<K, V> {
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
  readonly #shape: WindowStoreShape<K, V>
  /** The index of open windows, ordered by time and then by arrival, so that new entries are appended to a page. */
  readonly #open: OrderedRows<OpenWindow<K>> | undefined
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

  constructor(open: OpenRows, shape: WindowStoreShape<K, V>) {
    this.#shape = shape
    this.rows = new TimeRows(open, {
      ...shape,
      movesEntries: shape.sizeMs === undefined,
      beforeEviction: () => this.#open?.flush(),
    })
    if (!shape.isFinal) return
    this.#open = new OrderedRows(open, openSerde(shape.key))
    const last = open.rows.get(generationKey)
    this.#generation = timeText(last === undefined ? 0 : timeOfText(textFromBytes(last)) + 1)
    open.rows.put(generationKey, bytesFromText(this.#generation))
  }

  get(key: K, timeMs: number): TimeEntry<V> | undefined {
    return timeMs <= this.#expiredMs ? undefined : this.rows.get(key, timeMs)
  }

  range(key: K, fromMs: number, toMs: number): TimeEntry<V>[] {
    return this.rows.range(key, Math.max(fromMs, this.#expiredMs + 1), toMs)
  }

  /** Sets a window's value. `undefined` deletes the window. */
  put(key: K, timeMs: number, value: V | undefined, otherMs: number): void {
    if (timeMs > this.#newestMs) {
      this.#newestMs = timeMs
      this.rows.dropBefore(this.#expiredMs + 1)
    }
    if (timeMs <= this.#expiredMs) return
    if (value === undefined) this.rows.delete(key, timeMs)
    else this.rows.put(key, { timeMs, otherMs, value })
  }

  /** Adds a window to the index of open windows, so that `takeClosed` returns it once it has closed. */
  noteOpen(key: K, timeMs: number, otherMs: number): void {
    const text = timeText(timeMs) + this.#generation + timeText(this.#openCount++)
    this.#open?.set(text, { key: copyOf(key), otherMs })
    this.#firstOpenMs = Math.min(this.#firstOpenMs, timeMs)
  }

  /**
   * Removes the indexed windows up to `toMs`, and returns those that still exist, ordered by `timeMs`, then
   * `secondaryMs`, then key.
   */
  closing(toMs: number): readonly ClosingWindow<K, V>[] {
    if (this.#open === undefined || toMs < this.#firstOpenMs) return []
    const closing = new Map<string, ClosingWindow<K, V>>() // a window may have been indexed twice
    const end = timeText(toMs + 1)
    for (const { text, value } of this.#open.range(timeText(this.#firstOpenMs), end)) {
      if (this.#closed.has(text)) continue
      this.#closed.add(text)
      const { key, otherMs } = value
      const timeMs = timeOfText(text)
      const row = this.get(key, timeMs)
      if (row === undefined || (this.#shape.sizeMs === undefined && row.otherMs !== otherMs))
        continue
      const order = textFromBytes(bytesOf(this.#shape.key, key))
      closing.set(timeText(timeMs) + timeText(otherMs) + order, { key, row })
    }
    const next = this.#open.next(end)
    this.#firstOpenMs = next === undefined ? Infinity : timeOfText(next.text)
    return [...closing].sort(([one], [other]) => (one < other ? -1 : 1)).map(([, window]) => window)
  }

  /** Returns the windows of a key that start within the time range. */
  find(key: K, { fromMs, toMs }: TimeRange): readonly StoreRow[] {
    const { sizeMs, retentionMs } = this.#shape
    const newestMs = Math.max(this.#newestMs, this.rows.newestMs)
    const oldestMs = Math.max(0, fromMs, newestMs - retentionMs + 1)
    // Sessions are stored by their end, which can be arbitrarily later than their start.
    const lastMs = sizeMs === undefined ? this.rows.lastMs : Math.min(toMs, newestMs)
    return this.rows
      .range(key, oldestMs, lastMs, true)
      .map((entry) => this.#shown(key, entry))
      .filter(({ key: { startMs } }) => startMs >= fromMs && startMs <= toMs)
  }

  flush(): void {
    for (const text of this.#closed) this.#open?.delete(text)
    this.#closed.clear()
    this.#open?.flush()
    this.rows.flush()
  }

  readRow(key: Uint8Array, value: Uint8Array): readonly StoreRow[] {
    if (key[0] !== 0) return []
    const row = this.rows.readRow(key, value)
    if (row === undefined) return []
    // After a restart, the newest window is unknown. It starts at most one window size before the stream time.
    const { sizeMs = 0, retentionMs } = this.#shape
    const expiredMs = Math.max(this.#expiredMs, this.rows.newestMs - sizeMs - retentionMs)
    return row.entries
      .filter(({ timeMs }) => timeMs > expiredMs)
      .map((entry) => this.#shown(row.key, entry))
  }

  #shown(key: K, entry: TimeEntry<V>): StoreRow & { readonly key: Windowed<K> } {
    const { sizeMs } = this.#shape
    const timestampMs = sizeMs === undefined ? undefined : entry.otherMs
    const value = copyWith(this.#shape.value, entry.value)
    return { key: windowOf(copyOf(key), entry, sizeMs), value, timestampMs }
  }

  get #expiredMs(): number {
    return this.#newestMs - this.#shape.retentionMs
  }
}

/** A window that no longer accepts records. */
export interface ClosingWindow<K, V> {
  readonly key: K
  readonly row: TimeEntry<V>
}

function openSerde<K>(key: Serde<K>): Serde<OpenWindow<K>> {
  return {
    serialize: (window) =>
      concatBytes([bytesFromText(timeText(window.otherMs)), bytesOf(key, window.key)]),
    deserialize: (bytes = new Uint8Array(8)) => ({
      key: keeping(key).deserialize(bytes.subarray(8)),
      otherMs: timeOfText(textFromBytes(bytes.subarray(0, 8))),
    }),
  }
}

function windowOf<K>(key: K, entry: TimeEntry<unknown>, sizeMs: number | undefined): Windowed<K> {
  return sizeMs === undefined
    ? { key, startMs: entry.otherMs, endMs: entry.timeMs }
    : { key, startMs: entry.timeMs, endMs: entry.timeMs + sizeMs }
}

export function windowStore<K, V>(shape: WindowStoreShape<K, V>): StoreSpec<WindowStore<K, V>> {
  const open = (rows: OpenRows): WindowStore<K, V> => new WindowStore(rows, shape)
  const { name, isFinal: isOrdered, retentionMs } = shape
  const { sizeMs, bucketMs } = shape
  // `bucketMs` is part of the format, because it determines which row holds a window.
  const kind = sizeMs === undefined ? 'sessions' : `windows of ${sizeMs} ms`
  const holds = heldData(`${kind} in rows of ${bucketMs} ms`, shape)
  // The newest window starts at most one window size before the stream time.
  const bucketLifeMs = retentionMs + (sizeMs ?? 0) + Math.max(1, bucketMs)
  const serdes = storeSerdes(shape.key, shape.value)
  return { name, isOrdered, holds, retentionMs, bucketLifeMs, open, serdes }
}
