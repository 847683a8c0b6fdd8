/** Checks the option `where`, and has PostgreSQL evaluate it for the old and new rows of a batch of changes. */
import { type Relation, type RowChange, type Tuple } from '../../../core/pgoutput.ts'
import { filterChange, newRowOf } from '../../../core/selection.ts'
import { quoteName } from '../../../core/sink-statements.ts'
import { type Table } from '../../../core/tables.ts'
import { SluiceError } from '../../../../../app/sdk/index.ts'
import { type Database } from '../../database.ts'
import { connectorError, insufficientPrivilege, sqlStateOf, withRemedy } from '../../errors.ts'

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

/** Division by zero, a missing privilege, column or function, and storage faults. Their messages quote no value. */
const statesWithoutValues = /^(22012|42501|42703|42883|58|XX00[12])/

/**
 * For the error of a statement that applies a table's filter to rows. PostgreSQL's message can quote a value that the
 * source leaves out, so neither the result nor its cause has that message.
 */
export function withoutRowValues({ sqlName, rowFilter }: Table, error: unknown): unknown {
  const code = sqlStateOf(error)
  if (!(error instanceof SluiceError) || error.code !== 'CONNECTOR_FAILED') return error
  if (rowFilter === undefined || code === '') return error
  const problem = `the row filter of ${sqlName} cannot be evaluated (SQLSTATE ${code}): ${rowFilter.replaceAll('\n', ' ')}`
  return statesWithoutValues.test(code)
    ? connectorError(`${problem}. ${error.message}`, error.cause)
    : connectorError(
        `${problem}. PostgreSQL's message can quote a value, so it is only in the server's log. Correct the row or --where (where), and restart the source`,
        Object.assign(new Error(`SQLSTATE ${code}`), { severity: 'ERROR', code }),
      )
}

export class RowFilter {
  readonly #database: Database
  readonly #table: Table
  readonly #sql: string
  /** Where each column of the condition is in a tuple, or -1. */
  readonly #indexes: readonly number[]
  readonly #hasOldValues: boolean

  constructor(
    database: Database,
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
    this.#database = database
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

  /** Returns each change as it appears through the filter, or undefined if they precede a column or the identity that it needs. */
  async apply(changes: readonly RowChange[]): Promise<readonly RowChange[] | undefined> {
    if (this.#indexes.includes(-1)) return undefined
    if (!this.#hasOldValues && changes.some(({ type }) => type !== 'insert')) {
      await this.#checkIdentity(changes[0]?.relationId)
      return undefined
    }
    const rows = changes.flatMap((change) =>
      [change.before, newRowOf(change)].filter((row) => row !== undefined),
    )
    const cellsOf = (row: Tuple): Tuple => this.#indexes.map((at) => row[at])
    const results = await this.#database
      .query<{ readonly isIn: boolean }>(this.#sql, [JSON.stringify(rows.map(cellsOf))])
      .catch((error: unknown) => {
        throw withoutRowValues(this.#table, error)
      })
    let at = 0
    const isIn = (row: Tuple | undefined): boolean =>
      row !== undefined && results[at++]?.isIn === true
    return changes.map((change) => filterChange(change, isIn(change.before), isIn(change.after)))
  }

  /** Otherwise each update would cause a snapshot. */
  async #checkIdentity(relationId: number | undefined): Promise<void> {
    const [leaf] = await this.#database.query<{ readonly name: string }>(
      "SELECT oid::regclass::text AS name FROM pg_class WHERE oid = $1 AND relreplident <> 'f'",
      [relationId],
    )
    if (leaf !== undefined)
      throw connectorError(
        `a change of ${this.#table.sqlName} lacks the old values that its row filter needs. Restart the source after you run: ALTER TABLE ${leaf.name} REPLICA IDENTITY FULL;`,
      )
  }
}
