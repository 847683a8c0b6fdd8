/**
 * Decides what DDL means for a table's topic. PostgreSQL replicates no DDL, so the source compares two definitions. It
 * extends the column history where that is exact, and otherwise plans the smallest snapshot that repairs the topic.
 */
import { hasOtherSelection } from './selection.ts'
import { isAwaitingSnapshot, withPartitionSnapshot, withSnapshot } from './snapshot-tasks.ts'
import {
  type CapturedTable,
  type Column,
  fieldNamesOf,
  keyFieldsOf,
  keyFormsOf,
  type SnapshotTask,
  type Table,
} from './tables.ts'
import { holdsValues } from './target-ddl.ts'
import { jsonEncoderOf } from './values.ts'

/** The type without a length or precision. A change of those alone keeps the text of each value, unless it rewrites the table. */
function unlimited(type: string): string {
  return type.replace(/\(\d+(,-?\d+)?\)/, '').replace(/^character varying/, 'text')
}

/** Whether a row may have another record key now. A renamed key column and a wider integer keep their keys. */
export function hasOtherKey(before: Table, now: Table): boolean {
  const familyOf = (type: string): string =>
    type.replace(/^(smallint|bigint)$/, 'integer').replace(/^character varying(\(\d+\))?/, 'text')
  const [old, current] = [before, now].map(({ key, columns }) =>
    key.flatMap((name) => columns.find((one) => one.name === name) ?? []),
  )
  const isSame = (one: Column, other: Column | undefined): boolean =>
    other !== undefined &&
    familyOf(one.type) === familyOf(other.type) &&
    (one.name === other.name || (before.id === now.id && one.number === other.number))
  return (
    before.key.length !== now.key.length ||
    old?.every((one, at) => isSame(one, current?.[at])) !== true
  )
}

/** Offsets of a table's topic, by partition. */
export interface TopicOffsets {
  readonly ends: readonly number[]
  /** The records before these precede all DDL that the source had not noticed. */
  readonly verified: readonly number[]
}

export interface Evolution {
  readonly table: CapturedTable
  /** Whether rows have other values, or fields another meaning, without a replicated change. */
  readonly isRewritten: boolean
}

/** Returns the table with its current definition. Its key must be the same. */
export function evolve(before: CapturedTable, now: Table, offsets: TopicOffsets): Evolution {
  const isRecreated = before.id !== now.id
  const isRewritten =
    isRecreated ||
    hasOtherSelection(before, now) ||
    hasRecreatedKey(before, now) ||
    hasRewrittenRows(before, now)
  const columns = now.columns.map((column) =>
    isRecreated ? column : withHistory(column, before, now),
  )
  const used = new Set(columns.flatMap(({ name, formerNames = [] }) => [name, ...formerNames]))
  const removed = before.leafIds.filter((id) => !now.leafIds.includes(id))
  const table: CapturedTable = {
    ...now,
    ...captureOf(before),
    columns,
    droppedNames: fieldNamesOf(before).filter((name) => !used.has(name)),
    retiredLeafIds: [...new Set([...before.retiredLeafIds, ...removed])],
    tasks: before.tasks.map((task) => continued(task, before, now)),
  }
  if (isRewritten || isAwaitingSnapshot(table)) return { table: withSnapshot(table), isRewritten }
  return { table: withPartitionTasks(table, before, offsets), isRewritten }
}

/**
 * For a table that the source has not been following. Its database may have been restored, and have given the number of
 * a lost column to a new one. The position does not rule that out, because a stored definition can be newer than it.
 * With the same or a wider type the new column passes for a rename, and a snapshot corrects any values that differ.
 */
export function withoutLostColumns(before: CapturedTable, now: Table): CapturedTable {
  const isLost = ({ number, name, formerNames = [], type }: Column): boolean =>
    !before.key.includes(name) &&
    now.columns.some(
      (one) =>
        one.number === number &&
        !holdsValues(type, one.type) &&
        ![name, ...formerNames].includes(one.name),
    )
  const columns = before.columns.filter((column) => !isLost(column))
  const kept = fieldNamesOf({ ...before, columns, droppedNames: [] })
  const droppedNames = fieldNamesOf(before).filter((name) => !kept.includes(name))
  return { ...before, columns, droppedNames }
}

