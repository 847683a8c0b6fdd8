/** The table of a sink: checks it, creates and extends it, and writes records to it within the caller's transaction. */
import { present } from '../../../base/assert.ts'
import { connectorTopic } from '../../../core/ownership/names.ts'
import {
  columnDefinition,
  inferredTypeOf,
  mayRound,
  planInserts,
  planOrderedUpserts,
  planUpserts,
  portableType,
  quoteName,
  type RowWrite,
  type Statement,
} from '../../../core/postgres/sink-statements.ts'
import { type Column, type Table } from '../../../core/postgres/tables.ts'
import { postgresTextOf } from '../../../core/postgres/values.ts'
import { Catalog, type DescribedTable } from '../catalog.ts'
import { type Session } from '../connector.ts'
import { connectorError, insufficientPrivilege, withRemedy } from '../errors.ts'
import { nameOf, type PostgresSinkOptions } from '../options.ts'
import { readCapture } from '../source/source-log.ts'
import { TopicReader } from '../topic-reader.ts'
import { type DecodedRow, misfit, RecordDecoder, type SinkRecord } from './record-decoder.ts'

/** PostgreSQL silently truncates a longer name. */
const nameBytesMax = 63
const systemColumns = ['tableoid', 'xmin', 'cmin', 'xmax', 'cmax', 'ctid']
/** PostgreSQL rejects the first, and the driver would replace the second. */
const nulOrLoneSurrogate = /[\0\p{Surrogate}]/u

export class TargetTable {
  /** Quoted for SQL, as is `sqlName`. */
  readonly schema: string
  readonly sqlName: string
  readonly #session: Session<PostgresSinkOptions>
  readonly #catalog: Catalog
  readonly #decoder: RecordDecoder
  #described: DescribedTable | undefined
  #columns: ReadonlyMap<string, Column> = new Map()

  static async open(session: Session<PostgresSinkOptions>): Promise<TargetTable> {
    const { database, options } = session
    const catalog = new Catalog(database)
    await catalog.checkNames([options.table])
    const [found] = await database.query<{ readonly schema: string; readonly name: string }>(
      `SELECT quote_ident(parts[cardinality(parts)]) AS name, coalesce(
        (SELECT relnamespace::regnamespace::text FROM pg_class WHERE oid = to_regclass($1)),
        quote_ident(parts[cardinality(parts) - 1]), quote_ident(current_schema()), 'public') AS schema FROM parse_ident($1) parts`,
      [options.table],
    )
    const target = new TargetTable(session, catalog, present(found, 'a parsed name'))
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
  get #key(): readonly string[] | undefined {
    const { mode, key } = this.#session.options
    return mode === 'insert' ? [] : (key ?? this.#described?.table.key)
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
    if (mode !== 'insert' && this.#key?.length === 0)
      throw connectorError(
        `the table ${this.sqlName} has no primary key. Add one, name unique columns with --key, or use --mode insert`,
      )
    const unknown = this.#key?.find((name) => !this.#columns.has(name))
    if (unknown !== undefined)
      throw connectorError(
        `the table ${this.sqlName} has no writable column ${unknown} for the key. Correct --key`,
      )
  }

  async write(records: readonly SinkRecord[]): Promise<void> {
    const { database, options } = this.#session
    const [first] = records
    if (first === undefined) return
    const isInsert = options.mode === 'insert'
    const key = this.#key ?? (await this.#decoder.keyNamesOf(first))
    if (!isInsert && key.length === 0)
      throw connectorError(
        `the record key has no field names for the primary key of ${this.sqlName}. Name the key columns with --key, or use --mode insert`,
      )
    const rows: DecodedRow[] = []
    for (const record of records) rows.push(await this.#decoder.rowOf(record, key))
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
    const writes = rows.map((row) => this.#writeOf(row))
    await this.#checkPrecision(writes)
    const grant = `GRANT ${isInsert ? 'INSERT' : 'SELECT, INSERT, UPDATE, DELETE'} ON ${this.sqlName} TO ${database.role};`
    const index = `CREATE UNIQUE INDEX ON ${this.sqlName} (${key.map(quoteName).join(', ')});`
    const run = async (): Promise<void> => {
      for (const { text, values } of await this.#plan(table, key, writes))
        await database.query(text, values)
    }
    await withRemedy(insufficientPrivilege, grant, withRemedy('42P10', index, run())) // no index for ON CONFLICT
  }

  /** A trigger, which a foreign key also is, can be added at any time without causing a `reload`. */
  async #plan(
    table: Table,
    key: readonly string[],
    writes: readonly RowWrite[],
  ): Promise<readonly Statement[]> {
    const { database, options } = this.#session
    if (options.mode === 'insert') return planInserts(table, writes)
    const sql = 'SELECT FROM pg_trigger WHERE tgrelid = ANY($1) LIMIT 1'
    const isOrdered =
      writes.length > 1 && (await database.query(sql, [[table.id, ...table.leafIds]])).length > 0
    return (isOrdered ? planOrderedUpserts : planUpserts)(table, key, writes)
  }

  #writeOf({ isDelete, fields, jsonNulls }: DecodedRow): RowWrite {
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
      const text =
        json === 'null' && jsonNulls.includes(name) ? json : postgresTextOf(json, column.form)
      if (text !== null && nulOrLoneSurrogate.test(text))
        throw misfit(
          `the field ${shown(name)} has a NUL character or a lone surrogate, which PostgreSQL cannot store`,
        )
      cells.set(name, text)
    }
    return { isDelete, cells }
  }

  /** A column that was created with the source's type must not round values after the source has widened it. */
  async #checkPrecision(writes: readonly RowWrite[]): Promise<void> {
    if (this.#session.options.createTable !== true) return
    const narrow = [...this.#columns.values()].filter((column) => mayRound(column, writes))
    if (narrow.length === 0) return
    for (const { name, type } of await this.#sourceColumns())
      if (narrow.some((column) => column.name === name && column.type !== type))
        throw connectorError(
          `the column ${shown(name)} of ${this.sqlName} would round values, because its source has the type ${type}. As the table's owner, run: ALTER TABLE ${this.sqlName} ALTER ${quoteName(name)} TYPE ${portableType(type)};`,
        )
  }

  #has(name: string): boolean {
    return this.#columns.has(name) || this.#described?.generatedColumns.includes(name) === true
  }

  async #addColumns(rows: readonly DecodedRow[], key: readonly string[]): Promise<void> {
    const { database } = this.#session
    const added = new Map<string, string | undefined>()
    for (const { fields, types } of rows) {
      for (const [name, type] of types)
        if (!this.#has(name)) added.set(name, added.get(name) ?? type)
      for (const [name, json] of fields)
        if (!this.#has(name)) added.set(name, added.get(name) ?? inferredTypeOf(json))
    }
    if (added.size === 0) return
    const sourceColumns = await this.#sourceColumns()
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

  /** The columns of the table behind the topic, if a source writes it. JSON alone would make a `bigint` or a date text. */
  async #sourceColumns(): Promise<readonly Column[]> {
    const { client, options, signal } = this.#session
    const topic = nameOf(options.topic)
    const state = connectorTopic(topic.split('.')[0] ?? '', 'source')
    if ((await client.admin.listTopics({ signal })).every(({ name }) => name !== state)) return []
    const capture = await readCapture(new TopicReader(client, state, signal))
    return capture?.tables.find((table) => table.topic === topic)?.columns ?? []
  }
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

function shown(name: string): string {
  return JSON.stringify(name.slice(0, 100))
}
