/**
 * Reads whether the schema registry has taken over the `_schemas` topic. The mark is a config of that topic that is in
 * no settings table, so no client can set or see it and no tool copies it to another cluster.
 */
import { reject, type Rejection } from '../../../protocol/core/api/error-code.ts'
import { schemasTopic } from '../../../protocol/core/api/internal-topics.ts'
import { originsKey } from '../../../config/record-origins.ts'
import { requireLevel, safeDefaultsLevel } from '../../../cluster/metadata/core/features.ts'
import type { MetadataImage, TopicImage } from '../../../cluster/metadata/core/image/image.ts'

/** The value is the metadata log offset at which the topic was taken over. */
export const takeoverKey = 'sluice.schema.takeover'

/** Undefined while the registry is disabled or unused. */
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

/**
 * For a cluster without a takeover: returns why its registry is disabled. Otherwise the registry is unused: it is empty,
 * and its first change creates `_schemas`.
 */
export function rejectIfDisabled(image: MetadataImage): Rejection | undefined {
  const off = (why: string): Rejection =>
    reject('SCHEMA_REGISTRY_OFF', `The schema registry of this cluster is off${why}`)
  if (image.topicIds.has(schemasTopic))
    return off(
      `. Stop any other registry that writes ${schemasTopic}, then run: sluice schema takeover`,
    )
  if (hasForeignRecords(image))
    return off(
      `, because mirrored or restored records may have the schema IDs of another registry. Mirror or restore ${schemasTopic} if there is one, then run: sluice schema takeover`,
    )
  // A controller of 0.5.0 ignores `onlyIfUnused`, and would take the topic from another registry.
  const outdated = requireLevel(image, safeDefaultsLevel, 'Its automatic start')
  return outdated && off(`. ${outdated.message}`)
}

/**
 * A mirror counts before it has any topic, because it may bring `_schemas` later. It stays in `sources` until its last
 * topic is deleted, which covers promoted topics without origins.
 */
function hasForeignRecords({ mirrors, configs }: MetadataImage): boolean {
  if (mirrors.sources.size > 0) return true
  for (const config of configs.values()) if ((config[originsKey] ?? '') !== '') return true
  return false
}
