/**
 * Finds the records that a join would not match, because their producer chose another partition for the key than the
 * producer of the other side. It needs proof: the other side has the key elsewhere, or follows Kafka's default
 * partitioner and the record does not. Topics that all deviate from that partitioner in the same way are accepted.
 * An aggregate without a repartition topic is checked likewise, against all of its input topics.
 */
import { murmur2, partitionOfKey } from '../../../../client/core/murmur2.ts'
import { missCauses } from '../../core/topology/discards.ts'
import { textFromBytes } from '../../core/topology/stores/sort-key.ts'
import { OperatorError } from '../../core/topology/topology-error.ts'

/** The number of keys per topic whose partitions are remembered. */
const keyCountMax = 1000
/** A topic uses the default partitioner if another one would match its keys with less than this probability. */
const coincidenceMax = 0.001

/** At least half of a topic's keys have the default partitioner, if that explains them this much better than chance. */
const oddsMin = 1e9

/** What the keys seen so far show of one topic. */
export class TopicPartitioning {
  readonly name: string
  readonly isInternal: boolean
  /** True if a task has processed a key that deviates from the default partitioner, until the topics are sampled again. */
  needsSample = false
  readonly partitionCount: number
  readonly #partitions = new Map<string, Set<number>>()
  /** The probability that another partitioner would have matched the keys. Infinity once a key has deviated. */
  #coincidence: number
  /** The likelihood ratio for `oddsMin`. */
  #odds: number
  /**
   * `@platformatic/kafka` keeps the sign bit of the hash by default, so its topics agree with the default partitioner
   * on half of their keys. Those keys prove nothing about the others until one key has ruled that partitioner out.
   */
  #signBit: 'possible' | 'kept' | 'dropped'
  /** The topics that this one is joined with. */
  readonly #joins: { readonly operator: string; readonly other: TopicPartitioning }[] = []

  /** `isInternal` is true for a topic that the application writes itself. */
  constructor(name: string, partitionCount: number, isInternal: boolean) {
    this.name = name
    this.partitionCount = partitionCount
    this.isInternal = isInternal
    this.#coincidence = isInternal ? 0 : 1
    this.#odds = isInternal ? Infinity : 1
    // With a power of two, the sign bit makes no difference.
    this.#signBit = isInternal || 2 ** 31 % partitionCount === 0 ? 'dropped' : 'possible'
  }

  joinWith(other: TopicPartitioning, operator: string): void {
    if (other !== this) this.#joins.push({ operator, other })
  }

  learn(key: Uint8Array, partition: number): void {
    if (this.#signBit !== 'dropped') {
      if (partitionWithSignBit(key, this.partitionCount) !== partition) this.#signBit = 'dropped'
      else if (partitionOfKey(key, this.partitionCount) !== partition) this.#signBit = 'kept'
    }
    if (this.#odds >= oddsMin || this.#partitions.size >= keyCountMax) return
    const text = textFromBytes(key)
    const known = this.#partitions.get(text)
    if (known?.has(partition) === true) return
    this.#partitions.set(text, (known ?? new Set<number>()).add(partition))
    const isDefault = partitionOfKey(key, this.partitionCount) === partition
    this.#odds *= isDefault ? (this.partitionCount + 1) / 2 : 1 / 2
    if (this.#coincidence >= coincidenceMax)
      this.#coincidence = isDefault ? this.#coincidence / this.partitionCount : Infinity
  }

  /** Throws `OperatorError` if one of an aggregate's input `topics` has this key in another partition. */
  checkGrouped(
    { key, partition }: { readonly key: Uint8Array; readonly partition: number },
    {
      operator,
      topics,
    }: { readonly operator: string; readonly topics: readonly TopicPartitioning[] },
  ): void {
    const chosen = partitionOfKey(key, this.partitionCount)
    if (chosen !== partition) this.needsSample = true
    for (const other of topics) {
      const elsewhere = other.#anyOtherPartitionOf(
        key,
        partition,
        other === this ? chosen : undefined,
      )
      if (elsewhere === undefined) continue
      const message = `${this.name} has its key in partition ${partition}, but ${other === this ? 'its other records belong' : `in ${other.name} it belongs`} in partition ${elsewhere}. The key would get two rows, because its records were written with different partitioners or partition counts. Send the stream through repartition({ name }) before ${operator}`
      throw new OperatorError(operator, 'process', new Error(message))
    }
  }

  #anyOtherPartitionOf(key: Uint8Array, partition: number, chosen?: number): number | undefined {
    if (this.#odds >= oddsMin) {
      const expected = this.#inferredPartitionOf(key, partition, chosen)
      return expected === partition ? undefined : expected
    }
    for (const each of this.#partitions.get(textFromBytes(key)) ?? [])
      if (each !== partition) return each
    return undefined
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
    if (this.#coincidence < coincidenceMax || this.#odds >= oddsMin) {
      const chosen = this.#inferredPartitionOf(key, partition)
      return chosen === partition ? undefined : chosen
    }
    const known = this.#partitions.get(textFromBytes(key))
    return known === undefined || known.has(partition) ? undefined : [...known][0]
  }

  /** Where a topic that uses murmur2 has the key. It prefers `partition` while both variants are possible. */
  #inferredPartitionOf(key: Uint8Array, partition: number, chosen?: number): number {
    if (this.#signBit !== 'dropped') {
      const withSignBit = partitionWithSignBit(key, this.partitionCount)
      if (this.#signBit === 'kept' || withSignBit === partition) return withSignBit
    }
    return chosen ?? partitionOfKey(key, this.partitionCount)
  }
}

function partitionWithSignBit(key: Uint8Array, partitionCount: number): number {
  return (murmur2(key) >>> 0) % partitionCount
}
