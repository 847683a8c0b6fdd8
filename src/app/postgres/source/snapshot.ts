/**
 * Copies tables as of the LSN at which a new slot starts. The rows and the position commit in one transaction, so an
 * interrupted snapshot leaves no record behind. A source that already has a position first follows its own slot up to
 * that LSN, so that no change is skipped or repeated.
 */
import { randomBytes } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import { present } from '../../../base/assert.ts'
import {
  ChangeEncoder,
  type ChangeRecord,
  type Origin,
} from '../../../core/postgres/change-records.ts'
import { positionOfNewSlot } from '../../../core/postgres/history.ts'
import { type Lsn, parseLsn } from '../../../core/postgres/pgoutput.ts'
import { rowFilterOf } from '../../../core/postgres/selection.ts'
import { quoteName } from '../../../core/postgres/sink-statements.ts'
import { SluiceError } from '../../sdk/index.ts'
import { type DescribedTable } from '../catalog.ts'
import { type Database } from '../database.ts'
import { connectorError, withRemedy } from '../errors.ts'
import { prepareTopics } from './captured-tables.ts'
import { CopyStream } from './copy-stream.ts'
import { Follower } from './follower.ts'
import { describeTables } from './publication.ts'
import { dropSlot, openReplication } from './slot.ts'
import { type SourceLog } from './source-log.ts'
import { type SourceSession } from './source-session.ts'

const rowsPerWrite = 1000

export function snapshotTimeoutMsOf({ options }: SourceSession): number {
  return options.snapshotTimeoutMs ?? 900_000
}

export async function takeSnapshot(
  session: SourceSession,
  log: SourceLog,
  described: readonly DescribedTable[],
): Promise<void> {
  const definitions = described.map(({ table }) => table)
  // An unusable topic must fail before there is a slot that retains WAL.
  let tables = await prepareTopics(session, log, definitions)
  const replication = await openReplication(session)
  try {
    const timestampMs = Date.now()
    const lsn = await beginSnapshot(session, replication, log.position === undefined)
    await lockTables(session, replication, described)
    if (log.position !== undefined) {
      await new Follower(session, log, lsn).run()
      tables = await prepareTopics(session, log, definitions)
    }
    const origin = { commitLsn: lsn, timestampMs, transactionId: null }
    const capture = present(log.capture, 'the captured tables')
    const kept =
      log.position === undefined
        ? []
        : capture.tables.filter(({ id }) => tables.every((table) => table.id !== id))
    await withinTimeLimit(session, async () =>
      log.transact(async (write) => {
        for (const [at, table] of tables.entries()) {
          const stream = CopyStream.open(
            replication,
            copyStatementOf(present(described[at], 'a table')),
          )
          for await (const records of rowsOf(
            stream,
            new ChangeEncoder(table, table.columns, session.context),
            origin,
          )) {
            await write(records)
            session.status.wrote(records.length)
          }
        }
        return {
          position: log.position ?? positionOfNewSlot(lsn),
          capture: { ...capture, tables: [...kept, ...tables] },
        }
      }),
    )
  } finally {
    await replication.close()
  }
}

/** PostgreSQL first waits for all open transactions that have written. */
async function beginSnapshot(
  session: SourceSession,
  replication: Database,
  isFirst: boolean,
): Promise<Lsn> {
  const { database, slot } = session
  if (isFirst) await dropSlot(database, slot)
  const name = isFirst ? slot : `sluice_snapshot_${randomBytes(8).toString('hex')} TEMPORARY`
  const [limit] = await database.query<{ readonly raised: number }>(
    "SELECT current_setting('max_replication_slots')::int + 10 AS raised",
  )
  await replication.query('BEGIN READ ONLY ISOLATION LEVEL REPEATABLE READ')
  const timer = setTimeout(() => {
    // @warning waits: The snapshot of a PostgreSQL source waits for open transactions.
    session.advise(
      'The snapshot is waiting for open transactions to end. To list them, run: SELECT pid, xact_start, query FROM pg_stat_activity WHERE backend_xid IS NOT NULL;',
    )
  }, 10_000)
  const [created] = await withRemedy(
    '53400', // configuration_limit_exceeded
    `ALTER SYSTEM SET max_replication_slots = ${present(limit, 'a setting').raised}; Then restart PostgreSQL`,
    replication.query<{ readonly consistent_point: string }>(
      `CREATE_REPLICATION_SLOT ${name} LOGICAL pgoutput USE_SNAPSHOT`,
    ),
  ).finally(() => {
    clearTimeout(timer)
  })
  return parseLsn(present(created, 'the new slot').consistent_point)
}

/** A table that is rewritten after the snapshot began would look empty in it. */
async function lockTables(
  session: SourceSession,
  replication: Database,
  described: readonly DescribedTable[],
): Promise<void> {
  // Unlike LOCK, a query needs only the privilege for some column.
  await replication.query(
    described.map((one) => `SELECT FROM ${relationOf(one)} LIMIT 0`).join(';'),
  )
  const ids = described.flatMap(({ table }) => table.leafIds).join()
  const rewritten = await replication.query(
    `SELECT FROM pg_class WHERE oid = ANY('{${ids}}') AND relfilenode <> pg_relation_filenode(oid)`,
  )
  if (
    rewritten.length > 0 ||
    !isDeepStrictEqual(
      described,
      (await describeTables(session)).filter(({ table }) =>
        described.some((one) => one.table.id === table.id),
      ),
    )
  )
    throw new SluiceError('DATABASE_UNAVAILABLE', 'a table was altered while its snapshot began')
}

/** The tables that inherit from a table are not published with it. */
function relationOf({ table, isPartitioned }: DescribedTable): string {
  return isPartitioned ? table.sqlName : `ONLY ${table.sqlName}`
}

function copyStatementOf(described: DescribedTable): string {
  const names = described.table.columns.map(({ name }) => quoteName(name))
  return `COPY (SELECT ${names.join()} FROM ${relationOf(described)} WHERE ${rowFilterOf(described.table)}) TO STDOUT`
}

async function* rowsOf(
  stream: CopyStream,
  encoder: ChangeEncoder,
  origin: Origin,
): AsyncGenerator<readonly ChangeRecord[]> {
  for (let reader = await stream.take(); reader !== undefined; reader = await stream.take()) {
    const records: ChangeRecord[] = []
    while (reader.next())
      if (records.push(encoder.snapshotRow(reader.row(), origin)) === rowsPerWrite)
        yield records.splice(0)
    yield records
  }
}

/** A timed-out transaction is otherwise retried, which would repeat the snapshot indefinitely. */
async function withinTimeLimit(session: SourceSession, work: () => Promise<void>): Promise<void> {
  const limitMs = snapshotTimeoutMsOf(session)
  const startedAtMs = performance.now()
  try {
    await work()
  } catch (cause) {
    if (performance.now() - startedAtMs < limitMs) throw cause
    throw connectorError(
      `the snapshot took more than ${limitMs} ms. Raise --snapshot-timeout (snapshotTimeoutMs) and the brokers' transaction.max.timeout.ms, or add the tables one at a time`,
      cause,
    )
  }
}
