/** One session of a source: checks the database against the stored state, and follows the slot. */
import { present } from '../../../../base/assert.ts'
import { connectorTopic } from '../../../../cluster/ownership/core/names.ts'
import { SluiceError } from '../../../../app/sdk/index.ts'
import { Catalog } from '../catalog.ts'
import { type Session, clock } from '../connector.ts'
import { connectorError, resnapshotError, sqlStateOf } from '../errors.ts'
import { type PostgresSourceOptions } from '../options.ts'
import { compareTables, describeListed } from './tables/captured-tables.ts'
import { ChangeStream } from './change-stream.ts'
import { Follower } from './follower.ts'
import { publishGeneratedColumns } from './tables/publication.ts'
import {
  checkServer,
  checkSlot,
  createSlot,
  databaseIdOf,
  findSlot,
  isSnapshotRequested,
  slotNameOf,
  walEndOf,
  openReplication,
  otherHistoryError,
  releaseSlot,
  startStatementOf,
} from './slot.ts'
import { waitLimitMsOf } from './snapshot.ts'
import { SourceLog } from './source-log.ts'
import { type SourceSession } from './source-session.ts'
import { checkTables } from './tables/table-checks.ts'
import { TableSelection } from './tables/table-selection.ts'
import { isProvenBy, type Proof, provenPartOf } from '../../core/history.ts'
import { parseLsn, standbyStatus } from '../../core/pgoutput.ts'
import { CopyStream } from './copy-stream.ts'

const keepaliveIntervalMs = 1000
const silenceMsMax = 120_000

export async function runSource(base: Session<PostgresSourceOptions>): Promise<void> {
  const session = sourceSessionOf(base)
  const { client, database, options, status, signal } = session
  const { name } = options
  await checkServer(session)
  await session.catalog.checkNames(options.tables)
  await publishGeneratedColumns(session)
  const stateTopic = connectorTopic(name, 'source')
  // A mistyped first command leaves no connector behind.
  if ((await client.admin.listTopics({ signal })).every((topic) => topic.name !== stateTopic))
    await checkTables(session, (await describeListed(session, new Map(), 'start')).found)
  await status.register()
  await SourceLog.use(client, { name, signal }, async (log) => {
    try {
      await prepare(session, log)
      session.poll(async () => {
        const end = await walEndOf(database)
        if (log.position !== undefined) status.measured(Number(log.position.lsn), Number(end))
      })
      await follow(session, log)
    } catch (error) {
      throw await explained(session, log, error)
    }
  })
}

function sourceSessionOf(session: Session<PostgresSourceOptions>): SourceSession {
  const { name, format = 'row' } = session.options
  const logged = new Set<string>()
  const catalog = new Catalog(session.database)
  return {
    ...session,
    catalog,
    selection: new TableSelection(session, catalog, slotNameOf(name)),
    context: { format, connector: name, database: session.database.name, wallMs: Date.now },
    slot: slotNameOf(name),
    advise: (reason) => {
      if (!logged.has(reason)) session.client.log('warn', 'connector-advice', { name, reason })
      logged.add(reason)
    },
  }
}

async function prepare(session: SourceSession, log: SourceLog): Promise<void> {
  session.selection.remember([...log.tables.values()])
  await claimDatabase(session, log)
  if (log.position !== undefined && (await isSnapshotRequested(session, log.position.lsn)))
    await log.commit({ position: null })
  await proveHistory(session, log)
  // An unusable table or topic must fail before there is a slot that retains WAL.
  const tables = await compareTables(session, log, 'start')
  if (tables.length > 0) await log.commit({ tables })
  if (log.position !== undefined) return
  await session.status.enter('snapshot')
  const timer = setTimeout(
    () => {
      const error =
        'the new replication slot is waiting for open transactions. To list them, run: SELECT pid, xact_start, query FROM pg_stat_activity WHERE backend_xid IS NOT NULL;'
      const waiting = [...log.tables.values()].filter(({ problem }) => problem === undefined)
      session.status
        .tablesFailed(waiting.map(({ sqlName: table }) => ({ table, error })))
        .catch(session.fail)
    },
    Math.min(waitLimitMsOf(session), 2 ** 31 - 1),
  )
  const position = await createSlot(session).finally(() => {
    clearTimeout(timer)
  })
  await log.commit({ position })
}

