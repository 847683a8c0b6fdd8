/** Removes a connector. The state topic goes last, so `doctor` reports a source for as long as its slot exists. */
import { commandLine } from '../../../base/command-line.ts'
import {
  connectorKinds,
  connectorOfTopic,
  connectorTopic,
  ledgerTopic,
} from '../../../cluster/ownership/core/names.ts'
import { type Client } from '../../../app/sdk/index.ts'
import { lockKeySql } from './connector.ts'
import { Database } from './database.ts'
import { connectorError, sqlStateOf } from './errors.ts'
import { checkDatabaseOptions, type DatabaseOptions } from './options.ts'
import { Ledger } from './outbox/ledger.ts'
import { OutboxTables } from './outbox/outbox-tables.ts'
import { deleteOffsets } from './sink/offset-table.ts'
import { hasRestrictions, readPublication } from './source/tables/publication-catalog.ts'
import { databaseIdOf, dropSlot, slotNameOf } from './source/slot.ts'
import { SourceLog } from './source/source-log.ts'

const timeoutMs = 120_000

/**
 * Removes a stopped connector: a source's replication slot and publication or its ledger, or a sink's offsets, and the state topic.
 * Tables and their topics stay. Rejects with `CONNECTOR_FAILED` while an instance is running.
 */
export async function removeConnector(client: Client, options: DatabaseOptions): Promise<void> {
  checkDatabaseOptions('removeConnector', options)
  const { name } = options
  const signal = AbortSignal.timeout(timeoutMs)
  const topics = new Set((await client.admin.listTopics()).map((topic) => topic.name))
  const kind = connectorKinds.find((one) => topics.has(connectorTopic(name, one)))
  const database = await Database.open(options, 'control', signal)
  try {
    await lockStopped(database, name)
    // Opening the log also aborts the transaction of a killed instance.
    const capture =
      kind === 'source'
        ? await SourceLog.use(client, { name, signal }, async (log) => Promise.resolve(log.capture))
        : undefined
    if (capture !== undefined && capture.databaseId !== (await databaseIdOf(database)))
      throw connectorError(
        `the slot of source ${name} is in another database. Correct the URL or, if that database is gone, run: ${commandLine('topic delete', [connectorTopic(name, 'source')])}`,
      )
    // A source without a capture never created a slot, so one of that name is another cluster's.
    const isOrphan = kind === undefined && !isSlotOfSource(slotNameOf(name), topics)
    const hadSlot =
      (capture !== undefined || isOrphan) && (await dropSlot(database, slotNameOf(name)))
    if (capture !== undefined || hadSlot) await dropPublication(client, database, name)
    const hadOffsets = kind !== 'source' && (await deleteOffsets(database, name))
    if (topics.has(ledgerTopic(name))) await removeLedger(client, database, { name, signal })
    if (kind !== undefined) await client.admin.deleteTopic(connectorTopic(name, kind))
    else if (!hadSlot && !hadOffsets)
      throw connectorError(`there is no connector ${name}. To see all: sluice connector list`)
  } finally {
    await database.close()
  }
}

/** First deletes the rows that the source has delivered, which the next one could not tell from the others. */
async function removeLedger(
  client: Client,
  database: Database,
  source: { readonly name: string; readonly signal: AbortSignal },
): Promise<void> {
  const tables = new OutboxTables(database)
  const { id } = await client.admin.describeTopic(ledgerTopic(source.name))
  if (await tables.follows(id)) {
    await using ledger = new Ledger(client, tables, source)
    await ledger.open()
  }
  await client.admin.deleteTopic(ledgerTopic(source.name))
}

/** The names `a-b` and `a_b` give the same slot. */
function isSlotOfSource(slot: string, topics: ReadonlySet<string>): boolean {
  return [...topics]
    .map(connectorOfTopic)
    .some((one) => one?.kind === 'source' && slotNameOf(one.name) === slot)
}

/** The server takes a moment to release the lock of an instance that has just stopped. */
async function lockStopped(database: Database, name: string): Promise<void> {
  await database.query("SET lock_timeout = '2s'")
  try {
    for (const kind of connectorKinds)
      await database.query(`SELECT pg_advisory_lock(${lockKeySql})`, [kind, name])
  } catch (error) {
    throw sqlStateOf(error) === '55P03'
      ? connectorError(`the connector ${name} is running. Stop all its instances first`)
      : error
  }
}

/** A publication that an administrator owns or has restricted stays, and applies to the next source of that name. It retains no WAL. */
async function dropPublication(client: Client, database: Database, name: string): Promise<void> {
  const publication = await readPublication(database, slotNameOf(name))
  if (publication === undefined) return
  const sql = `DROP PUBLICATION IF EXISTS ${slotNameOf(name)};`
  if (publication.isOwned && !hasRestrictions(publication)) {
    await database.query(sql)
    return
  }
  const reason = `The publication of source ${name} remains, because an administrator owns it or has restricted it. To remove it, run as an administrator: ${sql}`
  client.log('warn', 'connector-advice', { name, reason })
}
