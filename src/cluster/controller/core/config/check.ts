/**
 * Validates dynamic configs: whether a key can be set on a resource, whether its value is valid, and what canonical
 * string to store. Two configs have further rules: `flush.messages`, and the field order of a topic's JSON keys. That
 * order is set for a new topic and then kept, since another would make stored keys unreachable.
 */
import {
  jsonKeyOrderKey,
  jsonKeyOrderSetting,
  sortsJsonKeys,
} from '../../../../config/json-key-order.ts'
import { ownEntry } from '../../../../base/own-entry.ts'
import { type ConfigResource } from '../../../../protocol/core/api/cluster-admin.ts'
import { reject, type Rejection } from '../../../../protocol/core/api/error-code.ts'
import { isQuotaEntity, quotasOf } from '../../../../config/client-quotas.ts'
import { type Setting } from '../../../../config/define.ts'
import { groupSettings } from '../../../../config/settings/group-settings.ts'
import { parseListenerKey } from '../../../../config/settings/listener-settings.ts'
import { classifyKafkaKey, isIgnoredDynamicKey } from '../../../../config/kafka-keys.ts'
import { nearestWord } from '../../../../base/nearest.ts'
import { originsKey, originsSetting, restoreKey } from '../../../../config/record-origins.ts'
import { settings, featureClusterWideKeys } from '../../../../config/settings.ts'
import {
  ignoredNodeSetting,
  ignoredTopicSettings,
  isSettingKey,
  isTopicSettingKey,
  topicSettingKeys,
  topicSettings,
} from '../../../../config/settings/topic-settings.ts'
import { parseSettingValue, printSettingValue } from '../../../../config/value.ts'
import { topicResource } from '../../../../config/effective-config.ts'
import { flushCountKey, topicConfigOf } from '../../../../config/kafka-names.ts'
import { type MetadataImage } from '../../../metadata/core/image/image.ts'
import { type ConfigRecord } from '../../../metadata/core/records/config.ts'
import { isInternalTopic } from '../../../../protocol/core/api/internal-topics.ts'
import { requireLevel, safeDefaultsLevel } from '../../../metadata/core/features.ts'

/** The canonical string to store, or a rejection. */
export type CheckedConfig = { readonly ok: true; readonly value: string } | Rejection

// Settings that must be the same on all brokers, because the controller uses them on whichever node it runs.
const clusterWideKeys: readonly string[] = [
  'min.insync.replicas',
  'unclean.leader.election.enable',
  'num.partitions',
  'default.replication.factor',
  'auto.leader.rebalance.enable',
  ...featureClusterWideKeys,
]

const dynamicKeys = Object.keys(settings)
  .filter(isSettingKey)
  .filter((key) => settings[key].scope !== 'static')

const entityLabels = { client: 'a client', user: 'a user', ip: 'an address' }

/** Returns the setting that a resource's key refers to, or a rejection if the key cannot be set. */
export function settingOf(
  resource: ConfigResource,
  key: string,
): { readonly ok: true; readonly setting: Setting } | Rejection {
  if (resource.type === 'topic') {
    if (key === originsKey) return { ok: true, setting: originsSetting }
    if (key === jsonKeyOrderKey) return { ok: true, setting: jsonKeyOrderSetting }
    const setting = isTopicSettingKey(key)
      ? settings[topicSettings[key]]
      : ownEntry(ignoredTopicSettings, key)
    return setting === undefined
      ? rejectUnknown(`topic ${resource.name}`, key, topicSettingKeys)
      : { ok: true, setting }
  }
  if (resource.type === 'group') return settingIn(groupSettings, key, `group ${resource.name}`)
  if (isQuotaEntity(resource))
    return settingIn(quotasOf(resource), key, entityLabels[resource.type])
  if (isIgnoredDynamicKey(key)) return { ok: true, setting: ignoredNodeSetting }
  if (classifyKafkaKey(key) !== undefined)
    return reject(
      'INVALID_CONFIG',
      `${key.slice(0, 100)} is a security setting and cannot be changed dynamically. Set it in the node's configuration file.`,
    )
  const prefixed = parseListenerKey(key)
  if (prefixed !== undefined && settings[prefixed.key].scope === 'dynamic')
    return { ok: true, setting: settings[prefixed.key] }
  if (isSettingKey(key) && settings[key].scope === 'static') {
    return reject(
      'INVALID_CONFIG',
      `${key} is a static setting. Set it in the node's configuration file and restart the node.`,
    )
  }
  if (!isSettingKey(key)) return rejectUnknown(`a ${resource.type}`, key, dynamicKeys)
  if (resource.type === 'broker' && clusterWideKeys.includes(key)) {
    return reject(
      'INVALID_CONFIG',
      `${key} is a cluster-wide setting. Set it for the cluster, not for one broker.`,
    )
  }
  return { ok: true, setting: settings[key] }
}

