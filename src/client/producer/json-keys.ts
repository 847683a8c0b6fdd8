/** Gives a JSON key the field order of its topic, so that equal keys have equal bytes (`base/json-key.ts`). */
import { FieldOrderCheck, withSortedFields } from '../../base/json-key.ts'
import { RecentMap } from '../../base/recent-map.ts'
import { type RecordInput } from '../core/partition-queue.ts'
import { type ClusterView } from '../cluster/cluster-view.ts'
import { SluiceError } from '../errors.ts'

const topicCountMax = 10_000

/** By client, and then by topic ID, so that all producers of a client must agree. */
const checks = new WeakMap<ClusterView, RecentMap<string, FieldOrderCheck>>()

/** The topic's metadata must be known. Throws `SERIALIZATION_FAILED` for a second order in an unsorted topic. */
export function withOrderedKey(
  cluster: ClusterView,
  topic: string,
  input: RecordInput,
): RecordInput {
  const { key, jsonKeyStart } = input
  if (key === undefined || jsonKeyStart === undefined) return input
  const { id = topic, sortsJsonKeys } = cluster.cache.topic(topic) ?? {}
  if (sortsJsonKeys === true)
    return { ...input, key: withSortedFields(key, jsonKeyStart), jsonKeyStart: undefined }
  const conflict = checkOf(cluster, id).conflictOf(key, jsonKeyStart)
  if (conflict === undefined) return input
  throw new SluiceError(
    'SERIALIZATION_FAILED',
    `a record for ${topic}: ${conflict}. This topic does not sort the fields of keys, so those would be different keys. Write the fields in the order of the topic's stored keys`,
  )
}

function checkOf(cluster: ClusterView, topicId: string): FieldOrderCheck {
  let byTopic = checks.get(cluster)
  if (byTopic === undefined) checks.set(cluster, (byTopic = new RecentMap(topicCountMax)))
  let check = byTopic.get(topicId)
  if (check === undefined) byTopic.set(topicId, (check = new FieldOrderCheck()))
  return check
}
