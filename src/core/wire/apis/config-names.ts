/**
 * Settings as Kafka's clients know them: names, values and types. The topic setting `flush` is Kafka's `flush.messages`,
 * the number of records between two syncs. Here a record is synced before its answer (`flush=ack`), as with
 * `flush.messages=1`, or soon after.
 */
import { ownEntry } from '../../../base/own-entry.ts'
import { type ConfigResource } from '../../api/cluster-admin.ts'
import { type Setting } from '../../config/define.ts'
import { groupSettings } from '../../config/group-settings.ts'
import { namesOf } from '../../config/kafka-names.ts'
import { settings } from '../../config/settings.ts'
import {
  idleTopicSettings,
  isSettingKey,
  isTopicSettingKey,
  topicSettings,
} from '../../config/topic-settings.ts'
import { isSecret } from '../../config/value.ts'

type ResourceType = ConfigResource['type']

const never = '9223372036854775807'
const greatest = String(Number.MAX_SAFE_INTEGER)

/** Settings without a limit at -1, for which Kafka takes no negative number. */
const unlimited = /(timestamp\.before\.max|max\.compaction\.lag)\.ms$/

/** Gives a config the name and value that Kafka's clients know. */
export function toKafka(
  type: ResourceType,
  key: string,
  value: string,
): { readonly name: string; readonly value: string } {
  const name = namesOf(type).get(key) ?? key
  if (key === 'flush' || key === 'log.flush') return { name, value: value === 'ack' ? '1' : never }
  const isUnlimited = value === '-1' && unlimited.test(key)
  return { name, value: isUnlimited || value === greatest ? never : value }
}

/** Settings that only Sluice has are shown once they are set: tools copy what they see to Kafka, which would refuse them. */
export function isShown({
  key,
  source,
}: {
  readonly key: string
  readonly source: string
}): boolean {
  return !key.startsWith('sluice.') || source !== 'default'
}

/** Kafka's numbers for the types of settings. */
const types = { boolean: 1, text: 2, choice: 2, int: 3, long: 5, number: 6, list: 7, secret: 9 }

/** Kafka's number for the type of a setting of ours; 0 for an unknown one. */
export function typeOf(type: ResourceType, key: string): number {
  const setting = settingOf(type, key)
  if (setting === undefined) return 0
  if (key === 'flush' || key === 'log.flush') return types.long
  if (isSecret(setting)) return types.secret
  if (isList(type, key)) return types.list
  return setting.type === 'int' && setting.max > 2 ** 31 ? types.long : types[setting.type]
}

/** Whether clients may add items to the value of a setting of ours, and take some away. */
export function isList(type: ResourceType, key: string): boolean {
  return settingOf(type, key)?.type === 'list' || /^(log\.)?cleanup\.policy$/.test(key)
}

function settingOf(type: ResourceType, key: string): Setting | undefined {
  if (type === 'group') return ownEntry(groupSettings, key)
  if (type !== 'topic') return isSettingKey(key) ? settings[key] : undefined
  return isTopicSettingKey(key) ? settings[topicSettings[key]] : ownEntry(idleTopicSettings, key)
}
