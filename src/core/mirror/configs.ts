/** Which settings of a source's topic its copy gets. */
import { type SurveyedTopic } from '../api/mirrors.ts'
import { isTopicSettingKey } from '../config/topic-settings.ts'
import { checkConfig } from '../controller/config/check.ts'

/** A setting as Kafka describes it. */
export interface SourceConfig {
  readonly name: string
  readonly value: string | null
  readonly configSource: number
}

export interface PlannedConfigs {
  readonly configs: SurveyedTopic['configs']
  /** A sentence for each setting that is not taken here. */
  readonly leftOut: readonly string[]
  /** The topic's own settings of throttles and object stores, as `KEY of TOPIC`: no copy gets them. */
  readonly ofSourceAlone: readonly string[]
  /** False when one of `leftOut` says which records are kept: such a topic is not made. */
  readonly isSafe: boolean
}

/** Kafka's numbers for where a value comes from. */
const origins = { topic: 1, default: 5 }

/** These say which records are kept and taken, so they are copied even at their defaults: this cluster's may be others. */
const decisive: readonly string[] = [
  'cleanup.policy',
  'retention.ms',
  'retention.bytes',
  'max.message.bytes',
  'message.timestamp.type',
]

/** These are copied where the topic has its own value, but not from the source's brokers: this cluster has its own shape. */
const ofClusterShape: readonly string[] = [
  'min.insync.replicas',
  'unclean.leader.election.enable',
  'flush',
  'file.delete.delay.ms',
]

/** These name the source's brokers, or concern its object store. */
const ofSourceAlone = /\.throttled\.replicas$|^remote\.|^local\.retention\./

export function planConfigs(topic: string, described: readonly SourceConfig[]): PlannedConfigs {
  const configs: { readonly key: string; readonly value: string }[] = []
  const leftOut: string[] = []
  let isSafe = true
  for (const { name: key, value, configSource } of described) {
    if (value === null || !isWanted(key, configSource)) continue
    const checked = checkConfig({ type: 'topic', name: topic }, key, value)
    if (checked.ok) configs.push({ key, value: checked.value })
    else {
      const why = isTopicSettingKey(key) ? checked.message : 'there is no such setting here.'
      leftOut.push(`${key}=${value} of ${topic} is not copied: ${why}`)
      if (key === 'cleanup.policy' || key.startsWith('retention.')) isSafe = false
    }
  }
  return {
    configs: configs.toSorted((one, other) => (one.key < other.key ? -1 : 1)),
    leftOut,
    ofSourceAlone: described
      .filter(
        ({ name, configSource }) => configSource === origins.topic && ofSourceAlone.test(name),
      )
      .map(({ name }) => `${name} of ${topic}`),
    isSafe,
  }
}

function isWanted(key: string, origin: number): boolean {
  if (ofSourceAlone.test(key)) return false
  if (origin === origins.topic || decisive.includes(key)) return true
  return origin !== origins.default && isTopicSettingKey(key) && !ofClusterShape.includes(key)
}
