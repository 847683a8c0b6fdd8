/** Draws what an application does to the tables of a seed: statements that change rows, and routine DDL. */
import { type Random } from '../../../../src/base/random.ts'
import {
  type Column,
  createPartitionSql,
  definitionsOf,
  drawType,
  insertSql,
  namesOf,
  parentOf,
  partitionOf,
  pick,
  referenceOf,
  type Schema,
  type Table,
  valuesOf,
} from './schema.ts'

/** The bounds of a few values of `n`, or sometimes of a whole range. */
function drawSpan(random: Random, { ranges, width }: Table): readonly [number, number] {
  const start = pick(random, ranges) * width
  if (random.chance(0.1)) return [start, start + width - 1]
  const low = start + random.below(width)
  return [low, Math.min(low + random.below(6), start + width - 1)]
}

export function drawInsert(random: Random, schema: Schema, table: Table): string {
  return insertSql(schema, table, drawSpan(random, table).join(', '), random.below(1000))
}

/** It may violate a constraint. */
export function drawChange(random: Random, schema: Schema, table: Table): string {
  const { name, key, columns, traits, respell } = table
  const [low, high] = drawSpan(random, table)
  const where = `WHERE n BETWEEN ${low} AND ${high}`
  const update = (assignments: string, rows = where): string =>
    `UPDATE ${name} SET ${assignments} ${rows}`
  const assign = ({ name: column, type }: Column): string =>
    `${column} = ${type.valueOf(`n + ${random.below(1000)}`)}`
  const moved = `n + ${drawSpan(random, table)[0] - low}`
  const parent = parentOf(schema, table)
  const insert = (): string => drawInsert(random, schema, table)
  const choices = [
    insert,
    insert,
    insert,
    () => update(assign(pick(random, columns))),
    () => update(assign(pick(random, columns))),
    () => update(columns.map(assign).join(', ')),
    () => update('n = n'),
    () => `DELETE FROM ${name} ${where}`,
    () => `DELETE FROM ${name} ${where}; ${insertSql(schema, table, `${low}, ${high}`, low)}`,
  ]
  if (key.length > 0)
    choices.push(() =>
      update(
        `(n, ${namesOf(key)}) = (${moved}, ${valuesOf(key, moved)})`,
        `${where} AND ${moved} NOT IN (SELECT n FROM ${name})`,
      ),
    )
  // Such a table has equal rows, of which this changes only one.
  else
    choices.push(
      () => `INSERT INTO ${name} SELECT * FROM ${name} ${where} LIMIT 3`,
      () => `DELETE FROM ${name} WHERE ctid = (SELECT min(ctid) FROM ${name} ${where})`,
      () => update(`n = ${moved}`, `WHERE ctid = (SELECT max(ctid) FROM ${name} ${where})`),
    )
  if (respell !== undefined)
    choices.push(() => update(`${namesOf(key)} = ${respell(namesOf(key))}`))
  const mirrored = `WHERE u BETWEEN ${low} AND ${high}`
  if (traits.includes('deferrable')) choices.push(() => update(`u = ${low + high} - u`, mirrored))
  if (traits.includes('unique'))
    choices.push(
      () =>
        `${update('u = -1 - u', mirrored)}; ${update(`u = ${low + high + 1} + u`, 'WHERE u < 0')}`,
    )
  if (traits.includes('identity')) choices.push(() => update('serial = DEFAULT'))
  if (parent !== undefined)
    choices.push(() =>
      update(
        `(${namesOf(referenceOf(parent))}) = (SELECT ${namesOf(parent.key)} FROM ${parent.name} WHERE n >= ${high} ORDER BY n LIMIT 1)`,
      ),
    )
  // The source splits a transaction that has this many bytes.
  if (random.chance(0.01) && table.columns.length > 0)
    return `SELECT pg_logical_emit_message(true, 'other', 'x'); ${`${update(assign(pick(random, columns)), 'WHERE n < 400')};`.repeat(30)}`
  return pick(random, choices)()
}

export interface Migration {
  readonly sql: string
  readonly table: Table
}

/** `step` makes new names unique. Returns undefined if the drawn kind of DDL does not apply to the table. */
type DrawMigration = (random: Random, table: Table, step: number) => Migration | undefined

function withColumn(table: Table, old: Column, now: Column): Table {
  const replace = (all: readonly Column[]): Column[] => all.map((one) => (one === old ? now : one))
  return { ...table, key: replace(table.key), columns: replace(table.columns) }
}

/** Often one that another column had. */
function drawName(random: Random, { key, columns }: Table, step: number): string {
  const name = `c${random.below(6)}`
  return [...key, ...columns].some((column) => column.name === name) ? `"C ${step}"` : name
}

