/** `sluice connector …`: runs, lists and removes the PostgreSQL connectors. Only a command that needs the driver loads it. */
import { type Command, Option } from 'commander'
import { type ChangeFormat } from '../core/change-records.ts'
import { connectorFinding, formatLag } from '../admin/check-connectors.ts'
import { formatDuration } from '../../../app/doctor/format-units.ts'
import { CommandError } from '../../../app/operations/failure.ts'
import { parseInteger } from '../../../app/operations/integers.ts'
import {
  type ConnectorOptions,
  type DatabaseOptions,
  type PostgresCopyOptions,
  type PostgresOutboxOptions,
  type PostgresSinkOptions,
  type PostgresSourceOptions,
} from '../sdk/options.ts'
import { readConnectors } from '../sdk/status.ts'
import { confirm } from '../../../app/cli/confirm.ts'
import { withClient } from '../../../app/cli/connect.ts'
import { readPassword } from '../../../app/cli/credentials.ts'
import { collect, durationMs, Shell } from '../../../app/cli/shell.ts'
import { withClientWarnIfStale } from '../../../app/cli/unavailable-nodes.ts'

interface DatabaseFlags {
  readonly database: string
  readonly databasePasswordFile?: string
}

interface SourceFlags extends DatabaseFlags {
  readonly outbox?: boolean
  readonly table?: readonly string[]
  readonly includeColumn?: readonly string[]
  readonly excludeColumn?: readonly string[]
  readonly where?: readonly string[]
  readonly format: ChangeFormat
  readonly partitions?: string
  readonly snapshotTimeout?: string
}

interface SinkFlags extends DatabaseFlags {
  readonly source?: string
  readonly topic?: string
  readonly table?: string
  readonly format: ChangeFormat
  readonly mode: 'upsert' | 'insert'
  readonly key?: readonly string[]
  readonly createTable?: boolean
  readonly ignoreUnknownFields?: boolean
  readonly attempts: string
  readonly deadLetter?: string
  readonly skipFailed?: boolean
}

interface ConfirmFlags {
  readonly yes?: boolean
}

const tableSourceFlags = [
  'table',
  'includeColumn',
  'excludeColumn',
  'where',
  'format',
  'partitions',
  'snapshotTimeout',
]

const topicSinkFlags = [
  'topic',
  'table',
  'mode',
  'key',
  'format',
  'ignoreUnknownFields',
  'attempts',
  'deadLetter',
  'skipFailed',
]

const help = `
A source or sink runs until it is interrupted. A second instance with the same name is a standby.
The database password comes from PGPASSWORD or --database-password-file.

Examples:
  sluice connector source shop --database postgres://app@db/shop --table orders --table customers
  sluice connector source eu --database postgres://app@db/shop --table users --exclude-column users.password_hash --where "users:region = 'eu'"
  sluice connector source outbox --database postgres://app@db/shop --outbox
  sluice connector sink copy --database postgres://app@db/reports --source shop
  sluice connector sink orders --database postgres://app@db/reports --topic shop.public.orders --table orders --create-table
  sluice connector list
  sluice connector resnapshot shop --yes
  sluice connector remove shop --database postgres://app@db/shop --yes`

function formatOption(): Option {
  return new Option('--format <format>', "the row as JSON, or Debezium's envelope")
    .choices(['row', 'debezium'])
    .default('row')
}

