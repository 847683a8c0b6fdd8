/**
 * The operations on Iceberg tables. Any broker handles them: it reads the warehouse itself, and passes a command to the
 * table's writer, which is the leader of the topic's partition 0.
 *
 * A table has its topic's name. Once that topic is deleted, the name is `TOPIC@TOPIC-ID`.
 */
import {
  copiedBytes,
  count,
  enumOf,
  flag,
  list,
  nodeId,
  nonEmptyList,
  offset,
  optional,
  partition,
  shape,
  text,
  topicId,
  trueOrAbsent,
  type Value,
} from '../../../../protocol/core/api/shape.ts'
import { type Permissions, isNode, mayDescribe } from '../../../../protocol/core/api/guards.ts'
import { onTopic, notAudited } from '../../../../protocol/core/api/audited-change.ts'
import { defineOperation } from '../../../../protocol/core/api/operation.ts'

/** The topic whose ACLs apply to a table. */
export function topicOfTable(name: string): string {
  return name.split('@', 1)[0] ?? name
}

const tableName = shape({
  /** Name of the table: its topic's name, or `TOPIC@TOPIC-ID` once the topic is deleted. */
  name: text,
  /** Name of the topic. */
  topic: text,
  /** ID of the topic. A recreated topic has another ID, and another table. */
  topicId,
})
/**
 * An Iceberg table and its topic.
 *
 * @interface
 */
export type TableName = Value<typeof tableName>

const tablePartition = shape({
  /** Index of the partition. */
  partition,
  /** The table holds the committed records before this offset. Absent until the partition is first read. */
  nextOffset: optional(offset),
  /** The partition's last stable offset. Absent if its leader did not respond, or the topic is deleted. */
  endOffset: optional(offset),
  /**
   * Absent unless the partition is paused. `diverged`: the log lost records that the table has. `invalid`: the
   * record at `nextOffset` cannot be converted.
   */
  pause: optional(enumOf(['diverged', 'invalid'])),
})
/**
 * The progress of an Iceberg table in one partition of its topic.
 *
 * @interface
 */
export type TablePartition = Value<typeof tablePartition>

const tableState = enumOf(
  ['starting', 'running', 'paused', 'failing', 'offline', 'disabled', 'topic-deleted'],
  'failing',
)
/**
 * The state of an Iceberg table.
 *
 * - `starting`: the writer has not taken over the table yet.
 * - `running`: the writer's last round succeeded.
 * - `paused`: the table or one of its partitions waits for an operator.
 * - `failing`: the writer retries after an error.
 * - `offline`: partition 0 has no leader, or its leader did not respond.
 * - `disabled`, `topic-deleted`: the table has no writer, and keeps its rows.
 *
 * @useDeclaredType
 */
export type TableState = Value<typeof tableState>

const tableContents = shape({
  /** The table's directory, as an `s3://` or `file://` URL. */
  location: text,
  /** The URL of the current metadata file. */
  metadataLocation: text,
  /** How values are stored: `bytes`, `string` or `schema`. */
  mode: text,
  /** `none`, `hour`, `day` or `month`. */
  partitioning: text,
  /** Rows in the current snapshot, including invalid ones. */
  rowCount: count,
  /** Invalid records that became rows, including rows that the table's retention has removed since. */
  invalidRowCount: count,
  /** Offsets that were deleted from the topic before the table read them. */
  skippedOffsetCount: count,
  /** Data files in the current snapshot. */
  fileCount: count,
  /** Total size of the data files. */
  sizeBytes: count,
  /** Snapshots that are kept for time travel. */
  snapshotCount: count,
  /** The time of the current snapshot, in ms since the Unix epoch. */
  committedAtMs: optional(count),
})
/**
 * What the warehouse holds of an Iceberg table.
 *
 * @interface
 */
export type TableContents = Value<typeof tableContents>

const tableDescription = shape({
  ...tableName.fields,
  /** Whether the table is being written. */
  state: tableState,
  /** Why the table is paused, failing or offline, and what to do. */
  reason: optional(text),
  /** The broker that writes the table. */
  writer: optional(nodeId),
  /** Absent before the table's first write, and if the warehouse cannot be read. */
  contents: optional(tableContents),
  /** Committed offsets that the table has not reached. Absent if unknown. */
  lag: optional(count),
  /** Time since the table last had all committed records. Absent if unknown. */
  lagMs: optional(count),
  /** The progress in each partition of the topic. */
  partitions: list(tablePartition),
  /** The table's name in the catalog, if `sluice.iceberg.name` sets one. */
  catalogName: optional(text),
  /** A rebuild is in progress. `contents` is what queries see, and the lag and offsets are those of the rebuild. */
  isRebuilding: optional(trueOrAbsent),
  /** An open transaction holds back records, which the lag does not count. */
  hasOpenTransaction: optional(trueOrAbsent),
  /** Why a query may give an unexpected result, such as a field that is split between two columns. */
  warnings: nonEmptyList(text),
})
/**
 * The state, contents and lag of an Iceberg table.
 *
 * @interface
 */
