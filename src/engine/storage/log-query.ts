/** Questions of callers to a log, and its answers. */
import { type Epoch, type Offset } from '../../base/id.ts'

/** One segment of a log. Records that are not in a segment file yet count for the active one. */
export interface SegmentView {
  readonly base: Offset
  /** Offset after its last record: the end of the log for the active one. */
  readonly next: Offset
  readonly bytes: number
  /** Greatest timestamp of its first run; -1 when it is unknown. */
  readonly firstTimestampMs: number
  readonly maxTimestampMs: number
  /** Appends go here. */
  readonly isActive: boolean
}

export interface LogQuery {
  readonly from: Offset
  /** Exclusive bound: batches that end beyond it are not given. Default: `endOffset()`. */
  readonly upTo?: Offset
  /** At least one batch is given, however large. */
  readonly bytesMax: number
  /** Checks the CRC of each batch that comes from disk. Default false: only headers are checked, by their row. */
  readonly provesBodies?: boolean
  /** The reader will ask for what follows, so that is read from disk meanwhile. Default false. */
  readonly readsAhead?: boolean
}

/**
 * Whole batches, in order; between them only what was compacted is missing. The slices are never written to;
 * keep them as long as needed. Whoever calls `letGo` for each of them at the end (`base/lent-memory.ts`) spares the
 * garbage collector.
 */
export interface LogRead {
  readonly slices: readonly Uint8Array[]
  /** Where the next read goes on; the `from` of the query when nothing was there. */
  readonly nextOffset: Offset
  readonly bytes: number
}

/** The end of the metadata log that its commit mark names as answered. */
export interface MarkedEnd {
  readonly epoch: Epoch
  readonly endOffset: Offset
}

/** Compares two ends by epoch, then by offset. */
export function isBehind(one: MarkedEnd, other: MarkedEnd): boolean {
  return one.epoch === other.epoch ? one.endOffset < other.endOffset : one.epoch < other.epoch
}

/**
 * The state of a log's idempotent producers up to `endOffset`, as `core/replica` encodes it. It is valid for
 * a log only if the record before `endOffset` has leader epoch `epoch`: then all records before it are the
 * same, too.
 */
export interface ProducersSnapshot {
  /** Offset after the last record that it covers. */
  readonly endOffset: Offset
  /** Leader epoch of that record. */
  readonly epoch: Epoch
  readonly bytes: Uint8Array
}

/** Looks for a batch that ends after `from` and at or before `upTo`. */
export interface TimeQuery {
  readonly timestampMs: number
  readonly from: Offset
  readonly upTo: Offset
}

/** Looks for the greatest timestamp below `below`, in batches that end at or before `upTo`. */
export interface GreatestQuery {
  readonly upTo: Offset
  readonly below: number
}
