/**
 * The table `sluice_offsets`, and the transactions of a sink. Each one changes rows and their offsets together, and
 * commits only if the offsets and the tables are still those of the previous commit.
 */
import { present } from '../../../../base/assert.ts'
import { commandLine } from '../../../../base/command-line.ts'
import { type Completeness } from '../../core/tombstone-guard.ts'
import { SluiceError } from '../../../../app/sdk/index.ts'
import { isTransient, lockKeySql } from '../connector.ts'
import { type Database } from '../database.ts'
import { connectorError, insufficientPrivilege, sqlStateOf, withRemedy } from '../errors.ts'

/** A topic, and the table that it fills. */
export interface Feed {
  /** The sink's name, or `NAME/TOPIC` if it copies a whole source. It needs no escaping in a message's SQL. */
  readonly connector: string
  readonly target: string
  readonly topic: string
  readonly topicId: string
}

export interface OffsetRow extends Completeness {
  readonly nextOffset: number
  /** JSON: the source's definition of the table, which the target has at this offset. */
  readonly definition?: string | null
}

export interface OffsetUpdate extends OffsetRow {
  readonly feed: Feed
  readonly partition: number
}

interface StoredRow extends Feed, OffsetRow {
  readonly partition: number
  /** `renamed`: another table has taken the name. `dropped` includes a table that was created again. */
  readonly fate: 'same' | 'unknown' | 'renamed' | 'dropped'
}

const columns =
  'connector text, partition integer, next_offset bigint NOT NULL, topic text NOT NULL, topic_id text NOT NULL, target text NOT NULL, PRIMARY KEY (connector, partition)'

/** Earlier versions of the table lack these. Unlike an OID, a `regclass` follows its table through a dump and a restore. */
const addedColumns = [
  'complete_at_ms bigint NOT NULL DEFAULT 0',
  "delete_retention_ms float8 NOT NULL DEFAULT 'Infinity'",
  'target_id regclass',
  'definition text',
].map((column) => `ADD IF NOT EXISTS ${column}`)

const ownRows = "split_part(connector, '/', 1) = $1"

function rowsSqlOf(table: string): string {
  return `SELECT connector, partition, topic, topic_id AS "topicId", target, next_offset::float8 AS "nextOffset",
      complete_at_ms::float8 AS "atMs", delete_retention_ms AS "retentionMs", definition,
      CASE WHEN target_id IS NULL THEN 'unknown' WHEN target_id = to_regclass(target) THEN 'same'
        WHEN EXISTS (SELECT FROM pg_class WHERE oid = target_id) THEN 'renamed' ELSE 'dropped' END AS fate
    FROM ${table} WHERE connector = $1 ORDER BY target_id`
}

export class OffsetTable {
  readonly #database: Database
  readonly #name: string
  readonly #table: string
  /** The `connector` of each feed that this session writes. */
  readonly #claimed = new Set<string>()
  #digest: string | null = null
  #backendId = 0

  static async open(database: Database, name: string, schema: string): Promise<OffsetTable> {
    const table = new OffsetTable(database, name, schema)
    await table.#create()
    await table.#load()
    return table
  }

  private constructor(database: Database, name: string, schema: string) {
    this.#database = database
    this.#name = name
    this.#table = `${schema}.sluice_offsets`
  }

