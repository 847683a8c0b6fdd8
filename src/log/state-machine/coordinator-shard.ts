/**
 * The types that a coordinator is built from: the definition of the state machine that runs on an internal topic, and
 * the shard through which a partition's leader uses it.
 */
import { type Epoch, type PartitionIndex } from '../../base/id.ts'
import { type Outcome } from '../../protocol/core/api/error-code.ts'
import { type Decision, type StateMachine, type RecordCodec } from './core/state-machine.ts'

export interface StateMachineSpec<M extends StateMachine<R>, R> {
  /** The internal topic, which must be compacted. */
  readonly topic: string
  /** Creates an empty state machine. */
  readonly createStateMachine: (partition: PartitionIndex) => M
  readonly codec: RecordCodec<R>
}

/**
 * One partition's state machine while this broker is its coordinator, from the end of loading until leadership is lost.
 */
export interface CoordinatorShard<M extends StateMachine<R>, R> {
  readonly partition: PartitionIndex
  /** The partition's leader epoch, which is greater than that of every earlier shard. */
  readonly epoch: Epoch
  /** Aborted when the shard is unloaded. Sessions, timers and delayed requests must end with it. */
  readonly signal: AbortSignal
  /**
   * Calls `decide` on the state machine, appends and replays the records, and resolves once they are committed.
   * `decide` must be synchronous. It is called once, within a few milliseconds, and decisions in that window share one
   * batch. After `deadlineAtMs` the result is REQUEST_TIMED_OUT, and the records may or may not be committed.
   *
   * A decision without records costs a round trip to the followers, which confirm that this broker still leads.
   * `allowsStale` skips that where a deposed leader's result is harmless: maintenance, metrics, listings and
   * heartbeats.
   */
  readonly execute: <T>(
    decide: (machine: M) => Decision<R, T>,
    context: {
      readonly deadlineAtMs: number
      readonly allowsStale?: boolean
      /** Whose share of the pending decisions this one uses. Absent for the node's own work. */
      readonly principal?: string | undefined
    },
  ) => PromiseLike<Outcome<T>>
}
