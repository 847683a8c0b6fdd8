/** The public options of the connectors, and their validation. */
import { isConnectorName } from '../../../cluster/ownership/core/names.ts'
import { type ChangeFormat } from '../core/change-records.ts'
import { ConnectionSettingsError, parseUrl } from '../core/connection-settings.ts'
import {
  type FailurePolicyOptions,
  type NamedTopic,
  type RunOptions,
  SluiceError,
} from '../../../app/sdk/index.ts'
import { type ConnectorStatus } from './status.ts'

/** Identifies a connector and its database. */
export interface DatabaseOptions {
  /** Unique in the cluster: up to 48 lowercase letters, digits, `-` and `_`, starting with a letter. */
  readonly name: string
  /** A URL such as `postgres://app@db.example.com/shop?sslmode=verify-full`. It means what it means to `psql`, and `PGHOST`, `PGUSER` and so on supply omitted parts. */
  readonly database: string
  /** Default: `PGPASSWORD`, or else the entry in `~/.pgpass`. */
  readonly password?: string | undefined
}

/** The options that sources and sinks share. */
export interface ConnectorOptions extends DatabaseOptions {
  /** The format of record values. Default `row`. */
  readonly format?: ChangeFormat | undefined
  /** Stops the connector. Its call then resolves. */
  readonly signal?: AbortSignal | undefined
  /** Called when the state of this instance changes, and every two seconds while it is active. */
  readonly onStatus?: ((status: ConnectorStatus) => void) | undefined
}

/** Options of `runPostgresSource`. */
export interface PostgresSourceOptions extends ConnectorOptions {
  /** Up to 1,000 tables, named as in SQL: `orders`, `sales.orders` or `"Orders"`. Each goes to the topic `NAME.SCHEMA.TABLE`. */
  readonly tables: readonly string[]
  /** Up to 1,000 columns, as `TABLE.COLUMN`. A table that is named here has only these columns, which must include its key. */
  readonly includeColumns?: readonly string[] | undefined
  /** Up to 1,000 columns to leave out, as `TABLE.COLUMN`. A column stays out if it is renamed. */
  readonly excludeColumns?: readonly string[] | undefined
  /** An SQL condition for each table of which only some rows are captured, such as `{ orders: "region = 'eu'" }`. */
  readonly where?: Readonly<Record<string, string>> | undefined
  /** Partitions of each topic that the source creates. Default: the cluster's `num.partitions`. */
  readonly partitions?: number | undefined
  /** How long a snapshot may wait for a lock or an open transaction before its table is reported as failed, in ms. It keeps waiting. Default 60 000. */
  readonly snapshotTimeoutMs?: number | undefined
}

/** Options of `runPostgresSource` for the outbox of a database. */
export interface PostgresOutboxOptions extends Omit<ConnectorOptions, 'format'> {
  /** Delivers the jobs and events of `outboxJobs` and `outboxTopic`, instead of capturing tables. */
  readonly outbox: true
}

/** Options of `runPostgresSink` for a copy of all tables of a source. */
export interface PostgresCopyOptions extends Omit<ConnectorOptions, 'format'> {
  /** The name of the source. Each of its tables goes to the table with the same schema and name. */
  readonly source: string
  /** Creates each missing table, with its columns and its key. Default false. */
  readonly createTable?: boolean | undefined
}

/** Options of `runPostgresSink` for one topic. The failure options are those of `consumer.run`, and receive keys and values as bytes. */
export interface PostgresSinkOptions
  extends
    ConnectorOptions,
    Pick<
      RunOptions<Uint8Array, Uint8Array | undefined>,
      'retry' | 'deadLetter' | 'onFailure' | 'onAttemptFailed'
    > {
  /** The topic to read. A new sink starts at its beginning. */
  readonly topic: NamedTopic
  /** The table to write, named as in SQL. */
  readonly table: string
  /** `upsert` keeps one row per key, and deletes it for a tombstone. `insert` adds a row per record. Default `upsert`. */
  readonly mode?: 'upsert' | 'insert' | undefined
  /** The key columns for `upsert`. Default: the table's primary key or, for a new table, the fields of the record key. */
  readonly key?: readonly string[] | undefined
  /** Creates the table if it is missing, adds a column for each new field, and renames and widens columns as a source does. Default false. */
  readonly createTable?: boolean | undefined
  /** Omits fields that have no column. Default false: such a record fails. */
  readonly ignoreUnknownFields?: boolean | undefined
}

const namesMax = 1000
const failureNames = ['retry', 'deadLetter', 'onFailure', 'onAttemptFailed']
const connectorNames = ['format', 'signal', 'onStatus']

export function checkName(name: unknown): void {
  // The value is not shown, because it may be a misplaced URL.
  if (typeof name !== 'string' || !isConnectorName(name))
    rejectOption(
      'the name of a connector has up to 48 lowercase letters, digits, - and _, and starts with a letter',
    )
}

