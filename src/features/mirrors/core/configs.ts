/** Decides which configs of a source topic are applied to its mirror topic, and explains each one that is not. */
import { type ScannedTopic } from './api/mirrors.ts'
import { jsonKeyOrderKey } from '../../../config/json-key-order.ts'
import { isTopicSettingKey } from '../../../config/settings/topic-settings.ts'
import { checkConfig, settingOf } from '../../../cluster/controller/core/config/check.ts'

/** A config entry from Kafka's DescribeConfigs response. */
export interface SourceConfig {
  readonly name: string
  readonly value: string | null
  readonly configSource: number
}

export interface PlannedConfigs {
  readonly configs: ScannedTopic['configs']
  /** The configs that do not get the source's value in this cluster. */
  readonly skipped: readonly { readonly key: string; readonly message: string }[]
  /** The keys of the topic's throttle, Iceberg and tiered storage overrides, which are never copied. */
  readonly sourceOnlyKeys: readonly string[]
  /** False when a skipped config controls retention. The mirror topic is then not created. */
  readonly isSafe: boolean
}

/** Kafka's `ConfigSource` codes. */
const configSources = { topic: 1, default: 5 }

/**
 * These configs decide which records are accepted and retained. They are copied even at their default values, because
 * this cluster's defaults may differ.
 */
const alwaysCopiedKeys: readonly string[] = [
  'cleanup.policy',
  'retention.ms',
  'retention.bytes',
  'max.message.bytes',
  'message.timestamp.type',
  'message.timestamp.after.max.ms',
  jsonKeyOrderKey,
]

/**
 * These configs depend on the cluster's topology. A topic override is copied, but a value inherited from the source's
 * brokers is not.
 */
const clusterSpecificKeys: readonly string[] = [
  'min.insync.replicas',
  'unclean.leader.election.enable',
  'flush',
  'file.delete.delay.ms',
]

/** These configs refer to the source's brokers or to its object store. */
const sourceOnlyPattern = /\.throttled\.replicas$|^remote\.|^local\.retention\.|^sluice\.iceberg\./

export function planConfigs(topic: string, described: readonly SourceConfig[]): PlannedConfigs {
  const configs: { readonly key: string; readonly value: string }[] = []
  const skipped: PlannedConfigs['skipped'][number][] = []
  let isSafe = true
  for (const { name: key, value, configSource } of withTimestampLimits(described)) {
    if (value === null || !shouldCopy(key, configSource)) continue
    const checked = checkConfig({ type: 'topic', name: topic }, key, value)
    if (checked.ok) {
      configs.push({ key, value: checked.value })
      continue
    }
    const decidesRetention = key === 'cleanup.policy' || key.startsWith('retention.')
    const nearest = decidesRetention ? undefined : nearestValid(topic, key, value)
    if (decidesRetention) isSafe = false
    if (nearest !== undefined) configs.push({ key, value: nearest })
    const fallback =
      nearest === undefined ? 'The default of this cluster' : `The nearest valid value, ${nearest},`
    const reason = isTopicSettingKey(key)
      ? `${checked.message}${decidesRetention ? '' : ` ${fallback} applies instead.`}`
      : 'there is no such setting here.'
    skipped.push({ key, message: `${key}=${value} of ${topic} is not copied: ${reason}` })
  }
  return {
    configs: configs.toSorted((one, other) => (one.key < other.key ? -1 : 1)),
    skipped,
    sourceOnlyKeys: described
      .filter(
        ({ name, configSource }) =>
          configSource === configSources.topic && sourceOnlyPattern.test(name),
      )
      .map(({ name }) => name),
    isSafe,
  }
}

/**
 * Before Kafka 4.0, `message.timestamp.difference.max.ms` limits timestamps in each direction that has no limit of its
 * own (KIP-937). By default it allows any timestamp.
 */
function withTimestampLimits(described: readonly SourceConfig[]): readonly SourceConfig[] {
  const configs = new Map(described.map((config) => [config.name, config]))
  const difference = configs.get('message.timestamp.difference.max.ms')
  if (difference === undefined) return [...configs.values()]
  const isDefault = (config: SourceConfig): boolean => config.configSource === configSources.default
  for (const name of ['message.timestamp.after.max.ms', 'message.timestamp.before.max.ms']) {
    const own = configs.get(name)
    if (own === undefined || (isDefault(own) && isUnlimited(own) && !isDefault(difference)))
      configs.set(name, { ...difference, name })
  }
  return [...configs.values()]
}

function isUnlimited({ value }: SourceConfig): boolean {
  return Number(value) > Number.MAX_SAFE_INTEGER
}

/**
 * Returns the limit that an out-of-range integer exceeds. Negative values have special meanings, so they have no
 * nearest value.
 */
function nearestValid(topic: string, key: string, value: string): string | undefined {
  const found = settingOf({ type: 'topic', name: topic }, key)
  if (!found.ok || found.setting.type !== 'int' || !/^\d+$/.test(value)) return undefined
  const { min, max } = found.setting
  return String(Math.min(max, Math.max(min, Number(value))))
}

function shouldCopy(key: string, configSource: number): boolean {
  if (sourceOnlyPattern.test(key)) return false
  if (configSource === configSources.topic || alwaysCopiedKeys.includes(key)) return true
  return (
    configSource !== configSources.default &&
    isTopicSettingKey(key) &&
    !clusterSpecificKeys.includes(key)
  )
}

/** The configs that are set on the source's topic itself. */
export function overridesOf(described: readonly SourceConfig[]): Readonly<Record<string, string>> {
  const own = described.filter(({ configSource }) => configSource === configSources.topic)
  return Object.fromEntries(own.map(({ name, value }) => [name, value ?? '']))
}
