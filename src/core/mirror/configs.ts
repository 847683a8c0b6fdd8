/** Decides which configs of a source topic are applied to its mirror topic, and explains each one that is not. */
import { type ScannedTopic } from '../api/mirrors.ts'
import { isTopicSettingKey } from '../config/settings/topic-settings.ts'
import { checkConfig, settingOf } from '../controller/config/check.ts'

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
  /** The keys of the topic's throttle and tiered storage overrides, which are never copied. */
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
const sourceOnlyPattern = /\.throttled\.replicas$|^remote\.|^local\.retention\./

export function planConfigs(topic: string, described: readonly SourceConfig[]): PlannedConfigs {
  const configs: { readonly key: string; readonly value: string }[] = []
  const skipped: PlannedConfigs['skipped'][number][] = []
  let isSafe = true
  for (const { name: key, value, configSource } of described) {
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
