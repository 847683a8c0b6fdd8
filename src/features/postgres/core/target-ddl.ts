/**
 * Plans the DDL that gives a target the columns and partitions that its source has now. A change that an operator has
 * already made to the target is skipped.
 */
import { portableType, quoteName, relationOf } from './sink-statements.ts'
import {
  type CapturedTable,
  type Column,
  type Partition,
  type Table,
  currentName,
} from './tables.ts'
import { postgresTextOf } from './values.ts'

export type SourceDefinition = Pick<Table, 'id' | 'columns' | 'key' | 'partitions'>

/** What a sink stores with its offsets: the source's table as the target has followed it. */
export interface Definition {
  readonly id: number
  readonly columns: readonly Pick<Column, 'name' | 'number' | 'type'>[]
  /** The names that the source no longer uses, with their last types. The target of one topic may still have them. */
  readonly leftovers?: readonly Pick<Column, 'name' | 'type'>[]
  /** The SQL name and the bound of each partition. */
  readonly partitions: readonly (readonly [string, string])[]
  /** Identifies the snapshot that the rows of a whole-source sink stem from. */
  readonly generation?: string | undefined
}

export type ColumnChange =
  | { readonly type: 'drop' | 'drop-expression'; readonly name: string }
  | { readonly type: 'rename'; readonly from: string; readonly to: string }
  /** The source needs the name for values of another type, so the column keeps its values under another. */
  | { readonly type: 'set-aside'; readonly from: string; readonly to: string }
  /** The target has a column of the new name too, which needs the values. */
  | { readonly type: 'merge'; readonly from: string; readonly to: string }
  /** `fill`: the target has the new column, but its rows may lack the value that the source gave them. */
  | { readonly type: 'add' | 'fill' | 'retype'; readonly column: Column }

/** `all` follows every change. `add` never drops or narrows a column. `none` is for a role that runs no DDL. */
export type DdlPolicy = 'all' | 'add' | 'none'

/** PostgreSQL's limit. */
const columnCountMax = 1600

function everyColumnOf(definition?: Definition): readonly Pick<Column, 'name' | 'type'>[] {
  return [...(definition?.columns ?? []), ...(definition?.leftovers ?? [])]
}

export function definitionOf(
  {
    id,
    columns,
    partitions = [],
    droppedNames = [],
  }: SourceDefinition & Pick<CapturedTable, 'droppedNames'>,
  before: Definition | undefined,
  generation?: string,
): string {
  const names = new Set(columns.map(({ name }) => name))
  const known = everyColumnOf(before)
  // These were dropped before the sink's first start, so their types are unknown.
  const older = [...new Set(droppedNames)].filter((name) => known.every((one) => one.name !== name))
  const leftovers = [...known, ...older.map((name) => ({ name, type: '' }))]
    .filter(({ name }) => !names.has(name))
    .slice(0, columnCountMax)
    .map(({ name, type }) => ({ name, type }))
  const definition: Definition = {
    id,
    columns: columns.map(({ name, number, type }) => ({ name, number, type })),
    ...(leftovers.length > 0 && { leftovers }),
    partitions: partitions.map((one) => [sqlNameOf(one), one.bound]),
    generation,
  }
  return JSON.stringify(definition)
}

export function sqlNameOf({ schema, name }: Pick<Table, 'schema' | 'name'>): string {
  return `${quoteName(schema)}.${quoteName(name)}`
}

/** A restored database gives the number of a lost column to the next new one, so a rename needs more evidence. */
function isSameColumn(
  old: Definition['columns'][number],
  column: Column,
  { columns, key }: SourceDefinition,
): boolean {
  if (old.number !== column.number) return false
  const owner = currentName(columns, old.name)
  if (owner === column.name || key.includes(column.name)) return true
  // A column loses a former name when another one takes it. The source then writes every row again.
  return owner !== undefined && old.type === column.type
}

/** The type of each column of a target by its name, and undefined for a generated one. */
type TargetTypes = ReadonlyMap<string, string | undefined>

/** For each of the source's columns, what it was in `before`. */
function oldColumnsOf(
  before: Definition | undefined,
  now: SourceDefinition,
): readonly (Definition['columns'][number] | undefined)[] {
  return now.columns.map((column) =>
    before?.columns.find((one) =>
      before.id === now.id
        ? isSameColumn(one, column, now)
        : currentName(now.columns, one.name) === column.name,
    ),
  )
}

