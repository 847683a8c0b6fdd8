/**
 * Takes one table from one state of its source to a later one, within the caller's transaction. All deletes precede all
 * inserts, so a unique constraint sees only subsets of those two states, and the order of the records does not matter.
 */
import { present } from '../../../../base/assert.ts'
import { type ChangeFormat } from '../../core/change-records.ts'
import { type TableLayout } from '../../core/consistent-point.ts'
import {
  planDeletes,
  planInserts,
  planKeylessDeletes,
  planUpserts,
  quoteName,
  relationOf,
  type RowWrite,
  type Statement,
} from '../../core/sink-statements.ts'
import { SourceRows } from '../../core/source-rows.ts'
import { type Table } from '../../core/tables.ts'
import { createPartitionSql, type Definition, sqlNameOf } from '../../core/target-ddl.ts'
import { type Catalog, type DescribedTable } from '../catalog.ts'
import { type Database } from '../database.ts'
import { connectorError } from '../errors.ts'
import { type Stage } from './stage.ts'
import { allowsUpserts, type TableTraits } from './table-traits.ts'
import {
  attempt,
  checkPrecision,
  type ColumnRules,
  followColumns,
  shown,
  typeResolverOf,
} from './target-columns.ts'

export interface CopyContext {
  readonly database: Database
  readonly catalog: Catalog
  readonly stage: Stage
  readonly format: ChangeFormat
  readonly rules: ColumnRules
}

export interface TableChange {
  readonly sqlName: string
  readonly layout: TableLayout
  readonly before: Definition | undefined
  readonly isAltered: boolean
  /** The staged records are the whole table. */
  readonly isRefill: boolean
}

export async function createTable(
  database: Database,
  { sqlName, layout }: Pick<TableChange, 'sqlName' | 'layout'>,
): Promise<void> {
  const { columns, key, schema } = layout
  const typeOf = await typeResolverOf(database, columns, 'all')
  const parts = columns.map((column) => `${quoteName(column.name)} ${typeOf(column)}`)
  if (key.length > 0) parts.push(`PRIMARY KEY (${key.map(quoteName).join()})`)
  // `IF NOT EXISTS` needs the privilege even if the schema exists.
  if ((await database.query('SELECT FROM pg_namespace WHERE nspname = $1', [schema])).length === 0)
    await database.query(`CREATE SCHEMA ${quoteName(schema)}`)
  await database.query(`CREATE TABLE ${sqlName} (${parts.join()})`)
}

export class TableCopy {
  readonly #context: CopyContext
  readonly #change: TableChange
  readonly #rows: SourceRows
  #described: DescribedTable
  #isEmpty = false
  /** The temporary table with the values that deleted rows had in columns that the source lacks. */
  #kept: string | undefined

  constructor(context: CopyContext, change: TableChange, described: DescribedTable) {
    this.#context = context
    this.#change = change
    this.#described = described
    this.#rows = new SourceRows(change.layout, context.format)
  }

