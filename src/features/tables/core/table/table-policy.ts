/** Derives a topic's table policy from its configs. */
import { type ConfigLayers, topicResource } from '../../../../config/effective-config.ts'
import { type ValuesOf } from '../../../../config/define.ts'
import { topicSettings as tableTopicSettings } from '../../settings.ts'
import { tableModeKey, tableNameKey } from '../../../../cluster/ownership/core/names.ts'
import { parseStoredValue } from '../../../../config/value.ts'
import {
  type MetadataImage,
  type TopicImage,
} from '../../../../cluster/metadata/core/image/image.ts'
import { type Partitioning } from '../rows/partitioning.ts'
import { type KeyMode, type ValueMode } from '../schema.ts'

export interface TablePolicy {
  readonly mode: ValueMode
  /** The type of `_kafka_key`. */
  readonly key: KeyMode
  /** Whether keys are also decoded with their schema. */
  readonly hasKeyFields: boolean
  /** The JSON Schemas of plain JSON. The empty string stands for the latest version of the topic's subject. */
  readonly declared: { readonly key: string; readonly value: string }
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

/** The name under which the catalog lists a table. */
export function catalogNameOf(layers: ConfigLayers, table: string): string {
  const alias = layers.configs.get(topicResource(table))?.[tableNameKey] ?? ''
  return alias === '' ? table : alias
}

/** The inverse of `catalogNameOf`. A table also keeps its topic's name. */
export function tableOfCatalogName(image: MetadataImage, name: string): string {
  if (hasTable(image, name)) return name
  return (
    image.topicIds.keys().find((topic) => topic !== name && catalogNameOf(image, topic) === name) ??
    name
  )
}

/** Returns undefined if the topic has not enabled a table. */
export function tablePolicy(image: MetadataImage, topic: string): TablePolicy | undefined {
  return hasTable(image, topic) ? policyOf(image, topic) : undefined
}

/** The settings of a topic, whether or not it has enabled a table. Without a topic, the defaults. */
export function policyOf(image: MetadataImage, topic = ''): TablePolicy {
  const overrides = image.configs.get(topicResource(topic)) ?? {}
  const valueOf = <K extends keyof Values>(key: K): Values[K] => {
    const [setting, text] = [tableTopicSettings[key], overrides[key]]
    const parsed = text === undefined ? undefined : parseStoredValue(setting, text)
    // The declaration gives each key its type.
    return (parsed?.ok === true ? parsed.value : setting.default) as Values[K]
  }
  const [mode, key] = [valueOf(tableModeKey), valueOf('sluice.iceberg.key')]
  return {
    mode: mode === 'disabled' ? 'bytes' : mode,
    key: key === 'string' ? key : 'bytes',
    hasKeyFields: key === 'schema',
    declared: {
      key: valueOf('sluice.iceberg.key.schema'),
      value: valueOf('sluice.iceberg.value.schema'),
    },
    partitioning: valueOf('sluice.iceberg.partitioning'),
    commitIntervalMs: valueOf('sluice.iceberg.commit.interval.ms'),
    invalidRecords: valueOf('sluice.iceberg.invalid.records'),
    retentionMs: valueOf('sluice.iceberg.retention.ms'),
    snapshotCount: valueOf('sluice.iceberg.snapshots'),
  }
}

/** Whether two policies give a record the same row. */
export function convertsAlike(one: TablePolicy, other: TablePolicy): boolean {
  const fingerprint = ({ mode, key, hasKeyFields, declared }: TablePolicy): string =>
    JSON.stringify([mode, key, hasKeyFields, declared])
  return fingerprint(one) === fingerprint(other)
}
