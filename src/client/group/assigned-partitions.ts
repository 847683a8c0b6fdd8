/** The partitions of an assignment, and their form in a heartbeat. */
import { type TopicPartition } from '../consumer/consumer.ts'
import { type PartitionIndex, partitionKey, type TopicId } from '../../base/id.ts'
import { type TopicPartitionList } from '../../protocol/core/api/consumer-groups.ts'

export interface AssignedPartition {
  readonly topicId: TopicId
  readonly partition: PartitionIndex
}

/** Groups partitions by topic, deduplicated and sorted, so that equal reports serialize identically. */
export function listsOf(partitions: readonly AssignedPartition[]): readonly TopicPartitionList[] {
  const byKey = new Map(partitions.map((one) => [partitionKey(one), one]))
  const byTopic = new Map<TopicId, PartitionIndex[]>()
  for (const [, { topicId, partition }] of [...byKey].sort(([a], [b]) => (a < b ? -1 : 1)))
    byTopic.getOrInsert(topicId, []).push(partition)
  return [...byTopic].map(([topicId, inTopic]) => ({ topicId, partitions: inTopic }))
}

/** Groups partitions by the name of their topic, both in ascending order. */
export function byTopic(
  topicPartitions: readonly TopicPartition[],
): ReadonlyMap<string, readonly number[]> {
  const topics = new Map<string, number[]>()
  const sorted = [...topicPartitions].sort((left, right) => left.partition - right.partition)
  for (const { topic, partition } of sorted) {
    topics.getOrInsert(topic, []).push(partition)
  }
  return new Map([...topics].sort(([left], [right]) => (left < right ? -1 : 1)))
}
