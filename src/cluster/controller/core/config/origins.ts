/**
 * Guards the origins of a topic (`config/record-origins.ts`). Only a restore and a mirror set them: on any other
 * topic they would give new records the IDs of old ones.
 */
import { offset, partitionIndex, type TopicId } from '../../../../base/id.ts'
import { reject, type Rejection } from '../../../../protocol/core/api/error-code.ts'
import { type ScannedTopic } from '../../../../features/mirrors/core/api/mirrors.ts'
import { topicResource } from '../../../../config/effective-config.ts'
import {
  closeOrigins,
  formatOrigins,
  originsKey,
  originsOfCopy,
  parseOrigins,
} from '../../../../config/record-origins.ts'
import { restoreKey } from '../../../../features/tiered-storage/core/settings/remote-settings.ts'
import { type MetadataImage } from '../../../metadata/core/image/image.ts'
import { mirrorStateAt } from '../../../metadata/core/image/mirrors.ts'
import { type ConfigRecord } from '../../../metadata/core/records/config.ts'

type Configs = Readonly<Record<string, string | undefined>>

/** Validates a client's change of a topic's config overrides. */
export function rejectOrigins({
  before,
  after,
}: {
  readonly before: Configs
  readonly after: Configs
}): Rejection | undefined {
  if (before[originsKey] === after[originsKey]) return undefined
  const isClosed = parseOrigins(after[originsKey] ?? '')?.every(({ ends }) => ends !== undefined)
  if (after[restoreKey] !== undefined && isClosed === true) return undefined
  const message = `${originsKey} is read-only: only a restore or a mirror sets it. Remove it from the request.`
  return reject('INVALID_CONFIG', message)
}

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
