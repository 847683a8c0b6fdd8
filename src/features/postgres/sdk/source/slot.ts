/** Checks that the server can replicate, and manages a source's replication slot. */
import { present } from '../../../../base/assert.ts'
import { commandLine } from '../../../../base/command-line.ts'
import { type Position } from '../../core/change-batcher.ts'
import { confirmableLsnOf, positionOfNewSlot } from '../../core/history.ts'
import { formatLsn, type Lsn, parseLsn } from '../../core/pgoutput.ts'
import { SluiceError } from '../../../../app/sdk/index.ts'
import { type Database } from '../database.ts'
import { connectorError, insufficientPrivilege, settingRemedy, sqlStateOf } from '../errors.ts'
import { type SourceSession } from './source-session.ts'

interface Slot {
  readonly isInThisDatabase: boolean | null
  readonly isLost: boolean | null
  readonly confirmedLsn: string | null
  /** Null before PostgreSQL 17. */
  readonly hasFailover: boolean | null
}

export function slotNameOf(name: string): string {
  return `sluice_${name.replaceAll('-', '_')}`
}

export async function openReplication({ database }: SourceSession): Promise<Database> {
  return withReplicationRemedy(database, database.openSibling('replication'))
}

async function withReplicationRemedy<T>({ role }: Database, work: Promise<T>): Promise<T> {
  try {
    return await work
  } catch (error) {
    if (!(error instanceof SluiceError) || sqlStateOf(error) !== insufficientPrivilege) throw error
    throw connectorError(
      `${error.message}. On Amazon RDS and Aurora, use GRANT rds_replication TO ${role}; Elsewhere, as an administrator, run: ALTER ROLE ${role} REPLICATION;`,
      error.cause,
    )
  }
}

export async function checkServer(session: SourceSession): Promise<void> {
  const [row] = await session.database.query<{ readonly level: string; readonly senders: string }>(
    "SELECT current_setting('wal_level') AS level, current_setting('max_wal_senders') AS senders",
  )
  const { level, senders } = present(row, 'the settings')
  const fixes = {
    ...(level !== 'logical' && { wal_level: 'logical' }),
    ...(Number(senders) < 2 && { max_wal_senders: 10 }),
  }
  if (Object.keys(fixes).length > 0)
    throw connectorError(
      `PostgreSQL has wal_level=${level} and max_wal_senders=${senders}, but a source needs logical and at least 2. ${settingRemedy(fixes)}`,
    )
  await checkNotSynchronous(session.database)
  await (await openReplication(session)).close()
  if (session.database.majorVersion >= 17) await adviseOnStandbys(session)
}

const standbysSql = `
  SELECT names = '' AND EXISTS (SELECT FROM pg_replication_slots WHERE slot_type = 'physical' AND NOT temporary) AS "canOvertake",
    (SELECT string_agg(name, ', ') FROM regexp_split_to_table(lower(names), '[\\s,"]+') name
      WHERE name <> '' AND NOT EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = name AND active)) AS absent
  FROM current_setting('synchronized_standby_slots') names`

async function adviseOnStandbys({ database, options, advise }: SourceSession): Promise<void> {
  const [row] = await database.query<{
    readonly canOvertake: boolean
    readonly absent: string | null
  }>(standbysSql)
  const { canOvertake, absent } = present(row, 'the standbys')
  // @warning advice: A PostgreSQL source can be ahead of the standby, so a failover may need a snapshot.
  if (canOvertake)
    advise(
      `Source ${options.name} can read changes before a standby has them, so a failover may need a new snapshot. To avoid that, name the standby's slot in synchronized_standby_slots.`,
    )
  // @warning waits: PostgreSQL withholds changes from a source until a standby has them.
  if (absent !== null)
    advise(
      `PostgreSQL withholds changes from source ${options.name} until a standby connects to the slot ${absent}. Start that standby, or remove its slot from synchronized_standby_slots.`,
    )
}

/** Commits would wait for the source, and count as replicated without a standby. Some failover managers set `*` only briefly. */
export async function checkNotSynchronous(database: Database): Promise<void> {
  const sql = "SELECT WHERE strpos(current_setting('synchronous_standby_names'), '*') > 0"
  if ((await database.query(sql)).length > 0)
    throw new SluiceError(
      'DATABASE_UNAVAILABLE',
      "PostgreSQL's synchronous_standby_names has *, which would make this source a synchronous standby. List the standbys by name",
    )
}

