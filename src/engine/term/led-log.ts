/**
 * A replicated log in one epoch in which this node leads it: the metadata log, or a partition. A `Term` is
 * its only writer.
 */
import { type Epoch, type Offset } from '../../base/id.ts'
import { type Refusal } from '../../core/api/error-code.ts'
import { type KeyedRecord } from '../../core/term/machine.ts'

/** A batch that was appended. */
export interface Proposed {
  readonly ok: true
  /** Offset of the first record; the others follow without gaps. */
  readonly baseOffset: Offset
  /**
   * True once the batch is committed. False when this node cannot know: it lost its leadership or its disk,
   * and another leader may keep the batch or not. It stays open while replicas are missing.
   */
  readonly committed: Promise<boolean>
}

/** One log, led here in one epoch. */
export interface LedLog {
  readonly epoch: Epoch
  /** False once this node knows that it no longer leads the epoch; it never becomes true again. */
  readonly isLed: () => boolean
  /**
   * False while this node may have been fenced without knowing it: then the state here is not good for answers.
   */
  readonly isCertain: () => boolean
  /**
   * Asks the followers whether this node still leads. Undefined when no other leader had committed anything at the
   * time of the call, else why that is not known. The metadata log does not have it.
   */
  readonly confirm?: (deadlineAtMs: number) => Promise<Refusal | undefined>
  /**
   * Where the next record goes. Only the metadata log has it: there the quorum itself writes too, when its
   * voters change, and the term goes on behind that. Absent: the term is the only writer.
   */
  readonly endOffset?: () => Offset
  /** Why nothing can be appended now. While it is undefined, `propose` in the same turn is not refused. */
  readonly refusal: () => Refusal | undefined
  /**
   * Appends one atomic batch. Refused, and nothing appended, when this node does not lead or too few replicas
   * are in sync.
   */
  readonly propose: (batch: { readonly records: readonly KeyedRecord[] }) => Proposed | Refusal
}
