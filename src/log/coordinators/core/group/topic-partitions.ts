/**
 * Set operations on `TopicPartitions`, an immutable map from topic ID to sorted partition indexes. A topic without
 * partitions has no entry.
 */
import { partitionIndex, topicId } from '../../../../base/id.ts'
import { type TopicPartitionList } from '../../../../protocol/core/api/consumer-groups.ts'
import { type TopicPartitions } from '../assignor/assignor.ts'

export const noPartitions: TopicPartitions = new Map()

/** Returns the partitions of `left` that are not in `right`. */
export function without(left: TopicPartitions, right: TopicPartitions): TopicPartitions {
  return filterPartitions(
    left,
    (topic, partition) => right.get(topic)?.includes(partition) !== true,
  )
}

/** Returns the partitions that satisfy the predicate. */
export function filterPartitions(
  partitions: TopicPartitions,
  predicate: (topic: string, partition: number) => boolean,
): TopicPartitions {
  const result = new Map<string, readonly number[]>()
  for (const [topic, indexes] of partitions) {
    const matching = indexes.filter((partition) => predicate(topic, partition))
    if (matching.length > 0) result.set(topic, matching)
  }
  return result
}

/** Returns the union of two sets, which must be disjoint. */
export function union(left: TopicPartitions, right: TopicPartitions): TopicPartitions {
  const all = new Map(left)
  for (const [topic, partitions] of right) {
    const both = [...(all.get(topic) ?? []), ...partitions]
    all.set(
      topic,
      both.sort((one, other) => one - other),
    )
  }
  return all
}

export function areSamePartitions(left: TopicPartitions, right: TopicPartitions): boolean {
  if (left.size !== right.size) return false
  for (const [topic, partitions] of left) {
    const others = right.get(topic)
    if (others?.length !== partitions.length) return false
    if (partitions.some((partition, index) => others[index] !== partition)) return false
  }
  return true
}

/** Yields the `partitionKey` of each partition. */
export function* keysOf(partitions: TopicPartitions): Generator<string> {
  for (const [topic, indexes] of partitions) {
    for (const partition of indexes) yield partitionKey(topic, partition)
  }
}

/** Returns a string that identifies a topic-partition in a map. */
export function partitionKey(topic: string, partition: number): string {
  return `${partition}:${topic}`
}

/** Converts to the list form used in requests and responses. */
export function toList(partitions: TopicPartitions): TopicPartitionList[] {
  return [...partitions].map(([id, indexes]) => ({
    topicId: topicId(id),
    partitions: indexes.map(partitionIndex),
  }))
}

/** Converts from the list form, sorting partitions and removing duplicates. */
export function fromList(list: readonly TopicPartitionList[]): TopicPartitions {
  const partitions = new Map<string, readonly number[]>()
  for (const { topicId: id, partitions: indexes } of list) {
    const all = new Set([...(partitions.get(id) ?? []), ...indexes])
    if (all.size > 0) {
      partitions.set(
        id,
        [...all].sort((one, other) => one - other),
      )
    }
  }
  return partitions
}
