/**
 * The rows of one store in a task's database, with a write-back cache. A row passes through three tiers: uncommitted
 * changes, committed rows in memory, and the database. `disk-state.ts` decides when rows move to the next tier. Only
 * committed rows reach the database, and a row that changes in every commit is written far less often than that.
 *
 * Database key of a row: the byte 1, the store name, the byte 0, the row's key.
 */
import { ByteReader, ByteWriter, concatBytes, utf8 } from '../../../../base/bytes.ts'
import { pooledBytes } from '../../../../base/deep-copy.ts'
import { ByteMap } from '../../core/topology/stores/byte-map.ts'
import { bucketStartOf } from '../../core/topology/stores/rows.ts'
import { bytesFromText, timeSortKey } from '../../core/topology/stores/sort-key.ts'
import {
  type KeyRange,
  type KeyValueCursor,
  type KeyValueEntry,
  type KeyValueOperation,
  type KeyValueStore,
} from '../../../../ports/key-value-store.ts'
import { type FoundKeys, type RowVisitor, type StoredRows } from './task-state.ts'

/** The length-prefixed keys of committed rows that are not in the database yet. They are written as one batch. */
export interface UnwrittenRows {
  readonly keys: Uint8Array
  readonly count: number
}

/** The `ByteMap` marks of in-memory rows: equal to the database, pending a write, or pending a delete. */
const clean = 0
const dirty = 1
const deleted = 2
const noValue = new Uint8Array(0)

/** The number of rows that are read before the rest of a time bucket is skipped. */
const seekCount = 32
const batchCountMax = 8192
/** The number of rows per cursor read, and between two checks of the time slice. */
const stepCount = 1000

export class DiskRows implements StoredRows {
  readonly #database: KeyValueStore
  readonly #prefix: Uint8Array
  /** The rows written since the last commit. */
  #changes = new ByteMap()
  /** The committed rows that were read or changed. */
  #cached = new ByteMap()
  /** True while `#cached` has every row of the database, so that a new key needs no read. */
  #isAllCached = false
  #pageKeys: readonly Uint8Array[] = []
  readonly #bucketStartsMs = new Set<number>()

  constructor(database: KeyValueStore, name: string) {
    this.#database = database
    this.#prefix = concatBytes([Uint8Array.of(1), utf8(name), Uint8Array.of(0)])
  }

  /** The memory that the rows use. */
  get bytes(): number {
    return this.#changes.bytes + this.#cached.bytes
  }

  /** The number of committed rows in memory. */
  get cachedCount(): number {
    return this.#cached.size
  }

