/**
 * Finds the configs in force: a topic's own value, else the dynamic value of the broker or the cluster, else
 * the node's setting. The first three come from the metadata image, of which this folder knows one field
 * only.
 *
 * `min.insync.replicas` is different: the controller decides by it which replicas may lead (KIP-966), and the
 * leader decides by it when a record is committed, so both must see one value. It comes from the image alone,
 * never from a node's own file; the first controller copies its file's value into it.
 */
import { present } from '../../base/assert.ts'
import { type Setting } from './define.ts'
import { topicMarkerSetting } from './remote-settings.ts'
import { settings, type SettingKey, type Settings } from './settings.ts'
import {
  idleNodeSetting,
  idleTopicSettings,
  isSettingKey,
  topicSettingKeys,
  topicSettings,
  type TopicConfig,
  type TopicSettingKey,
} from './topic-settings.ts'
import {
  parseSettingValue,
  printSettingValue,
  shownSettingValue,
  type SettingValue,
} from './value.ts'

/** The field of a metadata image on which the configs in force depend. */
export interface ConfigLayers {
  /** By resource: `topic/NAME`, `broker/ID`, `cluster/`. */
  readonly configs: {
    readonly get: (resource: string) => Readonly<Record<string, string>> | undefined
  }
}

const minIsrKey = 'min.insync.replicas'

/** Key of the configs that every broker has. */
export const clusterResource = 'cluster/'

/** Key of a topic's configs. */
export function topicResource(name: string): string {
  return `topic/${name}`
}

/** Key of a broker's configs. */
export function brokerResource(id: number): string {
  return `broker/${id}`
}

/** The node for which a config is looked up, and the settings with which it started. */
export interface ConfigViewer {
  readonly nodeId: number
  readonly settings: Settings
}

/** Where a value in force comes from. */
type ConfigSource =
  | 'client'
  | 'user'
  | 'ip'
  | 'group'
  | 'topic'
  | 'broker'
  | 'cluster'
  | 'static'
  | 'default'

/** A value that is given for a setting, and where. */
export interface GivenValue {
  /** The key under which it is given: a topic has `retention.ms`, and its broker `log.retention.ms`. */
  readonly key: string
  readonly value: string
  readonly source: ConfigSource
}

/** One setting in force. */
export interface EffectiveConfig extends GivenValue {
  /** Whether only a restart with another file or flag can change it. */
  readonly isReadOnly: boolean
  readonly doc: string
  /** Every value that is given for it: the first is in force, the last is the default. */
  readonly synonyms: readonly GivenValue[]
}

/** The settings of a topic as its leader on this node applies them. */
export function topicConfig(layers: ConfigLayers, viewer: ConfigViewer, name: string): TopicConfig {
  const values = topicSettingKeys.map((key) => [
    key,
    topicValues(layers, viewer, { name, key })[0]?.value,
  ])
  // The table gives each key its type, which Object.fromEntries cannot carry.
  return Object.fromEntries(values) as TopicConfig
}

/** The value that a setting has on this node now; for settings that may change at run time. */
export function dynamicSetting<K extends SettingKey>(
  layers: ConfigLayers,
  viewer: ConfigViewer,
  key: K,
): Settings[K] {
  // The value was checked by this key's declaration when it was set.
  return nodeValues(layers, viewer, key)[0]?.value as Settings[K]
}

/**
 * How many in-sync replicas a partition needs before records are committed; never more than it has replicas.
 * Without a value of the topic or the cluster it is 2 from three replicas on, else 1.
 */
export function minInsyncReplicas(
  layers: ConfigLayers,
  topic: { readonly name: string; readonly replicaCount: number },
): number {
  const text =
    layers.configs.get(topicResource(topic.name))?.[minIsrKey] ??
    layers.configs.get(clusterResource)?.[minIsrKey]
  const asked = text === undefined ? -1 : Number(text)
  if (asked < 1) return topic.replicaCount >= 3 ? 2 : 1
  return Math.min(asked, topic.replicaCount)
}

/**
 * Whether a broker gets no new replicas, since an operator drains it. The controller has to see it whichever node it
 * is on, so a value in the broker's own file does not count.
 */
export function isCordoned(layers: ConfigLayers, brokerId: number): boolean {
  const key = 'cordoned.log.dirs'
  const ofCluster = layers.configs.get(clusterResource)?.[key]
  return (layers.configs.get(brokerResource(brokerId))?.[key] ?? ofCluster) === '*'
}

/**
 * Every setting of a topic with its source, for people and tools. Of Kafka's settings that change nothing here, only
 * those that the topic was given. `min.insync.replicas` is the number that its partitions need.
 */
