/** Keeps the columns of a target able to hold its source's values: follows the source's DDL, and detects rounding. */
import { isLossySql, suspectTestOf } from '../../core/lossy-values.ts'
import { portableType, quoteName, type RowWrite } from '../../core/sink-statements.ts'
import { type Column } from '../../core/tables.ts'
import {
  type ColumnChange,
  columnChangeSql,
  type DdlPolicy,
  type Definition,
  isPlainType,
  planColumnChanges,
  type SourceDefinition,
} from '../../core/target-ddl.ts'
import { isTransient } from '../connector.ts'
import { type DescribedTable } from '../catalog.ts'
import { type Database } from '../database.ts'
import { connectorError, insufficientPrivilege, withRemedy } from '../errors.ts'

export interface ColumnRules {
  readonly ddl: DdlPolicy
  readonly ignoresUnknownFields: boolean
  /** Whether another sink writes the table, whose rows this sink must not overwrite. */
  readonly isShared: boolean
}

export function parseDefinition(text: string | null | undefined): Definition | undefined {
  return typeof text === 'string' ? (JSON.parse(text) as Definition) : undefined // decoder: `definitionOf` wrote it
}

/** Returns the function from a source's column to its type in the target's database, which may lack an enum. */
export async function typeResolverOf(
  database: Database,
  columns: readonly Column[],
  ddl: DdlPolicy,
): Promise<(column: Column) => string> {
  const custom = columns
    .map(({ type }) => type)
    .filter((type) => ddl === 'all' && portableType(type) !== type && isPlainType(type))
  const sql = 'SELECT type FROM unnest($1::text[]) type WHERE to_regtype(type) IS NOT NULL'
  const found =
    custom.length === 0 ? [] : await database.query<{ readonly type: string }>(sql, [custom])
  return ({ type }) => (found.some((one) => one.type === type) ? type : portableType(type))
}

/** Applies the changes between two definitions, except that it returns those of types under the policy `all`. */
export async function followColumns(
  database: Database,
  { table, generatedColumns }: DescribedTable,
  { before, now }: { readonly before: Definition | undefined; readonly now: SourceDefinition },
  rules: ColumnRules,
): Promise<readonly { readonly name: string; readonly type: string }[]> {
  const types = new Map<string, string | undefined>([
    ...table.columns.map(({ name, type }) => [name, type] as const),
    ...generatedColumns.map((name) => [name, undefined] as const),
  ])
  const planned = planColumnChanges(before, now, types, rules.ddl)
  const setsAside = planned.some(({ type }) => type === 'set-aside')
  const changes = planned.filter(
    (change) => isNeeded(change, rules) || (setsAside && change.type === 'add'),
  )
  if (changes.length === 0) return []
  const typeOf = await typeResolverOf(database, now.columns, rules.ddl)
  const sql = changes
    .flatMap((change) => (change.type === 'retype' ? [] : columnChangeSql(table, change, typeOf)))
    .join(' ')
  if (setsAside && rules.isShared)
    throw connectorError(
      `the source of ${table.sqlName} now uses the name of a column for another type, and another sink writes that table too. Once all their sources agree, run as the table's owner: ${sql}`,
    )
  if (rules.ddl === 'none' && changes.some(({ type }) => type === 'add' || type === 'rename'))
    throw connectorError(
      `the source of ${table.sqlName} has other columns. Add --create-table (createTable) to follow it or, as the table's owner, run: ${sql}`,
    )
  if (sql !== '') await withRemedy(insufficientPrivilege, sql, database.query(sql))
  const retypes = changes.flatMap((change) =>
    'column' in change && change.type === 'retype' ? change : [],
  )
  if (rules.ddl === 'all')
    return retypes.map(({ column }) => ({ name: column.name, type: typeOf(column) }))
  // A view can prevent it. The sink then stops only at a value that needs the wider type.
  for (const change of retypes) await attempt(database, columnChangeSql(table, change, typeOf))
  return []
}

/** A new column without a value matters only once a record has it. */
function isNeeded(change: ColumnChange, rules: ColumnRules): boolean {
  if (change.type === 'fill' || change.type === 'merge') return !rules.isShared
  if (change.type !== 'add' || rules.ddl !== 'none') return true
  return !rules.ignoresUnknownFields && change.column.missingJson !== undefined
}

/** Runs statements within a transaction, and undoes them if PostgreSQL rejects one. */
export async function attempt(database: Database, sql: string): Promise<boolean> {
  try {
    await database.query(`SAVEPOINT attempt; ${sql}; RELEASE attempt`)
    return true
  } catch (error) {
    if (isTransient(error)) throw error
    await database.query('ROLLBACK TO attempt; RELEASE attempt')
    return false
  }
}

/** A value that the source's current type would change too is an old one, which a later record replaces. */
export async function checkPrecision(
  database: Database,
  { sqlName, columns }: DescribedTable['table'],
  sourceColumns: readonly Column[],
  writes: readonly RowWrite[],
): Promise<void> {
  for (const { name, type } of columns) {
    const sourceType = sourceColumns.find((column) => column.name === name)?.type ?? type
    const isSuspect = sourceType === type ? undefined : suspectTestOf(type)
    if (isSuspect === undefined) continue
    const suspects = writes.flatMap(({ cells }) => cells.get(name) ?? []).filter(isSuspect)
    if (suspects.length === 0) continue
    const [lossy] = await database.query<{ readonly value: string }>(
      `SELECT value FROM unnest($1::text[]) value WHERE ${isLossySql(type, 'value')} LIMIT 1`,
      [suspects],
    )
    if (lossy !== undefined)
      throw connectorError(
        `the column ${shown(name)} of ${sqlName} would change the value ${shown(lossy.value)}, because its source has the type ${sourceType}. As the table's owner, run: ALTER TABLE ${sqlName} ALTER ${quoteName(name)} TYPE ${portableType(sourceType)};`,
      )
  }
}

export function shown(text: string): string {
  return JSON.stringify(text.slice(0, 100))
}
