/** The partitions of an assignment, and their form in a heartbeat. */
import { type PartitionIndex, partitionKey, type TopicId } from '../../../base/id.ts'
import { type TopicPartitionList } from '../../../core/api/consumer-groups.ts'

export interface AssignedPartition {
  readonly topicId: TopicId
  readonly partition: PartitionIndex
}

/** Groups partitions by topic, deduplicated and sorted, so that equal reports serialize identically. */
export function listsOf(partitions: readonly AssignedPartition[]): readonly TopicPartitionList[] {
  const byKey = new Map(partitions.map((one) => [partitionKey(one), one]))
  const byTopic = new Map<TopicId, PartitionIndex[]>()
  for (const [, { topicId, partition }] of [...byKey].sort(([a], [b]) => (a < b ? -1 : 1)))
    byTopic.set(topicId, [...(byTopic.get(topicId) ?? []), partition])
  return [...byTopic].map(([topicId, inTopic]) => ({ topicId, partitions: inTopic }))
}
