/** The entry point `sluice/postgres`: connectors between PostgreSQL tables and topics, and the outbox. */
import { connectorTopic, ledgerTopic } from '../../../cluster/ownership/core/names.ts'
import type { Client } from '../../../app/sdk/index.ts'
import { isTransient, runConnector } from './connector.ts'
import { connectorError } from './errors.ts'
import {
  checkCopyOptions,
  checkName,
  checkOutboxOptions,
  checkSinkOptions,
  checkSourceOptions,
  failureOptionsOf,
  isCopy,
  isOutbox,
  type PostgresCopyOptions,
  type PostgresOutboxOptions,
  type PostgresSinkOptions,
  type PostgresSourceOptions,
} from './options.ts'
import { runOutboxSource } from './outbox/outbox-source.ts'
import { runSourceCopy } from './sink/copy-sink.ts'
import { runSink } from './sink/sink.ts'
import { SourceLog } from './source/source-log.ts'
import { runSource } from './source/source.ts'
import { type ConnectorStatus, readConnectors } from './status.ts'

export { type ChangeFormat } from '../core/change-records.ts'
export {
  type ConnectorOptions,
  type DatabaseOptions,
  type PostgresCopyOptions,
  type PostgresOutboxOptions,
  type PostgresSinkOptions,
  type PostgresSourceOptions,
} from './options.ts'
export { type OutboxJobOptions } from '../../queues/host/index.ts'
export {
  createOutbox,
  type OutboxEntry,
  type OutboxEvent,
  outboxJobs,
  type OutboxJobs,
  outboxTopic,
  type OutboxTopic,
  type RunSql,
} from './outbox/outbox.ts'
export { removeConnector } from './remove.ts'
export { type ConnectorStatus } from './status.ts'

/**
 * Writes a snapshot of tables to topics, and each change, exactly once. It retries outages of the database and the
 * cluster, and is a standby while another instance has its name. Resolves when `signal` aborts or the client closes.
 * Rejects with `CONNECTOR_FAILED` if an operator must act. With `outbox`, it delivers the database's outbox instead.
 *
 * @example
 * await runPostgresSource(client, { name: 'shop', database: 'postgres://app@db/shop', tables: ['orders'], signal })
 * await runPostgresSource(client, { name: 'outbox', database: 'postgres://app@db/shop', outbox: true, signal })
 */
export async function runPostgresSource(
  client: Client,
  options: PostgresSourceOptions | PostgresOutboxOptions,
): Promise<void> {
  if (isOutbox(options)) {
    checkOutboxOptions(options)
    return runConnector(client, { kind: 'source', options, run: runOutboxSource })
  }
  checkSourceOptions(options)
  await runConnector(client, { kind: 'source', options, run: runSource })
}

/**
 * Writes each record of a topic to a table, exactly once. With `source`, it copies all tables of a source by
 * transaction. It runs and ends like `runPostgresSource`. For a topic, it also rejects with
 * `HANDLER_FAILED` if a record does not fit the table and no failure policy applies.
 *
 * @example
 * await runPostgresSink(client, { name: 'totals', database: 'postgres://app@db/reports', topic: 'totals', table: 'totals', signal })
 * await runPostgresSink(client, { name: 'copy', database: 'postgres://app@db/reports', source: 'shop', signal })
 */
export async function runPostgresSink(
  client: Client,
  options: PostgresSinkOptions | PostgresCopyOptions,
): Promise<void> {
  if (isCopy(options)) {
    checkCopyOptions(options)
    return runConnector(client, { kind: 'sink', options, run: runSourceCopy })
  }
  checkSinkOptions(options)
  client.failurePolicy(failureOptionsOf(options)) // rejects invalid options before the first connection
  await runConnector(client, { kind: 'sink', options, run: runSink })
}

/** Returns the last reported status of each connector whose state topic the client may describe. */
export async function listConnectors(client: Client): Promise<readonly ConnectorStatus[]> {
  return readConnectors(client)
}

/**
 * Discards the position of a source, which may be running. It then creates a new slot, writes every row again, and
 * writes tombstones for the rows that are gone. Changes that it had not read appear only as their final result.
 */
export async function resnapshotSource(client: Client, name: string): Promise<void> {
  checkName(name)
  const topics = (await client.admin.listTopics()).map((topic) => topic.name)
  if (topics.includes(ledgerTopic(name)))
    throw connectorError(
      `source ${name} delivers an outbox, which has no snapshot. Start the source to continue`,
    )
  if (!topics.includes(connectorTopic(name, 'source')))
    throw connectorError(`there is no source ${name}. To see all: sluice connector list`)
  const signal = AbortSignal.timeout(120_000)
  for (let attempt = 1; ; attempt++) {
    try {
      await SourceLog.use(client, { name, signal }, async (log) => log.commit({ position: null }))
      return
    } catch (error) {
      // A running source that this call has fenced starts over, and may fence it in turn.
      if (attempt === 10 || !isTransient(error)) throw error
    }
  }
}