/** What a definition does not replace. */
function captureOf(table: CapturedTable): Omit<CapturedTable, keyof Table> {
  const { topic, topicId, partitionCount, membershipId, generation, startOffsets } = table
  const { leafSpans, retiredLeafIds, tasks } = table
  return {
    topic,
    topicId,
    partitionCount,
    membershipId,
    keyFields: keyFieldsOf(table),
    keyForms: keyFormsOf(table),
    generation,
    startOffsets,
    retiredLeafIds,
    tasks,
    ...(leafSpans !== undefined && { leafSpans }),
  }
}

function withHistory(column: Column, before: Table, now: Table): Column {
  const old = before.columns.find(({ number }) => number === column.number)
  const [missing] = column.missingValues ?? []
  const missingJson =
    old === undefined && missing !== undefined
      ? jsonEncoderOf(column.form)(missing)
      : old?.missingJson
  const formerNames = [...new Set(old && [...(old.formerNames ?? []), old.name])].filter((name) =>
    now.columns.every((one) => one.name !== name),
  )
  return {
    ...column,
    ...(formerNames.length > 0 && { formerNames }),
    ...(missingJson !== undefined && { missingJson }),
  }
}

/**
 * While the primary key was dropped, two rows may have had one record key, so that the tombstone of one has deleted the
 * other. Widening a column of the key also recreates the constraint, but within one statement.
 */
function hasRecreatedKey(before: Table, now: Table): boolean {
  if (before.primaryKeyId === undefined || before.primaryKeyId === now.primaryKeyId) return false
  const typesOf = ({ key, columns }: Table): string =>
    key.map((name) => columns.find((one) => one.name === name)?.type).join()
  return typesOf(before) === typesOf(now)
}

function isAnyGone(before: readonly string[] = [], now: readonly string[] = []): boolean {
  const kept = new Set(now)
  return before.some((one) => !kept.has(one))
}

function hasRewrittenRows(before: CapturedTable, now: Table): boolean {
  const files = new Set(now.fileIds)
  const hasNewFiles = before.fileIds.every((id) => !files.has(id))
  const hasSameFiles = before.fileIds.join() === now.fileIds.join()
  const numberMax = before.columnNumberMax ?? before.columns.at(-1)?.number ?? 0
  const omittedNumbers = now.selection?.omitted.map(({ number }) => number) ?? []
  const addedNumbers = new Set([...now.columns.map(({ number }) => number), ...omittedNumbers])
  const fields = new Set(fieldNamesOf(before))
  const isExactAddition = ({ number, form, missingValues = [] }: Column): boolean => {
    // An earlier number was that of a generated column, which keeps its values after `DROP EXPRESSION`.
    if (number <= numberMax) return false
    // A skipped number was that of a column that came and went, and may have left values under the same name.
    for (let earlier = numberMax + 1; earlier < number; earlier++)
      if (!addedNumbers.has(earlier)) return false
    // A volatile default rewrites the table, and any rewrite erases the value of a constant one.
    if (missingValues.length === 0) return !hasNewFiles
    const isJsonNull = form.scalar === 'json' && missingValues[0]?.trim() === 'null'
    // A table that was attached brings the value that it had for the column.
    const isOwn = now.leafIds.every(
      (id) => before.leafIds.includes(id) || isCreatedInPlace(now, id),
    )
    return missingValues.length === 1 && !isJsonNull && isOwn
  }
  return now.columns.some((column) => {
    const old = before.columns.find(({ number }) => number === column.number)
    const isOwnName = old?.name === column.name || old?.formerNames?.includes(column.name) === true
    if (!isOwnName && fields.has(column.name)) return true
    if (old === undefined) return !isExactAddition(column)
    // `ALTER … TYPE … USING` can change the values and keep the type. `VACUUM FULL` alters no column.
    if (hasNewFiles && old.version !== column.version) return true
    // Within the same files, only another column with the same number has another value for the older rows.
    const [was, is] = [old, column].map(({ missingValues }) => missingValues?.toSorted().join())
    if (hasSameFiles && was !== undefined && was !== is) return true
    return isAnyGone(old.labels, column.labels) || unlimited(old.type) !== unlimited(column.type)
  })
}

