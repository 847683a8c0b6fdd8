/**
 * Reads whether the schema registry has taken over the `_schemas` topic. The mark is a config of that topic that is in
 * no settings table, so no client can set or see it and no tool copies it to another cluster.
 */
import { schemasTopic } from '../../../protocol/core/api/internal-topics.ts'
import type { MetadataImage, TopicImage } from '../../../cluster/metadata/core/image/image.ts'

/** The value is the metadata log offset at which the topic was taken over. */
export const takeoverKey = 'sluice.schema.takeover'

/** Undefined while the registry is disabled. */
export function takeoverOf(image: MetadataImage): string | undefined {
  return image.configs.get(`topic/${schemasTopic}`)?.[takeoverKey]
}

/** Whether this topic stores the registry's schemas, in which case only the cluster may write to it. */
export function isRegistryTopic(image: MetadataImage, topic: string): boolean {
  return topic === schemasTopic && takeoverOf(image) !== undefined
}

/** The `_schemas` topic, whether or not it has been taken over. */
export function schemasTopicOf(image: MetadataImage): TopicImage | undefined {
  const id = image.topicIds.get(schemasTopic)
  return id === undefined ? undefined : image.topics.get(id)
}
