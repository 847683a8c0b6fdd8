/**
 * Describes the machine that runs on the partitions of an internal topic, and how the leader of a partition
 * uses it.
 */
import { type Epoch, type PartitionIndex } from '../../base/id.ts'
import { type Outcome } from '../../core/api/error-code.ts'
import { type Decision, type Machine, type RecordCodec } from '../../core/term/machine.ts'

export interface MachinePlan<M extends Machine<R>, R> {
  /** The internal topic; it is compacted. */
  readonly topic: string
  /** Makes the machine as it is before the first record. */
  readonly newMachine: (partition: PartitionIndex) => M
  readonly codec: RecordCodec<R>
}

/**
 * The machine of one partition while this broker coordinates it: from when it is loaded until the leadership
 * ends.
 */
export interface Seat<M extends Machine<R>, R> {
  readonly partition: PartitionIndex
  /** Leader epoch of the partition: greater than that of all earlier seats. */
  readonly epoch: Epoch
  /** Aborted when the seat ends: sessions, timers and waiting requests end with it. */
  readonly signal: AbortSignal
  /**
   * Calls `decide` on the machine, appends and replays the records, and answers when they are committed.
   * `decide` is called once, within a few milliseconds, and must not await; the decisions of that time share
   * one batch. After `deadlineAtMs` the answer is REQUEST_TIMED_OUT, and the records may be committed or not.
   *
   * A decision without records costs a round trip to the followers, which confirm that this broker still leads. `mayBeOld`
   * saves that where the answer of a replaced leader does no harm: for upkeep, metrics, lists and heartbeats.
   */
  readonly ask: <T>(
    decide: (machine: M) => Decision<R, T>,
    context: { readonly deadlineAtMs: number; readonly mayBeOld?: boolean },
  ) => Promise<Outcome<T>>
}
