/**
 * Tells the jobs of a deleted queue from those of a new one with its name. An incarnation is `TOPIC-ID/TOPIC-ID`: the
 * queue's own topic, and `__scheduled` at that time. A restore changes both IDs, and continues the queue.
 */
import { type MetadataImage } from '../../../../cluster/metadata/core/image/image.ts'
import { topicResource } from '../../../../config/effective-config.ts'
import { originsKey, parseOrigins } from '../../../../config/record-origins.ts'
import { scheduledTopic } from '../../../../protocol/core/api/internal-topics.ts'

/** Undefined if the queue does not exist. */
export function incarnationOf({ topicIds }: MetadataImage, queue: string): string | undefined {
  const topicId = topicIds.get(queue)
  return topicId === undefined ? undefined : `${topicId}/${topicIds.get(scheduledTopic)}`
}

/** Whether a queue has been deleted and created again since this incarnation. A row without one belongs to any. */
export function isReplaced(
  image: MetadataImage,
  queue: string,
  incarnation: string | undefined,
): boolean {
  const currentId = image.topicIds.get(queue)
  if (incarnation === undefined || currentId === undefined || incarnation.startsWith(currentId))
    return false
  const [topicId, scheduledId] = incarnation.split('/')
  if (scheduledId !== image.topicIds.get(scheduledTopic)) return false
  const origins = parseOrigins(image.configs.get(topicResource(queue))?.[originsKey] ?? '') ?? []
  return !origins.some((origin) => origin.topicId === topicId)
}

/** The name under which an incarnation's jobs are listed and counted. No topic name has a slash. */
export function listedQueue(queue: string, incarnation: string | undefined): string {
  return incarnation === undefined ? queue : `${queue}/${incarnation}`
}
