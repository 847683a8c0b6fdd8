/**
 * The tables of the outbox, and the statements with which a source reads and changes them. Each statement is atomic,
 * and runs on the connection that holds the source's locks.
 */
import { present } from '../../../../base/assert.ts'
import type { Database } from '../database.ts'
import { recordBytesMax } from './outbox-record.ts'

/** Identifies a row in either table. A failover can reuse a `seq`, and `id` has no index. */
export interface RowKey {
  readonly seq: string
  readonly id: string
}

export interface OutboxRow extends RowKey {
  readonly topic: string
  /** Empty for a row without a key. */
  readonly keyHash: string
  readonly record: string
  /** This and `readAtMs` are on the database's clock. */
  readonly addedAtMs: number
  readonly readAtMs: number
  /** An earlier row of its key has failed. */
  readonly isBehind: boolean
  readonly isInDoubt: boolean
}

export interface FailedRow extends RowKey {
  readonly error: string
}

/** How far the tables reflect a ledger, which is identified by its topic ID. */
export interface LedgerPosition {
  readonly ledgerId: string | null
  readonly offset: number
}

export interface OutboxBacklog {
  /** Both counts stop at 100,000. */
  readonly waitingCount: number
  readonly failedCount: number
  readonly oldestMs: number
  readonly firstError: string | null
}

/** Rows live for milliseconds, so the tables are vacuumed by the number of dead rows, and never locked to shrink them. */
const storage =
  'WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 10000, vacuum_truncate = false)'

/** One statement, because most drivers take no more. It needs no privilege to create anything if the tables exist. */
export const createTablesSql = `DO $$ BEGIN
  IF to_regclass('sluice.outbox') IS NOT NULL THEN RETURN; END IF;
  PERFORM pg_advisory_xact_lock(hashtextextended('sluice create outbox', 0));
  BEGIN
    IF to_regnamespace('sluice') IS NULL THEN CREATE SCHEMA sluice; END IF;
  EXCEPTION WHEN duplicate_schema OR unique_violation THEN NULL;
  END;
  CREATE TABLE IF NOT EXISTS sluice.outbox (
    seq bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    id uuid NOT NULL,
    added_at timestamptz NOT NULL DEFAULT clock_timestamp(),
    topic varchar(255) NOT NULL,
    key_hash varchar(32) NOT NULL,
    record text NOT NULL
  ) ${storage};
  CREATE TABLE IF NOT EXISTS sluice.outbox_failed (
    LIKE sluice.outbox,
    error text NOT NULL,
    in_doubt boolean NOT NULL DEFAULT false,
    PRIMARY KEY (seq, id),
    UNIQUE (topic, key_hash, seq, id)
  ) ${storage};
  CREATE TABLE IF NOT EXISTS sluice.outbox_position (
    is_only boolean PRIMARY KEY DEFAULT true CHECK (is_only),
    ledger_id text,
    ledger_offset bigint NOT NULL DEFAULT 0,
    claimed bigint[] NOT NULL DEFAULT '{}'
  );
END $$`

const batchBytesMax = 4 * 1024 * 1024
const reportedCountMax = 100_000
const errorLengthMax = 500
const columns = 'seq, id, added_at, topic, key_hash, record'
const inDoubtError =
  'the ledger cannot tell whether it was delivered. If it was, delete the row, and otherwise set its in_doubt to false'

/** Whether a limit has ended a batch, so that more rows may be waiting. */
export function isFull(rows: readonly OutboxRow[], rowsMax: number): boolean {
  const bytes = rows.reduce((sum, { record }) => sum + record.length, 0)
  return rows.length >= rowsMax || bytes >= batchBytesMax
}

export class OutboxTables {
  readonly #database: Database

  constructor(database: Database) {
    this.#database = database
  }

  /** Returns where the tables are in the ledger. */
  async open(): Promise<LedgerPosition> {
    const database = this.#database
    // The statistics of a table that is mostly empty would make the planner scan all its dead rows.
    await database.query(
      `SET enable_seqscan = off; SET enable_bitmapscan = off;
       SELECT set_config('synchronous_commit', 'on', false) WHERE current_setting('synchronous_commit') IN ('off', 'local');
       INSERT INTO sluice.outbox_position DEFAULT VALUES ON CONFLICT DO NOTHING`,
    )
    const [position] = await database.query<LedgerPosition>(
      'SELECT ledger_id AS "ledgerId", ledger_offset::float8 AS offset FROM sluice.outbox_position',
    )
    return present(position, 'the position of an outbox')
  }

