/**
 * The inventory records what a cluster contained, so that a restore can report what the backup lacks. It holds only
 * names and counts, never a secret. `features/tiered-storage/broker/tiered/metadata-backup.ts` writes it, and `features/tiered-storage/restore/not-restored.ts`
 * reads it.
 */
import {
  clusterResource,
  type NodeConfigContext,
  describeTopicConfig,
  topicConfig,
  markerSettingOf,
} from '../../../../config/effective-config.ts'
import { isBackupStateKey } from '../settings/backup-settings.ts'
import { groupResourcePrefix } from '../../../../config/settings/group-settings.ts'
import { isCompacted } from '../../../../config/settings/topic-settings.ts'
import { type MetadataImage } from '../../../../cluster/metadata/core/image/image.ts'

export interface InventoryTopic {
  readonly name: string
  readonly id: string
  readonly isCompacted: boolean
}

export interface Inventory {
  /** All topics, with or without tiered storage, sorted by name. */
  readonly topics: readonly InventoryTopic[]
  /** The configuration of a topic without overrides. */
  readonly topicDefaults: Readonly<Record<string, string>>
  /** The keys of the cluster's dynamic configuration. */
  readonly clusterConfigKeys: readonly string[]
  /** The groups that have a configuration. */
  readonly configuredGroups: readonly string[]
  readonly counts: Readonly<Record<(typeof countedKinds)[number], number>>
}

export const countedKinds = ['users', 'acls', 'quotas', 'mirrors'] as const

export function inventoryOf(image: MetadataImage, nodeConfig: NodeConfigContext): Inventory {
  const topics = [...image.topics.values()].map(({ name, id }) => ({
    name,
    id,
    isCompacted: isCompacted(topicConfig(image, nodeConfig, name)),
  }))
  // The built-in min.insync.replicas depends on the replication factor, so it is not a cluster default.
  const defaults = describeTopicConfig(image, nodeConfig, {
    name: '',
    replicaCount: Infinity,
  }).filter(({ key, source }) => key !== 'min.insync.replicas' || source !== 'default')
  return {
    topics: topics.toSorted((one, other) => (one.name < other.name ? -1 : 1)),
    topicDefaults: Object.fromEntries(defaults.map(({ key, value }) => [key, value])),
    clusterConfigKeys: Object.keys(image.configs.get(clusterResource) ?? {})
      .filter((key) => markerSettingOf(key) === undefined && key !== 'remote.log.storage.required')
      .filter((key) => !isBackupStateKey(key))
      .toSorted(),
    configuredGroups: [...image.configs.keys()]
      .filter((key) => key.startsWith(groupResourcePrefix))
      .map((key) => key.slice(groupResourcePrefix.length))
      .toSorted(),
    counts: {
      users: image.users.size,
      acls: image.acls.size,
      quotas: image.quotas.size,
      mirrors: image.mirrors.sources.size,
    },
  }
}
