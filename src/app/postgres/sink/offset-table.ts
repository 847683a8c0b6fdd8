/** The table `sluice_offsets`, in the schema of a sink's table. Its rows change in the same transaction as that table's. */
import { commandLine } from '../../../base/command-line.ts'
import { type Completeness } from '../../../core/postgres/tombstone-guard.ts'
import { type Database } from '../database.ts'
import { connectorError, insufficientPrivilege, withRemedy } from '../errors.ts'

interface Owner {
  /** A valid connector name, which needs no escaping in a message's SQL. */
  readonly name: string
  readonly schema: string
  readonly target: string
  readonly topic: string
  readonly topicId: string
}

const columns =
  'connector text, partition integer, next_offset bigint NOT NULL, topic text NOT NULL, topic_id text NOT NULL, target text NOT NULL, PRIMARY KEY (connector, partition)'

/** The first version of the table lacks these. */
const addedColumns =
  "ADD IF NOT EXISTS complete_at_ms bigint NOT NULL DEFAULT 0, ADD IF NOT EXISTS delete_retention_ms float8 NOT NULL DEFAULT 'Infinity'"

interface OffsetRow extends Completeness {
  readonly nextOffset: number
}

export class OffsetTable {
  /** The SQL that makes the sink read its topic from the beginning. */
  readonly resetSql: string
  readonly #database: Database
  readonly #owner: Owner
  readonly #table: string

  constructor(database: Database, owner: Owner) {
    this.#database = database
    this.#owner = owner
    this.#table = `${owner.schema}.sluice_offsets`
    this.resetSql = `DELETE FROM ${this.#table} WHERE connector = '${owner.name}';`
  }

  /** Returns the row of each partition. Offsets do not outlive the rows that they stand for. */
  async load(hasTarget: boolean): Promise<ReadonlyMap<number, OffsetRow>> {
    const { name, topic, topicId, target } = this.#owner
    await this.#create()
    if (!hasTarget)
      await this.#query(`DELETE FROM ${this.#table} WHERE connector = $1 AND target = $2`, [
        name,
        target,
      ])
    const rows = await this.#query<
      Record<'next_offset' | 'complete_at_ms' | 'topic' | 'topic_id' | 'target', string> & {
        readonly partition: number
        readonly delete_retention_ms: number
      }
    >(`SELECT * FROM ${this.#table} WHERE connector = $1`, [name])
    for (const row of rows) {
      if (row.topic !== topic || row.target !== target)
        throw connectorError(
          `the sink ${name} writes ${row.topic} to ${row.target}. Choose another name or, to start over, run: ${this.resetSql}`,
        )
      if (row.topic_id !== topicId) throw this.recreatedError()
    }
    return new Map(
      rows.map((row) => [
        row.partition,
        {
          nextOffset: Number(row.next_offset),
          atMs: Number(row.complete_at_ms),
          retentionMs: row.delete_retention_ms,
        },
      ]),
    )
  }

  recreatedError(): Error {
    const { topic, target } = this.#owner
    return connectorError(
      `the topic ${topic} was recreated, so the stored offsets do not apply. Empty ${target} if the new topic replaces its rows. To read it from the beginning, run: ${this.resetSql}`,
    )
  }

  missedDeletesError(partition: number, { atMs, retentionMs }: Completeness): Error {
    const { topic, target } = this.#owner
    const raise = commandLine('config set topic', [topic, 'delete.retention.ms=MS'])
    return connectorError(
      `${target} may keep deleted rows: the sink last caught up with ${topic}-${partition} at ${new Date(atMs).toISOString()}, and unread records are gone, which can include tombstones after ${retentionMs} ms. Keep them for longer than the sink is stopped or behind (${raise}). To fill the table again from the topic, run: TRUNCATE ${target}; ${this.resetSql}`,
    )
  }

  async store(partition: number, { nextOffset, atMs, retentionMs }: OffsetRow): Promise<void> {
    const { name, topic, topicId, target } = this.#owner
    await this.#query(
      `INSERT INTO ${this.#table} VALUES ($1, $2, $3, $4, $5, $6, $7, $8)
      ON CONFLICT (connector, partition) DO UPDATE SET next_offset = $3, complete_at_ms = $7, delete_retention_ms = $8`,
      [name, partition, nextOffset, topic, topicId, target, atMs, retentionMs],
    )
  }

  /** The SQL that makes the sink read one partition from its beginning. */
  partitionResetSql(partitions: readonly number[]): string {
    return `${this.resetSql.slice(0, -1)} AND partition IN (${partitions.join(', ')});`
  }

  async #create(): Promise<void> {
    const sql =
      "SELECT FROM pg_attribute WHERE attrelid = to_regclass($1) AND attname = 'complete_at_ms'"
    if ((await this.#database.query(sql, [this.#table])).length > 0) return
    const create = `CREATE TABLE IF NOT EXISTS ${this.#table} (${columns}); ALTER TABLE ${this.#table} ${addedColumns};`
    // `IF NOT EXISTS` alone fails when two sinks start at once.
    const created = this.#database.query(
      `SELECT pg_advisory_xact_lock(hashtextextended('sluice_offsets', 0)); ${create}`,
    )
    await withRemedy(insufficientPrivilege, `${create} ${this.#grantSql()}`, created)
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
    count += (await database.query(`DELETE FROM ${table} WHERE connector = $1 RETURNING 1`, [name]))
      .length
  return count > 0
}
