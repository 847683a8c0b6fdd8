/** Maintains the origins of a mirror topic (`config/record-origins.ts`), which keep the IDs of its records. */
import { offset, partitionIndex, type TopicId } from '../../../../base/id.ts'
import { type MetadataImage } from '../../../../cluster/metadata/core/image/image.ts'
import { mirrorStateAt } from '../../../../cluster/metadata/core/image/mirrors.ts'
import { type ConfigRecord } from '../../../../cluster/metadata/core/records/config.ts'
import { topicResource } from '../../../../config/effective-config.ts'
import {
  closeOrigins,
  formatOrigins,
  originsKey,
  originsOfCopy,
  parseOrigins,
} from '../../../../config/record-origins.ts'
import { type ScannedTopic } from '../api/mirrors.ts'

/**
 * Sets the origins of a mirror topic. A topic that was created without them never gets them, because workers may
 * already have seen its records with other IDs.
 */
export function mirrorOriginRecords(
  image: MetadataImage,
  { name, sourceTopicId, origins }: ScannedTopic,
  { isNew }: { readonly isNew: boolean },
): readonly ConfigRecord[] {
  const isTracked = isNew || originsOf(image, name) !== undefined
  if (!isTracked || sourceTopicId === undefined) return []
  return changeOrigins(image, name, formatOrigins(originsOfCopy(sourceTopicId, origins)))
}

/** Ends the origins of a mirror topic at the offsets where it is promoted. */
export function promotedOriginRecords(
  image: MetadataImage,
  topicId: TopicId,
): readonly ConfigRecord[] {
  const { name = '', partitions = [] } = image.topics.get(topicId) ?? {}
  const ends = partitions.map((_, index) => {
    const { cut } = mirrorStateAt(image.mirrors, { topicId, partition: partitionIndex(index) })
    return cut?.endOffset ?? offset(0)
  })
  const origins = parseOrigins(originsOf(image, name) ?? '') ?? []
  return changeOrigins(image, name, formatOrigins(closeOrigins(origins, ends)))
}

function originsOf(image: MetadataImage, name: string): string | undefined {
  return image.configs.get(topicResource(name))?.[originsKey]
}

function changeOrigins(image: MetadataImage, name: string, value: string): readonly ConfigRecord[] {
  if (value === (originsOf(image, name) ?? '')) return []
  const resource = topicResource(name)
  return [{ type: 'config', resource, key: originsKey, ...(value !== '' && { value }) }]
}