export type TableDescription = Value<typeof tableDescription>

const writerStatus = shape({
  state: tableState,
  /** Why the table is paused or failing, and what to do. */
  reason: optional(text),
  /** Time since the table last had all committed records. Absent if unknown. */
  lagMs: optional(count),
})
export type WriterStatus = Value<typeof writerStatus>

/** The rows that have one of the keys, or one of the offsets. */
const erasedRows = shape({
  /** The bytes of at most 1,000 keys. */
  keys: list(copiedBytes),
  /** Absent to select by key only. */
  offsets: optional(
    shape({
      partition,
      /** The first offset. */
      first: offset,
      /** The last offset, inclusive. */
      last: offset,
    }),
  ),
})

/** The arguments of `erase` and `rebuild`. */
const commandArguments = {
  /** The rows to erase. */
  rows: optional(erasedRows),
  /** A rebuild derives its columns again, and gets a new UUID. */
  resetsColumns: optional(trueOrAbsent),
}
const commandResult = {
  /** False after `flush`, and after `resume` if nothing was paused. */
  isChanged: flag,
  /** The rows that an erasure removed. */
  erasedRowCount: optional(count),
}

/** A rebuild deletes the rows whose records the topic no longer has. */
export const tableActionOperations = {
  flush: 'read',
  resume: 'alter',
  rebuild: 'delete',
  delete: 'delete',
  erase: 'delete',
} as const

/** A table has the ACLs of its topic's name, also after that topic is deleted. */
export const tableApis = {
  /** The tables that can be loaded, by name. It reads only the warehouse. */
  'list-tables': defineOperation({
    service: 'Tables',
    handledBy: 'any-broker',
    isRead: true,
    request: shape({}),
    response: shape({
      /** The tables, ordered by name. */
      tables: list(tableName),
    }),
    permission: (access, request) => ({
      request,
      complete: (response) => ({ tables: visible(access, response?.tables) }),
    }),
  }),
  'describe-tables': defineOperation({
    service: 'Tables',
    handledBy: 'any-broker',
    isRead: true,
    /** Without a name, describes all tables, including those that are enabled and not written yet. */
    request: shape({
      /** Name of the table. Absent: all tables, including those that are enabled and not written yet. */
      name: optional(text),
    }),
    response: shape({
      /** The tables, ordered by name. */
      tables: list(tableDescription),
    }),
    permission: (access, request) =>
      request.name === undefined
        ? { request, complete: (response) => ({ tables: visible(access, response?.tables) }) }
        : access.denial('describe', { type: 'topic', name: topicOfTable(request.name) }),
  }),
  /** Fails with RESOURCE_NOT_FOUND if there is no such table. */
  'load-table': defineOperation({
    service: 'Tables',
    handledBy: 'any-broker',
    isRead: true,
    request: shape({ name: text }),
    /** `metadata` is the JSON text of the file at `metadataLocation`. */
    response: shape({
      /** The URL of the file. */
      metadataLocation: text,
      /** Its contents, as JSON. */
      metadata: text,
    }),
    permission: (access, { name }) =>
      access.denial('read', { type: 'topic', name: topicOfTable(name) }),
  }),
  /**
   * - `flush` waits until the table has every record that was acknowledged before the request.
   * - `resume` continues the paused partitions. An invalid record becomes a row. A diverged partition continues at the
   *   table's offset, and skips the log's records before it.
   * - `rebuild` fills the table again from the records that the topic still has, and then replaces its rows.
   * - `erase` removes `rows` from the table, its snapshots and its files.
   * - `delete` removes the files of a table that is disabled or whose topic is deleted.
   */
  'alter-table': defineOperation({
    service: 'Tables',
    handledBy: 'any-broker',
    request: shape({
      name: text,
      action: enumOf(['flush', 'resume', 'rebuild', 'delete', 'erase']),
      ...commandArguments,
    }),
    /** `isChanged` is false after `flush`, and after `resume` if nothing was paused. */
    response: shape(commandResult),
    permission: (access, { name, action }) =>
      access.denial(tableActionOperations[action], { type: 'topic', name: topicOfTable(name) }),
    audit: ({ request: { name, action }, response }) =>
      response.isChanged
        ? [onTopic(tableActionOperations[action], topicOfTable(name), `${action} table ${name}`)]
        : [],
  }),
  /** From a broker to the table's writer. */
  'call-table-writer': defineOperation({
    service: 'Tables',
    handledBy: 'any-broker',
    request: shape({
      topicId,
      action: enumOf(['report', 'flush', 'resume', 'rebuild', 'erase']),
      ...commandArguments,
    }),
    response: shape({ status: writerStatus, ...commandResult }),
    permission: isNode,
    audit: notAudited,
  }),
} as const

export type TableApi = keyof typeof tableApis
export type TableAction = Value<(typeof tableApis)['alter-table']['request']>['action']

function visible<T extends TableName>(
  access: Permissions,
  tables: readonly T[] = [],
): readonly T[] {
  return tables.filter(({ topic }) => mayDescribe(access, 'topic', topic))
}
