/**
 * The argument and result types of `PartitionLog`: reads, timestamp lookups, segment summaries and producer snapshots.
 */
import { type Epoch, type Offset } from '../../base/id.ts'

/** A summary of one segment. Records that are not yet in a segment file count towards the active segment. */
export interface SegmentView {
  readonly base: Offset
  /** The offset after the segment's last record. For the active segment this is the log end offset. */
  readonly next: Offset
  readonly bytes: number
  /** The maximum timestamp of the segment's first run of batches, or -1 if unknown. */
  readonly firstTimestampMs: number
  readonly maxTimestampMs: number
  /** True for the segment that receives appends. */
  readonly isActive: boolean
}

export interface LogQuery {
  readonly from: Offset
  /** Exclusive upper limit: batches that end after it are not returned. Default: `endOffset()`. */
  readonly upTo?: Offset
  /** A soft limit: the first batch is returned even if it is larger. */
  readonly bytesMax: number
  /**
   * Verifies the CRC of each batch read from disk. Default: false, which only checks headers against the extent row.
   */
  readonly verifiesBodies?: boolean
  /** The reader will request the following batches next, so prefetch them from disk. Default: false. */
  readonly readsAhead?: boolean
  /** Returns no batches instead of reading the disk. Default: false. */
  readonly isMemoryOnly?: boolean
}

/**
 * Complete batches in offset order, with gaps only where compaction removed records. The slices are never modified, so
 * the caller may keep them. Calling `releaseSlice` (`base/buffer-refcount.ts`) on each slice after use reduces garbage collection.
 */
export interface LogRead {
  readonly slices: readonly Uint8Array[]
  /** The offset at which to continue reading. Equals the query's `from` if nothing was read. */
  readonly nextOffset: Offset
  readonly bytes: number
}

/** The acknowledged end of the metadata log, as recorded in the commit mark. */
export interface MarkedEnd {
  readonly epoch: Epoch
  readonly endOffset: Offset
}

/** True if `one` is before `other`, comparing epochs first and then offsets. */
export function isBehind(one: MarkedEnd, other: MarkedEnd): boolean {
  return one.epoch === other.epoch ? one.endOffset < other.endOffset : one.epoch < other.epoch
}

/**
 * The idempotent producer state of a log up to `endOffset`, as encoded by `log/partitions/core`. It is the counterpart of
 * Kafka's `.snapshot` file. A snapshot is valid for a log only if the record before `endOffset` has leader epoch
 * `epoch`, which implies that all earlier records match too.
 */
export interface ProducersSnapshot {
  /** The offset after the last record that the snapshot covers. */
  readonly endOffset: Offset
  /** The leader epoch of that record. */
  readonly epoch: Epoch
  readonly bytes: Uint8Array
}

/** A timestamp lookup among the batches that end after `from` and at or before `upTo`. */
export interface TimeQuery {
  readonly timestampMs: number
  readonly from: Offset
  readonly upTo: Offset
}

/** A lookup of the maximum timestamp less than `below`, among the batches that end at or before `upTo`. */
export interface MaxTimestampQuery {
  readonly upTo: Offset
  readonly below: number
}

/**
 * Called once for an append, and never synchronously: without an argument when it is durable, or with a `StorageFault`
 * if its outcome is unknown. It must not throw.
 */
export type AppendListener = (failure: Error | undefined) => void

/** How far a log is replicated. */
export interface CommitProgress {
  readonly highWatermark: () => Offset
}