function addColumn(defaultOf: (column: Column, step: number) => string): DrawMigration {
  return (random, table, step) => {
    const column = { name: drawName(random, table, step), type: drawType(random, table) }
    const sql = `ALTER TABLE ${table.name} ADD ${column.name} ${column.type.sql} ${defaultOf(column, step)}`
    // A default cannot have a subquery, which the TOAST types use.
    return sql.includes('SELECT')
      ? undefined
      : { sql, table: { ...table, columns: [...table.columns, column] } }
  }
}

function nextRange(random: Random, { ranges }: Table): number {
  const unused = [0, 1, 2, 3, 4, 5].filter((range) => !ranges.includes(range))
  return pick(random, [...unused, Math.max(5, ...ranges) + 1])
}

export const migrations: Readonly<Record<string, DrawMigration>> = {
  add: addColumn(() => ''),
  'add with a constant': addColumn(({ type }, step) => `DEFAULT ${type.valueOf(String(step))}`),
  'add with a volatile default': addColumn(
    ({ type }) => `DEFAULT ${type.valueOf('(random() * 1000)::int')}`,
  ),
  drop: (random, table) => {
    const column = pick(random, table.columns)
    const columns = table.columns.filter((one) => one !== column)
    return columns.length === 0
      ? undefined
      : { sql: `ALTER TABLE ${table.name} DROP ${column.name}`, table: { ...table, columns } }
  },
  rename: (random, table, step) => {
    const column = pick(random, [...table.key, ...table.columns])
    const name = drawName(random, table, step)
    return {
      sql: `ALTER TABLE ${table.name} RENAME ${column.name} TO ${name}`,
      table: withColumn(table, column, { ...column, name }),
    }
  },
  widen: (random, table) => {
    const columns = [...table.key, ...table.columns].filter(({ type }) => type.wider)
    const column = columns[random.below(columns.length)]
    const type = column?.type.wider
    if (column === undefined || type === undefined) return undefined
    return {
      sql: `ALTER TABLE ${table.name} ALTER ${column.name} TYPE ${type.sql}`,
      table: withColumn(table, column, { ...column, type }),
    }
  },
  convert: (random, table, step) => {
    const { name, type } = pick(random, table.columns)
    const value = type.valueOf(`n + ${step}`)
    return value.includes('SELECT')
      ? undefined
      : { sql: `ALTER TABLE ${table.name} ALTER ${name} TYPE ${type.sql} USING ${value}`, table }
  },
  truncate: (random, table) => {
    const isWhole = !table.isPartitioned || random.chance(0.3)
    const { name } = isWhole ? table : partitionOf(table, pick(random, table.ranges))
    return { sql: `TRUNCATE ${name} CASCADE`, table }
  },
  vacuum: (random, table) => ({
    sql: `VACUUM ${pick(random, ['FULL', 'FREEZE'])} ${table.name}`,
    table,
  }),
  'create a partition': (random, table) => {
    const range = nextRange(random, table)
    const now = { ...table, ranges: [...table.ranges, range] }
    return table.isPartitioned ? { sql: createPartitionSql(table, range), table: now } : undefined
  },
  'attach a partition': (random, table, step) => {
    if (!table.isPartitioned) return undefined
    const range = nextRange(random, table)
    const { name, bound } = partitionOf(table, range)
    const series = `${range * table.width}, ${(range + 1) * table.width - 1}, 3`
    return {
      sql: `CREATE TABLE ${name} (${definitionsOf(table).toReversed().join(', ')}); ALTER TABLE ${name} REPLICA IDENTITY ${table.identity};
        ${insertSql([], { ...table, name }, series, step)}; ALTER TABLE ${table.name} ATTACH PARTITION ${name} ${bound}`,
      table: { ...table, ranges: [...table.ranges, range] },
    }
  },
  'remove a partition': (random, table, step) => {
    if (!table.isPartitioned || table.ranges.length === 1) return undefined
    const range = pick(random, table.ranges)
    const { name } = partitionOf(table, range)
    const detach = `ALTER TABLE ${table.name} DETACH PARTITION ${name}; ALTER TABLE ${name} RENAME TO detached_${step}`
    return {
      sql: pick(random, [`DROP TABLE ${name}`, detach]),
      table: { ...table, ranges: table.ranges.filter((one) => one !== range) },
    }
  },
  'detach and attach a partition': (random, table) => {
    if (!table.isPartitioned) return undefined
    const { name, bound } = partitionOf(table, pick(random, table.ranges))
    return {
      sql: `ALTER TABLE ${table.name} DETACH PARTITION ${name}; DELETE FROM ${name} WHERE n % 3 = 0; ALTER TABLE ${table.name} ATTACH PARTITION ${name} ${bound}`,
      table,
    }
  },
}
