/** Finds the tables that have no writer, and decides which broker maintains each, and with which settings. */
import { isUuid, type NodeId, topicId, type TopicId } from '../../../../base/id.ts'
import { clusterResource, topicResource } from '../../../../config/effective-config.ts'
import { tableRetentionKey } from '../../settings.ts'
import { type MetadataImage } from '../../../../cluster/metadata/core/image/image.ts'
import { markedRetentionMs } from './table-mark.ts'
import { type TableMetadata } from './table-metadata.ts'
import { hasTable, policyOf, type TablePolicy } from './table-policy.ts'
import { storeMarkKey, storeMarkOf } from '../../../tiered-storage/core/index.ts'

/** A table that was disabled before store marks existed is found by its retention setting. */
export function idleTableIds(image: MetadataImage): ReadonlySet<TopicId> {
  const prefix = storeMarkKey('table', '')
  const marked = Object.keys(image.configs.get(clusterResource) ?? {})
    .map((key) => (key.startsWith(prefix) ? key.slice(prefix.length) : ''))
    .flatMap((id) => (isUuid(id) ? topicId(id) : []))
  const expiring = [...image.topics.values()]
    .filter(({ name }) => image.configs.get(topicResource(name))?.[tableRetentionKey] !== undefined)
    .map(({ id }) => id)
  return new Set(
    [...marked, ...expiring].filter((id) => !hasTable(image, image.topics.get(id)?.name ?? '')),
  )
}

/** The leader of partition 0, or for a deleted topic the unfenced broker with the lowest ID. */
export function maintainerOf(image: MetadataImage, id: TopicId): NodeId | undefined {
  const topic = image.topics.get(id)
  if (topic !== undefined) return topic.partitions[0]?.leader
  return [...image.brokers.values()]
    .filter(({ isFenced }) => !isFenced)
    .map((broker) => broker.id)
    .sort((a, b) => a - b)[0]
}

export function idlePolicy(image: MetadataImage, metadata: TableMetadata): TablePolicy {
  const { mode, key, partitioning } = metadata
  const mark = storeMarkOf(image, storeMarkKey('table', metadata.topicId))
  const retentionMs = markedRetentionMs(mark) ?? metadata.retentionMs
  const topic = image.topics.get(metadata.topicId)
  const stored = topic === undefined && { retentionMs, snapshotCount: Infinity }
  return { ...policyOf(image, topic?.name), mode, key, partitioning, ...stored }
}

/** Whether rows will expire, or an earlier snapshot that will expire has rows that the table has removed. */
export function hasRowsToDelete({ snapshots }: TableMetadata, policy: TablePolicy): boolean {
  return (
    policy.retentionMs >= 0 ||
    snapshots.slice(1).some(({ operation }) => operation === 'delete' || operation === 'overwrite')
  )
}
