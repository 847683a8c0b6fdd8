/**
 * Says whether the cluster has taken `_schemas` over. The mark is a config of that topic which is in no table of settings:
 * no client can set or see it, and no tool copies it to another cluster.
 */
import { schemasTopic } from '../api/schemas.ts'
import { type MetadataImage, type TopicImage } from './image/image.ts'

/** Its value is the offset of the metadata log at which the topic was taken over. */
export const takeoverKey = 'sluice.schema.takeover'

/** Undefined while the registry is off. */
export function takeoverOf(image: MetadataImage): string | undefined {
  return image.configs.get(`topic/${schemasTopic}`)?.[takeoverKey]
}

/** Whether only the cluster writes a topic of this name, because it keeps the registry. */
export function keepsSchemas(image: MetadataImage, topic: string): boolean {
  return topic === schemasTopic && takeoverOf(image) !== undefined
}

/** The topic `_schemas`, whoever writes it. */
export function schemasTopicOf(image: MetadataImage): TopicImage | undefined {
  const id = image.topicIds.get(schemasTopic)
  return id === undefined ? undefined : image.topics.get(id)
}
