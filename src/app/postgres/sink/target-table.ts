/** The table of a sink: checks it, creates and extends it, and writes records to it within the caller's transaction. */
import { present } from '../../../base/assert.ts'
import { connectorTopic } from '../../../core/ownership/names.ts'
import { isLossySql, suspectTestOf } from '../../../core/postgres/lossy-values.ts'
import {
  columnDefinition,
  inferredTypeOf,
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
import { checkedTraitsOf, type TableTraits } from './table-traits.ts'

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
  #source: string | undefined
  #hasRecords = false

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
    target.#source = await sourceOf(session)
    await target.#checkedTraits()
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
    // The sink may have started before the source.
    if (!this.#hasRecords) this.#source ??= await sourceOf(this.#session)
    this.#hasRecords = true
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
      for (const { text, values, rowCount } of await this.#plan(table, key, writes)) {
        const { length } = await database.query(text, values)
        if (length !== (rowCount ?? length)) throw identityError(table)
      }
    }
    await withRemedy(insufficientPrivilege, grant, withRemedy('42P10', index, run())) // no index for ON CONFLICT
  }

  /** A trigger has already run for the rows of a source, so it would change them or repeat its effect. */
  async #checkedTraits(): Promise<TableTraits | undefined> {
    const { database, options } = this.#session
    const [traits] = await checkedTraitsOf(database, [this.sqlName], options.mode)
    if (this.#source === undefined || options.mode === 'insert') return traits
    if (traits !== undefined && traits.disablingSql.length > 0)
      throw connectorError(
        `${this.sqlName} has a trigger or a rule, which could make it differ from its source. Copy the whole source with --source ${this.#source}, which suppresses them. For one that must run for copied rows, use ENABLE ALWAYS in place of DISABLE. Otherwise, as the table's owner, run: ${traits.disablingSql.join(' ')}`,
      )
    return traits
  }

  async #plan(
    table: Table,
    key: readonly string[],
    writes: readonly RowWrite[],
  ): Promise<readonly Statement[]> {
    const traits = await this.#checkedTraits()
    if (this.#session.options.mode === 'insert') return planInserts(table, writes)
    return (traits?.hasTriggers === true ? planOrderedUpserts : planUpserts)(table, key, writes)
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

  /** A value that the source's current type would change too is an old one, which a later record replaces. */
  async #checkPrecision(writes: readonly RowWrite[]): Promise<void> {
    if (this.#source === undefined) return
    for (const { name, type } of this.#columns.values()) {
      const isSuspect = suspectTestOf(type)
      if (isSuspect === undefined) continue
      const suspects = writes.flatMap(({ cells }) => cells.get(name) ?? []).filter(isSuspect)
      if (suspects.length === 0) continue
      const [lossy] = await this.#session.database.query<{ readonly value: string }>(
        `SELECT value FROM unnest($1::text[]) value WHERE ${isLossySql(type, 'value')} LIMIT 1`,
        [suspects],
      )
      if (lossy === undefined) continue
      const source = (await this.#sourceColumns()).find((column) => column.name === name)
      if (source !== undefined && source.type !== type)
        throw lossyError(this.sqlName, source, lossy.value)
    }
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
    if (this.#source === undefined) return []
    const state = connectorTopic(this.#source, 'source')
    const capture = await readCapture(new TopicReader(client, state, signal))
    return capture?.tables.find((table) => table.topic === topic)?.columns ?? []
  }
}

/** The name of the source that writes the sink's topic. */
async function sourceOf({
  client,
  options,
  signal,
}: Session<PostgresSinkOptions>): Promise<string | undefined> {
  const [source = '', ...rest] = nameOf(options.topic).split('.')
  if (rest.length !== 2) return undefined
  const state = connectorTopic(source, 'source')
  const topics = await client.admin.listTopics({ signal })
  return topics.some(({ name }) => name === state) ? source : undefined
}

function identityError({ sqlName, columns }: Table): Error {
  const changes = columns
    .filter(({ isAlwaysIdentity }) => isAlwaysIdentity)
    .map(({ name }) => `ALTER ${quoteName(name)} SET GENERATED BY DEFAULT`)
  return misfit(
    `the record changes a column that is GENERATED ALWAYS AS IDENTITY, which needs ALTER TABLE ${sqlName} ${changes.join(', ')}`,
  )
}

export function lossyError(
  sqlName: string,
  { name, type }: Pick<Column, 'name' | 'type'>,
  value: string,
): Error {
  return connectorError(
    `the column ${shown(name)} of ${sqlName} would change the value ${shown(value)}, because its source has the type ${type}. As the table's owner, run: ALTER TABLE ${sqlName} ALTER ${quoteName(name)} TYPE ${portableType(type)};`,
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

function shown(name: string): string {
  return JSON.stringify(name.slice(0, 100))
}
