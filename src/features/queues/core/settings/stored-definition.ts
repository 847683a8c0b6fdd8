/** Reads the options that `client.jobs` has stored for a queue from a broker's metadata. */
import { type MetadataImage } from '../../../../cluster/metadata/core/image/image.ts'
import { queueOf } from '../../../../cluster/ownership/core/names.ts'
import { groupResource } from '../../../../config/settings/group-settings.ts'
import { definitionVersionOf, queueDefinitionKey } from './queue-settings.ts'

/** Empty unless the topic belongs to a job queue. */
export function definitionTextOf(image: MetadataImage, topic: string): string {
  return image.configs.get(groupResource(queueOf(topic)))?.[queueDefinitionKey] ?? ''
}

/** The queue's `deduplicationWindowMs`, or 0. */
export function windowMsOf(image: MetadataImage, topic: string): number {
  const text = definitionTextOf(image, topic)
  if (definitionVersionOf(text) === undefined) return 0
  const { deduplicationWindowMs: ms } = JSON.parse(text) as Record<string, unknown> // decoder: it has a version, so it is an object
  return typeof ms === 'number' && Number.isSafeInteger(ms) ? ms : 0
}