export function checkDatabaseOptions(
  owner: string,
  options: DatabaseOptions,
  others: readonly string[] = [],
): void {
  const known = ['name', 'database', 'password', ...others]
  if (Object(options) !== options) rejectOption(`${owner} takes an object with ${known.join(', ')}`)
  for (const [name, value] of Object.entries(options))
    if (value !== undefined && !known.includes(name))
      rejectOption(`${owner} has no option ${name}, valid options: ${known.join(', ')}`)
  checkName(options.name)
  try {
    parseUrl(options.database)
  } catch (error) {
    if (error instanceof ConnectionSettingsError) rejectOption(error.message)
    throw error
  }
}

export function checkSourceOptions(options: PostgresSourceOptions): void {
  checkDatabaseOptions('runPostgresSource', options, [
    ...connectorNames,
    'tables',
    'outbox',
    'includeColumns',
    'excludeColumns',
    'where',
    'partitions',
    'snapshotTimeoutMs',
  ])
  checkChoice('format', options.format, ['row', 'debezium'])
  checkList('tables', options.tables)
  for (const name of ['includeColumns', 'excludeColumns'] as const)
    if (options[name] !== undefined) checkList(name, options[name])
  const { where = {} } = options
  if (
    Object.prototype.toString.call(where) !== '[object Object]' ||
    !Object.values(where).every(isName)
  )
    rejectOption('where must be an object with an SQL condition for each table name')
  checkCount('partitions', options.partitions)
  checkCount('snapshotTimeoutMs', options.snapshotTimeoutMs)
}

export function isOutbox(options: object): options is PostgresOutboxOptions {
  return Reflect.get(Object(options), 'outbox') !== undefined
}

export function checkOutboxOptions(options: PostgresOutboxOptions): void {
  checkDatabaseOptions('runPostgresSource with outbox', options, ['signal', 'onStatus', 'outbox'])
  checkChoice('outbox', options.outbox, [true])
}

export function isCopy(
  options: PostgresSinkOptions | PostgresCopyOptions,
): options is PostgresCopyOptions {
  return Reflect.get(Object(options), 'source') !== undefined
}

export function checkCopyOptions(options: PostgresCopyOptions): void {
  const names = ['signal', 'onStatus', 'source', 'createTable']
  checkDatabaseOptions('runPostgresSink with source', options, names)
  checkName(options.source)
  checkChoice('createTable', options.createTable, [true, false])
}

export function checkSinkOptions(options: PostgresSinkOptions): void {
  const ownNames = ['source', 'topic', 'table', 'mode', 'key', 'createTable', 'ignoreUnknownFields']
  checkDatabaseOptions('runPostgresSink', options, [
    ...connectorNames,
    ...failureNames,
    ...ownNames,
  ])
  checkChoice('format', options.format, ['row', 'debezium'])
  checkChoice('mode', options.mode, ['upsert', 'insert'])
  checkChoice('createTable', options.createTable, [true, false])
  checkChoice('ignoreUnknownFields', options.ignoreUnknownFields, [true, false])
  if (!isName(options.table)) rejectOption('table must be the name of a table')
  if (options.key !== undefined) checkList('key', options.key)
  if (options.key !== undefined && options.mode === 'insert')
    rejectOption('key applies only to the mode upsert')
  if (options.createTable === true && options.ignoreUnknownFields === true)
    rejectOption(
      'a sink that creates its table adds a column for each field, so it cannot ignore unknown fields',
    )
  const topic = nameOf(options.topic)
  if (options.deadLetter !== undefined && nameOf(options.deadLetter) === topic)
    rejectOption(`the dead-letter topic is ${topic}, which this sink reads. Use another topic`)
}

export function failureOptionsOf(options: PostgresSinkOptions): FailurePolicyOptions {
  const given = Object.entries(options).filter(([name]) => failureNames.includes(name))
  return { ...Object.fromEntries(given), name: options.name }
}

export function nameOf(topic: NamedTopic): string {
  const name: unknown = typeof topic === 'string' ? topic : Reflect.get(Object(topic), 'name')
  return isName(name) ? name : rejectOption('a topic must be a name or a topic handle')
}

function rejectOption(message: string): never {
  throw new SluiceError('INVALID_ARGUMENT', message)
}

function checkCount(name: string, count: number | undefined): void {
  if (count !== undefined && !(Number.isSafeInteger(count) && count >= 1))
    rejectOption(`${name} is ${count}, it must be a positive integer`)
}

function checkChoice(name: string, value: unknown, choices: readonly (string | boolean)[]): void {
  if (value !== undefined && !choices.some((choice) => choice === value))
    rejectOption(`${name} is ${JSON.stringify(value)}, it must be ${choices.join(' or ')}`)
}

function checkList(name: string, list: unknown): void {
  if (!Array.isArray(list) || list.length === 0 || list.length > namesMax || !list.every(isName))
    rejectOption(`${name} must be a list of 1 to ${namesMax} names`)
}

function isName(name: unknown): name is string {
  return typeof name === 'string' && name !== ''
}
