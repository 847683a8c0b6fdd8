/**
 * Assigns an idempotent producer's ID, epoch and sequence numbers in one partition. Sequences start at 0 in each epoch.
 * If a sequenced record is lost, the epoch is bumped and sequences restart (KIP-360). The bump is local to the
 * partition, because brokers compare epochs per partition and no other producer has the ID.
 */
import { producerEpochMax } from '../../protocol/core/api/producer-ids.ts'
import { type BatchHeader } from '../../protocol/core/record/batch-header.ts'
import { sequencePlus } from '../../protocol/core/record/sequence.ts'

/** The producer ID that all partitions of a producer adopt, once it has been allocated. */
export interface SharedProducerId {
  producerId: number | undefined
  /** The epoch of the current transaction. Each transaction has a new one. Without transactions, epochs start at 0. */
  producerEpoch?: number
  /**
   * True if the ID and epoch belong to a transaction. Records that cannot be written under them are not written at all.
   */
  isTransactional?: boolean
  /** When the producer last took a record after a long pause, by the wall clock. */
  resumedAtMs?: number
}

/** After this much idle time the broker may have expired the producer's state, so the next run is sent alone. */
export const idleMsMax = 60_000

/** Number of records that precede a record in its epoch. Unlike a sequence number, it does not wrap. */
export type SequencePosition = number

/** A batch's position and producer fields. */
export interface SequencedBatch {
  readonly position: SequencePosition
  readonly producer: NonNullable<BatchHeader['producer']>
  readonly isTransactional: boolean
}

/** Assigns sequence numbers to the batches of one partition. */
export class ProducerSequences {
  readonly #shared: SharedProducerId
  #producerId: number | undefined
  #epoch = 0
  #next: SequencePosition = 0
  #isKnownToBroker = false
  #resumedAtMs: number | undefined

  constructor(shared: SharedProducerId) {
    this.#shared = shared
  }

  /**
   * Whether the broker has acknowledged a batch of this epoch. Until then, it could accept a later batch as the first.
   */
  get isKnownToBroker(): boolean {
    return this.#isKnownToBroker && this.#resumedAtMs === this.#shared.resumedAtMs
  }

  /** The broker has acknowledged a batch of this epoch. */
  acknowledged(): void {
    this.#isKnownToBroker = true
    this.#resumedAtMs = this.#shared.resumedAtMs
  }

  /** The broker may have expired the producer's state, and would then accept any sequence number. */
  mayHaveExpired(): void {
    this.#isKnownToBroker = false
  }

  /** Assigns sequence numbers to the next batch. Returns undefined while there is no producer ID. */
  assign(recordCount: number): SequencedBatch | undefined {
    const { producerId, producerEpoch = this.#epoch } = this.#shared
    if (this.#producerId === undefined || producerEpoch !== this.#epoch) {
      this.#producerId = producerId
      this.#epoch = producerEpoch
      this.#next = 0
      this.#isKnownToBroker = false
    }
    const id = this.#producerId
    if (id === undefined) return undefined
    const position = this.#next
    this.#next += recordCount
    const isTransactional = this.#shared.isTransactional === true
    return sequencedAt(position, { id, epoch: this.#epoch, isTransactional })
  }

  /**
   * Starts the next epoch, with sequences from 0. In a transaction, or once epochs are exhausted, drops the producer ID
   * instead.
   */
  bumpEpoch(): void {
    this.#epoch += 1
    this.#next = 0
    this.#isKnownToBroker = false
    if (this.#epoch <= producerEpochMax && this.#shared.isTransactional !== true) return
    this.#epoch = 0
    if (this.#shared.producerId === this.#producerId) this.#shared.producerId = undefined
    this.#producerId = undefined
  }
}

/** The sequencing of a batch that starts `recordCount` records after `before`, in the same epoch. */
export function sequencedAfter(before: SequencedBatch, recordCount: number): SequencedBatch {
  const { position, producer, isTransactional } = before
  return sequencedAt(position + recordCount, { ...producer, isTransactional })
}

function sequencedAt(
  position: SequencePosition,
  of: { readonly id: number; readonly epoch: number; readonly isTransactional: boolean },
): SequencedBatch {
  const { id, epoch, isTransactional } = of
  const baseSequence = sequencePlus(0, position)
  return { position, producer: { id, epoch, baseSequence }, isTransactional }
}
