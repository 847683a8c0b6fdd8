/** Checks the option `where`, and has PostgreSQL evaluate it for the old and new rows of a batch of changes. */
import { type Relation, type RowChange, type Tuple } from '../../../core/postgres/pgoutput.ts'
import { filterChange, newRowOf } from '../../../core/postgres/selection.ts'
import { quoteName } from '../../../core/postgres/sink-statements.ts'
import { type Table } from '../../../core/postgres/tables.ts'
import { SluiceError } from '../../sdk/index.ts'
import { type Database } from '../database.ts'
import { connectorError, insufficientPrivilege, resnapshotError, withRemedy } from '../errors.ts'
import { type SourceSession } from './source-session.ts'

export interface FilterColumn {
  readonly name: string
  /** With its collation, and without a length limit. */
  readonly type: string
}

const columnsSql = `
  SELECT attname AS name,
    format_type(atttypid, -1) || CASE attcollation WHEN 0 THEN '' ELSE ' COLLATE ' || attcollation::regcollation END AS type
  FROM pg_attribute WHERE attrelid = $1 AND attnum > 0 AND NOT attisdropped AND attgenerated = '' ORDER BY attnum`

const usedSql = `
  SELECT attname AS name FROM pg_depend JOIN pg_attribute ON attrelid = refobjid AND attnum = refobjsubid
  WHERE classid = 'pg_class'::regclass AND objid = 'pg_temp.sluice_filter'::regclass AND attrelid = 'pg_temp.sluice_row'::regclass`

/** The columns that a condition may use. */
export async function filterCandidatesOf(
  database: Database,
  { id }: Table,
): Promise<readonly FilterColumn[]> {
  return database.query<FilterColumn>(columnsSql, [id])
}

/**
 * Returns the columns that a condition uses. A condition must depend only on the row, or a row could enter it without a
 * change. PostgreSQL checks exactly that for the predicate of an index, here in a transaction that never commits.
 */
export async function usedColumnsOf(
  control: Database,
  table: Table,
  { condition, columns }: { readonly condition: string; readonly columns: readonly FilterColumn[] },
): Promise<readonly FilterColumn[]> {
  const database = await control.openSibling('control')
  try {
    const definitions = columns.map(({ name, type }) => `${quoteName(name)} ${type}`)
    await withRemedy(
      insufficientPrivilege,
      `GRANT TEMPORARY ON DATABASE ${quoteName(database.name)} TO ${database.role};`,
      database.query(`BEGIN READ WRITE; CREATE TEMPORARY TABLE sluice_row (${definitions.join()})`),
    )
    // With a parameter, the text is one statement. The second form rejects unbalanced parentheses.
    await withCondition(
      table,
      database.query(`SELECT $1::int FROM sluice_row WHERE (${condition}\n)`, [0]),
    )
    await withCondition(
      table,
      database.query(`CREATE INDEX sluice_filter ON sluice_row ((0)) WHERE ${condition}\n`),
    )
    const used = await database.query<{ readonly name: string }>(usedSql)
    return columns.filter(({ name }) => used.some((one) => one.name === name))
  } finally {
    await database.close()
  }
}

async function withCondition<T>({ sqlName }: Table, work: Promise<T>): Promise<T> {
  try {
    return await work
  } catch (error) {
    if (!(error instanceof SluiceError) || error.code !== 'CONNECTOR_FAILED') throw error
    throw connectorError(
      `the row filter of ${sqlName} cannot be evaluated: ${error.message}. Correct --where (where). It may use immutable functions and the table's columns, except generated ones`,
    )
  }
}

export class RowFilter {
  readonly #session: SourceSession
  readonly #table: Table
  readonly #sql: string
  /** Where each column of the condition is in a tuple, or -1. */
  readonly #indexes: readonly number[]
  readonly #hasOldValues: boolean

  /** Undefined for a table without the option. */
  static async of(
    session: SourceSession,
    table: Table,
    relation: Relation,
  ): Promise<RowFilter | undefined> {
    const condition = table.selection?.condition
    if (condition === undefined) return undefined
    const columns = await session.selection.filterColumnsOf(table, condition)
    return new RowFilter(session, table, { condition, columns, relation })
  }

  private constructor(
    session: SourceSession,
    table: Table,
    {
      condition,
      columns,
      relation,
    }: {
      readonly condition: string
      readonly columns: readonly FilterColumn[]
      readonly relation: Relation
    },
  ) {
    this.#session = session
    this.#table = table
    this.#indexes = columns.map(({ name }) =>
      relation.columns.findIndex((one) => one.name === name),
    )
    this.#hasOldValues = this.#indexes.every((at) => relation.columns[at]?.isIdentity === true)
    const fields = columns.map(
      ({ name, type }, at) => `, (cells ->> ${at})::${type} AS ${quoteName(name)}`,
    )
    this.#sql = `SELECT (${condition}\n) IS TRUE AS "isIn"
      FROM (SELECT sluice_number${fields.join('')} FROM jsonb_array_elements($1) WITH ORDINALITY given (cells, sluice_number)) sluice_row
      ORDER BY sluice_number`
  }

  /** Returns each change as it appears through the filter. */
  async apply(changes: readonly RowChange[]): Promise<readonly RowChange[]> {
    const rows = changes.flatMap((change) => {
      const lacksValues =
        change.type === 'insert' ? this.#indexes.includes(-1) : !this.#hasOldValues
      if (lacksValues) throw this.#incompleteError()
      return [change.before, newRowOf(change)].filter((row) => row !== undefined)
    })
    const cellsOf = (row: Tuple): Tuple => this.#indexes.map((at) => row[at])
    const results = await withCondition(
      this.#table,
      this.#session.database.query<{ readonly isIn: boolean }>(this.#sql, [
        JSON.stringify(rows.map(cellsOf)),
      ]),
    )
    let at = 0
    const isIn = (row: Tuple | undefined): boolean =>
      row !== undefined && results[at++]?.isIn === true
    return changes.map((change) => filterChange(change, isIn(change.before), isIn(change.after)))
  }

  #incompleteError(): Error {
    const { sqlName } = this.#table
    return resnapshotError(
      this.#session.options.name,
      `a change of ${sqlName} lacks a value that its row filter needs, because it precedes the column or the replica identity FULL`,
      `Check that you have run: ALTER TABLE ${sqlName} REPLICA IDENTITY FULL;`,
    )
  }
}
