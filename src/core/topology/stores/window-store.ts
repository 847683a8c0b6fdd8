/**
 * Rows by key and window. `ofWindows` orders windows by their start, `ofSessions` sessions by their end. A
 * window can be found until the newest one is later by the retention. For `final` results the store also
 * knows the open windows, in the order in which they will close.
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
  /** Windows of one length; absent for sessions. */
  readonly sizeMs: number | undefined
  /** Where windows start, in words; absent where the records decide that. */
  readonly starts?: string | undefined
  readonly retentionMs: number
  /**
   * Each row holds the windows that start within this time. It is as long as the ranges that are read, so
   * that each read needs one or two rows.
   */
  readonly bucketMs: number
  readonly isFinal: boolean
}

/** A window whose final result is still to come. */
interface OpenWindow<K> {
  readonly key: K
  readonly otherMs: number
}

const generationKey = new Uint8Array([2])

export class WindowStore<K, V> {
  /**
   * Windows are ordered by start, with the newest record's time as second time; sessions by end, with their
   * start as second time.
   */
  readonly rows: TimeRows<K, V>
  readonly #shape: WindowStoreShape<K, V>
  /**
   * Open windows, by time and then in the order in which they came, so that new ones are added at the end of
   * a page.
   */
  readonly #open: OrderedRows<OpenWindow<K>> | undefined
  /** Tells the entries since this opening of the store from those of earlier openings. */
  readonly #generation: string = ''
  #openCount = 0
  /**
   * Entries of `#open` whose results were sent. They are deleted at the commit, when the results are safe; new entries
   * are written before the rows of their windows. So no crash leaves a row whose result never comes.
   */
  readonly #closed = new Set<string>()
  /** No open window has an earlier time than this. */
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

  /** Sets a window's row; `undefined` deletes it. */
  put(key: K, timeMs: number, value: V | undefined, otherMs: number): void {
    if (timeMs > this.#newestMs) {
      this.#newestMs = timeMs
      this.rows.dropBefore(this.#expiredMs + 1)
    }
    if (timeMs <= this.#expiredMs) return
    if (value === undefined) this.rows.delete(key, timeMs)
    else this.rows.put(key, { timeMs, otherMs, value })
  }

  /** Notes that a window is open; `closing` returns it once its time has passed. */
  noteOpen(key: K, timeMs: number, otherMs: number): void {
    const text = timeText(timeMs) + this.#generation + timeText(this.#openCount++)
    this.#open?.set(text, { key: copyOf(key), otherMs })
    this.#firstOpenMs = Math.min(this.#firstOpenMs, timeMs)
  }

  /**
   * Takes out the open windows up to `toMs` that still have a row: ordered by time, then by the second time,
   * then by key.
   */
  closing(toMs: number): readonly ClosingWindow<K, V>[] {
    if (this.#open === undefined || toMs < this.#firstOpenMs) return []
    const closing = new Map<string, ClosingWindow<K, V>>() // a window may have been noted twice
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

  /** The windows of a key that start within a time. */
  find(key: K, { fromMs, toMs }: TimeRange): readonly StoreRow[] {
    const { sizeMs, retentionMs } = this.#shape
    const newestMs = Math.max(this.#newestMs, this.rows.newestMs)
    const oldestMs = Math.max(0, fromMs, newestMs - retentionMs + 1)
    // Sessions are kept by their end, which may be later than their start by any length.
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
    // After a restart the store knows no newest window. That begins at most its size before the stream time.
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

/** A window that takes no more records. */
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
  // A row has the windows of `bucketMs`: another length leads to another row.
  const kind = sizeMs === undefined ? 'sessions' : `windows of ${sizeMs} ms`
  const holds = heldData(`${kind} in rows of ${bucketMs} ms`, shape)
  // The newest window begins at most its size before the stream time.
  const bucketLifeMs = retentionMs + (sizeMs ?? 0) + Math.max(1, bucketMs)
  const serdes = storeSerdes(shape.key, shape.value)
  return { name, isOrdered, holds, retentionMs, bucketLifeMs, open, serdes }
}
