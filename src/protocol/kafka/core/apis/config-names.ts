/**
 * Translates setting names, values and types for Kafka clients. The topic setting `flush` maps to Kafka's
 * `flush.messages`, the number of records between fsyncs. With `flush=ack` a record is fsynced before it is
 * acknowledged, as with `flush.messages=1`. Otherwise it is fsynced shortly afterwards.
 */
import { ownEntry } from '../../../../base/own-entry.ts'
import { type ConfigResource } from '../../../core/api/cluster-admin.ts'
import { type Setting } from '../../../../config/define.ts'
import { groupSettings } from '../../../../config/settings/group-settings.ts'
import { flushCountKey, fromKafka, namesOf } from '../../../../config/kafka-names.ts'
import { settings } from '../../../../config/settings.ts'
import {
  ignoredTopicSettings,
  isSettingKey,
  isTopicSettingKey,
  topicSettings,
} from '../../../../config/settings/topic-settings.ts'
import { isSecret } from '../../../../config/value.ts'

type ResourceType = ConfigResource['type']

const longMax = '9223372036854775807'
const safeIntegerMax = String(Number.MAX_SAFE_INTEGER)
const flushCounts: Readonly<Record<string, string>> = { ack: '1', interval: longMax }

/** Settings for which -1 means unlimited in Sluice, whereas Kafka accepts no negative value. */
const unlimited = /(timestamp\.before\.max|max\.compaction\.lag)\.ms$/

/** Settings that Kafka clients can make unlimited with either -1 or the largest long, and expect to read back unchanged. */
const retention = /^(log\.)?retention\.(ms|bytes)$/

/** Converts a Kafka client's config to the form that the controller gets, from which `toKafka` can restore it. */
export function toController<C extends { readonly name: string; readonly value: string | null }>(
  type: ResourceType,
  config: C,
): C {
  if (type === 'topic' && config.name === flushCountKey) return config
  if (retention.test(config.name) && config.value?.trim() === longMax)
    return { ...config, value: safeIntegerMax }
  return fromKafka(type, config)
}

/** Converts a config to the name and value that Kafka clients expect. */
export function toKafka(
  type: ResourceType,
  key: string,
  value: string,
): { readonly name: string; readonly value: string } {
  const name = namesOf(type).get(key) ?? key
  if (key === 'flush' || key === 'log.flush')
    return { name, value: ownEntry(flushCounts, value) ?? value }
  const isUnlimited = value === '-1' && unlimited.test(key)
  return { name, value: isUnlimited || value === safeIntegerMax ? longMax : value }
}

/**
 * Sluice-only settings are hidden until they are set, because tools copy described configs to Kafka, which would reject
 * them. A request that names one gets it anyway.
 */
export function isShown({
  key,
  source,
}: {
  readonly key: string
  readonly source: string
}): boolean {
  return !key.startsWith('sluice.') || source !== 'default'
}

/** Kafka's `ConfigType` codes. */
const types = { boolean: 1, text: 2, choice: 2, int: 3, long: 5, number: 6, list: 7, secret: 9 }

/** Returns Kafka's type code for a Sluice setting, or 0 if the setting is unknown. */
export function typeOf(type: ResourceType, key: string): number {
  if (type === 'broker' && (key === 'broker.id' || key === 'log.retention.hours')) return types.int
  const setting = settingOf(type, key)
  if (setting === undefined) return 0
  if (key === 'flush' || key === 'log.flush') return types.long
  if (isSecret(setting)) return types.secret
  if (isList(type, key)) return types.list
  return setting.type === 'int' && setting.max > 2 ** 31 && type !== 'group'
    ? types.long
    : types[setting.type]
}

/** Returns true if the setting is a list, and therefore supports the APPEND and SUBTRACT operations. */
export function isList(type: ResourceType, key: string): boolean {
  return settingOf(type, key)?.type === 'list' || /^(log\.)?cleanup\.policy$/.test(key)
}

function settingOf(type: ResourceType, key: string): Setting | undefined {
  if (type === 'group') return ownEntry(groupSettings, key)
  if (type !== 'topic') return isSettingKey(key) ? settings[key] : undefined
  return isTopicSettingKey(key) ? settings[topicSettings[key]] : ownEntry(ignoredTopicSettings, key)
}
