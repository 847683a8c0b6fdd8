/**
 * A map keyed by topic ID and partition index. With 100,000 partitions, a lookup by a concatenated string key costs
 * several cache misses. Here the keys of one topic are integers that are stored together, and no string is built.
 */
import { type PartitionIndex, type TopicId } from './id.ts'

interface Key {
  readonly topicId: TopicId
  readonly partition: PartitionIndex
}

export class PartitionMap<V> {
  /** Has no empty inner map. */
  readonly #topics = new Map<TopicId, Map<PartitionIndex, V>>()
  #size = 0

  get size(): number {
    return this.#size
  }

  get({ topicId, partition }: Key): V | undefined {
    return this.#topics.get(topicId)?.get(partition)
  }

  set({ topicId, partition }: Key, value: V): void {
    let partitions = this.#topics.get(topicId)
    if (partitions === undefined) {
      partitions = new Map()
      this.#topics.set(topicId, partitions)
    }
    const sizeBefore = partitions.size
    partitions.set(partition, value)
    this.#size += partitions.size - sizeBefore
  }

  /** Removes an entry, and returns its value. */
  delete({ topicId, partition }: Key): V | undefined {
    const partitions = this.#topics.get(topicId)
    const value = partitions?.get(partition)
    if (partitions?.delete(partition) !== true) return undefined
    if (partitions.size === 0) this.#topics.delete(topicId)
    this.#size -= 1
    return value
  }

  clear(): void {
    for (const partitions of this.#topics.values()) partitions.clear()
    this.#topics.clear()
    this.#size = 0
  }

  valuesOf(topicId: TopicId): Iterable<V> {
    return this.#topics.get(topicId)?.values() ?? []
  }

  /** The values, grouped by topic. An entry that is deleted before the iteration reaches it is skipped. */
  *values(): Generator<V> {
    for (const partitions of this.#topics.values()) yield* partitions.values()
  }
}
