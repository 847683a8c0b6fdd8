/**
 * The requests and results of the table encoder (`features/tables/ports.ts`). All are plain data, so they can be
 * sent to and from a worker thread.
 */
import { type TableSchema, type ValueMode } from '../schema.ts'
import { type Partitioning } from './partitioning.ts'
import { type TypedSource } from '../../../schemas/core/index.ts'

/** Consecutive records of one topic partition. */
export interface BatchRun {
  readonly partition: number
  /** Whole record batches, compressed or not, without those of aborted transactions. Control batches are skipped. */
  readonly batches: Uint8Array
  /** Records before this offset are skipped, because the first batch may start earlier. */
  readonly fromOffset: number
}

/** These stand for the schemas of keys and values without an ID, which are plain JSON. */
export const declaredIds = { value: -1, key: -2 } as const
export type Side = keyof typeof declaredIds

export interface EncodeRequest {
  /** The table's current schema, which also decides the type of the key. */
  readonly schema: TableSchema
  readonly mode: ValueMode
  /** Whether keys are also decoded with their schema. */
  readonly hasKeyFields?: boolean
  readonly partitioning: Partitioning
  readonly invalidRecords: 'keep' | 'pause'
  /** Encoded in this order. A partition may have several runs. */
  readonly runs: readonly BatchRun[]
  /** The schemas by registry ID or `declaredIds`. Null means that there is no such schema. */
  readonly sources: ReadonlyMap<number, TypedSource | null>
}

/** The first record that was not encoded. All earlier records of the request are in the files, and no later one is. */
export type EncodeStop = {
  readonly runIndex: number
  readonly offset: number
} & (
  | /** A limit of one request was reached, or this record changes the schema, after at least one record. Send the rest again. */ {
      readonly reason: 'full'
    }
  | /** The record is invalid, and `invalidRecords` is `pause`. */ {
      readonly reason: 'invalid'
      readonly error: string
    }
)

export type EncodeResult =
  /** Nothing was encoded. Add these IDs to `sources`, and repeat the request. */
  | { readonly type: 'needs-schemas'; readonly schemaIds: readonly number[] }
  | {
      readonly type: 'encoded'
      /** The schema to commit with the files. If it changed, its `id` is higher than the request's. */
      readonly schema: TableSchema
      /** One file per table partition. */
      readonly files: readonly EncodedFile[]
      /** The number of rows with a `_kafka_error`. */
      readonly invalidCount: number
      /** The last such row. It is logged, so it omits the error, which can quote the record. */
      readonly lastInvalid?: { readonly partition: number; readonly offset: number }
      /** Absent if every record was encoded. */
      readonly stop?: EncodeStop
    }

/** A Parquet file, and what a manifest entry says about it. */
export interface EncodedFile {
  readonly bytes: Uint8Array
  readonly rowCount: number
  /** See `partitionValueOf`. */
  readonly partitionValue: number | null
  /** Covers only some columns: Iceberg's readers assume nothing about the others. */
  readonly columns: readonly ColumnMetrics[]
}

export interface ColumnMetrics {
  readonly fieldId: number
  /** Includes nulls and NaNs. */
  readonly valueCount: number
  readonly nullCount: number
  /** Only for `float` and `double`. */
  readonly nanCount?: number
  /** In Iceberg's single-value serialization, as a manifest stores it. */
  readonly lowerBound?: Uint8Array
  readonly upperBound?: Uint8Array
}

export interface MergeRequest {
  /** The table's current schema. The files may have been written with earlier ones. */
  readonly schema: TableSchema
  /** Files of one table partition, with at most 64 MiB in total. */
  readonly files: readonly Uint8Array[]
  readonly partitionValue: number | null
  /** The rows to leave out. */
  readonly without?: RowFilter
}

/** Selects the rows that match any of its parts. */
export interface RowFilter {
  readonly keys?: readonly Uint8Array[]
  /** Includes both ends. */
  readonly offsets?: { readonly partition: number; readonly first: number; readonly last: number }
  /** Rows with an earlier timestamp. */
  readonly beforeMs?: number
  /** Rows without a timestamp. */
  readonly isUntimed?: boolean
}
