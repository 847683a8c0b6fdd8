/** Checks that the server can replicate, and manages a source's replication slot. */
import { present } from '../../../base/assert.ts'
import { commandLine } from '../../../base/command-line.ts'
import { formatLsn, type Lsn, parseLsn } from '../../../core/postgres/pgoutput.ts'
import { Database } from '../database.ts'
import { connectorError, insufficientPrivilege, withRemedy } from '../errors.ts'
import { type SourceSession } from './source-session.ts'

interface Slot {
  readonly isInThisDatabase: boolean | null
  readonly isLost: boolean | null
  readonly confirmedLsn: string | null
}

export function slotNameOf(name: string): string {
  return `sluice_${name.replaceAll('-', '_')}`
}

export async function openReplication({
  options,
  database,
  signal,
}: SourceSession): Promise<Database> {
  return withReplicationRemedy(database, Database.open(options, 'replication', signal))
}

async function withReplicationRemedy<T>({ role }: Database, work: Promise<T>): Promise<T> {
  return withRemedy(insufficientPrivilege, `ALTER ROLE ${role} REPLICATION;`, work)
}

export async function checkServer(session: SourceSession): Promise<void> {
  const [row] = await session.database.query<{ readonly level: string; readonly senders: string }>(
    "SELECT current_setting('wal_level') AS level, current_setting('max_wal_senders') AS senders",
  )
  const { level, senders } = present(row, 'the settings')
  const fixes = [
    ...(level === 'logical' ? [] : ['ALTER SYSTEM SET wal_level = logical;']),
    ...(Number(senders) >= 2 ? [] : ['ALTER SYSTEM SET max_wal_senders = 10;']),
  ]
  if (fixes.length > 0)
    throw connectorError(
      `PostgreSQL has wal_level=${level} and max_wal_senders=${senders}, but a source needs logical and at least 2. Restart PostgreSQL after you run: ${fixes.join(' ')}`,
    )
  await (await openReplication(session)).close()
}

export async function databaseIdOf(database: Database): Promise<string> {
  const [row] = await database.query<{ readonly id: string }>(
    "SELECT system_identifier || '/' || oid AS id FROM pg_control_system(), pg_database WHERE datname = current_database()",
  )
  return present(row, 'the current database').id
}

export async function walEndOf(database: Database): Promise<Lsn> {
  const [row] = await database.query<{ readonly lsn: string }>(
    'SELECT pg_current_wal_flush_lsn() AS lsn',
  )
  return parseLsn(present(row, 'the end of the WAL').lsn)
}

export async function findSlot(database: Database, slot: string): Promise<Slot | undefined> {
  const [found] = await database.query<Slot>(
    `SELECT database = current_database() AS "isInThisDatabase", wal_status = 'lost' AS "isLost",
      confirmed_flush_lsn AS "confirmedLsn" FROM pg_replication_slots WHERE slot_name = $1`,
    [slot],
  )
  return found
}

/** Throws unless the slot has every change from `lsn` on. PostgreSQL itself would silently start later. */
export async function checkSlot(session: SourceSession, lsn: Lsn): Promise<void> {
  const { slot, options } = session
  const problem = await slotProblemOf(session, lsn)
  if (problem === undefined) return
  const create =
    (await publicationCommentOf(session)) === undefined ? `CREATE PUBLICATION ${slot}; ` : ''
  const sql = `${create}COMMENT ON PUBLICATION ${slot} IS '${snapshotRequestOf(lsn)}';`
  throw connectorError(
    `the replication slot ${slot} ${problem}. To continue with a new slot and a new snapshot, start the source again after this SQL: ${sql} Or after this command: ${commandLine('connector resnapshot', [options.name])}`,
  )
}

async function slotProblemOf(
  { database, slot }: SourceSession,
  lsn: Lsn,
): Promise<string | undefined> {
  const found = await findSlot(database, slot)
  const position = formatLsn(lsn)
  if (found?.isInThisDatabase !== true)
    return `no longer exists, so the changes after ${position} cannot be read`
  if (found.isLost === true)
    return 'is lost, because PostgreSQL has removed WAL that it needs (to prevent that: ALTER SYSTEM SET max_slot_wal_keep_size = -1; SELECT pg_reload_conf();)'
  if (found.confirmedLsn === null || parseLsn(found.confirmedLsn) > lsn)
    return `is ahead of the source's position ${position}: it was recreated or read by another client, or the topics were restored`
  return (await walEndOf(database)) < lsn
    ? `is in a database that was restored to before the source's position ${position}`
    : undefined
}

/** It names the position, so it does not apply to a later loss. A recreated slot alone is no consent to skip changes. */
function snapshotRequestOf(lsn: Lsn): string {
  return `resnapshot after ${formatLsn(lsn)}`
}

/** Whether an operator has run the SQL that `checkSlot` names. */
export async function isSnapshotRequested(session: SourceSession, lsn: Lsn): Promise<boolean> {
  return (await publicationCommentOf(session)) === snapshotRequestOf(lsn)
}

/** Undefined without a publication. */
async function publicationCommentOf({
  database,
  slot,
}: SourceSession): Promise<string | null | undefined> {
  const [row] = await database.query<{ readonly comment: string | null }>(
    "SELECT obj_description(oid, 'pg_publication') AS comment FROM pg_publication WHERE pubname = $1",
    [slot],
  )
  return row?.comment
}

/** Disconnects a former instance. The caller holds the connector's lock. */
export async function releaseSlot(database: Database, slot: string): Promise<void> {
  await database.query(
    `SELECT pg_terminate_backend(pid, 5000) FROM pg_replication_slots JOIN pg_stat_activity ON pid = active_pid
    WHERE slot_name = $1 AND database = current_database() AND usename = current_user`,
    [slot],
  )
}

/** Returns whether the slot existed. */
export async function dropSlot(database: Database, slot: string): Promise<boolean> {
  await releaseSlot(database, slot)
  const sql =
    'SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = $1 AND database = current_database()'
  return (await withReplicationRemedy(database, database.query(sql, [slot]))).length > 0
}
