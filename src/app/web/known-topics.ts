/** Topics as this node knows them now and the caller may see them. Looking at a topic never creates it. */
import { type TopicId } from '../../base/id.ts'
import { type Outcome } from '../../core/api/error-code.ts'
import { type MetadataResponse, type TopicDescription } from '../../core/api/metadata.ts'
import { errorOfRefusal, SluiceError } from '../../engine/client/errors.ts'
import { type LedPartition } from './partition-offsets.ts'
import { type Reach } from './reach.ts'

/** A topic that exists; its partitions are in order. */
export type SeenTopic = TopicDescription & { readonly id: TopicId }

/** The value of an outcome. Throws its refusal as `SluiceError`. */
export function valueOf<T>(outcome: Outcome<T>): T {
  if (outcome.ok) return outcome.value
  throw errorOfRefusal(outcome)
}

export async function clusterOf(
  reach: Reach,
): Promise<Omit<MetadataResponse, 'topics'> & { readonly topics: readonly SeenTopic[] }> {
  reach.requireBroker()
  const cluster = valueOf(await reach.ask('metadata', { topics: 'all' }))
  return { ...cluster, topics: cluster.topics.filter(exists) }
}

/** Throws `SluiceError` for a topic that does not exist, or that the caller may not know of. */
export async function topicOf(reach: Reach, name: string): Promise<SeenTopic> {
  reach.requireBroker()
  const [topic] = valueOf(
    await reach.ask('metadata', { topics: [name], createsNothing: true }),
  ).topics
  if (topic !== undefined && exists(topic)) return topic
  const { code, message } = topic?.error ?? { code: 'UNKNOWN_TOPIC_OR_PARTITION', message: name }
  throw new SluiceError(code, message)
}

export function placesOf({ id: topicId, partitions }: SeenTopic): readonly LedPartition[] {
  return partitions.map(({ partition, leader }) => ({ topicId, partition, leader }))
}

function exists(topic: TopicDescription): topic is SeenTopic {
  return topic.id !== undefined
}
