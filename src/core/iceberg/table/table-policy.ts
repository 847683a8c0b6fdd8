/** Derives a topic's table policy from its configs. */
import { type ConfigLayers, topicResource } from '../../config/effective-config.ts'
import { type ValuesOf } from '../../config/define.ts'
import { tableModeKey, tableTopicSettings } from '../../config/settings/table-settings.ts'
import { parseStoredValue } from '../../config/value.ts'
import { type MetadataImage, type TopicImage } from '../../metadata/image/image.ts'
import { type Partitioning } from '../rows/partitioning.ts'
import { type KeyMode, type ValueMode } from '../schema.ts'

export interface TablePolicy {
  readonly mode: ValueMode
  readonly key: KeyMode
  readonly partitioning: Partitioning
  readonly commitIntervalMs: number
  readonly invalidRecords: 'keep' | 'pause'
  /** -1 means unlimited. */
  readonly retentionMs: number
  readonly snapshotCount: number
}

type Values = ValuesOf<typeof tableTopicSettings>

export function hasTable(layers: ConfigLayers, topic: string): boolean {
  return (layers.configs.get(topicResource(topic))?.[tableModeKey] ?? 'disabled') !== 'disabled'
}

export function topicsWithTables(image: MetadataImage): readonly TopicImage[] {
  return [...image.topics.values()].filter(({ name }) => hasTable(image, name))
}

/** Returns undefined if the topic has not enabled a table. */
export function tablePolicy(layers: ConfigLayers, topic: string): TablePolicy | undefined {
  const overrides = layers.configs.get(topicResource(topic)) ?? {}
  const valueOf = <K extends keyof Values>(key: K): Values[K] => {
    const [setting, text] = [tableTopicSettings[key], overrides[key]]
    const parsed = text === undefined ? undefined : parseStoredValue(setting, text)
    // The declaration gives each key its type.
    return (parsed?.ok === true ? parsed.value : setting.default) as Values[K]
  }
  const mode = valueOf(tableModeKey)
  if (mode === 'disabled') return undefined
  return {
    mode,
    key: valueOf('sluice.iceberg.key'),
    partitioning: valueOf('sluice.iceberg.partitioning'),
    commitIntervalMs: valueOf('sluice.iceberg.commit.interval.ms'),
    invalidRecords: valueOf('sluice.iceberg.invalid.records'),
    retentionMs: valueOf('sluice.iceberg.retention.ms'),
    snapshotCount: valueOf('sluice.iceberg.snapshots'),
  }
}
