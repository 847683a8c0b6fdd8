/**
 * Plans the SQL of a sink. Every value is a parameter, which PostgreSQL parses as its column's type. Every name is a
 * quoted identifier, and every type comes from a fixed list.
 */
import { type Column, type Table } from './tables.ts'

export interface Statement {
  readonly text: string
  readonly values: readonly (string | null)[]
  /** The number of rows that it returns if the table is as expected. */
  readonly rowCount?: number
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

export function columnDefinition(name: string, type: string): string {
  return `${quoteName(name)} ${portableType(type)}`
}

/** A type that the database may lack, such as an enum, becomes text. */
export function portableType(type: string): string {
  const fallback = type.endsWith('[]') ? 'text[]' : 'text'
  return builtInType.test(type) ? type : fallback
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

export function planDeletes(
  table: Table,
  key: readonly string[],
  rows: readonly RowWrite[],
): readonly Statement[] {
  const start = `DELETE FROM ${relationOf(table)} WHERE (${key.map(quoteName).join()}) IN`
  return statementsOf(rows, key, (tuples) => `${start} (${tuples})`)
}

/** Deletes one equal row for each of `rows`, in one scan. Rows are compared as text, because some types have no `=`. */
export function planKeylessDeletes(table: Table, rows: readonly RowWrite[]): readonly Statement[] {
  if (rows.length === 0) return []
  const textOf = (valueOf: (column: Column, at: number) => string): string => {
    // The old row of a change does not distinguish JSON's null from SQL's.
    const texts = table.columns.map((column, at) =>
      column.form.scalar === 'json'
        ? `coalesce(${valueOf(column, at)}::text, 'null')`
        : `${valueOf(column, at)}::text`,
    )
    return `ARRAY[${texts.join()}]::text[]`
  }
  const relation = relationOf(table)
  const text = `
    WITH given AS (SELECT ${textOf(({ type }, at) => `(cells ->> ${at})::${type}`)} AS id, count(*) FROM json_array_elements($1) cells GROUP BY 1),
      stored AS (SELECT tableoid, ctid, ${textOf(({ name }) => quoteName(name))} AS id FROM ${relation}),
      equal AS (SELECT tableoid, ctid, count, row_number() OVER (PARTITION BY id) FROM stored JOIN given USING (id))
    DELETE FROM ${relation} target USING equal
    WHERE target.ctid = equal.ctid AND target.tableoid = equal.tableoid AND equal.row_number <= equal.count RETURNING 1`
  const cells = rows.map((row) => table.columns.map(({ name }) => row.cells.get(name) ?? null))
  return [{ text, values: [JSON.stringify(cells)], rowCount: rows.length }]
}

/** The texts that equal no other such text of their type. In contrast, `07` equals `7`, and `1.0` equals `1`. */
function canonicalTextsOf(type: string): RegExp | undefined {
  if (/^(text|character varying(\(\d+\))?)$/.test(type)) return /^/
  if (/^(smallint|integer|bigint|numeric)$/.test(type)) return /^(0|-?[1-9]\d*)$/
  return type === 'uuid' ? /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/ : undefined
}

/** A delete overtakes the upserts of other keys only if different texts are certain to be different keys. */
export function planUpserts(
  table: Table,
  key: readonly string[],
  rows: readonly RowWrite[],
): readonly Statement[] {
  const isCanonical = table.columns
    .filter(({ name }) => key.includes(name))
    .every(({ name, type }) => {
      const texts = canonicalTextsOf(type)
      return rows.every(({ cells }) => texts?.test(cells.get(name) ?? '') === true)
    })
  if (isCanonical) return planRounds(table, key, rows)
  const starts = rows.flatMap(({ isDelete }, at) => (isDelete === rows[at - 1]?.isDelete ? [] : at))
  return starts.flatMap((start, at) => planRounds(table, key, rows.slice(start, starts[at + 1])))
}

/** Like `planUpserts`, but no write overtakes another. A trigger or a cascading delete makes their order matter. */
export function planOrderedUpserts(
  table: Table,
  key: readonly string[],
  rows: readonly RowWrite[],
): readonly Statement[] {
  const ids = new Set<string>()
  let runIndex = 0
  let runShape = ''
  const runs = Map.groupBy(rows, (row) => {
    const id = idOf(row, key)
    const shape = [row.isDelete, ...row.cells.keys()].join('\0')
    if (shape !== runShape || ids.has(id)) {
      runIndex += 1
      runShape = shape
      ids.clear()
    }
    ids.add(id)
    return runIndex
  })
  return [...runs.values()].flatMap((run) => planRounds(table, key, run))
}

function idOf({ cells }: RowWrite, key: readonly string[]): string {
  return key.map((name) => cells.get(name)).join('\0')
}

/**
 * One statement cannot change a row twice, so the Nth write of each key goes into the Nth round. No write is dropped in
 * favor of a later one: constraints and triggers then see the same records, whatever the batch size.
 */
function planRounds(
  table: Table,
  key: readonly string[],
  rows: readonly RowWrite[],
): readonly Statement[] {
  const counts = new Map<string, number>()
  const rounds = Map.groupBy(rows, (row) => {
    const id = idOf(row, key)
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
    const deletes = planDeletes(
      table,
      key,
      round.filter(({ isDelete }) => isDelete),
    )
    const shapes = Map.groupBy(
      round.filter(({ isDelete }) => !isDelete),
      ({ cells }) => defaulted.map(({ name }) => cells.has(name)).join(),
    )
    const upserts = [...shapes.values()].flatMap((same) => {
      const updated = updatable.filter(
        ({ name, hasDefault }) => !hasDefault || same[0]?.cells.has(name) === true,
      )
      return [
        ...planInserts(table, same, ` ON CONFLICT (${keyList}) DO ${updateOf(updated)}`),
        ...planIdentityChecks(table, key, same),
      ]
    })
    return [...deletes, ...upserts]
  })
}

/** No update can set a column that is `GENERATED ALWAYS AS IDENTITY`. The rows all have the same such columns. */
function planIdentityChecks(
  table: Table,
  key: readonly string[],
  rows: readonly RowWrite[],
): readonly Statement[] {
  const identities = table.columns
    .filter(({ name, isAlwaysIdentity }) => isAlwaysIdentity && rows[0]?.cells.has(name) === true)
    .map(({ name }) => name)
  const names = [...new Set([...key, ...identities])]
  if (names.length === key.length) return []
  const start = `SELECT FROM ${relationOf(table)} WHERE (${names.map(quoteName).join()}) IN`
  return statementsOf(rows, names, (tuples) => `${start} (${tuples})`).map((statement) => ({
    ...statement,
    rowCount: statement.values.length / names.length,
  }))
}

/** The rows of a table that inherits from this one are not the sink's. */
export function relationOf({ id, leafIds, sqlName }: Table): string {
  return leafIds.includes(id) ? `ONLY ${sqlName}` : sqlName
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
