/** The interface through which a state machine reads the local replica of its partition. */
import { type Epoch, type Offset, type PartitionIndex } from '../../base/id.ts'
import { type LeaderLog } from './leader-log.ts'

export interface ReplicaLog {
  readonly partition: PartitionIndex
  /** Calls `listener` synchronously whenever the log end offset, the high watermark or the role changes. */
  readonly watch: (listener: () => void) => void
  /** True once this broker no longer hosts the replica. */
  readonly isDropped: () => boolean
  readonly startOffset: () => Offset
  readonly endOffset: () => Offset
  /** Never exceeds the log end offset. */
  readonly highWatermark: () => Offset
  /** Undefined while this node does not lead. */
  readonly leadership: () => LeaderLog | undefined
  /**
   * Whether a state machine that has replayed up to `end`, with a last record of `epoch`, may resume there. False if
   * the log was truncated below `end` since the last call, or fetched again from the start.
   */
  readonly canResumeFrom: (end: Offset, epoch: Epoch | undefined) => boolean
  /**
   * Makes compaction keep the tombstones above the replayed offset. A state machine that has replayed a key's value
   * must also replay its deletion.
   */
  readonly retainTombstonesFrom: (replayedTo: () => Offset) => void
  /** Resolves once every compaction that started before `retainTombstonesFrom` has finished. */
  readonly tombstonesRetained: () => Promise<void>
  /** Reads complete batches from the one that contains `from` up to `upTo`. Returns none if they cannot be read now. */
  readonly read: (from: Offset, upTo: Offset) => Promise<readonly Uint8Array[]>
}
