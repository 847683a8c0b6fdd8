/**
 * Time-indexed entries per key, the basis of the window, session, versioned and join stores. One row holds a key's
 * entries within one time bucket, in time order, so a range of one bucket's length takes at most two reads. Expired
 * buckets are dropped as a unit, like segments in Kafka Streams.
 */
import { sortingFields } from '../../../../../base/json-key.ts'
import { ByteReader, type ByteWriter } from '../../../../../base/bytes.ts'
import { defensiveSerde } from '../../../../../base/deep-copy.ts'
import { type Serde } from '../../../../../base/serde.ts'
import { bytesFromText, timeOfSortKey, timeSortKey, textFromBytes } from './sort-key.ts'
import { RowCache, type RowCodec } from './row-cache.ts'
import { writtenBytes } from './row-writer.ts'
import { type Rows } from './rows.ts'
import { type UndoLog } from './undo-log.ts'

/** Entries are ordered by `timeMs`. The meaning of `secondaryMs` depends on the store. */
export interface TimeEntry<V> {
  readonly timeMs: number
  readonly secondaryMs: number
  readonly value: V
}

/** The rows that back a store, and the maximum number of deserialized rows that it may cache. */
export interface StoreBacking {
  readonly rows: Rows
  readonly rowsMax: number
  /** True if a row that cannot be serialized fails at its write, before its operator forwards it. */
  readonly checksEachWrite?: boolean | undefined
  /** True if the rows have JSON keys with their fields in the order in which they were written. */
  readonly hasUnsortedKeys?: boolean | undefined
}

/** The serde with which a store writes its keys, so that equal keys have one row. */
export function storedKeySerde<K>({ hasUnsortedKeys }: StoreBacking, key: Serde<K>): Serde<K> {
  return hasUnsortedKeys === true ? key : sortingFields(key)
}

interface Bucket<K, V> {
  /** The bucket number: its start time divided by the bucket length. */
  readonly at: number
  readonly cache: RowCache<K, TimeEntry<V>[]>
  /** The number of this bucket's cached rows that `#rowCount` includes. */
  countedSize: number
}

// These two keys sort before the keys of every bucket.
const streamTimeKey = new Uint8Array(1)
const newestBucketKey = new Uint8Array(2)
/** Holds `UndoLog.readerMs` unless that is Infinity. Only processes of release 0.5 read it, while they restore. */
const readerTimeKey = new Uint8Array(3)

export class TimeRows<K, V> {
  readonly #backing: StoreBacking
  readonly #key: Serde<K>
  readonly #codec: RowCodec<TimeEntry<V>[]>
  readonly #bucketMs: number
  readonly #movesEntries: boolean
  readonly #beforeEviction: (() => void) | undefined
  readonly #buckets = new Map<number, Bucket<K, V>>()
  /** The buckets used since the last flush. Tracking them avoids iterating over all buckets. */
  readonly #used = new Set<Bucket<K, V>>()
  /** The one of them that was used last. */
  #lastUsed: Bucket<K, V> | undefined
  #rowCount = 0
  #lowestBucket = 0
  /** An upper bound on the bucket number of any entry. */
  #newestBucket: number
  /** With `movesEntries`, the buckets that have been written, in order. One input may be millions of empty buckets ahead of another. */
  #writtenBuckets: number[] = []
  /** The stream time of each input of the store's operator. */
  readonly #streamTimesMs: number[]
  #hasNewerTime = false
  readonly #undoLog: UndoLog | undefined

