/**
 * Translates setting names, values and types for Kafka clients. The topic setting `flush` maps to Kafka's
 * `flush.messages`, the number of records between fsyncs. With `flush=ack` a record is fsynced before it is
 * acknowledged, as with `flush.messages=1`. Otherwise it is fsynced shortly afterwards.
 */
import { ownEntry } from '../../../../../base/own-entry.ts'
import { type ConfigResource, type ConfigEntry } from '../../../../core/api/cluster-admin.ts'
import { type Setting } from '../../../../../config/define.ts'
import { groupSettings } from '../../../../../config/settings/group-settings.ts'
import { flushCountKey, fromKafka, namesOf } from '../../../../../config/kafka-names.ts'
import { settings } from '../../../../../config/settings.ts'
import {
  ignoredTopicSettings,
  isSettingKey,
  isTopicSettingKey,
  topicSettings,
} from '../../../../../config/settings/topic-settings.ts'
import { isSecret, printSettingValue } from '../../../../../config/value.ts'

type ResourceType = ConfigResource['type']

const longMax = '9223372036854775807'
const safeIntegerMax = String(Number.MAX_SAFE_INTEGER)
const flushCounts: Readonly<Record<string, string>> = { ack: '1', interval: longMax }

/** Settings for which -1 means unlimited in Sluice, whereas Kafka accepts no negative value. */
const unlimited = /(timestamp\.before\.max|max\.compaction\.lag)\.ms$/

/** Settings that Kafka clients can make unlimited with either -1 or the largest long, and expect to read back unchanged. */
const retention = /^(log\.)?retention\.(ms|bytes)$/

const hourMs = 3_600_000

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

/**
 * The topic configs of Kafka 4.3 that Sluice's own clients see only if a topic sets them, each with the broker setting
 * that Kafka names as its synonym. Those of later releases are omitted, because tools copy them to clusters that reject them.
 */
const unsetTopicConfigs: Readonly<Record<string, string | undefined>> = {
  'compression.gzip.level': 'compression.gzip.level',
  'compression.lz4.level': 'compression.lz4.level',
  'compression.zstd.level': 'compression.zstd.level',
  'flush.ms': undefined,
  'index.interval.bytes': 'log.index.interval.bytes',
  'local.retention.bytes': 'log.local.retention.bytes',
  'local.retention.ms': 'log.local.retention.ms',
  preallocate: 'log.preallocate',
  'remote.log.copy.disable': undefined,
  'remote.log.delete.on.disable': undefined,
  'remote.storage.enable': undefined,
  'segment.index.bytes': 'log.index.size.max.bytes',
  'segment.jitter.ms': undefined,
}

/** The broker settings that have no default in Kafka, and so are synonyms only when they are set. */
const withoutDefault = /^log\.(retention|roll)\.ms$|\.throttled\.replicas$/

/** Selects the configs and synonyms that Kafka clients see of a resource, where they differ from Sluice's own view. */
export function kafkaEntries(
  type: ConfigResource['type'],
  entries: readonly ConfigEntry[],
): readonly ConfigEntry[] {
  if (type === 'group') return entries
  if (type === 'cluster')
    return entries
      .filter(({ source }) => source === 'cluster')
      .map((entry) => withSynonyms(entry, ({ source }) => source === 'cluster'))
  const added = type === 'topic' ? unsetDefaults(entries) : entries.flatMap(aliasesOf)
  return [...entries.map(asConfigured), ...added].map((entry) =>
    withSynonyms(entry, ({ key, source }) => source !== 'default' || !withoutDefault.test(key)),
  )
}

function withSynonyms(
  entry: ConfigEntry,
  isKept: (synonym: Pick<ConfigEntry, 'key' | 'source'>) => boolean,
): ConfigEntry {
  return { ...entry, synonyms: (entry.synonyms ?? [entry]).filter(isKept) }
}

/**
 * Sluice's own clients see `min.insync.replicas` capped at the replica count, and `flush` without a number. Kafka's
 * tools compare both with what they set.
 */
function asConfigured(entry: ConfigEntry): ConfigEntry {
  if (entry.key !== 'min.insync.replicas' && entry.key !== 'flush') return entry
  return { ...entry, value: entry.synonyms?.[0]?.value ?? entry.value }
}

function unsetDefaults(entries: readonly ConfigEntry[]): readonly ConfigEntry[] {
  return Object.entries(unsetTopicConfigs).flatMap(([key, synonym]) => {
    const setting = ignoredTopicSettings[key]
    if (setting === undefined || entries.some((entry) => entry.key === key)) return []
    const unset = { value: printSettingValue(setting.default), source: 'default' } as const
    const synonyms = synonym === undefined ? [] : [{ key: synonym, ...unset }]
    return { key, ...unset, isReadOnly: false, doc: setting.doc, synonyms }
  })
}

/** The other names under which tools look for a broker's ID and retention time. */
function aliasesOf(entry: ConfigEntry): readonly ConfigEntry[] {
  const { key, doc, synonyms = [entry] } = entry
  const fromFile = synonyms.find(({ source }) => source === 'static' || source === 'default')
  if (fromFile === undefined) return []
  const alias = { source: fromFile.source, isReadOnly: true, doc }
  if (key === 'node.id') return [{ ...alias, key: 'broker.id', value: fromFile.value }]
  if (key !== 'log.retention.ms') return []
  const hours =
    fromFile.value === '-1' ? -1 : Math.min(2 ** 31 - 1, Math.ceil(Number(fromFile.value) / hourMs))
  return [
    {
      ...alias,
      key: 'log.retention.hours',
      value: String(hours),
      doc: 'The node’s log.retention.ms, in hours.',
    },
  ]
}