/** Replaces the source's slot, and returns its first position. PostgreSQL first waits for all open transactions that have written. */
export async function createSlot(session: SourceSession): Promise<Position> {
  const { database, slot } = session
  await dropSlot(database, slot)
  const replication = await openReplication(session)
  const timer = setTimeout(() => {
    // @warning waits: A new PostgreSQL source waits for open transactions.
    session.advise(
      'The new replication slot is waiting for open transactions to end. To list them, run: SELECT pid, xact_start, query FROM pg_stat_activity WHERE backend_xid IS NOT NULL;',
    )
  }, 10_000)
  try {
    const [created] = await replication.query<{ readonly consistent_point: string }>(
      `CREATE_REPLICATION_SLOT ${slot} LOGICAL pgoutput NOEXPORT_SNAPSHOT`,
    )
    return positionOfNewSlot(parseLsn(present(created, 'the new slot').consistent_point))
  } catch (error) {
    // configuration_limit_exceeded
    if (!(error instanceof SluiceError) || sqlStateOf(error) !== '53400') throw error
    const [limit] = await database.query<{ readonly raised: number }>(
      "SELECT current_setting('max_replication_slots')::int + 10 AS raised",
    )
    const remedy = settingRemedy({ max_replication_slots: present(limit, 'a setting').raised })
    throw connectorError(`${error.message}. ${remedy}`, error.cause)
  } finally {
    clearTimeout(timer)
    await replication.close()
  }
}

/** From PostgreSQL 17 on, standbys can keep a copy of the slot. The slot must not be in use. */
export async function enableFailover(session: SourceSession): Promise<void> {
  const { database, slot } = session
  if (database.majorVersion < 17) return
  if ((await findSlot(database, slot))?.hasFailover !== false) return
  const replication = await openReplication(session)
  await replication
    .query(`ALTER_REPLICATION_SLOT ${slot} (FAILOVER true)`)
    .finally(async () => replication.close())
}

/** With `messages`, a heartbeat is delivered as a transaction. */
export function startStatementOf({ slot }: SourceSession, lsn: Lsn): string {
  return `START_REPLICATION SLOT ${slot} LOGICAL ${formatLsn(lsn)} (proto_version '1', publication_names '${slot}', messages 'true')`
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
      confirmed_flush_lsn AS "confirmedLsn", (to_jsonb(s) ->> 'failover')::bool AS "hasFailover"
    FROM pg_replication_slots s WHERE slot_name = $1`,
    [slot],
  )
  return found
}

/** Throws unless the slot has every change from the position on. PostgreSQL itself would silently start later. */
export async function checkSlot(session: SourceSession, position: Position): Promise<void> {
  const problem = await slotProblemOf(session, position)
  if (problem !== undefined) throw await slotError(session, position, problem)
}

export async function otherHistoryError(
  session: SourceSession,
  position: Position,
): Promise<Error> {
  return slotError(session, position, otherHistoryOf(position))
}

function otherHistoryOf({ lsn }: Position): string {
  return `is in a database that was restored or promoted from a state before the source's position ${formatLsn(lsn)}`
}

async function slotError(
  session: SourceSession,
  { lsn }: Position,
  problem: string,
): Promise<Error> {
  const { slot, options } = session
  const create =
    (await publicationCommentOf(session)) === undefined ? `CREATE PUBLICATION ${slot}; ` : ''
  const sql = `${create}COMMENT ON PUBLICATION ${slot} IS '${snapshotRequestOf(lsn)}';`
  return connectorError(
    `the replication slot ${slot} ${problem}. To continue with a new slot and a new snapshot, start the source again after this SQL: ${sql} Or after this command: ${commandLine('connector resnapshot', [options.name])}`,
  )
}

async function slotProblemOf(
  { database, slot }: SourceSession,
  position: Position,
): Promise<string | undefined> {
  const found = await findSlot(database, slot)
  const shown = formatLsn(position.lsn)
  const confirmable = confirmableLsnOf(position)
  if (found?.isInThisDatabase !== true)
    return `no longer exists, so the changes after ${shown} cannot be read`
  if (found.isLost === true)
    return 'is lost, because PostgreSQL has removed WAL that it needs (to prevent that, raise max_slot_wal_keep_size)'
  if (found.confirmedLsn === null || parseLsn(found.confirmedLsn) > confirmable)
    return `is ahead of the source's position ${shown}: it was recreated or read by another client, or the topics were restored`
  // A slot that has delivered nothing is still where it was created.
  const isNew = position.proof !== undefined && position.proof.transaction === undefined
  const isEarlier = isNew && parseLsn(found.confirmedLsn) < confirmable
  return isEarlier || (await walEndOf(database)) < confirmable
    ? otherHistoryOf(position)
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
