/**
 * Builds the topic configs in a CreateTopics response (KIP-525). The responding broker's metadata may not have the new
 * topics yet, so the configs are derived from the request and from the broker's own settings.
 */
import { ownEntry } from '../../../../base/own-entry.ts'
import {
  type ConfigEntry,
  type CreateTopicsResponse,
  type DescribeConfigsResponse,
  type NewTopic,
} from '../../../core/api/cluster-admin.ts'
import { type Outcome } from '../../../core/api/error-code.ts'
import { minInsyncReplicas } from '../../../../config/effective-config.ts'
import { flushCountKey } from '../../../../config/kafka-names.ts'
import {
  ignoredTopicSettings,
  topicSettingKeys,
  topicSettings,
} from '../../../../config/settings/topic-settings.ts'
import { type Written } from '../schema.ts'
import { type createTopicsApi } from '../schemas/topics.ts'
import { byName, entryFields } from './configs.ts'
import { errorNumber } from './plan.ts'
import { isShown } from './config-names.ts'
import { kafkaEntries } from './described-configs.ts'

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
  const entries = topicSettingKeys.flatMap((key) => {
    const nodeEntry = effective.get(topicSettings[key])
    if (nodeEntry === undefined) return []
    const value = (key === 'flush' ? overrides[flushCountKey]?.trim() : undefined) ?? overrides[key]
    const { isReadOnly, doc } = nodeEntry
    const given =
      value === undefined
        ? { value: nodeEntry.value, source: nodeEntry.source }
        : { value, source: 'topic' as const }
    const entry: ConfigEntry = { key, isReadOnly, doc, ...given }
    if (key !== 'min.insync.replicas' || entry.value !== '-1') return entry
    const count = minInsyncReplicas(
      { configs: new Map() },
      { name, replicaCount: replicationFactor },
    )
    return { ...entry, value: String(count) }
  })
  const others = Object.entries(overrides).flatMap(([key, value]) => {
    const setting = ownEntry(ignoredTopicSettings, key)
    return setting === undefined
      ? []
      : { key, value, source: 'topic' as const, isReadOnly: false, doc: setting.doc }
  })
  const configs = kafkaEntries('topic', [...entries, ...others]).filter(isShown)
  return { configs: configs.map((entry) => entryFields('topic', entry)).toSorted(byName) }
}
