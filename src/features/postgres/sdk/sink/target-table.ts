/** The table of a sink: checks it, creates and extends it, and writes records to it within the caller's transaction. */
import { present } from '../../../../base/assert.ts'
import {
  columnDefinition,
  inferredTypeOf,
  planInserts,
  planOrderedUpserts,
  planUpserts,
  quoteName,
  type RowWrite,
} from '../../core/sink-statements.ts'
import { cellOf } from '../../core/source-rows.ts'
import { type Column, type Table, currentName, type CapturedTable } from '../../core/tables.ts'
import { type Definition } from '../../core/target-ddl.ts'
import { SluiceError } from '../../../../app/sdk/index.ts'
import { Catalog, type DescribedTable } from '../catalog.ts'
import { type Session } from '../connector.ts'
import { connectorError, insufficientPrivilege, withRemedy } from '../errors.ts'
import { nameOf, type PostgresSinkOptions } from '../options.ts'
import { type DecodedRow, misfit, RecordDecoder, type SinkRecord } from './record-decoder.ts'
import {
  checkedTraitsOf,
  orderDependencyOf,
  rejectTriggers,
  type TableTraits,
} from './table-traits.ts'
import { checkPrecision, type ColumnRules, followColumns, shown } from './target-columns.ts'
import { connectorTopic } from '../../../../cluster/ownership/core/names.ts'
import { CaptureReader } from '../capture-reader.ts'
import { partitionOfEntry } from '../state-topic.ts'
import { TopicReader } from '../topic-reader.ts'

/** PostgreSQL silently truncates a longer name. */
const nameBytesMax = 63
const systemColumns = ['tableoid', 'xmin', 'cmin', 'xmax', 'cmax', 'ctid']
/** PostgreSQL rejects the first, and the driver would replace the second. */
const nulOrLoneSurrogate = /[\0\p{Surrogate}]/u

export class TargetTable {
  /** Quoted for SQL, as is `sqlName`. */
  readonly schema: string
  readonly sqlName: string
  readonly source: TopicSource
  readonly #session: Session<PostgresSinkOptions>
  readonly #catalog: Catalog
  readonly #decoder: RecordDecoder
  #described: DescribedTable | undefined
  #columns: ReadonlyMap<string, Column> = new Map()

  static async open(session: Session<PostgresSinkOptions>): Promise<TargetTable> {
    const { database, options } = session
    const catalog = new Catalog(database)
    await catalog.checkNames([options.table])
    // A policy can only reject an insert, which is an error.
    if (options.mode === 'insert') await database.query('SET row_security = on')
    const [found] = await database.query<{ readonly schema: string; readonly name: string }>(
      `SELECT quote_ident(parts[cardinality(parts)]) AS name, coalesce(
        (SELECT relnamespace::regnamespace::text FROM pg_class WHERE oid = to_regclass($1)),
        quote_ident(parts[cardinality(parts) - 1]), quote_ident(current_schema()), 'public') AS schema FROM parse_ident($1) parts`,
      [options.table],
    )
    const target = new TargetTable(session, catalog, present(found, 'a parsed name'))
    await target.source.refresh(false)
    await target.reload()
    return target
  }

  private constructor(
    session: Session<PostgresSinkOptions>,
    catalog: Catalog,
    { schema, name }: { readonly schema: string; readonly name: string },
  ) {
    this.schema = schema
    this.sqlName = `${schema}.${name}`
    this.source = new TopicSource(session, nameOf(session.options.topic))
    this.#session = session
    this.#catalog = catalog
    this.#decoder = new RecordDecoder(session.client, session.options.format ?? 'row')
  }

  get exists(): boolean {
    return this.#described !== undefined
  }