export function addCommand(program: Command): void {
  const connector = program
    .command('connector')
    .description('Move data between PostgreSQL tables and topics.')
    .addHelpText('after', help)
  const withDatabase = (usage: string): Command =>
    connector
      .command(usage)
      .requiredOption('--database <url>', 'the database, as postgres://USER@HOST:PORT/NAME')
      .option('--database-password-file <file>', "read the database user's password from this file")
  withDatabase('source <name>')
    .description(
      'Write a snapshot of tables, and then each change, to the topics NAME.SCHEMA.TABLE, or deliver the outbox',
    )
    .addOption(new Option('--outbox', 'deliver the outbox instead').conflicts(tableSourceFlags))
    .option('--table <table>', 'a table to capture (repeatable)', collect)
    .option(
      '--include-column <table.column>',
      'capture only such columns of the table (repeatable)',
      collect,
    )
    .option('--exclude-column <table.column>', 'a column to leave out (repeatable)', collect)
    .option(
      '--where <table:condition>',
      'capture only the rows that match SQL (repeatable)',
      collect,
    )
    .addOption(formatOption())
    .option('--partitions <count>', 'partitions of each new topic')
    .option('--snapshot-timeout <duration>', 'report a blocked snapshot after this (default: 1m)')
    .action(source)
  withDatabase('sink <name>')
    .description('Copy all tables of a source by transaction, or write one topic to a table')
    .addOption(new Option('--source <name>', 'the source to copy').conflicts(topicSinkFlags))
    .option('--topic <topic>', 'the topic to read')
    .option('--table <table>', 'the table to write')
    .addOption(
      new Option('--mode <mode>', 'one row per key, or one per record')
        .choices(['upsert', 'insert'])
        .default('upsert'),
    )
    .option('--key <column>', 'a key column (repeatable; default: the primary key)', collect)
    .addOption(formatOption())
    .option('--create-table', 'create missing tables, and add a column for each new field')
    .option('--ignore-unknown-fields', 'omit fields that have no column')
    .option('--attempts <count>', 'attempts for a record that does not fit', '1')
    .option('--dead-letter <topic>', 'write such a record to this topic instead of stopping')
    .addOption(
      new Option('--skip-failed', 'discard such a record instead of stopping').conflicts(
        'deadLetter',
      ),
    )
    .action(sink)
  connector
    .command('list')
    .description('List the connectors with their state, lag and errors')
    .action(list)
  connector
    .command('resnapshot <name>')
    .description('Make a source start over with a new slot and a new snapshot')
    .option('--yes', 'do not ask for confirmation')
    .action(resnapshot)
  withDatabase('remove <name>')
    .description("Remove a stopped connector, with a source's slot or a sink's offsets")
    .option('--yes', 'do not ask for confirmation')
    .action(remove)
}

function databaseOptions(
  shell: Shell,
  name: string,
  { database, databasePasswordFile: file }: DatabaseFlags,
): DatabaseOptions {
  if (/:\/\/[^/@]*:.*@|password=/.test(database))
    throw new CommandError(
      'USAGE',
      '--database must not contain a password, because other users can see the arguments of a process. Set PGPASSWORD, or use --database-password-file.',
    )
  return {
    name,
    database,
    password: file === undefined ? undefined : readPassword(file, shell.note.bind(shell)),
  }
}

/** Prints each new state. The SDK's warnings and the command's error cover the failures. */
function runOptions(shell: Shell): Pick<ConnectorOptions, 'signal' | 'onStatus'> {
  let printed = ''
  shell.catchInterrupt()
  return {
    signal: shell.signal,
    onStatus: (status) => {
      const { state } = status
      const { message } = connectorFinding(status)
      shell.progress(state === 'snapshot' && state === printed ? message : '')
      if (state !== printed && state !== 'failed')
        shell.printResult(status, state === 'retrying' ? '' : message)
      printed = state
    },
  }
}

/** Several conditions for one table all apply. */
function conditionsOf(flags: readonly string[] = []): Record<string, string> {
  const conditions = new Map<string, string>()
  for (const flag of flags) {
    const [, table, condition] = /^((?:"[^"]*"|[^":])+):(?!:)\s*(\S.*)$/s.exec(flag) ?? []
    if (table === undefined || condition === undefined)
      throw new CommandError(
        'USAGE',
        `--where is ${flag}, it must be TABLE:CONDITION, such as "orders:total > 0".`,
      )
    const earlier = conditions.get(table)
    conditions.set(table, earlier === undefined ? condition : `(${earlier}\n) AND (${condition}\n)`)
  }
  return Object.fromEntries(conditions)
}