  /** Whether the tables exist, and were last changed by the source with this ledger. */
  async follows(ledgerId: string | undefined): Promise<boolean> {
    const found = await this.#database.query(
      "SELECT WHERE to_regclass('sluice.outbox') IS NOT NULL",
    )
    return found.length > 0 && (await this.open()).ledgerId === ledgerId
  }

  /** Reads the first new rows or, with `afterSeq`, the failed rows that follow it. It claims them before it returns. */
  async claim(rowsMax: number, afterSeq?: string): Promise<readonly OutboxRow[]> {
    const [from, isInDoubt, earlier] =
      afterSeq === undefined
        ? ['sluice.outbox', 'false', '']
        : ['sluice.outbox_failed WHERE seq > $2', 'in_doubt', 'AND f.seq <= $2']
    return this.#database.query<OutboxRow>(
      `WITH first AS (SELECT ${columns}, ${isInDoubt} AS in_doubt FROM ${from} ORDER BY seq LIMIT $1),
       sized AS (SELECT *, sum(octet_length(record)) OVER (ORDER BY seq, id) - octet_length(record) AS before FROM first),
       batch AS (SELECT * FROM sized WHERE before < ${batchBytesMax}),
       claim AS (UPDATE sluice.outbox_position SET claimed = ARRAY(SELECT seq FROM batch) WHERE EXISTS (SELECT FROM batch))
       SELECT b.seq::text, id, topic, key_hash AS "keyHash", in_doubt AS "isInDoubt",
         CASE WHEN octet_length(record) <= ${recordBytesMax} THEN record ELSE '' END AS record,
         date_part('epoch', added_at) * 1000 AS "addedAtMs", date_part('epoch', statement_timestamp()) * 1000 AS "readAtMs",
         key_hash <> '' AND (SELECT true FROM sluice.outbox_failed f WHERE (f.topic, f.key_hash) = (b.topic, b.key_hash) ${earlier} LIMIT 1) IS NOT NULL AS "isBehind"
       FROM batch b ORDER BY b.seq`,
      afterSeq === undefined ? [rowsMax] : [rowsMax, afterSeq],
    )
  }

  /** Deletes delivered rows from both tables, and stores the position that follows their ledger entry. It ends the claim. */
  async delete(rows: readonly RowKey[], { ledgerId, offset }: LedgerPosition): Promise<void> {
    await this.#database.query(
      `WITH position AS (UPDATE sluice.outbox_position SET ledger_id = $3, ledger_offset = $4, claimed = '{}'), ${deletions}`,
      [...keysOf(rows), ledgerId, offset],
    )
  }

  /** Like `delete`, but the position and the claim stay. */
  async replay(rows: readonly RowKey[]): Promise<void> {
    await this.#database.query(`WITH ${deletions}`, keysOf(rows))
  }

  /** Moves rows to `outbox_failed`, or stores their new error there. */
  async fail(rows: readonly FailedRow[]): Promise<void> {
    // An error may quote the row, and a character that the database cannot store must not stop the source.
    const errors = rows.map(({ error }) =>
      error.slice(0, errorLengthMax).replaceAll(/[^ -~]/g, '?'),
    )
    await this.#database.query(
      `WITH given AS (SELECT * FROM unnest($1::bigint[], $2::uuid[], $3::text[]) AS g (seq, id, error)),
       moved AS (DELETE FROM sluice.outbox o USING given g WHERE o.seq = ANY ($1) AND (o.seq, o.id) = (g.seq, g.id) RETURNING o.*, g.error),
       added AS (INSERT INTO sluice.outbox_failed (${columns}, error) SELECT ${columns}, error FROM moved ON CONFLICT DO NOTHING)
       UPDATE sluice.outbox_failed f SET error = g.error FROM given g
       WHERE f.seq = ANY ($1) AND (f.seq, f.id) = (g.seq, g.id) AND f.error <> g.error AND NOT f.in_doubt`,
      [...keysOf(rows), errors],
    )
  }

  /** Holds back the rows that may have been delivered: the claimed ones if `isClaimLost`, and those added until `untilMs`. */
  async markInDoubt(isClaimLost: boolean, untilMs = -Infinity): Promise<void> {
    const isInDoubt = `($1 AND seq IN (SELECT unnest(claimed) FROM sluice.outbox_position) OR date_part('epoch', added_at) * 1000 <= $2::float8)`
    await this.#database.query(
      `WITH moved AS (DELETE FROM sluice.outbox WHERE ${isInDoubt} RETURNING *),
       added AS (INSERT INTO sluice.outbox_failed (${columns}, error, in_doubt) SELECT ${columns}, $3, true FROM moved ON CONFLICT DO NOTHING)
       UPDATE sluice.outbox_failed SET error = $3, in_doubt = true WHERE ${isInDoubt}`,
      [isClaimLost, untilMs, inDoubtError],
    )
  }

  async backlog(): Promise<OutboxBacklog> {
    const count = (table: string): string =>
      `(SELECT count(*)::int FROM (SELECT FROM sluice.${table} ORDER BY seq LIMIT ${reportedCountMax}) AS rows)`
    const [backlog] = await this.#database.query<OutboxBacklog>(
      `SELECT ${count('outbox')} AS "waitingCount", ${count('outbox_failed')} AS "failedCount",
         coalesce((SELECT (date_part('epoch', now()) - date_part('epoch', added_at)) * 1000 FROM sluice.outbox ORDER BY seq LIMIT 1), 0) AS "oldestMs",
         (SELECT format('row %s for %s: %s', id, topic, error) FROM sluice.outbox_failed ORDER BY seq LIMIT 1) AS "firstError"`,
    )
    return present(backlog, 'the backlog of an outbox')
  }
}

/** `= ANY` lets the planner use the primary key, whatever it believes about the size of the table. */
const deletions = `given AS (SELECT * FROM unnest($1::bigint[], $2::uuid[]) AS g (seq, id)),
  retried AS (DELETE FROM sluice.outbox_failed WHERE seq = ANY ($1) AND ((seq, id) IN (SELECT * FROM given)) IS TRUE)
  DELETE FROM sluice.outbox WHERE seq = ANY ($1) AND ((seq, id) IN (SELECT * FROM given)) IS TRUE`

function keysOf(rows: readonly RowKey[]): readonly (readonly string[])[] {
  return [rows.map(({ seq }) => seq), rows.map(({ id }) => id)]
}
