/** One session of a source: checks the database against the stored state, takes the snapshots that are due, and follows the slot. */
import { present } from '../../../base/assert.ts'
import { changeTopic, connectorTopic } from '../../../core/ownership/names.ts'
import { SluiceError } from '../../sdk/index.ts'
import { Catalog, type DescribedTable } from '../catalog.ts'
import { type Session } from '../connector.ts'
import { connectorError, resnapshotError } from '../errors.ts'
import { type PostgresSourceOptions } from '../options.ts'
import { checkTopics, refreshTables } from './captured-tables.ts'
import { Follower } from './follower.ts'
import { proveHistory } from './history.ts'
import { describeTables, publish, publishGeneratedColumns } from './publication.ts'
import {
  checkServer,
  databaseIdOf,
  findSlot,
  isSnapshotRequested,
  slotNameOf,
  walEndOf,
} from './slot.ts'
import { snapshotTimeoutMsOf, takeSnapshot } from './snapshot.ts'
import { SourceLog } from './source-log.ts'
import { type SourceSession } from './source-session.ts'
import { checkTables } from './table-checks.ts'
import { TableSelection } from './table-selection.ts'
import { deleteRows } from './topic-rows.ts'

export async function runSource(base: Session<PostgresSourceOptions>): Promise<void> {
  const session = sourceSessionOf(base)
  const { client, database, options, status, signal } = session
  const { name } = options
  await checkServer(session)
  await session.catalog.checkNames(options.tables)
  await publishGeneratedColumns(session)
  const stateTopic = connectorTopic(name, 'source')
  if ((await client.admin.listTopics({ signal })).some((topic) => topic.name === stateTopic))
    await SourceLog.use(client, { name, signal }, async (log) => {
      session.selection.remember(log.capture?.tables)
      return Promise.resolve()
    })
  const tables = await describeTables(session)
  await checkTables(session, tables)
  checkTopicNames(name, tables)
  await status.register()
  let following: SourceLog | undefined
  session.poll(async () => {
    const end = await walEndOf(database)
    if (following?.position !== undefined)
      status.measured(Number(following.position.lsn), Number(end))
  })
  try {
    for (;;) {
      await SourceLog.use(client, { name, signal }, async (log) => {
        if ((await prepare(session, log)).length > 0) return
        await status.enter('running')
        following = log
        await new Follower(session, log).run()
        following = undefined
      })
      await status.enter('snapshot')
      // Only a snapshot gets the long timeout, for which the transaction of a killed source stays open.
      await SourceLog.use(
        client,
        { name, signal, transactionTimeoutMs: snapshotTimeoutMsOf(session) },
        async (log) => {
          const due = await prepare(session, log)
          if (due.length > 0) await takeSnapshot(session, log, due)
        },
      )
    }
  } catch (error) {
    throw withAdvice(name, error)
  }
}

function sourceSessionOf(session: Session<PostgresSourceOptions>): SourceSession {
  const { name, format = 'row' } = session.options
  const logged = new Set<string>()
  const catalog = new Catalog(session.database)
  return {
    ...session,
    catalog,
    selection: new TableSelection(session.database, catalog, session.options),
    context: { format, connector: name, database: session.database.name, wallMs: Date.now },
    slot: slotNameOf(name),
    advise: (reason) => {
      if (!logged.has(reason)) session.client.log('warn', 'connector-advice', { name, reason })
      logged.add(reason)
    },
  }
}

function checkTopicNames(name: string, tables: readonly DescribedTable[]): void {
  const owners = new Map<string, string>()
  for (const { table } of tables) {
    const topic = changeTopic(name, table)
    const owner = owners.get(topic)
    if (owner !== undefined)
      throw connectorError(
        `${owner} and ${table.sqlName} would share the topic ${topic}. Capture them with separate sources`,
      )
    owners.set(topic, table.sqlName)
  }
}

/** Returns the tables that need a snapshot. */
async function prepare(session: SourceSession, log: SourceLog): Promise<readonly DescribedTable[]> {
  await claimDatabase(session, log)
  if (log.position !== undefined && (await isSnapshotRequested(session, log.position.lsn)))
    await log.commit({ position: null })
  await proveHistory(session, log)
  const { position } = log
  await refreshTables(session, log)
  await publish(session, await describeTables(session))
  const tables = await describeTables(session)
  if (position === undefined) return tables
  const captured = present(log.capture, 'the captured tables').tables
  await checkTopics(session, captured)
  for (const table of captured) {
    if (table.sweepBefore === null) continue
    await deleteRows(session, log, table, {
      commitLsn: position.lsn,
      timestampMs: Date.now(),
      transactionId: null,
    })
    await log.updateTable(table.id, { sweepBefore: null })
  }
  return tables.filter(({ table }) => captured.find(({ id }) => id === table.id)?.isStale !== false)
}

/** Throws if the position belongs to another database, or the slot to another source. */
async function claimDatabase(
  { database, slot, options, context }: SourceSession,
  log: SourceLog,
): Promise<void> {
  const { name } = options
  const { format } = context
  const { capture } = log
  if (capture !== undefined && capture.tables.length > 0 && capture.format !== format)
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
  await log.commit({ capture: { databaseId, format, tables: capture?.tables ?? [] } })
}

function withAdvice(name: string, error: unknown): unknown {
  if (!(error instanceof SluiceError)) return error
  const problem = error.message.replace(/\.$/, '')
  if (error.code === 'MESSAGE_TOO_LARGE')
    return resnapshotError(
      name,
      `a row is too large: ${problem}`,
      "Up to 16 MiB, raise the topic's max.message.bytes and restart the source. Otherwise shrink the row.",
    )
  if (error.code === 'INVALID_TRANSACTION_TIMEOUT')
    return connectorError(
      `${problem}. Lower --snapshot-timeout (snapshotTimeoutMs), or raise the brokers' transaction.max.timeout.ms`,
      error,
    )
  return error.code === 'UNKNOWN_TOPIC_OR_PARTITION' ? resnapshotError(name, problem) : error
}
