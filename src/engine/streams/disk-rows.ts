/**
 * The rows of one store in a task's database, and those of them that are in memory. A row passes three places:
 * the changes since the last commit, the committed rows in memory, the database. `disk-state.ts` says when rows
 * move on. So only committed rows reach the database, and a row that changes in each commit is written far less often.
 *
 * A row's key in the database is 1, the store's name, 0, its own key.
 */
import { ByteReader, ByteWriter, compareBytes, concatBytes, utf8 } from '../../base/bytes.ts'
import { pooledBytes } from '../../base/copy-of.ts'
import { ByteMap } from '../../core/topology/stores/byte-map.ts'
import { type Rows } from '../../core/topology/stores/rows.ts'
import {
  type KeyRange,
  type KeyValueCursor,
  type KeyValueEntry,
  type KeyValueOperation,
  type KeyValueStore,
} from '../ports/key-value-store.ts'
import { type RowVisitor } from './task-state.ts'

/** Keys of committed rows that the database lacks, each after its length. They are written as one batch. */
export interface UnwrittenRows {
  readonly keys: Uint8Array
  readonly count: number
}

/** The marks of rows in memory: as the database has it, to be put there, to be deleted there. */
const written = 0
const changed = 1
const deleted = 2
const noValue = new Uint8Array(0)

const batchCountMax = 8192
/** Rows of one read, and between two looks at the clock. */
const stepCount = 1000

export class DiskRows implements Rows {
  readonly #database: KeyValueStore
  readonly #prefix: Uint8Array
  /** Rows that were put since the last commit. */
  #changes = new ByteMap()
  #deletedRanges: KeyRange[] = []
  /** Committed rows that were read or changed. */
  #cached = new ByteMap()
  #pageKeys: readonly Uint8Array[] = []

  constructor(database: KeyValueStore, name: string) {
    this.#database = database
    this.#prefix = concatBytes([Uint8Array.of(1), utf8(name), Uint8Array.of(0)])
  }

  /** The memory that its rows take. */
  get bytes(): number {
    return this.#changes.bytes + this.#cached.bytes
  }

  /** How many committed rows are in memory. */
  get cachedCount(): number {
    return this.#cached.size
  }

  get(key: Uint8Array): Uint8Array | undefined {
    const value = this.#changes.get(key) ?? this.#cached.get(key)
    if (value === undefined) return this.#read(key)
    if (value.length > 0) return value
    return (this.#changes.markOf(key) ?? this.#cached.markOf(key)) === deleted ? undefined : value
  }

  put(key: Uint8Array, value: Uint8Array | undefined): void {
    this.#changes.set(key, value ?? noValue, value === undefined ? deleted : changed)
  }

  putLast(key: Uint8Array, value: Uint8Array): void {
    this.put(key, value)
  }

  deleteRange(from: Uint8Array, to: Uint8Array): void {
    // A store of windows deletes from its beginning each time: the last range includes those before it.
    this.#deletedRanges = this.#deletedRanges.filter(
      (range) => compareBytes(range.from, from) < 0 || compareBytes(range.to, to) > 0,
    )
    this.#deletedRanges.push({ from, to })
    this.#changes.deleteRange(from, to)
  }

  pageKeys(): Iterable<Uint8Array> {
    return this.#pageKeys
  }

  /** Reads the page keys, which a store that keeps its rows in order asks for when it opens. */
  async findPageKeys(): Promise<void> {
    const keys: Uint8Array[] = []
    await this.visit(this.#cursor({ from: Uint8Array.of(1), to: Uint8Array.of(2) }), (key) => {
      keys.push(key.slice())
    })
    this.#pageKeys = keys
  }

  /** Deletes the ranges of the last commit, in memory and in the database. To be called before `commit`. */
  async deleteOldRows(): Promise<void> {
    for (const range of this.#deletedRanges) {
      this.#cached.deleteRange(range.from, range.to)
      await this.#deleteAll(this.#cursor(range))
    }
    this.#deletedRanges = []
  }

  /** Makes the changes committed rows. Returns those that were not waiting to be written already. */
  *commit(): Generator<undefined, readonly UnwrittenRows[]> {
    const all: UnwrittenRows[] = []
    let [keys, count, seenCount] = [new ByteWriter(), 0, 0]
    for (const [key, value, mark] of this.#changes.entries()) {
      if (++seenCount % stepCount === 0) yield
      if ((this.#cached.set(key, value, mark) ?? written) !== written) continue
      keys.varint(key.length).bytes(key)
      if (++count < batchCountMax) continue
      all.push({ keys: keys.finish().slice(), count })
      ;[keys, count] = [new ByteWriter(), 0]
    }
    if (count > 0) all.push({ keys: keys.finish().slice(), count })
    if (this.#changes.bytes > 0) this.#changes = new ByteMap(seenCount)
    return all
  }

  /** Writes rows as they were committed last. */
  async write({ keys }: UnwrittenRows): Promise<void> {
    const operations: KeyValueOperation[] = []
    const gone: Uint8Array[] = []
    for (const reader = new ByteReader(keys); reader.remaining > 0;) {
      const key = reader.bytes(reader.varint())
      const value = this.#cached.get(key)
      if (value === undefined) continue // its range was deleted
      if (this.#cached.markOf(key) === deleted) {
        operations.push({ type: 'delete', key: this.#full(key) })
        gone.push(key)
      } else {
        operations.push({ type: 'put', key: this.#full(key), value })
        this.#cached.set(key, value, written)
      }
    }
    if (operations.length > 0) await this.#database.batch(operations, { sync: false })
    // Until now a read would have found the old row in the database.
    for (const key of gone) this.#cached.delete(key)
  }

  /** Frees the memory of the committed rows, all of which must be written. */
  forget(): void {
    this.#cached = new ByteMap()
  }

  /** Deletes all rows from the database. */
  async clear(): Promise<void> {
    await this.#deleteAll(this.snapshot())
  }

  /** The rows that the database has now, for `visit`. */
  snapshot(): KeyValueCursor {
    const to = this.#prefix.slice()
    to[to.length - 1] = 1
    return this.#database.cursor({ from: this.#prefix, to })
  }

  /** Calls `each` with the rows of a cursor, and closes that. */
  async visit(cursor: KeyValueCursor, each: RowVisitor): Promise<void> {
    for await (const entries of pagesOf(cursor)) {
      for (const { key, value } of entries) each(key.subarray(this.#prefix.length), value)
    }
  }

  #read(key: Uint8Array): Uint8Array | undefined {
    const value = this.#database.getNow(this.#full(key))
    if (value !== undefined) this.#cached.set(key, value, written)
    return value
  }

  async #deleteAll(cursor: KeyValueCursor): Promise<void> {
    for await (const entries of pagesOf(cursor)) {
      const operations = entries.map(({ key }) => ({ type: 'delete' as const, key }))
      await this.#database.batch(operations, { sync: false })
    }
  }

  #cursor({ from, to }: KeyRange): KeyValueCursor {
    return this.#database.cursor({ from: this.#full(from), to: this.#full(to) })
  }

  /** In pooled memory: V8 would move a small array of its own out of the heap before LevelDB could read it. */
  #full(key: Uint8Array): Uint8Array {
    const full = pooledBytes(this.#prefix.length + key.length)
    full.set(this.#prefix)
    full.set(key, this.#prefix.length)
    return full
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