function isCreatedInPlace({ createdInPlaceIds = [] }: Table, id: number): boolean {
  return createdInPlaceIds.includes(id)
}

/** A rewrite moves rows to other pages, so the scan of that relation starts over. */
function continued(task: SnapshotTask, before: Table, now: Table): SnapshotTask {
  const [id = 0] = task.leafIds
  const fileOf = ({ fileIds, leafIds }: Table): number | undefined => fileIds[leafIds.indexOf(id)]
  const leafIds = task.leafIds.filter((one) => now.leafIds.includes(one))
  if (fileOf(before) === fileOf(now)) return { ...task, leafIds }
  const { cursor: _, ...rest } = task
  return { ...rest, leafIds }
}

/**
 * The partitions that may have been unlogged for a time, so that the stream lacks their changes. `SET LOGGED` replaces
 * the file and the TOAST table, whereas `TRUNCATE` and `VACUUM FULL` keep the TOAST table's OID. PostgreSQL rejects
 * `SET UNLOGGED` for the published table itself.
 */
export function possiblyUnloggedIds(before: Table, now: Table): readonly number[] {
  const indexes = new Map(before.leafIds.map((id, at) => [id, at]))
  return now.leafIds.filter((id, at) => {
    const old = indexes.get(id)
    if (id === now.id || old === undefined || before.fileIds[old] === now.fileIds[at]) return false
    const toastId = before.toastIds?.[old] ?? 0
    return toastId === 0 || toastId !== now.toastIds?.[at]
  })
}

function withPartitionTasks(
  table: CapturedTable,
  before: CapturedTable,
  { ends, verified }: TopicOffsets,
): CapturedTable {
  const kept = new Set(table.attachments)
  const known = new Set([...before.leafIds, ...before.retiredLeafIds])
  const current = new Set(table.leafIds)
  const unlogged = new Set(possiblyUnloggedIds(before, table))
  const interrupted = before.leafIds.filter((id, at) => {
    const attachment = before.attachments?.[at]
    return (
      !current.has(id) || unlogged.has(id) || (attachment !== undefined && !kept.has(attachment))
    )
  })
  const added = table.leafIds.filter((id) => !before.leafIds.includes(id))
  const created = added.filter((id) => !known.has(id) && isCreatedInPlace(table, id))
  const attached = added.filter((id) => !created.includes(id))
  const tasks: SnapshotTask[] = []
  // All changes of these are in the stream, so their tasks start at once, and write only the rows that it lacks.
  if (created.length > 0)
    tasks.push({ scope: created, leafIds: created, sweeps: false, startOffsets: ends })
  // All records of these will name their partition, even if older records do not.
  const isAddition = interrupted.length === 0 && attached.every((id) => !known.has(id))
  if (isAddition && attached.length > 0 && table.leafSpans === undefined)
    return {
      ...table,
      tasks: [...table.tasks, ...tasks, { scope: attached, leafIds: attached, sweeps: true }],
    }
  const extended = { ...table, tasks: [...table.tasks, ...tasks] }
  return withPartitionSnapshot(extended, [...interrupted, ...attached], verified)
}

/**
 * Whether a relation of the stream, which names its columns as they were then, agrees with the column history. If not,
 * DDL came and went between two readings of the catalog. `order` is that of a partition's columns, which may be any.
 */
export function isKnownRelation(
  table: CapturedTable,
  names: readonly string[],
  order: readonly string[] = table.columns.map(({ name }) => name),
): boolean {
  const columns = names.map((name) =>
    table.columns.find((one) => one.name === name || one.formerNames?.includes(name) === true),
  )
  if (
    names.some(
      (name, at) => columns[at] === undefined && table.droppedNames?.includes(name) !== true,
    )
  )
    return false
  // Columns are added at the end, so the relation has the first of today's columns, in their order.
  return columns.filter((one) => one !== undefined).every(({ name }, at) => name === order[at])
}
