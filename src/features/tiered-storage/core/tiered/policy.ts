/** Derives a topic's tiered storage policy from its configuration, with Kafka's semantics (KIP-405, KIP-950). */
import { isInternalTopic } from '../../../../protocol/core/api/internal-topics.ts'
import {
  clusterResource,
  dynamicSetting,
  topicResource,
  type NodeConfigContext,
} from '../../../../config/effective-config.ts'
import { deletedTopicPrefix, generationPrefix } from '../settings/remote-settings.ts'
import { isCompacted, type TopicConfig } from '../../../../config/settings/topic-settings.ts'
import { type MetadataImage } from '../../../../cluster/metadata/core/image/image.ts'

/** Retention by time and by size. -1 means unlimited. */
export interface RetentionLimits {
  readonly retentionMs: number
  readonly retentionBytes: number
}

export interface TierPolicy {
  /**
   * In `copying` mode, records are uploaded to and read from the bucket. In `keeping` mode they are only read. In
   * `emptying` mode the topic has disabled tiered storage, and its remote data is being deleted.
   */
  readonly mode: 'copying' | 'keeping' | 'emptying'
  /** Retention on brokers. */
  readonly local: RetentionLimits
  /** Retention on brokers and in the bucket combined. Unlimited if `cleanup.policy` is empty. */
  readonly total: RetentionLimits
}

/** The value of `local.retention.*` that means "same as the total retention". */
const inheritTotalRetention = -2

/** Whether the topic sets `remote.storage.enable`. The topic may still be ineligible: see `tierPolicy`. */
export function isRemoteStorageEnabled(image: MetadataImage, topicName: string): boolean {
  return image.configs.get(topicResource(topicName))?.['remote.storage.enable'] === 'true'
}

/** Whether this is the unfenced broker with the lowest ID, which does the cluster-wide work. */
export function isLowestBroker(image: MetadataImage, nodeId: number): boolean {
  const serving = [...image.brokers.entries()].filter(([, { isFenced }]) => !isFenced)
  return Math.min(...serving.map(([id]) => id)) === nodeId
}

/** Increases each time a topic re-enables tiered storage after disabling it. It starts at 0. */
export function storeGeneration(image: MetadataImage, topicId: string): number {
  const generation = Number(image.configs.get(clusterResource)?.[generationPrefix + topicId])
  return Number.isSafeInteger(generation) ? generation : 0
}

/** Whether the cluster metadata records that the topic disabled tiered storage. */
function wasRemoteStorageDisabled(image: MetadataImage, topicName: string): boolean {
  const id = image.topicIds.get(topicName)
  return (
    id !== undefined && image.configs.get(clusterResource)?.[deletedTopicPrefix + id] !== undefined
  )
}

/** Returns undefined for a topic that does not use the object store. */
export function tierPolicy(
  image: MetadataImage,
  nodeConfig: NodeConfigContext,
  { name, config }: { readonly name: string; readonly config: TopicConfig },
): TierPolicy | undefined {
  const overrides = image.configs.get(topicResource(name)) ?? {}
  if (isInternalTopic(name)) return undefined
  const total = config['cleanup.policy'].includes('delete')
    ? { retentionMs: config['retention.ms'], retentionBytes: config['retention.bytes'] }
    : { retentionMs: -1, retentionBytes: -1 }
  if (!isRemoteStorageEnabled(image, name)) {
    const isEmptied =
      overrides['remote.log.delete.on.disable'] === 'true' || wasRemoteStorageDisabled(image, name)
    return isEmptied ? { mode: 'emptying', local: total, total } : undefined
  }
  if (isCompacted(config)) return undefined
  const localOf = (unit: 'ms' | 'bytes'): number => {
    const nodeDefault = dynamicSetting(image, nodeConfig, `log.local.retention.${unit}`)
    const value = Number(overrides[`local.retention.${unit}`] ?? nodeDefault)
    return value === inheritTotalRetention ? config[`retention.${unit}`] : value
  }
  return {
    mode: overrides['remote.log.copy.disable'] === 'true' ? 'keeping' : 'copying',
    local: { retentionMs: localOf('ms'), retentionBytes: localOf('bytes') },
    total,
  }
}
