/**
 * Looks up topics in this node's current metadata, filtered by the caller's ACLs. A lookup never auto-creates a topic.
 */
import { type TopicId } from '../../base/id.ts'
import { type Outcome } from '../../protocol/core/api/error-code.ts'
import { type MetadataResponse, type TopicDescription } from '../../protocol/core/api/metadata.ts'
import { errorOfRejection, SluiceError } from '../../client/errors.ts'
import { type PartitionWithLeader } from './partition-offsets.ts'
import { type ClusterAccess } from './cluster-access.ts'

/** An existing topic, with its partitions in index order. */
export type VisibleTopic = TopicDescription & { readonly id: TopicId }

/** Returns the value of an outcome, or throws its error as a `SluiceError`. */
export function unwrap<T>(outcome: Outcome<T>): T {
  if (outcome.ok) return outcome.value
  throw errorOfRejection(outcome)
}

export async function clusterOf(
  access: ClusterAccess,
): Promise<Omit<MetadataResponse, 'topics'> & { readonly topics: readonly VisibleTopic[] }> {
  access.requireBroker()
  const cluster = unwrap(await access.request('metadata', { topics: 'all' }))
  return { ...cluster, topics: cluster.topics.filter(exists) }
}

/** Throws `SluiceError` if the topic does not exist or the caller may not describe it. */
export async function topicOf(access: ClusterAccess, name: string): Promise<VisibleTopic> {
  access.requireBroker()
  const [topic] = unwrap(
    await access.request('metadata', { topics: [name], createsNothing: true }),
  ).topics
  if (topic !== undefined && exists(topic)) return topic
  const { code, message } = topic?.error ?? { code: 'UNKNOWN_TOPIC_OR_PARTITION', message: name }
  throw new SluiceError(code, message)
}

export function partitionLeadersOf({
  id: topicId,
  partitions,
}: VisibleTopic): readonly PartitionWithLeader[] {
  return partitions.map(({ partition, leader }) => ({ topicId, partition, leader }))
}

function exists(topic: TopicDescription): topic is VisibleTopic {
  return topic.id !== undefined
}
