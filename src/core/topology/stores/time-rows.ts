/**
 * Entries with a time, by key: windows, sessions, old versions, records that wait for a partner. One row has
 * the entries of a key within one bucket of time, in order: so a range as long as a bucket is in one or two
 * rows. Buckets that are too old are dropped whole.
 */
import { ByteReader, ByteWriter } from '../../../base/bytes.ts'
import { keeping } from '../../../base/copy-of.ts'
import { type Serde } from '../../../base/serde.ts'
import { bytesFromText, timeOfText, timeText, textFromBytes } from './order-text.ts'
import { RowCache, type RowCodec } from './row-cache.ts'
import { type Rows } from './rows.ts'

/** An entry has the time by which it is ordered, a second time whose meaning depends on the store, and a value. */
export interface TimeEntry<V> {
  readonly timeMs: number
  readonly otherMs: number
  readonly value: V
}

/** The rows of a store, and how many decoded ones it may keep in memory. */
export interface OpenRows {
  readonly rows: Rows
  readonly rowsMax: number
}

interface Bucket<K, V> {
  /** Its place in time: 0, 1, and so on. */
  readonly at: number
  readonly cache: RowCache<K, TimeEntry<V>[]>
  /** How many of its rows `#rowCount` includes. */
  countedSize: number
}

// These two sort before every bucket.
const clockKey = new Uint8Array(1)
const newestBucketKey = new Uint8Array(2)

export class TimeRows<K, V> {
  readonly #open: OpenRows
  readonly #key: Serde<K>
  readonly #codec: RowCodec<TimeEntry<V>[]>
  readonly #bucketMs: number
  readonly #movesEntries: boolean
  readonly #beforeEviction: (() => void) | undefined
  readonly #buckets = new Map<number, Bucket<K, V>>()
  /** Buckets that were used since the last flush, since there may be many others. */
  readonly #used = new Set<Bucket<K, V>>()
  #rowCount = 0
  #lowestBucket = 0
  /** No entry is in a later bucket. */
  #newestBucket: number
  /** The stream time of each input of the store's operator. */
  readonly #clocksMs: number[]
  #hasNewerTime = false

  constructor(
    open: OpenRows,
    shape: {
      readonly key: Serde<K>
      readonly value: Serde<V>
      readonly bucketMs: number
      /**
       * Whether an entry may be deleted since a later one takes its place, as when a session grows. Then `lastMs` says
       * how late an entry may be.
       */
      readonly movesEntries?: boolean
      /** Called before changed rows are written between two commits. */
      readonly beforeEviction?: () => void
    },
  ) {
    this.#open = open
    this.#key = shape.key
    this.#codec = entriesCodec(shape.value)
    this.#bucketMs = Math.max(1, shape.bucketMs)
    this.#movesEntries = shape.movesEntries ?? false
    this.#beforeEviction = shape.beforeEviction
    const clock = open.rows.get(clockKey)
    this.#clocksMs = clock === undefined ? [] : timesOf(textFromBytes(clock))
    const newest = this.#movesEntries ? open.rows.get(newestBucketKey) : undefined
    this.#newestBucket = Math.max(
      Math.floor(this.newestMs / this.#bucketMs),
      newest === undefined ? -1 : timeOfText(textFromBytes(newest)),
    )
  }

  /**
   * The stream time that an input of the store's operator has reached; -1: none. It is stored, so it survives
   * a restart.
   */
  clockMs(input = 0): number {
    return this.#clocksMs[input] ?? -1
  }