function sourceOptions(
  common: DatabaseOptions,
  flags: SourceFlags,
): PostgresSourceOptions | PostgresOutboxOptions {
  const { table: tables, format, partitions, snapshotTimeout } = flags
  if (flags.outbox === true) return { ...common, outbox: true }
  if (tables === undefined) throw new CommandError('USAGE', 'A source needs --table or --outbox.')
  return {
    ...common,
    tables,
    includeColumns: flags.includeColumn,
    excludeColumns: flags.excludeColumn,
    where: conditionsOf(flags.where),
    format,
    partitions:
      partitions === undefined
        ? undefined
        : parseInteger(partitions, { what: '--partitions', min: 1 }),
    snapshotTimeoutMs:
      snapshotTimeout === undefined
        ? undefined
        : Math.ceil(durationMs(snapshotTimeout, '--snapshot-timeout')),
  }
}

async function source(name: string, flags: SourceFlags, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const options = sourceOptions(databaseOptions(shell, name, flags), flags)
  const { runPostgresSource } = await import('../sdk/index.ts')
  await withClient(shell, async (client) =>
    runPostgresSource(client, { ...options, ...runOptions(shell) }),
  )
}

function sinkOptions(
  common: DatabaseOptions,
  flags: SinkFlags,
): PostgresSinkOptions | PostgresCopyOptions {
  const { topic, table, format, mode, key, createTable, ignoreUnknownFields, deadLetter } = flags
  if (flags.source !== undefined) return { ...common, source: flags.source, createTable }
  if (topic === undefined || table === undefined)
    throw new CommandError('USAGE', 'A sink needs --source, or both --topic and --table.')
  return {
    ...common,
    topic,
    table,
    format,
    mode,
    key,
    createTable,
    ignoreUnknownFields,
    retry: { attempts: parseInteger(flags.attempts, { what: '--attempts', min: 1 }) },
    ...(deadLetter !== undefined && { deadLetter }),
    ...(flags.skipFailed === true && { onFailure: () => 'skip' as const }),
  }
}

async function sink(name: string, flags: SinkFlags, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const options = sinkOptions(databaseOptions(shell, name, flags), flags)
  const { runPostgresSink } = await import('../sdk/index.ts')
  await withClient(shell, async (client) =>
    runPostgresSink(client, { ...options, ...runOptions(shell) }),
  )
}

async function list(_: object, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const all = await withClientWarnIfStale(shell, async (client) =>
    readConnectors(client, shell.options.timeoutMs),
  )
  await shell.printTable(all, {
    head: ['CONNECTOR', 'KIND', 'STATE', 'LAG', 'BEHIND', 'RECORDS', 'REJECTED'],
    rows: all.map((one) => [
      one.name,
      one.kind,
      one.state,
      one.lag === null ? '-' : formatLag(one),
      one.lagMs === null ? '-' : formatDuration(one.lagMs),
      String(one.recordCount),
      String(one.rejectedCount),
    ]),
  })
  for (const { isOk, isNote, message } of all.map(connectorFinding))
    if (!isOk || isNote === true) shell.note(message)
}

async function resnapshot(name: string, flags: ConfirmFlags, command: Command): Promise<void> {
  const shell = Shell.of(command)
  await requireConfirmation(
    `Source ${name} will discard the changes that it has not read, and write every row again.`,
    flags.yes,
  )
  const { resnapshotSource } = await import('../sdk/index.ts')
  await withClient(shell, async (client) => resnapshotSource(client, name))
  shell.printResult(
    { name, resnapshot: true },
    `Source ${name} takes a new snapshot now if it is running, and otherwise at its next start.`,
  )
}

async function remove(
  name: string,
  flags: DatabaseFlags & ConfirmFlags,
  command: Command,
): Promise<void> {
  const shell = Shell.of(command)
  const options = databaseOptions(shell, name, flags)
  await requireConfirmation(
    `Connector ${name} will lose its position, so it cannot resume.`,
    flags.yes,
  )
  const { removeConnector } = await import('../sdk/index.ts')
  await withClient(shell, async (client) => removeConnector(client, options))
  shell.printResult(
    { name, removed: true },
    `Connector ${name} removed. Its tables and their topics remain.`,
  )
}

async function requireConfirmation(effect: string, yes = false): Promise<void> {
  const isConfirmed = yes || (await confirm(`${effect} Continue?`))
  if (isConfirmed === undefined) throw new CommandError('USAGE', `${effect} To confirm, add --yes.`)
  if (!isConfirmed) throw new CommandError('FAILED', 'Nothing was changed.')
}