  /** Call it for all tables before any `write`, because a new type makes PostgreSQL validate foreign keys. */
  async alter(): Promise<void> {
    const { database, rules } = this.#context
    const { sqlName, before, layout, isAltered, isRefill } = this.#change
    if (!isAltered) return
    const retyped = await followColumns(database, this.#described, { before, now: layout }, rules)
    await this.#describe()
    if (retyped.length === 0) return
    const alter = (clauseOf: (column: string, type: string) => string): string =>
      `ALTER TABLE ${sqlName} ${retyped.map(({ name, type }) => clauseOf(quoteName(name), type)).join()}`
    if (!isRefill) await database.query(alter((column, type) => `ALTER ${column} TYPE ${type}`))
    else if (
      !(await attempt(
        database,
        alter((column, type) => `ALTER ${column} TYPE ${type} USING ${column}::${type}`),
      ))
    ) {
      // The source has converted its values with an expression.
      await this.#empty()
      await database.query(
        alter(
          (column, type) => `ALTER ${column} DROP DEFAULT, ALTER ${column} TYPE ${type} USING NULL`,
        ),
      )
    }
    await this.#describe()
  }

  async write(traits: TableTraits): Promise<void> {
    const { stage } = this.#context
    const { layout, isRefill } = this.#change
    if (isRefill) await this.#empty()
    if (layout.key.length === 0) return this.#writeKeyless()
    const table = this.#copiedPart()
    const isUpsert = !this.#isEmpty && allowsUpserts(traits, table, layout.key)
    if (!this.#isEmpty)
      for await (const page of stage.pages(layout.topic, isUpsert ? 'tombstones' : 'keys')) {
        const deletes = page.map((record) => this.#rows.deleteOf(record))
        for (const { text, values } of planDeletes(table, layout.key, deletes))
          await (isUpsert ? this.#context.database.query(text, values) : this.#delete(text, values))
      }
    await this.#followPartitions()
    for await (const page of stage.pages(layout.topic, 'records')) {
      const rows = await this.#checked(page.flatMap((record) => this.#rows.rowOf(record) ?? []))
      await this.#run(isUpsert ? planUpserts(table, layout.key, rows) : planInserts(table, rows))
    }
    await this.#restoreKept()
  }

  async #writeKeyless(): Promise<void> {
    const { layout, sqlName } = this.#change
    const table = this.#copiedPart()
    await this.#followPartitions()
    for await (const page of this.#context.stage.pages(layout.topic, 'records')) {
      const { isTruncated, deleted, inserted } = this.#rows.netChangeOf(page)
      if (isTruncated) await this.#context.database.query(`DELETE FROM ${relationOf(table)}`)
      for (const { text, values, rowCount } of planKeylessDeletes(table, deleted))
        if ((await this.#context.database.query(text, values)).length !== rowCount)
          throw connectorError(
            `${sqlName} lacks a row that its source has changed, so another writer has modified it. To fill it again, recreate it`,
          )
      await this.#run(planInserts(table, await this.#checked(inserted)))
    }
  }

  /** The target, with only the columns that the source has too. */
  #copiedPart(): Table {
    const { table, generatedColumns } = this.#described
    const { columns } = this.#change.layout
    const names = new Set([...table.columns.map(({ name }) => name), ...generatedColumns])
    const unknown = columns.find(({ name }) => !names.has(name))
    if (unknown !== undefined && !this.#context.rules.ignoresUnknownFields)
      throw connectorError(
        `the table ${table.sqlName} has no column ${shown(unknown.name)}, which its source has. Add it with the type ${unknown.type}`,
      )
    const isCopied = (name: string): boolean => columns.some((column) => column.name === name)
    return { ...table, columns: table.columns.filter(({ name }) => isCopied(name)) }
  }

  async #checked(rows: readonly RowWrite[]): Promise<readonly RowWrite[]> {
    const { database } = this.#context
    await checkPrecision(database, this.#described.table, this.#change.layout.columns, rows)
    return rows
  }

  async #run(statements: readonly Statement[]): Promise<void> {
    for (const { text, values } of statements) await this.#context.database.query(text, values)
  }

  /** Unlike `TRUNCATE`, a delete leaves the rows to the readers that have an earlier snapshot. */
  async #empty(): Promise<void> {
    if (!this.#isEmpty) await this.#delete(`DELETE FROM ${relationOf(this.#described.table)}`, [])
    this.#isEmpty = true
  }

  get #localColumns(): readonly string[] {
    const { columns, key } = this.#change.layout
    if (key.length === 0) return []
    return this.#described.table.columns
      .filter(
        ({ name, isAlwaysIdentity }) =>
          !isAlwaysIdentity && columns.every((one) => one.name !== name),
      )
      .map(({ name }) => quoteName(name))
  }

  /** Deletes rows that may be inserted again. */
  async #delete(text: string, values: Statement['values']): Promise<void> {
    const { database } = this.#context
    const { table } = this.#described
    if (this.#localColumns.length === 0) return this.#run([{ text, values }])
    const list = [...this.#change.layout.key.map(quoteName), ...this.#localColumns].join()
    if (this.#kept === undefined) {
      this.#kept = `pg_temp.sluice_kept_${table.id}`
      await database.query(
        `CREATE TABLE ${this.#kept} AS SELECT ${list} FROM ${table.sqlName} LIMIT 0`,
      )
    }
    await database.query(
      `WITH gone AS (${text} RETURNING ${list}) INSERT INTO ${this.#kept} TABLE gone`,
      values,
    )
  }

  async #restoreKept(): Promise<void> {
    if (this.#kept === undefined) return
    const { layout, isAltered } = this.#change
    // The type of the key may have changed since the delete.
    const cast = isAltered && this.#isEmpty ? '::text' : ''
    const matches = layout.key
      .map(quoteName)
      .map((name) => `target.${name}${cast} = kept.${name}${cast}`)
    await this.#context.database.query(
      `ANALYZE ${this.#kept}; UPDATE ${relationOf(this.#described.table)} target SET ${this.#localColumns.map((name) => `${name} = kept.${name}`).join()}
      FROM ${this.#kept} kept WHERE ${matches.join(' AND ')}; DROP TABLE ${this.#kept}`,
    )
  }

  /**
   * A target may be partitioned in another way than its source, so each step is only attempted. A row without a
   * partition then stops the sink.
   */
  async #followPartitions(): Promise<void> {
    const { database, rules } = this.#context
    const { before, layout, isAltered } = this.#change
    const { table, isPartitioned } = this.#described
    if (!isAltered || !isPartitioned || rules.ddl !== 'all') return
    const { partitions: wanted = [] } = layout
    const { partitions: existing = [] } = table
    const placeOf = ({ parent, bound }: (typeof wanted)[number]): string =>
      sqlNameOf(parent) + bound
    const followed = new Set(before?.partitions.map((one) => one.join()))
    const wantedPlaces = new Set(wanted.map(placeOf))
    for (const partition of existing.toReversed()) {
      const name = sqlNameOf(partition)
      if (!followed.has([name, partition.bound].join()) || wantedPlaces.has(placeOf(partition)))
        continue
      if ((await database.query(`SELECT FROM ${name} LIMIT 1`)).length > 0) continue
      const detach = `ALTER TABLE ${sqlNameOf(partition.parent)} DETACH PARTITION ${name}`
      await attempt(database, `${detach}; DROP TABLE ${name}`)
    }
    const existingPlaces = new Set(existing.map(placeOf))
    for (const partition of wanted.filter((one) => !existingPlaces.has(placeOf(one)))) {
      // The target may have the table that the source has attached.
      const other = { ...partition, name: `${partition.name.slice(0, 40)}_sluice` }
      for (const sql of [partition, other].map(createPartitionSql))
        if (sql === undefined || (await attempt(database, sql))) break
    }
  }

  async #describe(): Promise<void> {
    const [described] = await this.#context.catalog.describe([this.#change.sqlName])
    this.#described = present(described, 'a table that this transaction has altered')
  }
}