  /** Differs after a `reload` that found the table altered. */
  get definition(): string {
    return JSON.stringify(this.#described ?? null)
  }

  /** Empty in the mode `insert`. Undefined if only a record can say it. */
  get key(): readonly string[] | undefined {
    const { mode, key } = this.#session.options
    if (mode === 'insert') return []
    const renamed = (name: string): string =>
      this.#columns.has(name) ? name : (currentName(this.source.table?.columns ?? [], name) ?? name)
    return key?.map(renamed) ?? this.#described?.table.key
  }

  get rules(): Omit<ColumnRules, 'isShared'> {
    const { createTable, ignoreUnknownFields = false } = this.#session.options
    return { ddl: createTable === true ? 'add' : 'none', ignoresUnknownFields: ignoreUnknownFields }
  }

  /** Rejects a table that the sink cannot keep exact. With `dependency`, only whole transactions of the source can. */
  async inspect(): Promise<{
    readonly traits?: TableTraits
    readonly dependency?: string | undefined
  }> {
    const { database, options } = this.#session
    const [traits] = await checkedTraitsOf(database, [this.sqlName], options.mode)
    if (traits === undefined || this.#described === undefined) return {}
    if (this.source.name === undefined || options.mode === 'insert') return { traits }
    rejectTriggers(traits, this.source.name)
    // An identity column that the source lacks never needs an update.
    const { table } = this.#described
    const columns = table.columns.filter(
      ({ name }) => currentName(this.source.table?.columns ?? [], name) !== undefined,
    )
    return { traits, dependency: orderDependencyOf(traits, { ...table, columns }, this.key ?? []) }
  }

  /** Creates the table, or adds, renames and widens columns, as the source has, because it does not write its rows again for that. */
  async follow(before: Definition | undefined, isShared: boolean): Promise<void> {
    const now = this.source.table
    await this.reload()
    if (now === undefined) return
    if (this.#described === undefined) {
      const key = this.key ?? now.key
      const isComplete = key.every((name) => now.columns.some((column) => column.name === name))
      if (isComplete && (key.length > 0 || this.key !== undefined)) await this.#addColumns([], key)
      return
    }
    const rules = { ...this.rules, isShared }
    const { database } = this.#session
    const described = this.#described
    await database.withLongStatements(async () =>
      followColumns(database, described, { before, now }, rules),
    )
    await this.reload()
  }

  /** Call it after a rollback, which may have undone DDL. */
  async reload(): Promise<void> {
    const { createTable = false, mode } = this.#session.options
    const [described] = await this.#catalog.describe([this.sqlName])
    this.#described = described
    this.#columns = new Map(described?.table.columns.map((column) => [column.name, column]))
    if (described === undefined) {
      if (createTable) return
      throw connectorError(
        `the table ${this.sqlName} does not exist. Create it, or add --create-table (createTable)`,
      )
    }
    if (mode !== 'insert' && this.key?.length === 0)
      throw connectorError(
        `the table ${this.sqlName} has no primary key. Add one, name unique columns with --key, or use --mode insert`,
      )
    const unknown = this.key?.find((name) => !this.#columns.has(name))
    if (unknown !== undefined)
      throw connectorError(
        `the table ${this.sqlName} has no writable column ${unknown} for the key. Correct --key`,
      )
  }

  async write(records: readonly SinkRecord[]): Promise<void> {
    const { database, options } = this.#session
    const [first] = records
    if (first === undefined) return
    const source = this.source.table
    const isInsert = options.mode === 'insert'
    const key = this.key ?? (await this.#decoder.keyNamesOf(first, source))
    if (!isInsert && key.length === 0)
      throw connectorError(
        `the record key has no field names for the primary key of ${this.sqlName}. Name the key columns with --key, or use --mode insert`,
      )
    const rows: DecodedRow[] = []
    for (const record of records) rows.push(await this.#decoder.rowOf(record, key, source))
    if (isInsert && rows.some(({ isDelete }) => isDelete))
      throw misfit('a delete needs the mode upsert')
    if (!this.exists && rows.every(({ isDelete }) => isDelete)) return
    if (options.createTable === true)
      await this.#addColumns(
        rows.filter(({ isDelete }) => !isDelete),
        key,
      )
    if (this.#described === undefined)
      throw misfit('the value has no field from which to create the table')
    const { table } = this.#described
    const { traits, dependency } = await this.inspect()
    // The next session applies whole transactions.
    if (dependency !== undefined)
      throw new SluiceError('DATABASE_UNAVAILABLE', `${this.sqlName} now has ${dependency}`)
    const writes = rows.map((row) => this.#writeOf(row, traits))
    await checkPrecision(database, table, source?.columns ?? [], writes)
    const plan = traits?.hasTriggers === true ? planOrderedUpserts : planUpserts
    const statements = isInsert ? planInserts(table, writes) : plan(table, key, writes)
    const grant = `GRANT ${isInsert ? 'INSERT' : 'SELECT, INSERT, UPDATE, DELETE'} ON ${this.sqlName} TO ${database.role};`
    const index = `CREATE UNIQUE INDEX ON ${this.sqlName} (${key.map(quoteName).join(', ')});`
    const run = async (): Promise<void> => {
      for (const { text, values, rowCount } of statements) {
        const { length } = await database.query(text, values)
        if (length !== (rowCount ?? length)) throw identityError(table)
      }
    }
    await withRemedy(insufficientPrivilege, grant, withRemedy('42P10', index, run())) // no index for ON CONFLICT
  }

  #writeOf({ isDelete, fields, jsonNulls }: DecodedRow, traits: TableTraits | undefined): RowWrite {
    const { createTable = false, ignoreUnknownFields = false } = this.#session.options
    const cells = new Map<string, string | null>()
    for (const [name, json] of fields) {
      const column = this.#columns.get(name)
      if (column === undefined) {
        // With `createTable`, only a null of unknown type has no column yet.
        if (createTable || ignoreUnknownFields || this.#has(name)) continue
        throw misfit(
          `the table ${this.sqlName} has no column ${shown(name)}. Add it, or use --create-table or --ignore-unknown-fields`,
        )
      }
      const text = cellOf(json, column.form, jsonNulls.includes(name))
      if (text !== null && nulOrLoneSurrogate.test(text))
        throw misfit(
          `the field ${shown(name)} has a NUL character or a lone surrogate, which PostgreSQL cannot store`,
        )
      cells.set(name, text)
    }
    // The record is older than these columns. If one is required, a later snapshot has its value.
    for (const { name, form, missingJson } of isDelete ? [] : (this.source.table?.columns ?? []))
      if (
        !cells.has(name) &&
        (missingJson !== undefined || traits?.requiredColumns.includes(name) !== true)
      )
        cells.set(name, cellOf(missingJson ?? 'null', form, false))
    return { isDelete, cells }
  }

  #has(name: string): boolean {
    return this.#columns.has(name) || this.#described?.generatedColumns.includes(name) === true
  }

  async #addColumns(rows: readonly DecodedRow[], key: readonly string[]): Promise<void> {
    const { database } = this.#session
    const added = new Map<string, string | undefined>()
    for (const { name, type } of this.exists ? [] : (this.source.table?.columns ?? []))
      added.set(name, type)
    for (const { fields, types } of rows) {
      for (const [name, type] of types)
        if (!this.#has(name)) added.set(name, added.get(name) ?? type)
      for (const [name, json] of fields)
        if (!this.#has(name)) added.set(name, added.get(name) ?? inferredTypeOf(json))
    }
    if (added.size === 0) return
    // JSON alone would make a `bigint` or a date text.
    const sourceColumns = this.source.table?.columns ?? []
    const definitions = [...added].flatMap(([name, inferred]) => {
      const type = sourceColumns.find((column) => column.name === name)?.type ?? inferred
      return type === undefined ? [] : columnDefinition(checkedName(name), type)
    })
    if (definitions.length === 0) return
    const primaryKey = key.length === 0 ? [] : [`PRIMARY KEY (${key.map(quoteName).join(', ')})`]
    const sql = this.exists
      ? `ALTER TABLE ${this.sqlName} ${definitions.map((definition) => `ADD IF NOT EXISTS ${definition}`).join(', ')};`
      : `CREATE TABLE ${this.sqlName} (${[...definitions, ...primaryKey].join(', ')});`
    await withRemedy(
      insufficientPrivilege,
      this.exists ? sql : `GRANT CREATE ON SCHEMA ${this.schema} TO ${database.role};`,
      database.query(sql),
    )
    await this.reload()
  }
}

function identityError({ sqlName, columns }: Table): Error {
  const changes = columns
    .filter(({ isAlwaysIdentity }) => isAlwaysIdentity)
    .map(({ name }) => `ALTER ${quoteName(name)} SET GENERATED BY DEFAULT`)
  return misfit(
    `the record changes a column that is GENERATED ALWAYS AS IDENTITY, which needs ALTER TABLE ${sqlName} ${changes.join(', ')}`,
  )
}

function checkedName(name: string): string {
  if (
    name !== '' &&
    Buffer.byteLength(name) <= nameBytesMax &&
    !nulOrLoneSurrogate.test(name) &&
    !systemColumns.includes(name)
  )
    return name
  throw misfit(
    `the field ${shown(name)} cannot be a column: a name has 1 to ${nameBytesMax} bytes of text, and is not that of a system column`,
  )
}

/** The source that writes the topic of a sink, if there is one, and its current definition of the table. */
class TopicSource {
  readonly #session: Pick<Session<unknown>, 'client' | 'signal'>
  readonly #topic: string
  #name: string | undefined
  #table: CapturedTable | undefined
  #captures: CaptureReader | undefined
  #end: number | undefined
  #hasRecords = false

  constructor(session: Pick<Session<unknown>, 'client' | 'signal'>, topic: string) {
    this.#session = session
    this.#topic = topic
  }

  /** Undefined for the topic of another writer. */
  get name(): string | undefined {
    return this.#table === undefined ? undefined : this.#name
  }

  /** It outlasts the table's removal from the source. */
  get table(): CapturedTable | undefined {
    return this.#table
  }

  /** A source stores a definition before the records that need it, so call this after reading those. */
  async refresh(hasRecords: boolean): Promise<void> {
    const { client, signal } = this.#session
    // Until the topic has a record, the sink may have started before its source.
    if (!this.#hasRecords) this.#name ??= await this.#find()
    this.#hasRecords ||= hasRecords
    if (this.#name === undefined) return
    const reader = new TopicReader(client, connectorTopic(this.#name, 'source'), signal)
    const end = (await reader.offsets('latest', 'uncommitted'))[partitionOfEntry('capture')]
    if (end === this.#end) return
    const capture = await (this.#captures ??= new CaptureReader(reader)).read()
    this.#table = capture?.tables.find(({ topic }) => topic === this.#topic) ?? this.#table
    this.#end = end
  }

  async #find(): Promise<string | undefined> {
    const { client, signal } = this.#session
    const [source = '', ...rest] = this.#topic.split('.')
    if (rest.length !== 2) return undefined
    const state = connectorTopic(source, 'source')
    const topics = await client.admin.listTopics({ signal })
    return topics.some(({ name }) => name === state) ? source : undefined
  }
}
