/**
 * Defines the key of every object in a bucket. Keys use topic IDs, so a recreated or restored topic never collides with
 * another topic's objects.
 *
 *   CLUSTER/TOPIC/PARTITION/manifest.json             updated with conditional writes
 *   CLUSTER/TOPIC/PARTITION/OFFSET-EPOCH-UUID.KIND    written once, by the leader of that epoch
 *   CLUSTER/TOPIC/PARTITION/begin-anew created by an operator: the leader may discard records that the bucket lacks
 *   CLUSTER/TOPIC/groups/N.json committed offsets of the groups in partition N of __consumer_offsets
 *   CLUSTER/TOPIC/deleted.json                        when the topic's deletion was detected
 *   CLUSTER/inventory.json                            what the cluster contains, backed up or not
 *   CLUSTER/share-groups/BROKER.json                  the share groups that a broker coordinates
 *   CLUSTER/schemas/TOPIC.jsonl                       the schema registry; TOPIC is the ID of _schemas
 */
import { type Epoch, type Offset } from '../../../../base/id.ts'

/** Identifies a topic in a bucket. */
export interface TopicLocation {
  readonly clusterId: string
  readonly topicId: string
}

export const manifestName = 'manifest.json'
export const resetMarkerName = 'begin-anew'
export const deletionMarkerName = 'deleted.json'
export const groupsDirectory = 'groups/'

export function topicPrefix({ clusterId, topicId }: TopicLocation): string {
  return `${clusterId}/${topicId}/`
}

export function schemasPrefix(clusterId: string): string {
  return `${clusterId}/schemas/`
}

export function inventoryKey(clusterId: string): string {
  return `${clusterId}/inventory.json`
}

export function shareGroupsPrefix(clusterId: string): string {
  return `${clusterId}/share-groups/`
}

export function partitionPrefix(topic: TopicLocation, partition: number): string {
  return `${topicPrefix(topic)}${partition}/`
}

/**
 * A `records` object holds batches and their index, a `page` holds older manifest entries, and an `aside` holds a
 * complete manifest from before a data loss.
 */
export function objectName(
  kind: 'records' | 'page' | 'aside',
  of: { readonly base: Offset; readonly leaderEpoch: Epoch; readonly uuid: string },
): string {
  return `${String(of.base).padStart(16, '0')}-${of.leaderEpoch}-${of.uuid}.${kind}`
}

/** Returns the epoch of the leader that wrote an object, or undefined if the name was not produced by `objectName`. */
export function writerEpoch(name: string): number | undefined {
  const [, epoch] = /^\d{16}-(\d+)-[\w-]{22}\.(?:records|page|aside)$/.exec(name) ?? []
  return epoch === undefined ? undefined : Number(epoch)
}
