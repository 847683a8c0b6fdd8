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
  /**
   * A URL such as `postgres://app@db.example.com/shop?sslmode=verify-full`. It means what it means to `psql`, and `PGHOST`,
   * `PGUSER` and so on supply omitted parts.
   *
   * Unlike `psql`, a connector rejects `target_session_attrs=standby`. It sends no plain-text password without TLS, except
   * to a loopback address or a Unix socket, or with `sslmode=disable`. Without a root certificate, `verify-full` uses the
   * public CAs of Node.js. It sets its own timeouts, the time zone UTC, ISO dates and `lc_monetary=C`.
   *
   * `connect_timeout` defaults to 15 s. `client_encoding`, `tcp_user_timeout`, `keepalives_interval` and `keepalives_count`
   * have no effect. GSSAPI, OAuth, `sslcrldir`, `requirepeer`, `sslcertmode=require` and the protocol version parameters are
   * not supported.
   */
  readonly database: string
  /** Default: `PGPASSWORD`, or else the entry in `~/.pgpass`. */
  readonly password?: string | undefined
}

/** The options that sources and sinks share. */
export interface ConnectorOptions extends DatabaseOptions {
  /**
   * The format of record values. Default `row`.
   *
   * A source's format cannot be changed later.
   */
  readonly format?: ChangeFormat | undefined
  /** Stops the connector. Its call then resolves. */
  readonly signal?: AbortSignal | undefined
  /** Called when the state of this instance changes, and every two seconds while it is active. */
  readonly onStatus?: ((status: ConnectorStatus) => void) | undefined
}

/** Options of `runPostgresSource`. */
export interface PostgresSourceOptions extends ConnectorOptions {
  /**
   * Up to 1,000 tables, named as in SQL: `orders`, `sales.orders` or `"Orders"`. Each goes to the topic `NAME.SCHEMA.TABLE`.
   *
   * A snapshot reads 512 pages per query, and keeps large sets of keys in a temporary file in `SQLITE_TMPDIR`, `TMPDIR` or
   * `/var/tmp`. The source writes to no table. It emits an empty heartbeat transaction with `pg_logical_emit_message`, at
   * most once a second and only while the server has other activity. PostgreSQL rejects `SET UNLOGGED` for a published
   * table, and a table without a key needs `REPLICA IDENTITY FULL` on every partition that is added.
   */
  readonly tables: readonly string[]
  /** Up to 1,000 columns, as `TABLE.COLUMN`. A table that is named here has only these columns, which must include its key. */
  readonly includeColumns?: readonly string[] | undefined
  /**
   * Up to 1,000 columns to leave out, as `TABLE.COLUMN`. A column stays out if it is renamed.
   *
   * So does any other column that later takes one of its names. A key column cannot be left out.
   */
  readonly excludeColumns?: readonly string[] | undefined
  /**
   * An SQL condition for each table of which only some rows are captured, such as `{ orders: "region = 'eu'" }`.
   *
   * It may use immutable functions and the table's columns, except generated ones.
   */
  readonly where?: Readonly<Record<string, string>> | undefined
  /**
   * Partitions of each topic that the source creates. Default: the cluster's `num.partitions`.
   *
   * Partitions that are added later stay empty, so that each key stays in order.
   */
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
  /**
   * The name of the source. Each of its tables goes to the table with the same schema and name.
   *
   * A changed row is deleted and inserted if its table has a unique constraint besides its key, or a `GENERATED ALWAYS AS
   * IDENTITY` column. A column that only the target has gets its default in a new row and keeps its value afterwards, which
   * needs a key. A table that is removed from the source keeps its rows, and a dropped partition is dropped once it is
   * empty. More than about 4 MB of changes wait in a temporary table. `sluice_offsets` is in the user's current schema.
   */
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
  /**
   * The topic to read. A new sink starts at its beginning.
   *
   * It commits up to 2,000 records at a time, with its offsets in the table's schema. A timestamp must be a string, and one
   * without a zone is UTC. An existing row keeps the value of a column that has a default and no field. If the table has a
   * trigger or a foreign key, the records of a partition are written in order. A record that changes a `GENERATED ALWAYS AS
   * IDENTITY` column does not fit.
   *
   * The topic of a source is also written by transaction if the table has such a column, or a key with several spellings,
   * such as `citext` or `numeric` without a scale.
   */
  readonly topic: NamedTopic
  /** The table to write, named as in SQL. */
  readonly table: string
  /** `upsert` keeps one row per key, and deletes it for a tombstone. `insert` adds a row per record. Default `upsert`. */
  readonly mode?: 'upsert' | 'insert' | undefined
  /**
   * The key columns for `upsert`. Default: the table's primary key or, for a new table, the fields of the record key.
   *
   * A key column that the value lacks comes from the record key: an object with the key columns, or the text of a single
   * one.
   */
  readonly key?: readonly string[] | undefined
  /**
   * Creates the table if it is missing, adds a column for each new field, and renames and widens columns as a source does.
   * Default false.
   *
   * Enums and composite types of a source become `text`. A column that the source drops stays. If the source reuses its name
   * for another type, or changes a column to an unrelated type, the old column is renamed to `NAME_old1`. It keeps its
   * values, except in a table that is written by transaction. If another sink writes the table too, the sink stops instead
   * and names the SQL. In the mode `insert`, an unread record of the earlier type does not fit, so let the sink catch up
   * first.
   */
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
