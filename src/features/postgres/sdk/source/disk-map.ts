/** A map from strings to integers that uses constant memory. A large one spills to a temporary file, which has no name and ends with the process. */
import { DatabaseSync, type StatementSync } from 'node:sqlite'

const entriesInMemoryMax = 100_000
const lengthInMemoryMax = 8_388_608
const entriesPerPage = 10_000

interface Spill {
  readonly database: DatabaseSync
  readonly get: StatementSync
  readonly set: StatementSync
  readonly page: StatementSync
}

/** A key that was never set has the value 0. */
export class DiskMap implements Disposable {
  /** Newer than the spilled entries. */
  readonly #recent = new Map<string, number>()
  #length = 0
  #spill: Spill | undefined

  get isEmpty(): boolean {
    return this.#recent.size === 0 && this.#spill === undefined
  }

  get(key: string): number {
    return this.#recent.get(key) ?? Number(this.#spill?.get.get(key)?.['value'] ?? 0)
  }

  set(key: string, value: number): void {
    if (value === 0 && this.#spill === undefined) {
      this.#recent.delete(key)
      return
    }
    this.#recent.set(key, value)
    this.#length += key.length
    if (this.#recent.size >= entriesInMemoryMax || this.#length >= lengthInMemoryMax) this.#flush()
  }

  /** The entries whose value is not 0. The map must not change meanwhile. */
  *pages(): Generator<readonly (readonly [string, number])[]> {
    if (this.#spill !== undefined) this.#flush()
    const recent = [...this.#recent]
    for (let at = 0; at < recent.length; at += entriesPerPage)
      yield recent.slice(at, at + entriesPerPage)
    for (let last = ''; this.#spill !== undefined;) {
      const page: [string, number][] = []
      let length = 0
      for (const { key, value } of this.#spill.page.iterate(last)) {
        last = String(key)
        length += last.length
        if (page.push([last, Number(value)]) === entriesPerPage || length > lengthInMemoryMax) break
      }
      if (page.length === 0) return
      yield page
    }
  }

  clear(): void {
    this.#recent.clear()
    this.#length = 0
    this.#spill?.database.close()
    this.#spill = undefined
  }

  [Symbol.dispose](): void {
    this.clear()
  }

  #flush(): void {
    const { database, set } = (this.#spill ??= openSpill())
    database.exec('BEGIN')
    // In key order, each page of the file is visited once.
    for (const key of [...this.#recent.keys()].toSorted()) set.run(key, this.#recent.get(key) ?? 0)
    database.exec('COMMIT')
    this.#recent.clear()
    this.#length = 0
  }
}

function openSpill(): Spill {
  const database = new DatabaseSync('')
  database.exec(`PRAGMA journal_mode = OFF; PRAGMA synchronous = OFF; PRAGMA cache_size = -16384;
    CREATE TABLE entries (key TEXT PRIMARY KEY, value INTEGER) WITHOUT ROWID`)
  return {
    database,
    get: database.prepare('SELECT value FROM entries WHERE key = ?'),
    set: database.prepare('INSERT OR REPLACE INTO entries VALUES (?, ?)'),
    page: database.prepare(
      'SELECT key, value FROM entries WHERE key > ? AND value <> 0 ORDER BY key',
    ),
  }
}
