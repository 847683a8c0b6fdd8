/** The definition of a PostgreSQL table, and what a source must do when it changes. */
import { type ValueForm } from './values.ts'

export interface Column {
  readonly name: string
  /** `attnum`, which a renamed column keeps and a recreated one does not. */
  readonly number: number
  /** In SQL, with domains resolved. */
  readonly type: string
  readonly form: ValueForm
  readonly hasDefault: boolean
  /** Whether it was added with a constant default. Any other default rewrites the table. */
  readonly hasMissingValue: boolean
  readonly isAlwaysIdentity: boolean
  /** The ID of the transaction that last altered it. */
  readonly version: string
  /** Each enum value and each composite type's attributes, at any depth of its type. They determine a value's text. */
  readonly labels?: readonly string[]
  /** The names that it has in older records of a source's topic. */
  readonly formerNames?: readonly string[]
  /** Its value in the records that a source wrote before it was added. Default: null. */
  readonly missingJson?: string
}

/** A partition at any level of a table. */
export interface Partition extends Pick<Table, 'schema' | 'name'> {
  readonly parent: Pick<Table, 'schema' | 'name'>
  /** In SQL, such as `FOR VALUES IN (1)`. */
  readonly bound: string
  /** In SQL, such as `LIST (region)`, if it is partitioned itself. An expression appears as `?`. */
  readonly key: string | null
}

export interface NumberedColumn {
  readonly name: string
  readonly number: number
}

export interface Selection {
  /** The columns that the options or the publication leave out. */
  readonly omitted: readonly NumberedColumn[]
  /** Each name in the options with every column that has had it, so that an option follows a renamed column. */
  readonly named: readonly NumberedColumn[]
  /** The option `where`. */
  readonly condition?: string
  /** Changes if DDL alters an omitted column that the condition may use, which can move rows across it. */
  readonly conditionVersion?: string
  /** Whether an administrator has given the table a column list or a row filter in the publication. */
  readonly isRestricted: boolean
}

export interface Table {
  readonly id: number
  readonly schema: string
  readonly name: string
  /** The qualified name, as PostgreSQL quotes it. */
  readonly sqlName: string
  /** Without generated columns, which are neither replicated nor written. */
  readonly columns: readonly Column[]
  /** The highest `number`, including those of generated and dropped columns. */
  readonly columnNumberMax?: number
  /** The primary key, or else the replica identity index. Empty if it has neither. */
  readonly key: readonly string[]
  /** The relations that hold the rows: the table itself, or its partitions. */
  readonly leafIds: readonly number[]
  /** The file of each of `leafIds`, which a rewrite replaces. */
  readonly fileIds: readonly number[]
  /** Each of `leafIds` with the transactions that attached it, and `unlogged` if it is. Changes of a detached or unlogged partition are not published. */
  readonly attachments?: readonly string[]
  /** Set if a source leaves out columns or rows. `columns` then has only the captured ones. */
  readonly selection?: Selection | undefined
  /** The SQL condition of the captured rows, from the options and the publication. */
  readonly rowFilter?: string | undefined
  /** The transaction that last altered the publication's name, owner or options. Changes may be missing around it. */
  readonly publicationVersion?: string
  /** Each follows its parent. */
  readonly partitions?: readonly Partition[]
}

/** A table whose snapshot is in its topic. */
export interface CapturedTable extends Table {
  readonly topic: string
  readonly topicId: string
  /** The name that each column of `key` has in record keys. Default: its own. */
  readonly keyFields?: readonly string[]
  /** As of the first snapshot. Later partitions stay empty, because moving a key would reorder its changes. */
  readonly partitionCount: number
  /** Identifies the table's entry in the publication, and changes if the table was ever removed from it. */
  readonly membershipId: number
  /** The columns that were dropped since the snapshot. Records in the topic still have them. */
  readonly droppedNames?: readonly string[]
  /** Rows have changed without a replicated change, so the table needs another snapshot. */
  readonly isStale: boolean
  /** For each partition, where a repeated snapshot starts. Keys without a later record still need their tombstones. */
  readonly sweepBefore: readonly number[] | null
}

/** Equal for two tables exactly if they give a row the same record key. */
export function keySignatureOf(
  key: readonly string[],
  columns: readonly Pick<Column, 'name' | 'form'>[],
): string {
  return JSON.stringify(key.map((name) => [name, columns.find((one) => one.name === name)?.form]))
}

/** The type without a length limit, which cannot change a value. */
function unlimited(type: string): string {
  return type.replace(/^character varying(\(\d+\))?/, 'text')
}

/** Whether the key's values may have other record keys now. */
export function hasOtherKey(before: Table, now: Table): boolean {
  const typesOf = ({ key, columns }: Table): string =>
    key.map((name) => unlimited(columns.find((one) => one.name === name)?.type ?? '')).join()
  return (
    typesOf(before) !== typesOf(now) ||
    keySignatureOf(before.key, before.columns) !== keySignatureOf(now.key, now.columns)
  )
}

/** The fields that the records of a table may have. */
export function fieldNamesOf({ columns, droppedNames = [] }: CapturedTable): readonly string[] {
  return [...droppedNames, ...columns.map(({ name }) => name)]
}

function isAnyGone(before: readonly string[] = [], now: readonly string[] = []): boolean {
  const kept = new Set(now)
  return before.some((one) => !kept.has(one))
}

/** Whether DDL has changed existing rows, for which PostgreSQL replicates nothing. */
export function hasRewrittenRows(
  before: CapturedTable,
  now: Table,
  filledLeafIds: readonly number[],
): boolean {
  const hasNewFiles = before.fileIds.every((id) => !now.fileIds.includes(id))
  const numberMax = before.columnNumberMax ?? before.columns.at(-1)?.number ?? 0
  const added = now.columns.filter(({ number }) => number > numberMax)
  // An earlier number was that of a generated column, which keeps its values after `DROP EXPRESSION`. A skipped
  // number was that of a column that came and went, and may have left values in the topic under the same name.
  const isUnused = (column: Column): boolean =>
    added[column.number - numberMax - 1] === column &&
    before.droppedNames?.includes(column.name) !== true
  const isRewritten = (column: Column): boolean => {
    const old = before.columns.find(
      ({ number, name }) => number === column.number || name === column.name,
    )
    if (old === undefined) return column.hasMissingValue || hasNewFiles || !isUnused(column)
    // `ALTER … TYPE … USING` can change the values and keep the type. `VACUUM FULL` alters no column.
    if (hasNewFiles && old.version !== column.version) return true
    return (
      old.number !== column.number ||
      old.name !== column.name ||
      isAnyGone(old.labels, column.labels) ||
      unlimited(old.type) !== unlimited(column.type)
    )
  }
  return (
    now.columns.some(isRewritten) ||
    isAnyGone(before.attachments, now.attachments) ||
    before.leafIds.some((id) => !now.leafIds.includes(id)) ||
    filledLeafIds.some((id) => !before.leafIds.includes(id))
  )
}
