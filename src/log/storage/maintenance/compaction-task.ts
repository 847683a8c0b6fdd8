/** The argument and result types of `PartitionLog.compact`. */
import { type Offset } from '../../../base/id.ts'
import { type BatchEnds } from '../../partitions/core/compaction.ts'
import { type CompactionPlan } from '../../partitions/core/compaction-plan.ts'
import { type AbortedRange } from '../../partitions/core/transactions.ts'
import { type Compressor } from '../../../ports/compressor.ts'
import { type Throttle } from '../../../runtime/throttle.ts'

export interface CompactionTask extends Pick<CompactionPlan, 'from' | 'upTo'> {
  /** The current time, in milliseconds since the Unix epoch. */
  readonly nowMs: number
  readonly deleteRetentionMs: number
  /** Retains the tombstones from this offset on, regardless of their age. */
  readonly keepsTombstonesFrom?: Offset | undefined
  /** Returns another offset from which tombstones are retained. Called at most once, and only if one has expired. */
  readonly unreadFrom?: (() => Promise<number>) | undefined
  /** Adjacent segments are merged up to this size. */
  readonly segmentBytes: number
  /** The time after which the log's segments are deleted, which limits merging. Default -1: never. */
  readonly retentionMs?: number
  /** A time by which the records below an offset were appended. */
  readonly appendedByMs?: (next: Offset) => number
  /** The memory limit of the map from keys to offsets. */
  readonly keysBytesMax: number
  /** The seed for key hashes. Producers do not know it, so they cannot choose keys that collide. */
  readonly seed: number
  readonly producerEnd: BatchEnds['producerEnd']
  /** The aborted transactions below `upTo`, whose records are removed. */
  readonly aborted?: readonly AbortedRange[]
  readonly compressor: Compressor
  /** Limits the rate at which compaction reads and writes bytes. */
  readonly throttle: Throttle
  readonly signal: AbortSignal
}

export interface CompactionResult {
  /** Everything below this offset is compacted. It is lower than requested if the offset map filled up. */
  readonly cleanedTo: Offset
  readonly bytesBefore: number
  readonly bytesAfter: number
}
