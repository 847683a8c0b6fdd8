/**
 * Finds the records that a join would not match, because their producer chose another partition for the key than the
 * producer of the other side. It needs proof: the other side has the key elsewhere, or follows Kafka's default
 * partitioner and the record does not. Topics that all deviate from that partitioner in the same way are accepted.
 */
import { partitionOfKey } from '../../../core/client/murmur2.ts'
import { missCauses } from '../../../core/topology/discards.ts'
import { textFromBytes } from '../../../core/topology/stores/sort-key.ts'
import { OperatorError } from '../../../core/topology/topology-error.ts'

/** The number of keys per topic whose partitions are remembered. */
const keyCountMax = 1000
/** A topic uses the default partitioner if another one would match its keys with less than this probability. */
const coincidenceMax = 0.001

/** What the keys seen so far show of one topic. */
export class TopicPartitioning {
  readonly name: string
  readonly #partitionCount: number
  readonly #partitions = new Map<string, Set<number>>()
  /** The probability that another partitioner would have matched the keys. Infinity once a key has deviated. */
  #coincidence: number
  /** The topics that this one is joined with. */
  readonly #joins: { readonly operator: string; readonly other: TopicPartitioning }[] = []

  /** `isInternal` is true for a topic that the application writes itself. */
  constructor(name: string, partitionCount: number, isInternal: boolean) {
    this.name = name
    this.#partitionCount = partitionCount
    this.#coincidence = isInternal ? 0 : 1
  }

  joinWith(other: TopicPartitioning, operator: string): void {
    if (other !== this) this.#joins.push({ operator, other })
  }

  learn(key: Uint8Array, partition: number): void {
    if (this.#coincidence < coincidenceMax || this.#partitions.size >= keyCountMax) return
    const text = textFromBytes(key)
    const known = this.#partitions.get(text)
    this.#partitions.set(text, (known ?? new Set<number>()).add(partition))
    if (partitionOfKey(key, this.#partitionCount) !== partition) this.#coincidence = Infinity
    else if (known === undefined) this.#coincidence /= this.#partitionCount
  }

  /** Throws `OperatorError` if a joined topic has this key in another partition. */
  check(key: Uint8Array, partition: number): void {
    for (const { operator, other } of this.#joins) {
      const elsewhere = other.#otherPartitionOf(key, partition)
      if (elsewhere === undefined) continue
      const message = `${this.name} has its key in partition ${partition}, but ${other.name} in partition ${elsewhere}. The join would miss matches, because ${missCauses.partitioner}`
      throw new OperatorError(operator, 'process', new Error(message))
    }
    this.learn(key, partition)
  }

  #otherPartitionOf(key: Uint8Array, partition: number): number | undefined {
    if (this.#coincidence < coincidenceMax) {
      const chosen = partitionOfKey(key, this.#partitionCount)
      return chosen === partition ? undefined : chosen
    }
    const known = this.#partitions.get(textFromBytes(key))
    return known === undefined || known.has(partition) ? undefined : [...known][0]
  }
}
