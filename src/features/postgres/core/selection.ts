/**
 * The columns and rows that a source leaves out. The source applies its options itself, because a publication's column
 * list or row filter would make PostgreSQL reject the application's updates and DDL in several cases.
 */
import { type Relation, type RowChange, type Tuple } from './pgoutput.ts'
import { type NumberedColumn, type Selection, type Table } from './tables.ts'

export interface SelectionRules {
  readonly included: readonly string[]
  readonly excluded: readonly string[]
  readonly condition: string | undefined
  /** The publication's column list. */
  readonly publishedNumbers: readonly number[] | undefined
  /** The publication's row filter. */
  readonly publishedFilter: string | undefined
  readonly isRestricted: boolean
}

/** Returns the table as it is captured. `before` is its last selection. */
export function selectFrom(table: Table, rules: SelectionRules, before?: Selection): Table {
  const { included, excluded, condition, publishedNumbers, publishedFilter, isRestricted } = rules
  const names = new Set([...included, ...excluded])
  if (names.size === 0 && condition === undefined && !isRestricted)
    return { ...table, selection: undefined, rowFilter: undefined }
  const all = table.columns.map(({ name, number }) => ({ name, number }))
  // A restored database has lost the columns above its highest number, and will give their numbers to others.
  const earlier = (before?.named ?? [])
    .filter(({ name }) => names.has(name))
    .map((one) => (one.number > (table.columnNumberMax ?? Infinity) ? { ...one, number: 0 } : one))
  const aliases = (before?.aliases ?? []).filter(({ name }) => excluded.includes(name))
  const matches = all.flatMap(({ name, number }) => [
    ...(names.has(name) ? [{ name, number }] : []),
    ...aliases.filter(({ alias }) => alias === name).map((one) => ({ name: one.name, number })),
  ])
  const isNew = ({ name, number }: NumberedColumn): boolean =>
    earlier.every((one) => one.name !== name || one.number !== number)
  const named = [...earlier, ...matches.filter(isNew)]
  for (const { name, number } of named.filter((one) => excluded.includes(one.name))) {
    const alias = all.find((one) => one.number === number)?.name ?? name
    if (alias !== name && aliases.every((one) => one.name !== name || one.alias !== alias))
      aliases.push({ name, alias })
  }
  const isIn = (list: readonly string[], number: number): boolean =>
    named.some((one) => one.number === number && list.includes(one.name))
  const isCaptured = ({ number }: NumberedColumn): boolean =>
    (included.length === 0 || isIn(included, number)) &&
    !isIn(excluded, number) &&
    publishedNumbers?.includes(number) !== false
  const omitted = all.filter((column) => !isCaptured(column))
  const conditionVersion = table.columns
    .filter(
      (one) =>
        !isCaptured(one) && condition?.toLowerCase().includes(one.name.toLowerCase()) === true,
    )
    .map(({ number, version }) => `${number}@${version}`)
    .join()
  // A condition may end with a comment.
  const filters = [publishedFilter, condition].flatMap((one) =>
    one === undefined ? [] : `(${one}\n)`,
  )
  return {
    ...table,
    columns: table.columns.filter(isCaptured),
    selection: {
      omitted,
      named,
      isRestricted,
      ...(aliases.length > 0 && { aliases }),
      ...(condition !== undefined && { condition, conditionVersion }),
    },
    rowFilter: filters.length === 0 ? undefined : filters.join(' AND '),
  }
}

/** The SQL condition of a snapshot's rows. */
export function rowFilterOf({ rowFilter = 'true' }: Table): string {
  return rowFilter
}

/** Whether the topic may have rows or columns that are now left out, or lack some that are now captured. */
export function hasOtherSelection(before: Table, now: Table): boolean {
  const omitsColumnOf = (one: Table, other: Table): boolean =>
    one.selection?.omitted.some(({ number }) =>
      other.columns.some((column) => column.number === number),
    ) === true
  const versions = [before.publicationVersion, now.publicationVersion]
  return (
    before.selection?.condition !== now.selection?.condition ||
    before.selection?.conditionVersion !== now.selection?.conditionVersion ||
    omitsColumnOf(now, before) ||
    omitsColumnOf(before, now) ||
    (!versions.includes(undefined) && versions[0] !== versions[1])
  )
}

/** `blank` is for a name that cannot be attributed. It may be an omitted column, and its name alone causes a snapshot. */
export type ColumnUse = 'keep' | 'omit' | 'blank'

export function projectRelation(relation: Relation, uses: readonly ColumnUse[]): Relation {
  return { ...relation, columns: relation.columns.filter((_, at) => uses[at] !== 'omit') }
}

export function projectChange(change: RowChange, uses: readonly ColumnUse[]): RowChange {
  const project = (tuple: Tuple | undefined): Tuple | undefined =>
    tuple
      ?.map((cell, at) => (uses[at] === 'blank' ? null : cell))
      .filter((_, at) => uses[at] !== 'omit')
  return { ...change, before: project(change.before), after: project(change.after) }
}

/** The new row with the unchanged TOAST values that the old row has. A TOAST value is never NULL. */
export function newRowOf({ before, after }: RowChange): Tuple | undefined {
  return after?.map((cell, at) => (cell === undefined ? (before?.[at] ?? undefined) : cell))
}

/** An update into the filter is an insert, and one out of it is a delete. An update without an old row has kept its key. */
export function filterChange(change: RowChange, wasIn: boolean, isIn: boolean): RowChange {
  // It belongs to no relation but still counts, so that a position inside a transaction does not depend on the filter.
  if (!wasIn && !isIn) return { ...change, relationId: 0 }
  if (change.type !== 'update' || change.before === undefined || wasIn === isIn) return change
  return isIn
    ? { ...change, type: 'insert', before: undefined, after: newRowOf(change) }
    : { ...change, type: 'delete', after: undefined }
}