  /** Returns the row of each partition. Offsets do not outlive the rows that they stand for. */
  async claim(
    feed: Feed,
    topicIds: 'same' | 'any' = 'same',
  ): Promise<ReadonlyMap<number, OffsetRow>> {
    const { connector, topic, topicId, target } = feed
    let rows = await this.#query<StoredRow>(rowsSqlOf(this.#table), [connector])
    const [first] = rows
    if (first?.target === target && (await this.#hasLostRows(first))) {
      await this.transact(async () => this.reset(feed).then(() => []))
      rows = []
    }
    for (const row of rows) {
      if (row.topic !== topic || row.target !== target)
        throw connectorError(
          `the sink ${this.#name} writes ${row.topic} to ${row.target}. Choose another name or, to start over, run: ${this.resetSql(feed)}`,
        )
      if (row.topicId !== topicId && topicIds === 'same') throw this.recreatedError(feed)
    }
    if (rows.some(({ fate }) => fate === 'unknown'))
      await this.#query(this.#adoptSql('$1'), [connector])
    this.#claimed.add(connector)
    return new Map(rows.map((row) => [row.partition, row]))
  }

  /** The sink no longer writes this table. Its offsets stay. */
  release({ connector }: Feed): void {
    this.#claimed.delete(connector)
  }

  /** Whether another sink has written the same table. */
  async isShared({ connector, target }: Feed): Promise<boolean> {
    const sql = `SELECT FROM ${this.#table} WHERE target = $1 AND connector <> $2 LIMIT 1`
    return (await this.#query(sql, [target, connector])).length > 0
  }

  /** Commits what `work` writes, with the offsets that it returns. */
  async transact(work: () => Promise<readonly OffsetUpdate[]>): Promise<void> {
    const database = this.#database
    try {
      await database.query('BEGIN ISOLATION LEVEL READ COMMITTED')
      await this.#checkConnection()
      await this.verify()
      const updates = await work()
      await this.#store(updates)
      // The writes have locked their tables, so none of those can be replaced after this check.
      const digest = await this.#inspect()
      await database.query('COMMIT')
      this.#digest = digest
    } catch (error) {
      if (!isTransient(error)) await database.query('ROLLBACK')
      throw error
    }
  }

  /** Ends the session if another writer or a restore has changed the offsets. Do not call it during `transact`. */
  async verify(): Promise<void> {
    if ((await this.#inspect()) !== this.#digest)
      throw new SluiceError(
        'DATABASE_UNAVAILABLE',
        `a restore or another writer has changed the offsets in ${this.#table}. The sink continues from those`,
      )
  }

  /** Deletes the offsets of a feed. Call it within `transact`. */
  async reset({ connector }: Feed): Promise<void> {
    await this.#query(`DELETE FROM ${this.#table} WHERE connector = $1`, [connector])
  }

  /** The SQL that makes the sink read a topic, or some of its partitions, from the beginning. */
  resetSql({ connector }: Feed, partitions?: readonly number[]): string {
    const only = partitions === undefined ? '' : ` AND partition IN (${partitions.join(', ')})`
    return `DELETE FROM ${this.#table} WHERE connector = '${connector}'${only};`
  }

  recreatedError(feed: Feed): Error {
    return connectorError(
      `the topic ${feed.topic} was recreated, so the stored offsets do not apply. Empty ${feed.target} if the new topic replaces its rows. To read it from the beginning, run: ${this.resetSql(feed)}`,
    )
  }

  missedDeletesError(feed: Feed, partition: number, { atMs, retentionMs }: Completeness): Error {
    const { topic, target } = feed
    const raise = commandLine('config set topic', [topic, 'delete.retention.ms=MS'])
    return connectorError(
      `${target} may keep deleted rows: the sink last caught up with ${topic}-${partition} at ${new Date(atMs).toISOString()}, and unread records are gone, which can include tombstones after ${retentionMs} ms. Keep them for longer than the sink is stopped or behind (${raise}). To fill the table again from the topic, run: TRUNCATE ${target}; ${this.resetSql(feed)}`,
    )
  }

  /** Whether the table is gone, or is a new and empty one. The rows of any other new table are of unknown origin. */
  async #hasLostRows(row: StoredRow): Promise<boolean> {
    const { target, fate, connector } = row
    const database = this.#database
    if ((await database.query('SELECT WHERE to_regclass($1) IS NULL', [target])).length > 0)
      return true
    if (fate === 'same' || fate === 'unknown') return false
    if (fate === 'dropped' && (await database.query(`SELECT FROM ${target} LIMIT 1`)).length === 0)
      return true
    throw connectorError(
      `${target} is not the table that the sink has written, because it was recreated, replaced or restored without ${this.#table}. If it has all that the sink wrote, keep the offsets with: ${this.#adoptSql(`'${connector}'`)} To fill it again from the topic, run: TRUNCATE ${target}; ${this.resetSql(row)}`,
    )
  }

  #adoptSql(connector: string): string {
    return `UPDATE ${this.#table} SET target_id = to_regclass(target) WHERE connector = ${connector};`
  }

  async #load(): Promise<void> {
    const [backend] = await this.#database.query<{ readonly id: number }>(
      'SELECT pg_backend_pid() AS id',
    )
    this.#backendId = present(backend, 'the backend').id
    this.#digest = await this.#inspect()
  }

