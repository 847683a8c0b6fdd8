/** What a source publishes so that a reader can copy all its topics as one state of the database. */
import { type ChangeFormat } from './change-records.ts'
import { type Table } from './tables.ts'

/** How to read the topic of a table. It changes only with DDL and snapshots. */
export interface TableLayout extends Pick<
  Table,
  'id' | 'schema' | 'name' | 'sqlName' | 'columns' | 'key' | 'partitions'
> {
  readonly topic: string
  readonly topicId: string
  /** The name that each column of `key` has in record keys. It outlasts a rename. */
  readonly keyFields: readonly string[]
  /** Changes when a snapshot supersedes all earlier records. A copy is then emptied, and filled from `startOffsets`. */
  readonly generation: number
  /** By partition, where the records of this generation start. */
  readonly startOffsets: readonly number[]
}

/** How far the topic of a table belongs to a point. */
export interface TableProgress {
  /** By partition, and exclusive. Transaction markers and aborted records may precede it. */
  readonly endOffsets: readonly number[]
  /** True if the topic is not the table as of the point, because of a snapshot, DDL or a problem. */
  readonly pending: boolean
  /** Why the source does not capture the table, with the remedy. */
  readonly problem: string | null
}

export type PointTable = TableLayout & TableProgress

/** The records of all tables that are not pending are together the state of the database at `lsn`. */
export interface ConsistentPoint {
  /** Grows by one with each point of a source. */
  readonly sequence: number
  readonly lsn: string
  readonly format: ChangeFormat
  readonly tables: readonly PointTable[]
}

/** The state entry `layouts`. It commits with the first point that refers to it. */
export interface StoredLayouts {
  /** The `sequence` of that point. */
  readonly sequence: number
  readonly format: ChangeFormat
  readonly tables: readonly TableLayout[]
}

/** The state entry `point`. */
export interface StoredPoint {
  readonly sequence: number
  readonly lsn: string
  readonly layoutsSequence: number
  /** In the order of the layouts. */
  readonly tables: readonly TableProgress[]
}