async function follow(session: SourceSession, log: SourceLog): Promise<void> {
  const stream = await ChangeStream.open(session, () => present(log.position, 'the position'))
  try {
    await using follower = new Follower(session, log)
    await follower.run(stream)
  } finally {
    await stream.close()
  }
}

/** Throws if the position belongs to another database, or the slot to another source. */
async function claimDatabase(
  { database, slot, options, context }: SourceSession,
  log: SourceLog,
): Promise<void> {
  const { name } = options
  const { format } = context
  const { capture } = log
  if (capture !== undefined && log.tables.size > 0 && capture.format !== format)
    throw connectorError(
      `the topics of source ${name} have the format ${capture.format}, not ${format}. Keep that format, or choose another name`,
    )
  const databaseId = await databaseIdOf(database)
  if (capture?.databaseId !== databaseId) {
    if (log.position !== undefined)
      throw resnapshotError(
        name,
        `the source ${name} has its position in another database than ${database.name} on this server`,
        'Check that the URL is right.',
      )
    if ((await findSlot(database, slot)) !== undefined)
      throw connectorError(
        `the replication slot ${slot} exists, but this cluster has no position for it. If another source uses it, choose another name. Otherwise run: SELECT pg_drop_replication_slot('${slot}');`,
      )
  } else if (capture.format === format) return
  await log.commit({ capture: { databaseId, format } })
}

/** Returns the error that ends the session. One that concerns a single table lets the next session continue without it. */
async function explained(session: SourceSession, log: SourceLog, error: unknown): Promise<unknown> {
  if (!(error instanceof SluiceError) || session.signal.aborted) return error
  const problem = error.message.replace(/\.$/, '')
  if (error.code === 'UNKNOWN_TOPIC_OR_PARTITION')
    return new SluiceError('NOT_READY', problem, { isRetriable: true, cause: error })
  if (sqlStateOf(error) === '' || log.position === undefined) return error
  // These name the remedy, which PostgreSQL's own errors for a lost slot or publication do not.
  await checkSlot(session, log.position)
  const isUnpublished = sqlStateOf(error) === '42704' && problem.includes(session.slot) // undefined_object
  return isUnpublished
    ? resnapshotError(
        session.options.name,
        `the publication ${session.slot} was changed or dropped: ${problem}`,
      )
    : error
}

/**
 * Has the server deliver the transaction that a source's position names, before the source continues from that
 * position. Throws unless the slot has every change after the stored position, in the same history.
 */
async function proveHistory(session: SourceSession, log: SourceLog): Promise<void> {
  const { position } = log
  if (position === undefined) return
  await releaseSlot(session.database, session.slot)
  await checkSlot(session, position)
  const { proof } = position
  if (proof?.transaction !== undefined && !(await isDelivered(session, proof)))
    throw await otherHistoryError(session, position)
  const proven = provenPartOf(position)
  if (proven.lsn < position.lsn) await log.commit({ position: proven })
}

async function isDelivered(session: SourceSession, proof: Proof): Promise<boolean> {
  const replication = await openReplication(session)
  const stream = CopyStream.open(replication, startStatementOf(session, parseLsn(proof.lsn)))
  const timer = setInterval(() => {
    // The LSN 0 confirms nothing.
    replication.sendCopyData(standbyStatus(0n, Date.now()))
  }, keepaliveIntervalMs)
  try {
    let isProven: boolean | undefined
    while (isProven === undefined) {
      const reader = await stream.take({ timeout: { clock, ms: silenceMsMax } })
      if (reader === undefined)
        throw new SluiceError('DATABASE_UNAVAILABLE', 'PostgreSQL has stopped sending changes')
      while (isProven === undefined && reader.next()) isProven = isProvenBy(proof, reader.message())
    }
    return isProven
  } finally {
    clearInterval(timer)
    await replication.close()
  }
}
