/**
 * The state of one transactional ID (Kafka's `TransactionMetadata`) and the record that persists it. Each record holds
 * the complete state, so a new coordinator needs only the latest one.
 */
import { offsetsTopic } from '../../../../protocol/core/api/internal-topics.ts'
import { type ProducerIdentity } from '../../../../protocol/core/api/producer-ids.ts'
import {
  type TopicWithPartitions,
  type TransactionState,
} from '../../../../protocol/core/api/transactions.ts'

/** A transactional ID's producer, and its open or most recent transaction. */
export interface Transaction {
  readonly producerId: number
  readonly producerEpoch: number
  /** The previous producer ID, whose epochs are exhausted, or -1. A final retry may still carry it. */
  readonly previousProducerId: number
  /**
   * The producer ID that takes effect when the transaction completes, because the current one's epochs are exhausted.
   * Otherwise -1.
   */
  readonly nextProducerId: number
  /** The coordinator aborts a transaction that stays open for this long. */
  readonly timeoutMs: number
  readonly state: TransactionState
  /**
   * The partitions in the transaction. The list is cleared once all markers are written, unless the producer's next
   * transaction may already have begun in these partitions.
   */
  readonly topics: readonly TopicWithPartitions[]
  /** -1 before the first transaction. */
  readonly startedAtMs: number
  readonly updatedAtMs: number
  /** Whether the producer epoch is bumped with every transaction (KIP-890). */
  readonly raisesEpoch: boolean
  /**
   * Whether ending the transaction bumped the epoch, in which case its records carry the previous epoch. In state
   * `empty`, whether the producer of the previous epoch requested the bump itself.
   */
  readonly hasNewEpoch: boolean
  /**
   * The oldest producer ID and epoch that the current instance may still hold, because it has not yet used a later one.
   * Anything older is fenced permanently.
   */
  readonly resumableFrom: ProducerIdentity
  /** Identifies the current instance, if its client sends such an ID. */
  readonly incarnationId?: string | undefined
}

/** The latest state of a transactional ID. A record without a value is a tombstone. */
export interface TransactionRecord {
  readonly transactionalId: string
  readonly value?: Transaction
}

/** True from the commit or abort decision until all markers are written. */
export function isEnding({ state }: Transaction): boolean {
  return state === 'prepare-commit' || state === 'prepare-abort'
}

/**
 * Whether partitions may hold records of an undecided transaction. After a coordinator failover, this includes a
 * completed transaction that still lists its partitions, because the next one may have begun in them.
 */
export function isOpen(transaction: Transaction): boolean {
  return (
    transaction.state === 'ongoing' || (!isEnding(transaction) && transaction.topics.length > 0)
  )
}

/** Returns the union of both lists, or undefined if `added` contains no new partition. */
export function mergeTopics(
  topics: readonly TopicWithPartitions[],
  added: readonly TopicWithPartitions[],
): readonly TopicWithPartitions[] | undefined {
  let hasNew = false
  const merged = new Map(topics.map(({ topic, partitions }) => [topic, partitions]))
  for (const { topic, partitions } of added) {
    const known = merged.get(topic) ?? []
    const fresh = partitions.filter((partition) => !known.includes(partition))
    if (fresh.length === 0) continue
    hasNew = true
    merged.set(topic, [...known, ...new Set(fresh)])
  }
  return hasNew ? [...merged].map(([topic, partitions]) => ({ topic, partitions })) : undefined
}

/**
 * Whether the producer's next transaction may be appended behind the uncommitted marker of this prepared one. With a
 * second partition, a marker that is stuck there would keep that next transaction open beyond its timeout.
 */
export function allowsPipelining(prepared: Transaction | undefined): boolean {
  // Otherwise the producer does not continue with the marker's producer ID and epoch.
  if (prepared?.raisesEpoch !== true || prepared.nextProducerId >= 0) return false
  const only = prepared.topics.length === 1 ? prepared.topics[0] : undefined
  return only?.partitions.length === 1 && only.topic !== offsetsTopic
}
