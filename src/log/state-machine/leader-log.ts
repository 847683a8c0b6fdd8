/**
 * The interface of a replicated log during one epoch of this node's leadership. Both the metadata log and partitions
 * implement it, and a `LeaderTerm` appends to it.
 */
import { type Epoch, type Offset } from '../../base/id.ts'
import { type Rejection } from '../../protocol/core/api/error-code.ts'
import { type KeyedRecord } from './core/state-machine.ts'

/** An appended batch. */
export interface Proposed {
  readonly ok: true
  /** The offset of the first record. The others follow without gaps. */
  readonly baseOffset: Offset
  /**
   * Resolves to true once the batch is committed. Resolves to false if the outcome is unknown: this node lost its
   * leadership or its disk, and the next leader may or may not keep the batch. Stays pending while replicas are
   * unavailable.
   */
  readonly committed: Promise<boolean>
}

export interface LeaderLog {
  readonly epoch: Epoch
  /** False once this node knows that it no longer leads the epoch. It never becomes true again. */
  readonly isLeader: () => boolean
  /** False while this node may have been fenced without knowing it. Its state must not be used for responses then. */
  readonly hasValidSession: () => boolean
  /**
   * Confirms with the followers that this node still leads. Resolves to undefined if no other leader had committed
   * anything at the time of the call, or otherwise to a rejection. The metadata log does not implement this.
   */
  readonly confirmLeadership?: (deadlineAtMs: number) => Promise<Rejection | undefined>
  /**
   * The log end offset. Only the metadata log implements this, because the quorum also appends voter changes, which the
   * term must skip. If absent, the term is the only writer.
   */
  readonly endOffset?: () => Offset
  /**
   * Returns why an append would be rejected now. If it returns undefined, a `propose` in the same synchronous run
   * succeeds.
   */
  readonly rejection: () => Rejection | undefined
  /**
   * Appends one atomic batch. Appends nothing and returns a rejection if this node does not lead or too few replicas
   * are in sync.
   */
  readonly propose: (batch: { readonly records: readonly KeyedRecord[] }) => Proposed | Rejection
}