  get(key: Uint8Array): Uint8Array | undefined {
    const value = this.#changes.get(key) ?? this.#cached.get(key)
    if (value === undefined) return this.#isAllCached ? undefined : this.#read(key)
    if (value.length > 0) return value
    return (this.#changes.markOf(key) ?? this.#cached.markOf(key)) === deleted ? undefined : value
  }

  put(key: Uint8Array, value: Uint8Array | undefined): void {
    this.#changes.set(key, value ?? noValue, value === undefined ? deleted : dirty)
  }

  putLast(key: Uint8Array, value: Uint8Array): void {
    this.put(key, value)
  }

  /** See `TaskState.findKeys`. The cache is searched first, because its rows may not be in the database yet. */
  async findKeys({ from, to }: KeyRange, countMax: number): Promise<FoundKeys> {
    const keys = this.#cached.keysIn(from, to, countMax, deleted)
    if (keys.length === countMax) return { keys, next: from }
    for await (const entries of pagesOf(this.#cursor({ from, to }))) {
      for (const entry of entries) {
        const key = entry.key.subarray(this.#prefix.length)
        if (keys.length >= countMax) return { keys, next: key }
        if (this.#cached.markOf(key) === undefined) keys.push(key)
      }
    }
    return { keys, next: undefined }
  }

  /** Call it once restoration has finished. A store that starts empty reads nothing until its cache is first cleared. */
  async checkEmpty(): Promise<void> {
    const cursor = this.snapshot()
    this.#isAllCached = (await cursor.next(1).finally(async () => cursor.close())).length === 0
  }

  pageKeys(): Iterable<Uint8Array> {
    return this.#pageKeys
  }

  /** Loads the page keys, which an ordered store reads synchronously when it opens. */
  async loadPageKeys(): Promise<void> {
    const keys: Uint8Array[] = []
    await this.visit(this.#cursor({ from: Uint8Array.of(1), to: Uint8Array.of(2) }), (key) => {
      keys.push(key.slice())
    })
    this.#pageKeys = keys
  }

  bucketStartsMs(): Iterable<number> {
    return this.#bucketStartsMs
  }

  /** Finds the time buckets that have rows, without reading all of those. */
  async loadBucketStarts(): Promise<void> {
    for (let fromMs = 0; ;) {
      const cursor = this.#cursor({
        from: bytesFromText(timeSortKey(fromMs)),
        to: Uint8Array.of(1),
      })
      const entries = await cursor.next(seekCount).finally(async () => cursor.close())
      const starts = entries.flatMap(
        ({ key }) => bucketStartOf(key.subarray(this.#prefix.length)) ?? [],
      )
      if (starts.length === 0) return
      for (const startMs of starts) this.#bucketStartsMs.add(startMs)
      fromMs = Math.max(...starts) + 1
    }
  }

  /** Moves the uncommitted changes into the cache. Returns the rows that were not already pending a write. */
  *commit(): Generator<undefined, readonly UnwrittenRows[]> {
    const all: UnwrittenRows[] = []
    let [keys, count, seenCount] = [new ByteWriter(), 0, 0]
    for (const [key, value, mark] of this.#changes.entries()) {
      if (++seenCount % stepCount === 0) yield
      if ((this.#cached.set(key, value, mark) ?? clean) !== clean) continue
      keys.varint(key.length).bytes(key)
      if (++count < batchCountMax) continue
      all.push({ keys: keys.finish().slice(), count })
      ;[keys, count] = [new ByteWriter(), 0]
    }
    if (count > 0) all.push({ keys: keys.finish().slice(), count })
    if (this.#changes.bytes > 0) this.#changes = new ByteMap(seenCount)
    return all
  }

  /** Writes the latest committed values of these rows to the database. */
  async write({ keys }: UnwrittenRows): Promise<void> {
    const operations: KeyValueOperation[] = []
    const deletedKeys: Uint8Array[] = []
    for (const reader = new ByteReader(keys); reader.remaining > 0;) {
      const key = reader.bytes(reader.varint())
      const value = this.#cached.get(key)
      if (value === undefined) continue // an earlier batch has deleted it
      if (this.#cached.markOf(key) === deleted) {
        operations.push({ type: 'delete', key: this.#databaseKey(key) })
        deletedKeys.push(key)
      } else {
        operations.push({ type: 'put', key: this.#databaseKey(key), value })
        this.#cached.set(key, value, clean)
      }
    }
    if (operations.length > 0) await this.#database.batch(operations, { sync: false })
    // The tombstones had to stay cached until now, or a read would have found the old row in the database.
    for (const key of deletedKeys) this.#cached.delete(key)
  }

  /** Evicts all committed rows from memory. They must all have been written. */
  clearCache(): void {
    this.#isAllCached = false
    this.#cached = new ByteMap()
  }

  /** Deletes all of the store's rows from the database. */
  async clear(): Promise<void> {
    for await (const entries of pagesOf(this.snapshot())) {
      const operations = entries.map(({ key }) => ({ type: 'delete' as const, key }))
      await this.#database.batch(operations, { sync: false })
    }
  }

  /** Returns a cursor over the rows currently in the database, for `visit`. */
  snapshot(): KeyValueCursor {
    const to = this.#prefix.slice()
    to[to.length - 1] = 1
    return this.#database.cursor({ from: this.#prefix, to })
  }

  /** Calls `visitor` for each row of the cursor, then closes the cursor. */
  async visit(cursor: KeyValueCursor, visitor: RowVisitor): Promise<void> {
    for await (const entries of pagesOf(cursor)) {
      for (const { key, value } of entries) visitor(key.subarray(this.#prefix.length), value)
    }
  }

  #read(key: Uint8Array): Uint8Array | undefined {
    const value = this.#database.getNow(this.#databaseKey(key))
    if (value !== undefined) this.#cached.set(key, value, clean)
    return value
  }

  #cursor({ from, to }: KeyRange): KeyValueCursor {
    return this.#database.cursor({ from: this.#databaseKey(from), to: this.#databaseKey(to) })
  }

  /**
   * Uses pooled memory, because V8 would have to move a small standalone array off the heap before LevelDB could read
   * it.
   */
  #databaseKey(key: Uint8Array): Uint8Array {
    const databaseKey = pooledBytes(this.#prefix.length + key.length)
    databaseKey.set(this.#prefix)
    databaseKey.set(key, this.#prefix.length)
    return databaseKey
  }
}

async function* pagesOf(cursor: KeyValueCursor): AsyncIterable<readonly KeyValueEntry[]> {
  try {
    for (;;) {
      const entries = await cursor.next(stepCount)
      if (entries.length === 0) return
      yield entries
    }
  } finally {
    await cursor.close()
  }
}
