/**
 * Plans the SQL of a sink. Every value is a parameter, which PostgreSQL parses as its column's type. Every name is a
 * quoted identifier, and every type comes from a fixed list.
 */
import { groupBy } from '../../base/group-by.ts'
import { type Column, type Table } from './tables.ts'

export interface Statement {
  readonly text: string
  readonly values: readonly (string | null)[]
}

export interface RowWrite {
  readonly isDelete: boolean
  /** PostgreSQL's text for each column that the record has. */
  readonly cells: ReadonlyMap<string, string | null>
}

/** The protocol allows 65,535, but the time to plan a statement grows faster than its size. */
const parametersMax = 2000

export function quoteName(name: string): string {
  return `"${name.replaceAll('"', '""')}"`
}

const builtInType =
  /^(boolean|smallint|integer|bigint|real|double precision|numeric|money|text|character( varying)?|bit( varying)?|bytea|uuid|jsonb?|xml|date|time|timestamp|interval|inet|cidr|macaddr8?|oid|point|line|lseg|box|path|polygon|circle|tsvector|(int[48]|num|ts|tstz|date)(multi)?range)(\(\d+(,-?\d+)?\))?( with(out)? time zone)?(\[\])?$/

/** Defines a new column. A type that the database may lack, such as an enum, becomes text. */
export function columnDefinition(name: string, type: string): string {
  const fallback = type.endsWith('[]') ? 'text[]' : 'text'
  return `${quoteName(name)} ${builtInType.test(type) ? type : fallback}`
}

/** The column type for a JSON value without a schema. Undefined for null. */
export function inferredTypeOf(json: string): string | undefined {
  if (json === 'null') return undefined
  if (json === 'true' || json === 'false') return 'boolean'
  if (json.startsWith('"')) return 'text'
  return json.startsWith('{') || json.startsWith('[') ? 'jsonb' : 'numeric'
}

export function planInserts(
  table: Table,
  rows: readonly RowWrite[],
  suffix = '',
): readonly Statement[] {
  const names = table.columns.map(({ name }) => name)
  const start = `INSERT INTO ${table.sqlName} (${names.map(quoteName).join()}) OVERRIDING SYSTEM VALUE VALUES`
  return statementsOf(rows, names, (tuples) => `${start} ${tuples}${suffix}`)
}

/**
 * One statement cannot change a row twice, so the Nth write of each key goes into the Nth round. No write is dropped in
 * favor of a later one: constraints and triggers then see the same records, whatever the batch size.
 */
export function planUpserts(
  table: Table,
  key: readonly string[],
  rows: readonly RowWrite[],
): readonly Statement[] {
  const counts = new Map<string, number>()
  const rounds = groupBy(rows, ({ cells }) => {
    const id = key.map((name) => cells.get(name)).join('\0')
    const round = counts.get(id) ?? 0
    counts.set(id, round + 1)
    return round
  })
  const keyList = key.map(quoteName).join()
  const updatable = table.columns.filter(
    ({ name, isAlwaysIdentity }) => !key.includes(name) && !isAlwaysIdentity,
  )
  const defaulted = updatable.filter(({ hasDefault }) => hasDefault)
  return [...rounds.values()].flatMap((round) => {
    const deletes = statementsOf(
      round.filter(({ isDelete }) => isDelete),
      key,
      (tuples) => `DELETE FROM ${table.sqlName} WHERE (${keyList}) IN (${tuples})`,
    )
    const shapes = groupBy(
      round.filter(({ isDelete }) => !isDelete),
      ({ cells }) => defaulted.map(({ name }) => cells.has(name)).join(),
    )
    const upserts = [...shapes.values()].flatMap((same) => {
      const updated = updatable.filter(
        ({ name, hasDefault }) => !hasDefault || same[0]?.cells.has(name) === true,
      )
      return planInserts(table, same, ` ON CONFLICT (${keyList}) DO ${updateOf(updated)}`)
    })
    return [...deletes, ...upserts]
  })
}

function updateOf(columns: readonly Column[]): string {
  if (columns.length === 0) return 'NOTHING'
  return `UPDATE SET ${columns.map(({ name }) => `${quoteName(name)} = EXCLUDED.${quoteName(name)}`).join()}`
}

function statementsOf(
  rows: readonly RowWrite[],
  names: readonly string[],
  textOf: (tuples: string) => string,
): readonly Statement[] {
  const step = Math.ceil(parametersMax / Math.max(4, names.length))
  const statements: Statement[] = []
  for (let from = 0; from < rows.length; from += step) {
    const values: (string | null)[] = []
    const parameterOf = (cell: string | null | undefined): string =>
      cell === undefined ? 'DEFAULT' : `$${values.push(cell)}`
    const tuples = rows
      .slice(from, from + step)
      .map(({ cells }) => `(${names.map((name) => parameterOf(cells.get(name))).join()})`)
    statements.push({ text: textOf(tuples.join()), values })
  }
  return statements
}
