/**
 * The interface to a partition's records in tiered storage, below the start of its local log. `features/tiered-storage/broker/tiered`
 * implements it.
 *
 * A tiered partition has two start offsets. Replication, recovery and log directory moves use the local one,
 * `log.startOffset()`. Clients see `HostedPartition.firstOffset()`.
 */
import { type Epoch, type Offset } from '../../base/id.ts'
import { type EpochEnd } from '../../protocol/core/record/epoch-history.ts'
import { type RetainedSegment } from './core/retention-plan.ts'
import { type AbortedRange } from './core/producers/transactions.ts'
import { type ObjectStoreFault } from '../../ports/fault.ts'
import { type LogRead } from '../storage/log-query.ts'
import { type TimedLog } from './timestamp-lookup.ts'

export interface RemoteQuery {
  readonly from: Offset
  readonly upTo: Offset
  /** At least one batch is returned, even if it is larger. */
  readonly bytesMax: number
}

/** If there are no slices, the records are still loading or `fault` is set. */
export interface RemoteRead extends LogRead {
  /** The aborted transactions that overlap the slices. The local producer state no longer has them. */
  readonly aborted: readonly AbortedRange[]
  readonly fault?: ObjectStoreFault
}

export interface RemoteRecords {
  /**
   * No record lies below this offset. While `firstOffsetProblem` returns a reason, the true first offset may be higher.
   */
  readonly firstOffset: () => Offset
  /** Returns why `firstOffset()` must not be reported to clients yet, or undefined if it may be. */
  readonly firstOffsetProblem: () => string | undefined
  /** Whether a producer that this replica has yet to load from the store may retry a batch. Starts loading them. */
  readonly awaitsProducers: () => boolean
  /** The objects in the store, oldest first. None while they are unknown. */
  readonly objects: () => readonly RetainedSegment[]
  /** Returns the cached batches below the local start offset, and starts loading the following ones. Never waits. */
  readonly read: (query: RemoteQuery) => RemoteRead
  /** Increases whenever `read` may return more. The partition's delayed fetches are woken at the same time. */
  readonly arrivalCount: number
  /**
   * A view of the whole partition for timestamp lookups. They may throw `ObjectStoreFault`, at the deadline at the
   * latest.
   */
  readonly times: (deadlineAtMs: number) => TimedLog
  /** The epoch of a record that precedes all local records, or undefined while it is unknown. */
  readonly epochAt: (offset: Offset) => Epoch | undefined
  /** The end of an epoch that precedes all local records, or undefined while it is unknown. */
  readonly endOfEpoch: (epoch: Epoch) => EpochEnd | undefined
  /** Advances the first offset. Returns a reason if success is not confirmed by the deadline. */
  readonly deleteBefore: (start: Offset, deadlineAtMs: number) => Promise<string | undefined>
}
