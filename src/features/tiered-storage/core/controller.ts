/**
 * Validates tiered storage configs as Kafka does (KIP-405, KIP-950), and records which topics may have left objects
 * behind. A cluster without an object store accepts and ignores these configs, because tools copy topics with all their
 * configs. It also validates the backup configs, and keeps store marks (`settings/store-marks.ts`) from going back, and
 * from outliving their topic or series.
 */
import { type TopicId, isUuid, topicId } from '../../../base/id.ts'
import { reject, type Rejection } from '../../../protocol/core/api/error-code.ts'
import { clusterResource, dynamicSetting, topicResource } from '../../../config/effective-config.ts'
import {
  isStoreRequired,
  markLevel,
  type StoreKind,
  storeMarkKey,
  storeMarkOf,
} from './settings/store-marks.ts'
import {
  deletedTopicPrefix,
  generationPrefix,
  storeMarkPrefix,
} from './settings/remote-settings.ts'
import { type MetadataImage } from '../../../cluster/metadata/core/image/image.ts'
import { type ConfigRecord } from '../../../cluster/metadata/core/records/config.ts'
import {
  type ConfigView,
  type ResourceChange,
  type TopicChange,
} from '../../../cluster/controller/core/feature-rules.ts'
import { type ControllerFeature } from '../../../cluster/controller/core/controller-feature.ts'
import { seriesKey } from './settings/backup-settings.ts'

const enable = 'remote.storage.enable'
const deleteOnDisable = 'remote.log.delete.on.disable'

export const tieredController: ControllerFeature = {
  rejectTopicConfigs: rejectStorage,
  rejectConfigs: rejectRemoteDefault,
  ignoresConfig: isOutdatedMark,
  onTopicConfigs: tieringToggleRecords,
  onConfigs: endedSeriesRecords,
  onDeletion: deletedTopicRecords,
}

/** The controller's configuration file may lack the URL that the brokers have. */
function hasObjectStore({ image, nodeConfig }: ConfigView): boolean {
  return nodeConfig.settings['remote.log.storage.url'] !== '' || isStoreRequired(image)
}

function rejectStorage(
  { image, nodeConfig }: ConfigView,
  { before = {}, after }: TopicChange,
): Rejection | undefined {
  const hasStore = hasObjectStore({ image, nodeConfig })
  const wasOn = before[enable] === 'true'
  if (after[enable] !== 'true') {
    const isUsed = wasOn && hasStore
    if (!isUsed || after[deleteOnDisable] === 'true') return undefined
    return reject(
      'INVALID_CONFIG',
      `Turning off ${enable} deletes the records that exist only in the object store. To delete them, also set ${deleteOnDisable}=true. To keep them and stop uploads, set remote.log.copy.disable=true instead.`,
    )
  }
  // Only changed keys are checked, so a topic that got invalid values while they were ignored can still be altered.
  const isNew = (...keys: readonly string[]): boolean =>
    !wasOn || keys.some((key) => before[key] !== after[key])
  const policy = after['cleanup.policy'] ?? dynamicSetting(image, nodeConfig, 'log.cleanup.policy')
  if (isNew('cleanup.policy') && policy.includes('compact'))
    return reject(
      'INVALID_CONFIG',
      `Tiered storage does not support compacted topics: ${enable} requires cleanup.policy=delete, not ${policy}.`,
    )
  for (const unit of ['ms', 'bytes'] as const) {
    const [localKey, totalKey] = [`local.retention.${unit}`, `retention.${unit}`]
    const local = Number(after[localKey] ?? -2)
    const total = Number(
      after[totalKey] ?? dynamicSetting(image, nodeConfig, `log.retention.${unit}`),
    )
    if (isNew(localKey, totalKey) && total >= 0 && (local === -1 || local > total))
      return reject(
        'INVALID_CONFIG',
        `${localKey} (${local}) must not exceed ${totalKey} (${total}). ${totalKey} covers both local and remote data.`,
      )
  }
  return undefined
}