  /** Returns a digest of the sink's offsets. Ends the session if a table is not the one that they belong to. */
  async #inspect(): Promise<string | null> {
    const [found] = await this.#query<Record<'digest' | 'replaced', string | null>>(
      `SELECT encode(sha256(convert_to(string_agg(concat_ws(' ', connector, partition, topic_id, next_offset), ' '
          ORDER BY connector, partition), 'UTF8')), 'hex') AS digest,
        min(target) FILTER (WHERE connector = ANY($2) AND target_id <> coalesce(to_regclass(target), 0)) AS replaced
      FROM ${this.#table} WHERE ${ownRows}`,
      [this.#name, [...this.#claimed]],
    ).catch((error: unknown) => {
      if (sqlStateOf(error) !== '42P01') throw error // undefined_table
      throw connectorError(
        `${this.#table} was dropped. If the database is being restored, start the sink again when that is complete`,
      )
    })
    const { digest, replaced } = present(found, 'an aggregate')
    if (replaced !== null)
      throw new SluiceError('DATABASE_UNAVAILABLE', `the table ${replaced} was dropped or replaced`)
    return digest
  }

  /** The lock and the settings belong to one backend, but a pooler can give each transaction to another. */
  async #checkConnection(): Promise<void> {
    const sql = `SELECT WHERE pg_backend_pid() = $3 AND pg_try_advisory_xact_lock(${lockKeySql})`
    if ((await this.#database.query(sql, ['sink', this.#name, this.#backendId])).length === 0)
      throw connectorError(
        'the connection has lost its PostgreSQL session, as it does behind a pooler in transaction mode. Connect the sink directly to the server',
      )
  }

  async #store(updates: readonly OffsetUpdate[]): Promise<void> {
    if (updates.length === 0) return
    const rows = updates.map(({ feed, retentionMs, ...row }) => ({
      ...feed,
      ...row,
      retentionMs: String(retentionMs),
    }))
    await this.#query(
      `INSERT INTO ${this.#table} AS stored SELECT connector, partition, "nextOffset", topic, "topicId", target, "atMs", "retentionMs", to_regclass(target), definition
      FROM json_to_recordset($1) AS given (connector text, partition int, "nextOffset" bigint, topic text, "topicId" text, target text, "atMs" bigint, "retentionMs" float8, definition text)
      ON CONFLICT (connector, partition) DO UPDATE SET next_offset = EXCLUDED.next_offset, complete_at_ms = EXCLUDED.complete_at_ms,
        delete_retention_ms = EXCLUDED.delete_retention_ms, definition = EXCLUDED.definition, target_id = coalesce(stored.target_id, EXCLUDED.target_id)`,
      [JSON.stringify(rows)],
    )
  }

  async #create(): Promise<void> {
    const table = this.#table
    const [found] = await this.#database.query<
      Record<'isCurrent' | 'hasKey' | 'isLogged', boolean>
    >(
      `SELECT EXISTS (SELECT FROM pg_attribute WHERE attrelid = c.oid AND attname = 'definition') AS "isCurrent",
        EXISTS (SELECT FROM pg_index WHERE indrelid = c.oid AND indisprimary) AS "hasKey", relpersistence = 'p' AS "isLogged"
      FROM pg_class c WHERE oid = to_regclass($1)`,
      [table],
    )
    // `pg_restore` adds the key after the rows.
    if (found?.hasKey === false)
      throw new SluiceError(
        'DATABASE_UNAVAILABLE',
        `${table} has no primary key. Unless it is being restored, run: ALTER TABLE ${table} ADD PRIMARY KEY (connector, partition);`,
      )
    if (found?.isLogged === false)
      throw connectorError(
        `${table} is unlogged, so a crash would erase the offsets. As its owner, run: ALTER TABLE ${table} SET LOGGED;`,
      )
    if (found?.isCurrent === true) return
    const create = `CREATE TABLE IF NOT EXISTS ${table} (${columns}); `
    const sql = `${found === undefined ? create : ''}ALTER TABLE ${table} ${addedColumns.join(', ')};`
    // `IF NOT EXISTS` alone fails when two sinks start at once.
    const created = this.#database.query(
      `SELECT pg_advisory_xact_lock(hashtextextended('sluice_offsets', 0)); ${sql}`,
    )
    await withRemedy(insufficientPrivilege, `${sql} ${this.#grantSql()}`, created)
  }

  async #query<Row>(text: string, values: readonly unknown[]): Promise<readonly Row[]> {
    return withRemedy(
      insufficientPrivilege,
      this.#grantSql(),
      this.#database.query<Row>(text, values),
    )
  }

  #grantSql(): string {
    return `GRANT SELECT, INSERT, UPDATE, DELETE ON ${this.#table} TO ${this.#database.role};`
  }
}

/** Deletes a sink's offsets in every schema. Returns whether it had any. */
export async function deleteOffsets(database: Database, name: string): Promise<boolean> {
  const tables = await database.query<{ readonly table: string }>(
    `SELECT oid::regclass::text AS "table" FROM pg_class WHERE relname = 'sluice_offsets' AND relkind = 'r'
      AND has_table_privilege(oid, 'DELETE') AND has_schema_privilege(relnamespace, 'USAGE')`,
  )
  let count = 0
  for (const { table } of tables)
    count += (await database.query(`DELETE FROM ${table} WHERE ${ownRows} RETURNING 1`, [name]))
      .length
  return count > 0
}
