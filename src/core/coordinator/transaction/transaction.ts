/**
 * The state of one transactional id, and the record that keeps it. Each record holds the whole state, so a
 * new coordinator needs only the newest one.
 */
import { type ProducerIdentity } from '../../api/producer-ids.ts'
import { type TopicWithPartitions, type TransactionState } from '../../api/transactions.ts'

/** The state of a transactional id: its producer, and its open or last transaction. */
export interface Transaction {
  readonly producerId: number
  readonly producerEpoch: number
  /** The producer id before this one, whose epochs are used up: a last retry may still name it. -1: none. */
  readonly previousProducerId: number
  /**
   * The producer id that follows when the transaction is complete, because the epochs of the present one are
   * used up. -1: none.
   */
  readonly nextProducerId: number
  /** After how long an open transaction is aborted. */
  readonly timeoutMs: number
  readonly state: TransactionState
  /**
   * The partitions of the transaction. Once each of them got its marker there are none, unless the producer's next
   * transaction may have begun in them.
   */
  readonly topics: readonly TopicWithPartitions[]
  /** -1 before the first transaction. */
  readonly startedAtMs: number
  readonly updatedAtMs: number
  /** Whether the producer's epoch grows with each transaction (KIP-890). */
  readonly raisesEpoch: boolean
  /**
   * Whether the decided end raised the epoch: then the records of the transaction are of the epoch before. In `empty`:
   * whether the producer of the epoch before asked for this one itself.
   */
  readonly hasNewEpoch: boolean
  /**
   * The oldest producer ID and epoch that the current instance may still hold, because it has not used a later one.
   * Anything older is fenced permanently.
   */
  readonly resumableFrom: ProducerIdentity
  /** Identifies the current instance, if its client sends such an ID. */
  readonly incarnationId?: string | undefined
}

/** The newest record of a transactional id; without a value it is forgotten. */
export interface TransactionRecord {
  readonly transactionalId: string
  readonly value?: Transaction
}

/** True once the end is decided, until all partitions have their marker. */
export function isEnding({ state }: Transaction): boolean {
  return state === 'prepare-commit' || state === 'prepare-abort'
}

/**
 * True while partitions may have records of a transaction whose end is not decided. After a change of the
 * coordinator that is also so when the last transaction is complete and keeps its partitions.
 */
export function isOpen(transaction: Transaction): boolean {
  return !isEnding(transaction) && transaction.topics.length > 0
}

/** The partitions of both lists, each once; undefined when `added` has no new one. */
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