/** The types of a family accept each other's text, within their ranges. */
function familyOf(type: string): string {
  return portableType(type)
    .replace(/\(.*\)/, '')
    .replace(/^(smallint|integer|bigint|real|double precision)/, 'numeric')
    .replace(/^character( varying)?/, 'text')
    .replace(/^timestamp with(out)? time zone/, 'date')
    .replace(/^jsonb/, 'json')
}

/** The target's columns whose names the source now uses for another type. The source then writes every row again. */
function outdatedNamesOf(
  before: Definition | undefined,
  now: SourceDefinition,
  target: TargetTypes,
): readonly string[] {
  const olds = oldColumnsOf(before, now)
  const earlier = everyColumnOf(before)
  return now.columns.flatMap(({ name, type }, at) => {
    const owner = earlier.find((one) => one.name === name)
    const actual = target.get(name)
    if (owner === undefined || actual === undefined || now.key.includes(name)) return []
    if ([owner.type, actual].includes(type) || actual === portableType(type)) return []
    // After a restore, another column can have the same name and number.
    if (owner === olds[at]) {
      const isCompatible =
        familyOf(actual) === familyOf(type) ||
        holdsValues(actual, type) ||
        holdsValues(type, actual)
      return actual === owner.type && !isCompatible ? name : []
    }
    const renamed = now.columns.find((_, other) => olds[other] === owner)
    return renamed === undefined || target.has(renamed.name) ? name : []
  })
}

/** Stays within the 63 bytes of a name. */
function asideNameOf(name: string, target: TargetTypes): string {
  const [start = ''] = /^[ -~]{13,50}|^.{0,12}/su.exec(name) ?? []
  let number = 1
  while (target.has(`${start}_old${number}`)) number++
  return `${start}_old${number}`
}

export function planColumnChanges(
  before: Definition | undefined,
  now: SourceDefinition,
  target: TargetTypes,
  policy: DdlPolicy,
): readonly ColumnChange[] {
  const types = new Map(target)
  const changes: ColumnChange[] = []
  for (const from of policy === 'all' ? [] : outdatedNamesOf(before, now, target)) {
    const to = asideNameOf(from, types)
    changes.push({ type: 'set-aside', from, to })
    types.set(to, types.get(from)).delete(from)
  }
  return [...changes, ...planFollowing(before, now, types, policy)]
}

function planFollowing(
  before: Definition | undefined,
  now: SourceDefinition,
  target: TargetTypes,
  policy: DdlPolicy,
): readonly ColumnChange[] {
  const olds = oldColumnsOf(before, now)
  const dropped = (policy === 'all' ? (before?.columns ?? []) : [])
    .filter((one) => target.has(one.name) && !olds.includes(one))
    .map(({ name }) => name)
  const pairs = now.columns.map((column, at) => {
    const old = olds[at]
    const names = [old?.name ?? column.name, ...(column.formerNames ?? [])]
    const from = names.find((name) => target.has(name) && !dropped.includes(name))
    return { column, old, from: from ?? column.name }
  })
  const renamed = pairs.filter(({ column, from }) => from !== column.name)
  const isFree = (name: string): boolean =>
    !target.has(name) ||
    dropped.includes(name) ||
    (policy === 'all' && renamed.some(({ from }) => from === name))
  const changes: ColumnChange[] = dropped.map((name) => ({ type: 'drop', name }))
  const types = new Map([...target].filter(([name]) => !dropped.includes(name)))
  const moves = renamed.filter(({ column }) => isFree(column.name))
  // Names can be swapped, so such a column passes through a temporary name.
  const viaOf = ({ column, from }: (typeof pairs)[number]): string =>
    moves.some((other) => other.column.name === from) ? `sluice_renamed_${column.number}` : from
  for (const move of moves) {
    if (viaOf(move) !== move.from)
      changes.push({ type: 'rename', from: move.from, to: viaOf(move) })
    types.delete(move.from)
  }
  for (const move of moves) {
    changes.push({ type: 'rename', from: viaOf(move), to: move.column.name })
    types.set(move.column.name, target.get(move.from))
  }
  for (const pair of pairs) {
    const { column, old, from } = pair
    const type = types.get(column.name)
    if (renamed.includes(pair) && !moves.includes(pair) && old !== undefined) {
      // Without the former name, the source has written every row again.
      if (column.formerNames?.includes(from) === true)
        changes.push({ type: 'merge', from, to: column.name })
      if (policy === 'all') changes.push({ type: 'drop', name: from })
    }
    if (!types.has(column.name)) changes.push({ type: 'add', column })
    else if (type === undefined && policy === 'all')
      changes.push({ type: 'drop-expression', name: column.name })
    else if (type === undefined || before === undefined) continue
    else if (old === undefined && column.missingJson !== undefined)
      changes.push({ type: 'fill', column })
    else if (old?.type === type && followsType(policy, type, column.type))
      changes.push({ type: 'retype', column })
  }
  return changes
}