/** Rejects a change to the configs of the cluster or of a broker that would lose remote records or backups. */
function rejectRemoteDefault(view: ConfigView, { records }: ResourceChange): Rejection | undefined {
  const managed = records.find(
    ({ key, value }) => key.startsWith(generationPrefix) && value !== undefined,
  )
  if (managed === undefined)
    return rejectCompactingDefault(view, records) ?? rejectBackupConfigs(view.image, records)
  return reject(
    'INVALID_CONFIG',
    `${managed.key.slice(0, 100)} is managed by the controller and cannot be set. Omit it.`,
  )
}

/**
 * Rejects a cluster or broker default that would compact a tiered topic, which would make its remote data unreadable.
 */
function rejectCompactingDefault(
  { image, nodeConfig }: ConfigView,
  records: readonly ConfigRecord[],
): Rejection | undefined {
  const policy = records.find(({ key }) => key === 'log.cleanup.policy')?.value ?? ''
  if (!policy.includes('compact') || !hasObjectStore({ image, nodeConfig })) return undefined
  const topic = image.topics.values().find(({ name }) => {
    const own = image.configs.get(topicResource(name)) ?? {}
    return own[enable] === 'true' && own['cleanup.policy'] === undefined
  })
  if (topic === undefined) return undefined
  return reject(
    'INVALID_CONFIG',
    `Topics with ${enable} cannot be compacted. Set cleanup.policy=delete on topic ${topic.name} first, so that log.cleanup.policy does not apply to it.`,
  )
}

/** The records that mark a deleted topic as possibly having objects, and remove its generation and store marks. */
function deletedTopicRecords(
  image: MetadataImage,
  topic: { readonly id: TopicId; readonly name: string },
): readonly ConfigRecord[] {
  const own = image.configs.get(topicResource(topic.name)) ?? {}
  const mayHaveObjects = own[enable] === 'true' || own[deleteOnDisable] === 'true'
  const record = { type: 'config', resource: clusterResource } as const
  const generationKey = generationPrefix + topic.id
  const hasGeneration = generationKey in (image.configs.get(clusterResource) ?? {})
  const records: ConfigRecord[] = hasGeneration ? [{ ...record, key: generationKey }] : []
  if (mayHaveObjects)
    records.push({ ...record, key: deletedTopicPrefix + topic.id, value: topic.name })
  return [...records, ...removeMarks(image, ['tiered'], topic.id)]
}

/**
 * Returns the cluster config records that mark a topic as having turned tiered storage off, or that clear the mark when
 * it is turned on again. The topic's own configs cannot hold this, because `remote.log.delete.on.disable` may be unset
 * before the objects are deleted. Turning it on again starts a new generation.
 */
function tieringToggleRecords(
  { image, nodeConfig }: ConfigView,
  { name, after }: TopicChange,
): readonly ConfigRecord[] {
  const id = image.topicIds.get(name)
  const wasOn = image.configs.get(topicResource(name))?.[enable] === 'true'
  if (id === undefined || wasOn === (after[enable] === 'true')) return []
  const record = {
    type: 'config',
    resource: clusterResource,
    key: `${deletedTopicPrefix}${id}`,
  } as const
  if (!wasOn) {
    const generation = { ...record, key: generationPrefix + id, value: String(image.offset) }
    return record.key in (image.configs.get(clusterResource) ?? {}) ? [record, generation] : []
  }
  const isUsed = hasObjectStore({ image, nodeConfig })
  return isUsed ? [{ ...record, value: name }, ...removeMarks(image, ['tiered'], id)] : []
}

/** Validates changes to the cluster's backup configs. */
function rejectBackupConfigs(
  image: MetadataImage,
  records: readonly ConfigRecord[],
): Rejection | undefined {
  const setsSeries = records.some(({ key, value = '' }) => key === seriesKey && value !== '')
  // The first value stays, so that a delayed request from another broker cannot abandon a series.
  const isSet = isUuid(image.configs.get(clusterResource)?.[seriesKey] ?? '')
  if (!setsSeries || !isSet) return undefined
  const message = `${seriesKey} is set by the brokers. To start a new series of restore points, unset it.`
  return reject('INVALID_CONFIG', message)
}

/**
 * Whether a change sets a mark that events have overtaken. It succeeds without effect, because brokers send many at
 * once.
 */
function isOutdatedMark(image: MetadataImage, key: string, value: string): boolean {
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

function removeMarks(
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
function endedSeriesRecords(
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
