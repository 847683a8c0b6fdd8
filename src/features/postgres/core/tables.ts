/** The definition of a PostgreSQL table, and what a source stores about it, including the history of its columns. */
import { type ValueForm } from './values.ts'

export interface Column {
  readonly name: string
  /** `attnum`, which a renamed column keeps and a recreated one does not. */
  readonly number: number
  /** In SQL, with domains resolved. */
  readonly type: string
  readonly form: ValueForm
  readonly hasDefault: boolean
  /** The text of the constant default with which it was added, for each partition that differs. A rewrite erases it. */
  readonly missingValues?: readonly string[]
  readonly isAlwaysIdentity: boolean
  /** The ID of the transaction that last altered it. */
  readonly version: string
  /**
   * What determines a value's text, at any depth of its type. An entry that disappears causes a snapshot.
   * - `OID LABEL` and `version OID XMIN` for each enum value. The second also changes if a label is renamed back.
   * - `OID {NUMBERS}` for the attributes of each composite type.
   * - `nested COUNT` for enum values in a composite type, a range or an array of arrays, which `enum-labels.ts` cannot check.
   */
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
  /** Each name in the options with every column that has had it, so that an option follows a renamed column. The number 0 is for one that a restore has lost. */
  readonly named: readonly NumberedColumn[]
  /** Each other name that an excluded column has had, with its name in the options. A restore can give it another number. */
  readonly aliases?: readonly { readonly name: string; readonly alias: string }[]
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
  /** The OID of the primary key's constraint, which `REINDEX` keeps. Missing if Sluice 0.5.0 stored the table. */
  readonly primaryKeyId?: number | null
  /** The relations that hold the rows: the table itself, or its partitions. */
  readonly leafIds: readonly number[]
  /** The file of each of `leafIds`, which a rewrite replaces. */
  readonly fileIds: readonly number[]
  /** The OID of the TOAST table of each of `leafIds`, or 0 if it has none. */
  readonly toastIds?: readonly number[]
  /** Each of `leafIds` with the transactions that attached it, and `unlogged` if it is. Changes of a detached or unlogged partition are not published. */
  readonly attachments?: readonly string[]
  /** Those of `leafIds` that have been attached and logged ever since they were created. */
  readonly createdInPlaceIds?: readonly number[]
  /** Set if a source leaves out columns or rows. `columns` then has only the captured ones. */
  readonly selection?: Selection | undefined
  /** The SQL condition of the captured rows, from the options and the publication. */
  readonly rowFilter?: string | undefined
  /** The transaction that last altered the publication's name, owner or options. Changes may be missing around it. */
  readonly publicationVersion?: string
  /** Each follows its parent. */
  readonly partitions?: readonly Partition[]
}

/** A snapshot of a table, or of some of its partitions. All offsets are by partition of the topic. */
export interface SnapshotTask {
  /** The relations whose rows it replaces. Null stands for the whole table. */
  readonly scope: readonly number[] | null
  /** The relations that it has yet to read. */
  readonly leafIds: readonly number[]
  /** Whether the topic may have rows of `scope` that are gone, and need their tombstones. */
  readonly sweeps: boolean
  /** Set when it starts. The records of `scope` before these may be outdated. */
  readonly startOffsets?: readonly number[]
  /** Before these, no key of `scope` has moved to another relation. */
  readonly movedFrom?: readonly number[]
  readonly cursor?: {
    /** The next page of the first of `leafIds`. */
    readonly page: number
    /** Of its records, which tells them from changes. */
    readonly timestampMs: number
    /** Between `startOffsets` and these, there is no change. */
    readonly changesFrom: readonly number[]
    /** Its records before these are those of earlier pages. */
    readonly rowsFrom: readonly number[]
  }
}

/** The offsets between which all records of one relation lie, by partition of the topic. */
export interface LeafSpan {
  readonly from: readonly number[]
  /** Missing while the relation is being written. */
  readonly to?: readonly number[]
}

/** Why a source does not capture a table. */
export interface TableProblem {
  readonly message: string
  /** It lasts until the table passes its checks, its topic is deleted, the source restarts, or its options list it again. */
  readonly until: 'checks' | 'new-topic' | 'restart' | 'listed'
}

/** A table that has a topic. */
export interface CapturedTable extends Table {
  readonly topic: string
  readonly topicId: string
  /** The name that each column of `key` has in record keys. Default: its own. */
  readonly keyFields?: readonly string[]
  /** The form that each column of `key` has in record keys. Default: its own. */
  readonly keyForms?: readonly ValueForm[]
  /** As of the first snapshot. Later partitions stay empty, because moving a key would reorder its changes. */
  readonly partitionCount: number
  /** Identifies the table's entry in the publication, and changes if the table was ever removed from it. */
  readonly membershipId: number
  /** The fields that records in the topic may have, and that belong to no column. */
  readonly droppedNames?: readonly string[]
  /** See `TableLayout`, also for the next. */
  readonly generation: number
  readonly startOffsets: readonly number[]
  /** By relation ID, for each that may have rows in the topic. Missing if Sluice 0.5.0 took the last snapshot. */
  readonly leafSpans?: Readonly<Record<number, LeafSpan>>
  /** The partitions that are gone, but may still have changes in the stream or rows in the topic. */
  readonly retiredLeafIds: readonly number[]
  /** They run in this order. Without any, the topic is the table as of the position. */
  readonly tasks: readonly SnapshotTask[]
  readonly problem?: TableProblem
}

type History = Pick<Column, 'name' | 'formerNames' | 'missingJson'>

export function keyFieldsOf({ keyFields, key }: CapturedTable): readonly string[] {
  return keyFields ?? key
}

export function keyFormsOf({ keyForms, key, columns }: CapturedTable): readonly ValueForm[] {
  return keyForms ?? key.flatMap((name) => columns.find((one) => one.name === name)?.form ?? [])
}

/** The fields that the records of a table may have. */
export function fieldNamesOf({ columns, droppedNames = [] }: CapturedTable): readonly string[] {
  return [
    ...droppedNames,
    ...columns.flatMap(({ name, formerNames = [] }) => [...formerNames, name]),
  ]
}

/**
 * The name that the column of a field has now. Undefined if it was dropped. Within one generation of a topic, a field
 * name always means the same column, so the offset of a record does not matter.
 */
export function currentName(columns: readonly History[], field: string): string | undefined {
  return columns.find(
    ({ name, formerNames }) => name === field || formerNames?.includes(field) === true,
  )?.name
}

/** The JSON text of each column, given that of each field of a record. */
export function currentFields(
  columns: readonly History[],
  fields: ReadonlyMap<string, string>,
): Map<string, string> {
  const current = new Map<string, string>()
  for (const { name, formerNames = [], missingJson = 'null' } of columns) {
    const field = fields.has(name) ? name : formerNames.find((former) => fields.has(former))
    current.set(name, fields.get(field ?? name) ?? missingJson)
  }
  return current
}