/** Each type in one of these lists holds every value of those before it. */
const widenings = [
  ['smallint', 'integer', 'bigint', 'numeric'],
  ['real', 'double precision', 'numeric'],
  ['date', 'timestamp without time zone'],
]

function followsType(policy: DdlPolicy, from: string, to: string): boolean {
  return policy !== 'none' && from !== to && (policy === 'all' || holdsValues(from, to))
}

/** Whether the type `to` holds every value of `from`. */
export function holdsValues(from: string, to: string): boolean {
  if (to === (from.endsWith('[]') ? 'text[]' : 'text')) return true
  const limits = /\((\d+)(?:,(-?\d+))?\)/
  const [before, now] = [from, to].map((type) => {
    const [, precision = Infinity, scale = 0] = limits.exec(type) ?? []
    return {
      base: type.replace(limits, ''),
      whole: Number(precision) - Number(scale),
      scale: Number(scale),
    }
  })
  if (before === undefined || now === undefined) return false
  if (before.base === now.base)
    return now.whole === Infinity || (now.whole >= before.whole && now.scale >= before.scale)
  return widenings.some((list) => list.includes(from) && list.indexOf(to) > list.indexOf(from))
}

function quoteLiteral(text: string | null): string {
  return text === null ? 'NULL' : `E'${text.replaceAll(/['\\]/g, '$&$&')}'`
}

/** `typeOf` returns the type of a source's column in the target's database. */
export function columnChangeSql(
  table: Table,
  change: ColumnChange,
  typeOf: (column: Column) => string,
): string {
  const alter = `ALTER TABLE ${table.sqlName}`
  if ('name' in change) {
    const name = quoteName(change.name)
    return change.type === 'drop'
      ? `${alter} DROP ${name};`
      : `${alter} ALTER ${name} DROP EXPRESSION;`
  }
  if ('from' in change) {
    const [from, to] = [quoteName(change.from), quoteName(change.to)]
    if (change.type === 'set-aside') {
      // An upsert keeps only the columns that have a default, and PostgreSQL does not store a plain NULL as one.
      const type = table.columns.find(({ name }) => name === change.from)?.type ?? 'text'
      return `${alter} RENAME ${from} TO ${to}; ${alter} ALTER ${to} DROP NOT NULL, ALTER ${to} SET DEFAULT coalesce(NULL::${type});`
    }
    return change.type === 'rename'
      ? `${alter} RENAME ${from} TO ${to};`
      : `UPDATE ${relationOf(table)} SET ${to} = ${from};`
  }
  const { missingJson, form } = change.column
  const name = quoteName(change.column.name)
  const type = typeOf(change.column)
  const value = quoteLiteral(postgresTextOf(missingJson ?? 'null', form))
  if (change.type === 'retype') return `${alter} ALTER ${name} TYPE ${type};`
  if (change.type === 'fill')
    return `UPDATE ${relationOf(table)} SET ${name} = ${value} WHERE ${name}::text IS DISTINCT FROM ${value}::${type}::text;`
  return missingJson === undefined
    ? `${alter} ADD ${name} ${type};`
    : `${alter} ADD ${name} ${type} DEFAULT ${value}; ${alter} ALTER ${name} DROP DEFAULT;`
}

const literal = String.raw`(('[^'\\]*')+|-?[\d.]+|[A-Za-z]+|(modulus|remainder) \d+)`
const list = String.raw`\(${literal}(, ${literal})*\)`
const plainBound = new RegExp(
  `^(DEFAULT|FOR VALUES (IN ${list}|WITH ${list}|FROM ${list} TO ${list}))$`,
)
const plainKey = /^(RANGE|LIST|HASH) \(("[^"]*"|[\w, ])+\)$/

/** The text comes from a topic. PostgreSQL must also accept it as the name of a type before it is used. */
export function isPlainType(type: string): boolean {
  return /^("[^"]*"|[\w ,.()[\]]|-\d)+$/.test(type)
}

/** Undefined if its bound or key is an expression, which a sink does not run because it comes from a topic. */
export function createPartitionSql(partition: Partition): string | undefined {
  const { parent, bound, key } = partition
  if (!plainBound.test(bound) || (key !== null && !plainKey.test(key))) return undefined
  return `CREATE TABLE ${sqlNameOf(partition)} PARTITION OF ${sqlNameOf(parent)} ${bound}${key === null ? '' : ` PARTITION BY ${key}`};`
}