export function describeTopicConfig(
  layers: ConfigLayers,
  viewer: ConfigViewer,
  topic: { readonly name: string; readonly replicaCount: number },
): readonly EffectiveConfig[] {
  const own = layers.configs.get(topicResource(topic.name)) ?? {}
  const idle = Object.entries(idleTopicSettings).flatMap(([key, setting]) => {
    const value = own[key]
    if (value === undefined) return []
    const unset = { key, value: printSettingValue(setting.default), source: 'default' } as const
    return effective([{ key, value, source: 'topic' }, unset], setting)
  })
  const known = topicSettingKeys.map((key) => {
    const setting = settings[topicSettings[key]]
    const given = topicValues(layers, viewer, { name: topic.name, key })
    const found = effective(
      given.map(({ value, ...where }) => ({ ...where, value: printSettingValue(value) })),
      setting,
    )
    if (key !== minIsrKey) return { ...found, key }
    const value = String(minInsyncReplicas(layers, topic))
    const synonyms = found.synonyms.map((one) => (one.value === '-1' ? { ...one, value } : one))
    return { ...found, key, value, synonyms }
  })
  return [...known, ...idle]
}

/**
 * Every setting of a node with its source, for people and tools. Of Kafka's settings that change nothing here, only
 * those that were set while it ran.
 */
export function describeNodeConfig(
  layers: ConfigLayers,
  viewer: ConfigViewer,
): readonly EffectiveConfig[] {
  const known = Object.keys(settings)
    .filter(isSettingKey)
    .map((key) => {
      const setting = settings[key]
      const given = nodeValues(layers, viewer, key)
      return effective(
        given.map(({ value, ...where }) => ({
          ...where,
          value: shownSettingValue(setting, value),
        })),
        setting,
      )
    })
  const ofBroker = layers.configs.get(brokerResource(viewer.nodeId)) ?? {}
  const ofCluster = layers.configs.get(clusterResource) ?? {}
  const idle = Object.entries({ ...ofCluster, ...ofBroker })
    .filter(([key]) => !isSettingKey(key))
    .map(([key, value]) => {
      const source = key in ofBroker ? 'broker' : 'cluster'
      return effective([{ key, value, source }], topicMarkerSetting(key) ?? idleNodeSetting)
    })
  return [...known, ...idle]
}

function effective(
  synonyms: readonly GivenValue[],
  { doc, scope }: Pick<Setting, 'doc' | 'scope'>,
): EffectiveConfig {
  return { ...present(synonyms[0], 'the default'), isReadOnly: scope === 'static', doc, synonyms }
}

interface Sourced {
  readonly key: string
  readonly value: SettingValue
  readonly source: ConfigSource
}

/** The values that a topic's setting is given: the first is in force, the last is the default. */
function topicValues(
  layers: ConfigLayers,
  viewer: ConfigViewer,
  { name, key }: { readonly name: string; readonly key: TopicSettingKey },
): readonly Sourced[] {
  const own = layers.configs.get(topicResource(name))?.[key]
  const setting = topicSettings[key]
  const ofNode = nodeValues(layers, viewer, setting)
  if (own === undefined) return ofNode
  return [{ key, value: parsed(settings[setting], own), source: 'topic' }, ...ofNode]
}

/** The values that a node's setting is given: the first is in force, the last is the default. */
function nodeValues(
  layers: ConfigLayers,
  { nodeId, settings: ofNode }: ConfigViewer,
  key: SettingKey,
): readonly Sourced[] {
  const values: Sourced[] = []
  const add = (text: string | undefined, source: ConfigSource): void => {
    if (text !== undefined) values.push({ key, value: parsed(settings[key], text), source })
  }
  if (key !== minIsrKey) add(layers.configs.get(brokerResource(nodeId))?.[key], 'broker')
  add(layers.configs.get(clusterResource)?.[key], 'cluster')
  const unset = settings[key].default
  const value = ofNode[key]
  if (key !== minIsrKey && printSettingValue(value) !== printSettingValue(unset))
    values.push({ key, value, source: 'static' })
  values.push({ key, value: unset, source: 'default' })
  return values
}

// A value that this build no longer accepts, written by an older one, counts as not set.
function parsed(setting: Setting, text: string): SettingValue {
  const result = parseSettingValue(setting, text)
  return result.ok ? result.value : setting.default
}

/** Whether the metadata says that brokers may have deleted local records that only the object store still has. */
export function isStoreRequired(layers: ConfigLayers): boolean {
  return layers.configs.get(clusterResource)?.['remote.log.storage.required'] === 'true'
}
