/** One replica of a partition whose records a machine replays. */
import { type Epoch, type Offset, type PartitionIndex } from '../../base/id.ts'
import { type LedLog } from './led-log.ts'

export interface ReplicaLog {
  readonly partition: PartitionIndex
  /** Calls `look` in the same turn whenever the end, the high watermark or the role changes. */
  readonly watch: (look: () => void) => void
  /** True once this broker no longer hosts the replica. */
  readonly isDropped: () => boolean
  readonly startOffset: () => Offset
  readonly endOffset: () => Offset
  /** All records below it are committed. It is at most the end. */
  readonly highWatermark: () => Offset
  /** Undefined while this node does not lead. */
  readonly leadership: () => LedLog | undefined
  /**
   * Whether a machine that replayed the log up to `end`, where the last record was of `epoch`, may go on
   * from there: the log was not cut below `end` since the last call, nor fetched anew.
   */
  readonly goesOnFrom: (end: Offset, epoch: Epoch | undefined) => boolean
  /**
   * From now on compaction keeps the tombstones above this offset: a machine that replayed a key's value must
   * also replay its deletion.
   */
  readonly keepFor: (replayedTo: () => Offset) => void
  /** Resolves once every compaction that began before `keepFor` has ended. */
  readonly isKept: () => Promise<void>
  /** Whole batches from the one that holds `from` up to `upTo`; none when they cannot be read now. */
  readonly read: (from: Offset, upTo: Offset) => Promise<readonly Uint8Array[]>
}