  /** The largest stream time of all inputs. */
  get newestMs(): number {
    return Math.max(-1, ...this.#clocksMs)
  }

  /**
   * No entry is later than this. It may be later than the stream time: that is written after the entries, and so
   * a crash may take it back while they stay.
   */
  get lastMs(): number {
    return (this.#newestBucket + 1) * this.#bucketMs - 1
  }

  /** Moves an input's stream time on and returns it. */
  advance(timeMs: number, input = 0): number {
    const clockMs = this.#clocksMs[input] ?? -1
    if (timeMs <= clockMs) return clockMs
    while (this.#clocksMs.length < input) this.#clocksMs.push(-1)
    this.#clocksMs[input] = timeMs
    this.#hasNewerTime = true
    return timeMs
  }

  /** The entry with exactly this time; the first of several. */
  get(key: K, timeMs: number): TimeEntry<V> | undefined {
    const bucket = Math.floor(timeMs / this.#bucketMs)
    if (bucket < this.#lowestBucket) return undefined
    const row = this.#bucket(bucket).get(key)
    if (row === undefined) return undefined
    const at = firstNotBefore(row, timeMs)
    const entry = row[at]
    return entry?.timeMs === timeMs ? entry : undefined
  }

  /** The entries from `fromMs` to `toMs`, both included, oldest first. For a query no row comes into memory. */
  range(key: K, fromMs: number, toMs: number, isQuery = false): TimeEntry<V>[] {
    const found: TimeEntry<V>[] = []
    const last = Math.floor(toMs / this.#bucketMs)
    let bucket = Math.max(this.#lowestBucket, Math.floor(Math.max(0, fromMs) / this.#bucketMs))
    for (; bucket <= last; bucket++) {
      const cache = this.#bucket(bucket)
      const row = isQuery ? cache.peek(key) : cache.get(key)
      if (row === undefined) continue
      for (let at = firstNotBefore(row, fromMs); at < row.length; at++) {
        const entry = row[at]
        if (entry === undefined || entry.timeMs > toMs) break
        found.push(entry)
      }
    }
    return found
  }

  /** Sets the entry with this time, in place of the one that has it. */
  put(key: K, entry: TimeEntry<V>): void {
    this.#change(key, entry, true)
  }

  /** Adds an entry after those with the same time. */
  add(key: K, entry: TimeEntry<V>): void {
    this.#change(key, entry, false)
  }

  /** Removes the entries with that time. */
  delete(key: K, timeMs: number): void {
    const bucket = Math.floor(timeMs / this.#bucketMs)
    if (bucket < this.#lowestBucket) return
    const cache = this.#bucket(bucket)
    const rest = cache.get(key)?.filter((entry) => entry.timeMs !== timeMs)
    if (rest !== undefined) cache.put(key, rest.length === 0 ? undefined : rest)
  }

  /**
   * Lets the store drop buckets that end before `timeMs`. It does so when they are an eighth of those that
   * stay, not for each one.
   */
  dropBefore(timeMs: number): void {
    const lowest = Math.floor(timeMs / this.#bucketMs)
    const staying = this.newestMs / this.#bucketMs - lowest
    if (lowest <= this.#lowestBucket + staying / 8) return
    this.#open.rows.deleteRange(this.#prefix(0), this.#prefix(lowest))
    for (const bucket of this.#buckets.keys()) if (bucket < lowest) this.#forget(bucket)
    this.#lowestBucket = lowest
  }

  /** Writes the changed rows. */
  flush(): void {
    for (const bucket of this.#newestFirst()) {
      bucket.cache.flush()
      this.#rowCount += bucket.cache.size - bucket.countedSize
      bucket.countedSize = bucket.cache.size
    }
    this.#used.clear()
    if (this.#rowCount > this.#open.rowsMax) this.#forgetOldBuckets()
    if (!this.#hasNewerTime) return
    this.#hasNewerTime = false
    const text = this.#clocksMs.map((timeMs) => timeText(timeMs + 1)).join('')
    this.#open.rows.putLast(clockKey, bytesFromText(text))
  }

  /** The entries in a stored row, for queries; undefined for a row that holds a time of the store. */
  readRow(
    key: Uint8Array,
    value: Uint8Array,
  ): { readonly key: K; readonly entries: readonly TimeEntry<V>[] } | undefined {
    if (key.length < 8) return undefined
    return {
      key: keeping(this.#key).deserialize(key.subarray(8)),
      entries: this.#codec.read(value),
    }
  }

  /**
   * The order in which rows are written. A session that grows may move from an older row to a newer one: after a
   * crash in between it is in both, and not in neither.
   */
  #newestFirst(): readonly Bucket<K, V>[] {
    return [...this.#used].sort((one, other) => other.at - one.at)
  }

  #flushAfter(at: number): void {
    for (const bucket of this.#newestFirst()) if (bucket.at > at) bucket.cache.flush()
  }

  #change(key: K, entry: TimeEntry<V>, replaces: boolean): void {
    const bucket = Math.floor(entry.timeMs / this.#bucketMs)
    if (bucket < this.#lowestBucket) return
    if (this.#movesEntries && bucket > this.#newestBucket) {
      // Written at once, so that it is there when a row of the bucket is.
      this.#newestBucket = bucket
      this.#open.rows.put(newestBucketKey, bytesFromText(timeText(bucket)))
    }
    const cache = this.#bucket(bucket)
    const row = cache.get(key)
    if (row === undefined) {
      cache.put(key, [entry])
      return
    }
    let at = firstNotBefore(row, entry.timeMs)
    const isThere = row[at]?.timeMs === entry.timeMs
    if (!replaces) while (row[at]?.timeMs === entry.timeMs) at++
    if (replaces && isThere) row[at] = entry
    else if (at === row.length) row.push(entry)
    else row.splice(at, 0, entry)
    cache.put(key, row)
  }

  /**
   * Forgets all buckets but the newest two, which nearly all records need. All were just written, so they can
   * be read again.
   */
  #forgetOldBuckets(): void {
    const newest = [...this.#buckets.keys()].sort((one, other) => other - one).slice(0, 2)
    for (const bucket of this.#buckets.keys()) {
      if (!newest.includes(bucket)) this.#forget(bucket)
    }
  }

  #forget(at: number): void {
    const bucket = this.#buckets.get(at)
    if (bucket === undefined) return
    this.#buckets.delete(at)
    this.#used.delete(bucket)
    this.#rowCount -= bucket.countedSize
  }

  #bucket(at: number): RowCache<K, TimeEntry<V>[]> {
    let bucket = this.#buckets.get(at)
    if (bucket === undefined) {
      const { rows, rowsMax } = this.#open
      const prefix = this.#prefix(at)
      const beforeEviction = (): void => {
        this.#beforeEviction?.()
        if (this.#movesEntries) this.#flushAfter(at)
      }
      const cache = new RowCache({
        rows,
        prefix,
        key: this.#key,
        codec: this.#codec,
        rowsMax,
        beforeEviction,
      })
      bucket = { at, cache, countedSize: 0 }
      this.#buckets.set(at, bucket)
    }
    this.#used.add(bucket)
    return bucket.cache
  }

  #prefix(bucket: number): Uint8Array {
    return bytesFromText(timeText(bucket * this.#bucketMs))
  }
}

/**
 * Returns a function that deletes old buckets from a copy of a store's rows, by the stream time that the copy has:
 * the changelog does not tell of the store's own `dropBefore`. As that does, it waits until they are an eighth.
 */
export function oldBucketDropper(rows: Rows, bucketLifeMs: number): () => void {
  let droppedMs = 0
  return () => {
    const clock = rows.get(clockKey)
    if (clock === undefined) return
    const oldMs = Math.max(...timesOf(textFromBytes(clock))) - bucketLifeMs
    if (oldMs <= droppedMs + bucketLifeMs / 8) return
    rows.deleteRange(bytesFromText(timeText(0)), bytesFromText(timeText(oldMs)))
    droppedMs = oldMs
  }
}

/** The clocks in a text. They are written one higher, since -1 has no text. */
function timesOf(text: string): number[] {
  return Array.from({ length: text.length / 8 }, (_, index) => timeOfText(text, index * 8) - 1)
}

/** Index of the first entry at `timeMs` or later. For most records it is near the end. */
function firstNotBefore(row: readonly TimeEntry<unknown>[], timeMs: number): number {
  let at = row.length
  if (at > 16) {
    let low = 0
    while (low < at) {
      const middle = (low + at) >> 1
      if ((row[middle]?.timeMs ?? 0) < timeMs) low = middle + 1
      else at = middle
    }
    return at
  }
  while (at > 0 && (row[at - 1]?.timeMs ?? 0) >= timeMs) at--
  return at
}

function entriesCodec<V>(serde: Serde<V>): RowCodec<TimeEntry<V>[]> {
  const value = keeping(serde)
  return {
    write: (row) => {
      const writer = new ByteWriter(64)
      for (const entry of row) {
        const bytes = entry.value === undefined ? undefined : value.serialize(entry.value)
        writer.int64(entry.timeMs).int64(entry.otherMs)
        writer.varint(bytes === undefined ? -1 : bytes.length)
        if (bytes !== undefined) writer.bytes(bytes)
      }
      return writer.finish()
    },
    read: (bytes) => {
      const reader = new ByteReader(bytes)
      const row: TimeEntry<V>[] = []
      while (reader.remaining > 0) {
        const timeMs = reader.int64()
        const otherMs = reader.int64()
        const length = reader.varint()
        row.push({ timeMs, otherMs, value: readOptional(value, reader, length) })
      }
      return row
    },
  }
}

function readOptional<V>(value: Serde<V>, reader: ByteReader, length: number): V {
  if (length >= 0) return value.deserialize(reader.bytes(length))
  return undefined as V // decoder: only what was undefined is written without bytes
}
