/**
 * Holds the last record of each key until a sink can commit them all. Beyond a fixed size they go to a temporary table
 * of the target database, so the sink's memory does not depend on the size of a transaction or a snapshot.
 */
import { type SourceRecord } from '../../core/source-rows.ts'
import { type Database } from '../database.ts'

/** In characters, for the records in memory and for each page. */
const lengthMax = 4_194_304
const recordOverhead = 200
const recordsPerPage = 2000

const table = 'pg_temp.sluice_stage'
/** A key can be too long for an index, so `id` is its hash. */
const createSql = `
  CREATE TEMPORARY TABLE sluice_stage (shelf bigint, id bytea, sequence bigint, key text, value text, nulls text, PRIMARY KEY (shelf, id));
  CREATE INDEX ON ${table} (shelf, sequence)`

/** The records of one topic. */
interface Shelf {
  readonly id: number
  readonly records: Map<string, SourceRecord>
  isSpilled: boolean
  hasTombstones: boolean
}

export class Stage {
  readonly #database: Database
  readonly #shelves = new Map<string, Shelf>()
  #length = 0
  #sequence = 0
  #table: 'absent' | 'changed' | 'analyzed' = 'absent'

  constructor(database: Database) {
    this.#database = database
  }

  has(topic: string): boolean {
    return this.#shelves.has(topic)
  }

  async add(topic: string, records: readonly SourceRecord[]): Promise<void> {
    for (const record of records) {
      const shelf = this.#shelfOf(topic)
      shelf.records.set(record.key, record)
      shelf.hasTombstones ||= record.value === null
      this.#length += record.key.length + (record.value?.length ?? 0) + recordOverhead
      if (this.#length > lengthMax) await this.#spill()
    }
  }

  /** Records of different keys keep their order. With `keys`, values may be omitted. */
  async *pages(
    topic: string,
    part: 'records' | 'keys' | 'tombstones',
  ): AsyncGenerator<readonly SourceRecord[]> {
    const shelf = this.#shelves.get(topic)
    if (shelf === undefined || (part === 'tombstones' && !shelf.hasTombstones)) return
    if (!shelf.isSpilled) {
      const records = [...shelf.records.values()]
      yield part === 'tombstones' ? records.filter(({ value }) => value === null) : records
      return
    }
    if (shelf.records.size > 0) await this.#spill()
    // Without statistics, each page would sort all that remains.
    if (this.#table === 'changed') await this.#database.query(`ANALYZE ${table} (shelf, sequence)`)
    this.#table = 'analyzed'
    const sql = `
      SELECT sequence, key, value, nulls AS "jsonNulls" FROM (
        SELECT *, sum(octet_length(key) + coalesce(octet_length(value), 0)) OVER (ORDER BY sequence ROWS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING) AS preceding
        FROM (SELECT sequence, key, ${part === 'keys' ? 'NULL AS value' : 'value'}, nulls FROM ${table}
          WHERE shelf = $1 AND sequence > $2 ${part === 'tombstones' ? 'AND value IS NULL' : ''} ORDER BY sequence LIMIT ${recordsPerPage}) next) measured
      WHERE coalesce(preceding, 0) < ${lengthMax} ORDER BY sequence`
    for (let after: string | undefined = '0'; after !== undefined;) {
      const page: readonly (SourceRecord & { readonly sequence: string })[] =
        await this.#database.query(sql, [shelf.id, after])
      yield page
      after = page.at(-1)?.sequence
    }
  }

  discard(topic: string): void {
    this.#shelves.delete(topic)
  }

  async clear(): Promise<void> {
    this.#shelves.clear()
    this.#length = 0
    if (this.#table !== 'absent') await this.#database.query(`DROP TABLE ${table}`)
    this.#table = 'absent'
  }

  #shelfOf(topic: string): Shelf {
    let shelf = this.#shelves.get(topic)
    if (shelf === undefined) {
      shelf = { id: ++this.#sequence, records: new Map(), isSpilled: false, hasTombstones: false }
      this.#shelves.set(topic, shelf)
    }
    return shelf
  }

  async #spill(): Promise<void> {
    if (this.#table === 'absent') await this.#database.query(createSql)
    this.#table = 'changed'
    const rows: unknown[] = []
    for (const shelf of this.#shelves.values()) {
      for (const record of shelf.records.values())
        rows.push({ shelf: shelf.id, sequence: ++this.#sequence, ...record })
      shelf.isSpilled ||= shelf.records.size > 0
      shelf.records.clear()
    }
    this.#length = 0
    await this.#database.query(
      `INSERT INTO ${table} SELECT shelf, sha256(convert_to(key, 'UTF8')), sequence, key, value, "jsonNulls"
      FROM json_to_recordset($1) AS given (shelf bigint, sequence bigint, key text, value text, "jsonNulls" text)
      ON CONFLICT (shelf, id) DO UPDATE SET value = EXCLUDED.value, nulls = EXCLUDED.nulls`,
      [JSON.stringify(rows)],
    )
  }
}
