/** Selects the configs and synonyms that Kafka clients see of a resource, where they differ from Sluice's own view. */
import { type ConfigEntry, type ConfigResource } from '../../../core/api/cluster-admin.ts'
import { ignoredTopicSettings } from '../../../../config/settings/topic-settings.ts'
import { printSettingValue } from '../../../../config/value.ts'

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

const hourMs = 3_600_000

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
