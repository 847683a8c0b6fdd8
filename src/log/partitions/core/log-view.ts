/**
 * The synchronous, read-only view of a log on which replication decisions are based. `PartitionLog`
 * implements it, and tests use a plain object.
 */
import { type Epoch, type Offset } from '../../../base/id.ts'
import { type EpochHistory } from '../../../protocol/core/record/epoch-history.ts'

export interface LogView {
  /** The log start offset. */
  readonly startOffset: () => Offset
  /** The log end offset, including appends in flight. */
  readonly endOffset: () => Offset
  /** The log end offset that would remain after a crash, given the flush mode. At most `endOffset`. */
  readonly durableOffset: () => Offset
  readonly epochs: () => EpochHistory
  /** The leader epoch of the last batch, or undefined if the log is empty. */
  readonly lastEpoch: () => Epoch | undefined
}