function settingIn(
  table: Readonly<Record<string, Setting>>,
  key: string,
  of: string,
): ReturnType<typeof settingOf> {
  const setting = ownEntry(table, key)
  return setting === undefined ? rejectUnknown(of, key, Object.keys(table)) : { ok: true, setting }
}

/** Validates a value for one key of a resource. */
export function checkConfig(resource: ConfigResource, key: string, text: string): CheckedConfig {
  const found = settingOf(resource, key)
  if (!found.ok) return found
  const parsed = parseSettingValue(found.setting, text)
  if (parsed.ok) return { ok: true, value: printSettingValue(parsed.value) }
  return reject(
    'INVALID_CONFIG',
    `${key} must be ${parsed.expected}, not ${JSON.stringify(text.slice(0, 100))}. ${parsed.reason ?? ''}`.trim(),
  )
}

/** Rejects a minimum compaction lag above the maximum, as Kafka does. */
export function validateCompactionLags(
  configs: Readonly<Record<string, string | undefined>>,
): Rejection | undefined {
  const { 'min.compaction.lag.ms': min = '0', 'max.compaction.lag.ms': max = '-1' } = configs
  if (Number(max) < 0 || Number(min) <= Number(max)) return undefined
  return reject(
    'INVALID_CONFIG',
    `min.compaction.lag.ms (${min}) must not exceed max.compaction.lag.ms (${max}).`,
  )
}

function rejectUnknown(of: string, key: string, known: readonly string[]): Rejection {
  const nearest = synonymOf(key, known) ?? nearestWord(key, known)
  const hint =
    nearest === undefined ? `valid configs are ${known.join(', ')}.` : `did you mean ${nearest}?`
  const message = `${JSON.stringify(key.slice(0, 100))} is not a config of ${of}: ${hint}`
  return reject('INVALID_CONFIG', message)
}

/** Maps a broker config to its topic-level synonym or back, such as `message.max.bytes` and `max.message.bytes`. */
function synonymOf(key: string, known: readonly string[]): string | undefined {
  const ofNode = isTopicSettingKey(key) ? topicSettings[key] : undefined
  const found = topicSettingKeys.find((each) => topicSettings[each] === key) ?? ofNode
  return found !== undefined && known.includes(found) ? found : undefined
}

/**
 * Keeps the number that a client gave as a topic's `flush.messages`, beside the `flush=interval` that it stands for. It
 * has no effect, but declarative tools compare what they read with what they set. Every change of `flush` replaces or
 * removes it, so the two never contradict each other.
 *
 * `changes` are valid, and have the keys and values that the client sent.
 */
export function flushCountRecords(
  image: MetadataImage,
  topic: string,
  changes: readonly { readonly key: string; readonly value?: string | undefined }[],
): readonly ConfigRecord[] {
  const last = changes.findLast(({ key }) => topicConfigOf(key, undefined)[0] === 'flush')
  if (last === undefined) return []
  const count = Number(last.value)
  const value = Number.isSafeInteger(count) && count > 1 ? String(count) : undefined
  const resource = topicResource(topic)
  if (value === image.configs.get(resource)?.[flushCountKey]) return []
  return [{ type: 'config', resource, key: flushCountKey, ...(value !== undefined && { value }) }]
}

type Configs = Readonly<Record<string, string | undefined>>

/** Brokers below this level do not tell clients of the config, so their writers would disagree on the order. */
export function rejectUnsupportedKeyOrder(
  image: MetadataImage,
  configs: Configs,
): Rejection | undefined {
  if (!sortsJsonKeys(configs)) return undefined
  return requireLevel(image, safeDefaultsLevel, `${jsonKeyOrderKey}=sorted`)
}

/** Whether a new topic sorts its keys by default. A copy has the keys of its source, and so the config of its source. */
export function sortsByDefault(
  image: MetadataImage,
  { name, configs }: { readonly name: string; readonly configs: Configs },
  isMirror: boolean,
): boolean {
  if (isMirror || restoreKey in configs || jsonKeyOrderKey in configs || isInternalTopic(name))
    return false
  return requireLevel(image, safeDefaultsLevel, jsonKeyOrderKey) === undefined
}

export function rejectKeyOrderChange(before: Configs, after: Configs): Rejection | undefined {
  if (sortsJsonKeys(before) === sortsJsonKeys(after)) return undefined
  return reject(
    'INVALID_CONFIG',
    `${jsonKeyOrderKey} cannot be changed, because the stored keys would no longer match new ones. Create another topic with that config.`,
  )
}
