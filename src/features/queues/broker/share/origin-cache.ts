/** Finds the origins of a partition's records. A topic's config is parsed once, not for every response. */
import { type TopicId } from '../../../../base/id.ts'
import { topicResource } from '../../../../config/effective-config.ts'
import {
  originsKey,
  parseOrigins,
  type PartitionOrigin,
  partitionOrigins,
  type TopicOrigin,
} from '../../../../config/record-origins.ts'
import { type JobPosition } from '../../core/coordinator/job-records.ts'
import { type MetadataImage } from '../../../../cluster/metadata/core/image/image.ts'

/** Keyed by a topic's overrides object, which every change replaces. */
const parsed = new WeakMap<object, readonly TopicOrigin[]>()

/** Returns undefined unless the topic was restored or mirrored. */
export function originsOf(
  image: MetadataImage,
  { topicName, partition }: { readonly topicName: string; readonly partition: number },
): readonly PartitionOrigin[] | undefined {
  const overrides = image.configs.get(topicResource(topicName))
  const value = overrides?.[originsKey] ?? ''
  if (overrides === undefined || value === '') return undefined
  const origins = parsed.get(overrides) ?? parseOrigins(value) ?? []
  parsed.set(overrides, origins)
  return partitionOrigins(origins, partition)
}

/** The topic ID within the ID of the record at a position. Undefined if there is no such partition. */
export function originIdOf(
  image: MetadataImage,
  { topicId, partition, offset }: JobPosition,
): TopicId | undefined {
  const topic = image.topics.get(topicId)
  if (topic?.partitions[partition] === undefined) return undefined
  const origins = originsOf(image, { topicName: topic.name, partition })
  return origins?.find(({ endOffset }) => offset < endOffset)?.topicId ?? topicId
}
