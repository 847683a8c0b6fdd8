/**
 * Names everything in a bucket. Topics go by id, so a topic that is made anew or restored never meets the objects of another.
 *
 *   CLUSTER/TOPIC/PARTITION/manifest.json             written conditionally again and again
 *   CLUSTER/TOPIC/PARTITION/OFFSET-EPOCH-UUID.KIND    written once, by the leader of that epoch
 *   CLUSTER/TOPIC/PARTITION/begin-anew                put there by an operator: the leader may do without records that the bucket lacks
 *   CLUSTER/TOPIC/groups/N.json                       positions of the groups in partition N of __consumer_offsets
 *   CLUSTER/TOPIC/deleted.json                        when the topic was found deleted
 *   CLUSTER/inventory.json                            what the cluster has, with or without a backup
 *   CLUSTER/share-groups/BROKER.json                  the share groups that a broker coordinates
 *   CLUSTER/schemas/TOPIC.jsonl                       the schema registry; TOPIC is the id of _schemas
 */
import { type Epoch, type Offset } from '../../base/id.ts'

/** A topic in a bucket. */
export interface TopicPlace {
  readonly clusterId: string
  readonly topicId: string
}

export const manifestName = 'manifest.json'
export const beginAnewName = 'begin-anew'
export const deletedName = 'deleted.json'
export const groupsFolder = 'groups/'

export function topicPrefix({ clusterId, topicId }: TopicPlace): string {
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

export function partitionPrefix(topic: TopicPlace, partition: number): string {
  return `${topicPrefix(topic)}${partition}/`
}

/** `records`: batches and their index. `page`: old entries of a manifest. `aside`: a whole manifest from before a loss. */
export function objectName(
  kind: 'records' | 'page' | 'aside',
  of: { readonly base: Offset; readonly leaderEpoch: Epoch; readonly uuid: string },
): string {
  return `${String(of.base).padStart(16, '0')}-${of.leaderEpoch}-${of.uuid}.${kind}`
}

/** The epoch of the leader that wrote an object; undefined for a name that `objectName` did not make. */
export function writerEpoch(name: string): number | undefined {
  const [, epoch] = /^\d{16}-(\d+)-[\w-]{22}\.(?:records|page|aside)$/.exec(name) ?? []
  return epoch === undefined ? undefined : Number(epoch)
}