  constructor(
    backing: StoreBacking,
    config: {
      readonly key: Serde<K>
      readonly value: Serde<V>
      readonly bucketMs: number
      /**
       * True if an entry can be replaced by one with a later time, as when a session grows. `lastMs` is then an upper
       * bound on entry times.
       */
      readonly movesEntries?: boolean
      /** Called before a full cache flushes its dirty rows between two commits. */
      readonly beforeEviction?: () => void
      readonly undoLog?: UndoLog
    },
  ) {
    this.#backing = backing
    this.#key = config.key
    this.#undoLog = config.undoLog
    this.#codec = entriesCodec(config.value)
    this.#bucketMs = Math.max(1, config.bucketMs)
    this.#movesEntries = config.movesEntries ?? false
    this.#beforeEviction = config.beforeEviction
    const clock = backing.rows.get(streamTimeKey)
    this.#streamTimesMs = clock === undefined ? [] : timesOf(textFromBytes(clock))
    const newest = this.#movesEntries ? backing.rows.get(newestBucketKey) : undefined
    this.#newestBucket = Math.max(
      Math.floor(this.newestMs / this.#bucketMs),
      newest === undefined ? -1 : timeOfSortKey(textFromBytes(newest)),
    )
    if (this.#movesEntries)
      for (const startMs of backing.rows.bucketStartsMs())
        this.#trackWritten(Math.floor(startMs / this.#bucketMs))
  }

  /**
   * Returns the stream time of one input of the store's operator, or -1 if it has none yet. The time is persisted, so
   * it survives a restart.
   */
  streamTimeMs(input = 0): number {
    return this.#streamTimesMs[input] ?? -1
  }

  /** The highest stream time across all inputs. */
  get newestMs(): number {
    return Math.max(-1, ...this.#streamTimesMs)
  }

  /**
   * An upper bound on entry times. It can exceed the stream time, which is written after the entries and so may be lost
   * in a crash that preserves them.
   */
  get lastMs(): number {
    return (this.#newestBucket + 1) * this.#bucketMs - 1
  }

  /** Advances an input's stream time and returns it. */
  advance(timeMs: number, input = 0): number {
    const clockMs = this.#streamTimesMs[input] ?? -1
    if (timeMs <= clockMs) return clockMs
    while (this.#streamTimesMs.length < input) this.#streamTimesMs.push(-1)
    this.#streamTimesMs[input] = timeMs
    this.#hasNewerTime = true
    return timeMs
  }

  /** Returns the first entry with exactly this time. */
  get(key: K, timeMs: number): TimeEntry<V> | undefined {
    const bucket = Math.floor(timeMs / this.#bucketMs)
    if (bucket < this.#lowestBucket) return undefined
    const row = this.#bucket(bucket).get(key)
    if (row === undefined) return undefined
    const at = lowerBound(row, timeMs)
    const entry = row[at]
    return entry?.timeMs === timeMs ? entry : undefined
  }

  /** Returns the entries from `fromMs` to `toMs`, inclusive, oldest first. A query does not populate the cache. */
  range(key: K, fromMs: number, toMs: number, isQuery = false): TimeEntry<V>[] {
    const found: TimeEntry<V>[] = []
    const last = Math.floor(toMs / this.#bucketMs)
    let bucket = Math.max(this.#lowestBucket, Math.floor(Math.max(0, fromMs) / this.#bucketMs))
    for (; bucket <= last; bucket = this.#bucketAfter(bucket)) {
      const cache = this.#bucket(bucket)
      const row = isQuery ? cache.peek(key) : cache.get(key)
      if (row === undefined) continue
      for (let at = lowerBound(row, fromMs); at < row.length; at++) {
        const entry = row[at]
        if (entry === undefined || entry.timeMs > toMs) break
        found.push(entry)
      }
    }
    return found
  }

  /** Inserts an entry, replacing an existing entry with the same time. */
  put(key: K, entry: TimeEntry<V>): void {
    this.#change(key, entry, true)
  }

  /** Inserts an entry after any existing entries with the same time. */
  add(key: K, entry: TimeEntry<V>): void {
    this.#change(key, entry, false)
  }

  /** Replaces the entries with this time by copies that have another `secondaryMs`. */
  setSecondary(key: K, timeMs: number, secondaryMs: number): void {
    const cache = this.#bucket(Math.floor(timeMs / this.#bucketMs))
    const row = cache.get(key)
    if (row === undefined) return
    let at = lowerBound(row, timeMs)
    for (let entry = row[at]; entry?.timeMs === timeMs; entry = row[++at])
      if (entry.secondaryMs !== secondaryMs) row[at] = { ...entry, secondaryMs }
    cache.put(key, row)
  }

  /** Removes the entries with this time. */
  delete(key: K, timeMs: number): void {
    const bucket = Math.floor(timeMs / this.#bucketMs)
    if (bucket < this.#lowestBucket) return
    const cache = this.#bucket(bucket)
    const rest = cache.get(key)?.filter((entry) => entry.timeMs !== timeMs)
    if (rest !== undefined) cache.put(key, rest.length === 0 ? undefined : rest)
  }

  /**
   * Allows the store to drop the buckets that end before `timeMs`. Drops are batched until the expired buckets amount
   * to an eighth of the live ones.
   */
  dropBefore(timeMs: number): void {
    const lowest = Math.floor(timeMs / this.#bucketMs)
    const liveCount = this.newestMs / this.#bucketMs - lowest
    if (lowest <= this.#lowestBucket + liveCount / 8) return
    this.#backing.rows.deleteRange(this.#prefix(0), this.#prefix(lowest))
    for (const bucket of this.#buckets.keys()) if (bucket < lowest) this.#evictBucket(bucket)
    this.#lowestBucket = lowest
    this.#writtenBuckets = this.#writtenBuckets.filter((bucket) => bucket >= lowest)
  }

  /** Writes the dirty rows, followed by the stream times. */
  flush(): void {
    for (const bucket of this.#newestFirst()) {
      bucket.cache.flush()
      this.#rowCount += bucket.cache.size - bucket.countedSize
      bucket.countedSize = bucket.cache.size
    }
    this.#used.clear()
    this.#lastUsed = undefined
    if (this.#rowCount > this.#backing.rowsMax) this.#evictOldBuckets()
    if (!this.#hasNewerTime) return
    this.#hasNewerTime = false
    const { rows } = this.#backing
    const readerMs = this.#undoLog?.readerMs ?? Infinity
    if (readerMs < Infinity) rows.put(readerTimeKey, bytesFromText(timeSortKey(readerMs + 1)))
    else if (rows.get(readerTimeKey) !== undefined) rows.put(readerTimeKey, undefined)
    const text = this.#streamTimesMs.map((timeMs) => timeSortKey(timeMs + 1)).join('')
    rows.putLast(streamTimeKey, bytesFromText(text))
  }

  /** Deserializes a stored row for interactive queries. Returns undefined for the store's own metadata rows. */
  readRow(
    key: Uint8Array,
    value: Uint8Array,
  ): { readonly key: K; readonly entries: readonly TimeEntry<V>[] } | undefined {
    if (key.length < 8) return undefined
    return {
      key: defensiveSerde(this.#key).deserialize(key.subarray(8)),
      entries: this.#codec.read(value),
    }
  }

  /**
   * Returns the buckets in write order. A growing session may move from an older row to a newer one, and this order
   * ensures that a crash between the two writes leaves it in both rows rather than in neither.
   */
  #newestFirst(): readonly Bucket<K, V>[] {
    return [...this.#used].sort((one, other) => other.at - one.at)
  }

  /** Returns the next bucket that may have entries, or Infinity. */
  #bucketAfter(bucket: number): number {
    if (!this.#movesEntries) return bucket + 1
    return this.#writtenBuckets[countUpTo(this.#writtenBuckets, bucket)] ?? Infinity
  }

  #trackWritten(bucket: number): void {
    const count = countUpTo(this.#writtenBuckets, bucket)
    if (this.#writtenBuckets[count - 1] !== bucket) this.#writtenBuckets.splice(count, 0, bucket)
  }

  #flushAfter(at: number): void {
    for (const bucket of this.#newestFirst()) if (bucket.at > at) bucket.cache.flush()
  }

  #change(key: K, entry: TimeEntry<V>, replaces: boolean): void {
    const bucket = Math.floor(entry.timeMs / this.#bucketMs)
    if (bucket < this.#lowestBucket) return
    if (this.#movesEntries) this.#trackWritten(bucket)
    if (this.#movesEntries && bucket > this.#newestBucket) {
      // Write this immediately, so that it is stored before any row of the bucket.
      this.#newestBucket = bucket
      this.#backing.rows.put(newestBucketKey, bytesFromText(timeSortKey(bucket)))
    }
    const cache = this.#bucket(bucket)
    const row = cache.get(key)
    if (row === undefined) {
      cache.put(key, [entry])
      return
    }
    let at = lowerBound(row, entry.timeMs)
    const exists = row[at]?.timeMs === entry.timeMs
    if (!replaces) while (row[at]?.timeMs === entry.timeMs) at++
    if (replaces && exists) row[at] = entry
    else if (at === row.length) row.push(entry)
    else row.splice(at, 0, entry)
    cache.put(key, row)
  }

  /**
   * Evicts all buckets from the cache except the newest two, which nearly all records use. They were just flushed, so
   * no change is lost.
   */
  #evictOldBuckets(): void {
    const newest = [...this.#buckets.keys()].sort((one, other) => other - one).slice(0, 2)
    for (const bucket of this.#buckets.keys()) {
      if (!newest.includes(bucket)) this.#evictBucket(bucket)
    }
  }

  #evictBucket(at: number): void {
    const bucket = this.#buckets.get(at)
    if (bucket === undefined) return
    this.#buckets.delete(at)
    this.#used.delete(bucket)
    this.#lastUsed = undefined
    this.#rowCount -= bucket.countedSize
  }

  #bucket(at: number): RowCache<K, TimeEntry<V>[]> {
    if (this.#lastUsed?.at === at) return this.#lastUsed.cache
    let bucket = this.#buckets.get(at)
    if (bucket === undefined) {
      const { rows, rowsMax, checksEachWrite } = this.#backing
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
        checksEachWrite,
        beforeEviction,
      })
      bucket = { at, cache, countedSize: 0 }
      this.#buckets.set(at, bucket)
    }
    this.#used.add(bucket)
    this.#lastUsed = bucket
    return bucket.cache
  }

  #prefix(bucket: number): Uint8Array {
    return bytesFromText(timeSortKey(bucket * this.#bucketMs))
  }
}

/** Decodes the stored stream times. Each is stored plus one, because -1 cannot be encoded. */
function timesOf(text: string): number[] {
  return Array.from({ length: text.length / 8 }, (_, index) => timeOfSortKey(text, index * 8) - 1)
}

/** Returns the index of the first entry at or after `timeMs`. For most records it is near the end. */
function lowerBound(row: readonly TimeEntry<unknown>[], timeMs: number): number {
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

/** Returns how many of the ascending numbers are at most `max`. */
function countUpTo(numbers: readonly number[], max: number): number {
  let low = 0
  for (let high = numbers.length; low < high;) {
    const middle = (low + high) >> 1
    if ((numbers[middle] ?? 0) <= max) low = middle + 1
    else high = middle
  }
  return low
}

function entriesCodec<V>(serde: Serde<V>): RowCodec<TimeEntry<V>[]> {
  const value = defensiveSerde(serde)
  const write = (writer: ByteWriter, row: readonly TimeEntry<V>[]): void => {
    for (const entry of row) {
      const bytes = entry.value === undefined ? undefined : value.serialize(entry.value)
      writer.int64(entry.timeMs).int64(entry.secondaryMs)
      writer.varint(bytes === undefined ? -1 : bytes.length)
      if (bytes !== undefined) writer.bytes(bytes)
    }
  }
  return {
    write: (row) => writtenBytes(row, write),
    read: (bytes) => {
      const reader = new ByteReader(bytes)
      const row: TimeEntry<V>[] = []
      while (reader.remaining > 0) {
        const timeMs = reader.int64()
        const secondaryMs = reader.int64()
        const length = reader.varint()
        row.push({ timeMs, secondaryMs, value: readOptional(value, reader, length) })
      }
      return row
    },
  }
}

function readOptional<V>(value: Serde<V>, reader: ByteReader, length: number): V {
  if (length >= 0) return value.deserialize(reader.bytes(length))
  return undefined as V // only an undefined value is written with a negative length
}
