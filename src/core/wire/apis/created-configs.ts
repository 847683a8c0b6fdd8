/**
 * Builds the topic configs in a CreateTopics response (KIP-525). The responding broker's metadata may not have the new
 * topics yet, so the configs are derived from the request and from the broker's own settings.
 */
import {
  type ConfigEntry,
  type CreateTopicsResponse,
  type DescribeConfigsResponse,
  type NewTopic,
} from '../../api/cluster-admin.ts'
import { type Outcome } from '../../api/error-code.ts'
import { clusterResource, minInsyncReplicas, topicResource } from '../../config/effective-config.ts'
import { topicSettingKeys, topicSettings } from '../../config/settings/topic-settings.ts'
import { type Written } from '../schema.ts'
import { type createTopicsApi } from '../schemas/topics.ts'
import { byName, entryFields } from './configs.ts'
import { errorNumber } from './plan.ts'
import { isShown } from './config-names.ts'

type CreatedTopic = CreateTopicsResponse['topics'][number]
type ConfigFields = Pick<
  Written<typeof createTopicsApi.response>['topics'][number],
  'configs' | 'topicConfigErrorCode'
>

/**
 * Returns the config fields of a created topic. `brokerConfigs` is an error if the client may not describe this
 * broker's settings.
 */
export function createdConfigs(
  { name, configs: overrides }: NewTopic,
  { replicationFactor = 1 }: CreatedTopic,
  brokerConfigs: Outcome<DescribeConfigsResponse>,
): ConfigFields {
  const found = brokerConfigs.ok ? brokerConfigs.value.resources[0] : undefined
  if (found === undefined || found.error !== undefined)
    return { configs: null, topicConfigErrorCode: errorNumber('TOPIC_AUTHORIZATION_FAILED') }
  const effective = new Map(found.entries.map((entry) => [entry.key, entry]))
  const configs = topicSettingKeys.flatMap((key) => {
    const nodeEntry = effective.get(topicSettings[key])
    if (nodeEntry === undefined) return []
    const value = overrides[key]
    const entry: ConfigEntry =
      value === undefined ? { ...nodeEntry, key } : { ...nodeEntry, key, value, source: 'topic' }
    if (!isShown(entry)) return []
    if (key !== 'min.insync.replicas') return entryFields('topic', entry)
    const clusterDefault = nodeEntry.source === 'cluster' && { [key]: nodeEntry.value }
    const layers = new Map([
      [topicResource(name), overrides],
      [clusterResource, { ...clusterDefault }],
    ])
    const count = minInsyncReplicas({ configs: layers }, { name, replicaCount: replicationFactor })
    return entryFields('topic', { ...entry, value: String(count) })
  })
  return { configs: configs.toSorted(byName) }
}
