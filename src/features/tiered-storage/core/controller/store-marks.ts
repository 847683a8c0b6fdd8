/** Keeps store marks (`features/tiered-storage/core/settings/store-marks.ts`) from going back, and from outliving their topic or series. */
import { isUuid, topicId } from '../../../../base/id.ts'
import { clusterResource, topicResource } from '../../../../config/effective-config.ts'
import { seriesKey } from '../settings/backup-settings.ts'
import { storeMarkPrefix } from '../settings/remote-settings.ts'
import { markLevel, type StoreKind, storeMarkKey, storeMarkOf } from '../settings/store-marks.ts'
import { type MetadataImage } from '../../../../cluster/metadata/core/image/image.ts'
import { type ConfigRecord } from '../../../../cluster/metadata/core/records/config.ts'

/** Whether a change sets a mark that events have overtaken. It succeeds without effect, because brokers send many at once. */
export function isOutdatedMark(image: MetadataImage, key: string, value: string): boolean {
  if (!key.startsWith(storeMarkPrefix)) return false
  if (markLevel(value) <= markLevel(storeMarkOf(image, key))) return true
  const [kind, id = ''] = key.slice(storeMarkPrefix.length).split('.')
  if (kind === 'series') return id !== seriesIdOf(image)
  const topic = isUuid(id) ? image.topics.get(topicId(id)) : undefined
  if (topic === undefined) return true
  return (
    kind === 'tiered' &&
    image.configs.get(topicResource(topic.name))?.['remote.storage.enable'] !== 'true'
  )
}

export function removeMarks(
  image: MetadataImage,
  kinds: readonly StoreKind[],
  id: string,
): readonly ConfigRecord[] {
  const prefixes = kinds.map((kind) => `${storeMarkKey(kind, id)}.`)
  return Object.keys(image.configs.get(clusterResource) ?? {})
    .filter((key) => prefixes.some((prefix) => `${key}.`.startsWith(prefix)))
    .map((key) => ({ type: 'config', resource: clusterResource, key }))
}

/** Removes the mark of a series that `records` end. */
export function endedSeriesRecords(
  image: MetadataImage,
  records: readonly ConfigRecord[],
): readonly ConfigRecord[] {
  return records.some(({ key }) => key === seriesKey)
    ? removeMarks(image, ['series'], seriesIdOf(image))
    : []
}

function seriesIdOf({ configs }: MetadataImage): string {
  return configs.get(clusterResource)?.[seriesKey] ?? ''
}
