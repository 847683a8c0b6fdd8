/**
 * The records of a partition below the start of its log, where its topic keeps them in an object store. `engine/tiered` implements it.
 *
 * Such a partition has two starts. `log.startOffset()` is the local start: replication, recovery and moves between directories know no other.
 * Clients are told `HostedPartition.firstOffset()`.
 */
import { type Epoch, type Offset } from '../../base/id.ts'
import { type EpochEnd } from '../../core/record/epoch-history.ts'
import { type AbortedRange } from '../../core/replica/transactions.ts'
import { type ObjectStoreFault } from '../ports/object-store.ts'
import { type LogRead } from '../storage/log-query.ts'
import { type TimedLog } from './time-lookup.ts'

export interface OldQuery {
  readonly from: Offset
  readonly upTo: Offset
  /** At least one batch is given, however large. */
  readonly bytesMax: number
}

/** Without slices: they are on their way, or `fault` says why not. */
export interface OldRead extends LogRead {
  /** Aborted transactions with records among the slices. The log's producers have forgotten them. */
  readonly aborted: readonly AbortedRange[]
  readonly fault?: ObjectStoreFault
}

export interface OldRecords {
  /** No record lies below it. While `whyFirstIsUnknown` gives a reason, the true first offset may be greater. */
  readonly firstOffset: () => Offset
  /** Why `firstOffset()` should not be told to a client yet; undefined when it may. */
  readonly whyFirstIsUnknown: () => string | undefined
  /** Batches from below the local start, as far as they are in memory. It never waits, and has those loaded that follow. */
  readonly read: (query: OldQuery) => OldRead
  /** Grows whenever `read` may give more than before; those who wait for the partition are woken then. */
  readonly arrivalCount: number
  /** The whole partition, for searches by time. They reject with `ObjectStoreFault`, too, at the deadline at the latest. */
  readonly times: (deadlineAtMs: number) => TimedLog
  /** Where an epoch ends that is older than all local records; undefined while that is not known. */
  readonly endOfEpoch: (epoch: Epoch) => EpochEnd | undefined
  /** Moves the first offset; gives the reason when that is not known to be done by the deadline. */
  readonly deleteBefore: (start: Offset, deadlineAtMs: number) => Promise<string | undefined>
}
