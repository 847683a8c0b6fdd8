/** Says what a topic's settings ask of the object store, with Kafka's meanings (KIP-405, KIP-950). */
import { isInternalTopic } from '../api/internal-topics.ts'
import {
  clusterResource,
  dynamicSetting,
  topicResource,
  type ConfigViewer,
} from '../config/effective-config.ts'
import { deletedTopicPrefix, generationPrefix } from '../config/remote-settings.ts'
import { isCompacted, type TopicConfig } from '../config/topic-settings.ts'
import { knowsExtensions } from '../metadata/features.ts'
import { type MetadataImage } from '../metadata/image/image.ts'

/** How long and how much is kept; -1: no bound. */
export interface Kept {
  readonly retentionMs: number
  readonly retentionBytes: number
}

export interface TierPolicy {
  /**
   * `copying`: records are uploaded, and read from the bucket. `keeping`: they are only read. `emptying`: the topic has left the bucket,
   * and what is there goes.
   */
  readonly mode: 'copying' | 'keeping' | 'emptying'
  /** On brokers. */
  readonly local: Kept
  /** On brokers and in the bucket together; without bounds when `cleanup.policy` is empty. */
  readonly total: Kept
}

/** Stands for: the same as the total retention. */
const asTotal = -2

/** Whether a topic's own settings ask for the object store. It may not get it: see `tierPolicy`. */
export function asksForStore(image: MetadataImage, topicName: string): boolean {
  return image.configs.get(topicResource(topicName))?.['remote.storage.enable'] === 'true'
}

/** Whether this is the serving broker with the lowest ID, which does the work that belongs to no partition. */
export function isLowestBroker(image: MetadataImage, nodeId: number): boolean {
  const serving = [...image.brokers.entries()].filter(([, { isFenced }]) => !isFenced)
  return Math.min(...serving.map(([id]) => id)) === nodeId
}

/** Grows each time a topic enables tiered storage again after disabling it; 0 before the first time. */
export function storeGeneration(image: MetadataImage, topicId: string): number {
  const generation = Number(image.configs.get(clusterResource)?.[generationPrefix + topicId])
  return Number.isSafeInteger(generation) ? generation : 0
}

/** Whether the cluster remembers that a topic has turned the store off. */
function hasLeftStore(image: MetadataImage, topicName: string): boolean {
  const id = image.topicIds.get(topicName)
  return (
    id !== undefined && image.configs.get(clusterResource)?.[deletedTopicPrefix + id] !== undefined
  )
}

/** Undefined for a topic that has nothing to do with the object store. */
export function tierPolicy(
  image: MetadataImage,
  viewer: ConfigViewer,
  { name, config }: { readonly name: string; readonly config: TopicConfig },
): TierPolicy | undefined {
  const own = image.configs.get(topicResource(name)) ?? {}
  if (isInternalTopic(name) || !knowsExtensions(image)) return undefined
  const total = config['cleanup.policy'].includes('delete')
    ? { retentionMs: config['retention.ms'], retentionBytes: config['retention.bytes'] }
    : { retentionMs: -1, retentionBytes: -1 }
  if (!asksForStore(image, name)) {
    const isEmptied = own['remote.log.delete.on.disable'] === 'true' || hasLeftStore(image, name)
    return isEmptied ? { mode: 'emptying', local: total, total } : undefined
  }
  if (isCompacted(config)) return undefined
  const localOf = (unit: 'ms' | 'bytes'): number => {
    const ofNode = dynamicSetting(image, viewer, `log.local.retention.${unit}`)
    const value = Number(own[`local.retention.${unit}`] ?? ofNode)
    return value === asTotal ? config[`retention.${unit}`] : value
  }
  return {
    mode: own['remote.log.copy.disable'] === 'true' ? 'keeping' : 'copying',
    local: { retentionMs: localOf('ms'), retentionBytes: localOf('bytes') },
    total,
  }
}
