/**
 * Resolves effective configs. The precedence is: topic override, dynamic broker config, dynamic cluster config, static
 * node setting, default. The first three come from the metadata image, of which this directory uses only the `configs`
 * field.
 *
 * `min.insync.replicas` is an exception. The controller uses it to decide which replicas may lead (KIP-966), and the
 * leader uses it to decide when a record is committed, so both must see the same value. It therefore comes only from
 * the image, never from a node's config file. The first controller copies the value in its file into the image.
 */
import { jsonKeyOrderKey, jsonKeyOrderSetting } from './json-key-order.ts'
import { present } from '../base/assert.ts'
import { originsKey, originsSetting } from './record-origins.ts'
import { type Setting } from './define.ts'
import { flushCountKey } from './kafka-names.ts'
import {
  listenerKeyName,
  type ListenerSetting,
  listenerSettingKey,
  mechanismOverrides,
  parseListenerKey,
} from './settings/listener-settings.ts'
import { givenKeys, settings, type SettingKey, type Settings } from './settings.ts'
import {
  ignoredNodeSetting,
  ignoredTopicSettings,
  isSettingKey,
  topicSettingKeys,
  topicSettings,
  type TopicConfig,
  type TopicSettingKey,
} from './settings/topic-settings.ts'
import {
  parseStoredValue,
  printSettingValue,
  displaySettingValue,
  type SettingValue,
} from './value.ts'
import { featureSettingRules } from '../features/settings.ts'

/** The part of the metadata image that effective configs depend on. */
export interface ConfigLayers {
  /** Keyed by resource: `topic/NAME`, `broker/ID` or `cluster/`. */
  readonly configs: {
    readonly get: (resource: string) => Readonly<Record<string, string>> | undefined
  }
}

const minIsrKey = 'min.insync.replicas'

/** The resource key of the cluster-wide broker defaults. */
export const clusterResource = 'cluster/'

/** The resource key of a topic's configs. */
export function topicResource(name: string): string {
  return `topic/${name}`
}

/** The resource key of a broker's configs. */
export function brokerResource(id: number): string {
  return `broker/${id}`
}

/** The node for which a config is resolved, with its static settings. */
export interface NodeConfigContext {
  readonly nodeId: number
  readonly settings: Settings
}

/** Where a config value was set. */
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

/** A value of a setting from one source. Kafka calls this a config synonym. */
export interface ConfigSynonym {
  /** The key in that source. For example, a topic has `retention.ms` where its broker has `log.retention.ms`. */
  readonly key: string
  readonly value: string
  readonly source: ConfigSource
}

/** The effective value of one setting. */
export interface EffectiveConfig extends ConfigSynonym {
  /** True for a static setting, which only a restart can change. */
  readonly isReadOnly: boolean
  readonly doc: string
  /** The values from all sources, in order of precedence: the first is effective and the last is the default. */
  readonly synonyms: readonly ConfigSynonym[]
}

/** The effective config of a topic on this node. */
export function topicConfig(
  layers: ConfigLayers,
  node: NodeConfigContext,
  name: string,
): TopicConfig {
  const values = topicSettingKeys.map((key) => [
    key,
    topicValues(layers, node, { name, key })[0]?.value,
  ])
  // The settings table gives each key its type, which `Object.fromEntries` cannot express.
  return Object.fromEntries(values) as TopicConfig
}

/** One effective setting of a topic on this node, without resolving the others. */
export function topicSetting<K extends TopicSettingKey>(
  layers: ConfigLayers,
  node: NodeConfigContext,
  setting: { readonly name: string; readonly key: K },
): TopicConfig[K] {
  // The settings table gives each key its type.
  return topicValues(layers, node, setting)[0]?.value as TopicConfig[K]
}

/** The current value of a dynamic setting on this node. */
export function dynamicSetting<K extends SettingKey>(
  layers: ConfigLayers,
  node: NodeConfigContext,
  key: K,
): Settings[K] {
  // The value was validated against this key's declaration when it was set.
  return nodeValues(layers, node, key)[0]?.value as Settings[K]
}

/** The current value of a dynamic setting with a listener's prefix, or undefined if no source sets it. */
export function dynamicListenerSetting<K extends SettingKey>(
  layers: ConfigLayers,
  node: NodeConfigContext,
  wanted: ListenerSetting & { readonly key: K },
): Settings[K] | undefined {
  const isWanted = ([text]: readonly [string, string]): boolean => {
    const found = parseListenerKey(text)
    return (
      found?.key === wanted.key &&
      listenerKeyName(found.listener) === listenerKeyName(wanted.listener)
    )
  }
  const [stored] = [brokerResource(node.nodeId), clusterResource].flatMap((resource) =>
    Object.entries(layers.configs.get(resource) ?? {}).filter(isWanted),
  )
  const value =
    stored === undefined
      ? node.settings[listenerSettingKey(wanted, node.settings)]
      : parseOrDefault(settings[wanted.key], stored[1])
  // The value was parsed with this key's declaration.
  return value as Settings[K] | undefined
}

/**
 * The effective `min.insync.replicas`: the ISR size required to commit records, capped at the replica count. If neither
 * the topic nor the cluster sets it, it is 2 with three or more replicas, and otherwise 1.
 */
export function minInsyncReplicas(
  layers: ConfigLayers,
  topic: { readonly name: string; readonly replicaCount: number },
): number {
  const text =
    layers.configs.get(topicResource(topic.name))?.[minIsrKey] ??
    layers.configs.get(clusterResource)?.[minIsrKey]
  const configured = text === undefined ? -1 : Number(text)
  if (configured < 1) return topic.replicaCount >= 3 ? 2 : 1
  return Math.min(configured, topic.replicaCount)
}

/**
 * Whether a broker is being drained and must get no new replicas. A value in the broker's own config file is ignored,
 * because the controller must see the same value on whichever node it runs.
 */
export function isCordoned(layers: ConfigLayers, brokerId: number): boolean {
  const key = 'cordoned.log.dirs'
  const ofCluster = layers.configs.get(clusterResource)?.[key]
  return (layers.configs.get(brokerResource(brokerId))?.[key] ?? ofCluster) === '*'
}

/**
 * Describes every config of a topic with its source. Configs in `ignoredTopicSettings` are included only if the topic
 * sets them. `min.insync.replicas` is reported as the resolved number, never as -1.
 */
export function describeTopicConfig(
  layers: ConfigLayers,
  node: NodeConfigContext,
  topic: { readonly name: string; readonly replicaCount: number },
): readonly EffectiveConfig[] {
  const overrides = layers.configs.get(topicResource(topic.name)) ?? {}
  const ignored = Object.entries(ignoredTopicSettings).flatMap(([key, setting]) => {
    const value = overrides[key]
    if (value === undefined) return []
    const defaultValue = {
      key,
      value: printSettingValue(setting.default),
      source: 'default',
    } as const
    return effective([{ key, value, source: 'topic' }, defaultValue], setting)
  })
  const known = topicSettingKeys.map((key) => {
    const setting = settings[topicSettings[key]]
    const given = topicValues(layers, node, { name: topic.name, key })
    const found = effective(
      given.map(({ value, ...where }) => ({ ...where, value: printSettingValue(value) })),
      setting,
    )
    const flushCount = key === 'flush' ? overrides[flushCountKey] : undefined
    if (flushCount !== undefined) {
      const own = { key, value: flushCount, source: 'topic' } as const
      return { ...found, key, synonyms: found.synonyms.with(0, own) }
    }
    if (key !== minIsrKey) return { ...found, key }
    const value = String(minInsyncReplicas(layers, topic))
    const synonyms = found.synonyms.map((one) => (one.value === '-1' ? { ...one, value } : one))
    return { ...found, key, value, synonyms }
  })
  // Tools copy or remove the overrides of a topic, but leave a read-only default alone.
  const origins = [overrides[originsKey] ?? []]
    .flat()
    .map((value) => effective([{ key: originsKey, value, source: 'default' }], originsSetting))
  const keyOrder = [overrides[jsonKeyOrderKey] ?? []].flat().map((value) => {
    const source = value === jsonKeyOrderSetting.default ? 'default' : 'topic'
    return effective([{ key: jsonKeyOrderKey, value, source }], jsonKeyOrderSetting)
  })
  return [...known, ...ignored, ...origins, ...keyOrder]
}

/**
 * Describes every setting of a node with its source. Kafka settings that have no effect are included only if they were
 * set dynamically.
 */
export function describeNodeConfig(
  layers: ConfigLayers,
  node: NodeConfigContext,
): readonly EffectiveConfig[] {
  const known = Object.keys(settings)
    .filter(isSettingKey)
    .map((key) => effective(nodeSynonyms(layers, node, key), settings[key]))
  const ofBroker = layers.configs.get(brokerResource(node.nodeId)) ?? {}
  const ofCluster = layers.configs.get(clusterResource) ?? {}
  const ignored = Object.entries({ ...ofCluster, ...ofBroker })
    .filter(([key]) => !isSettingKey(key))
    .map(([key, value]) => {
      const source = key in ofBroker ? 'broker' : 'cluster'
      const prefixed = parseListenerKey(key)
      const setting = prefixed === undefined ? markerSettingOf(key) : settings[prefixed.key]
      return effective([{ key, value, source }], setting ?? ignoredNodeSetting)
    })
  const overrides = mechanismOverrides(node.settings).map(({ key, mechanisms }) =>
    effective(
      [{ key, value: printSettingValue(mechanisms), source: 'static' }],
      settings['sasl.enabled.mechanisms'],
    ),
  )
  return [...known, ...overrides, ...ignored]
}

/** The values of a node setting from all sources, in order of precedence. */
export function nodeSynonyms(
  layers: ConfigLayers,
  node: NodeConfigContext,
  key: SettingKey,
): readonly ConfigSynonym[] {
  return nodeValues(layers, node, key).map(({ value, ...where }) => ({
    ...where,
    value: displaySettingValue(settings[key], value),
  }))
}

function effective(
  synonyms: readonly ConfigSynonym[],
  { doc, scope }: Pick<Setting, 'doc' | 'scope'>,
): EffectiveConfig {
  return { ...present(synonyms[0], 'the default'), isReadOnly: scope === 'static', doc, synonyms }
}

interface SourcedValue {
  readonly key: string
  readonly value: SettingValue
  readonly source: ConfigSource
}

/** The values of a topic setting in order of precedence, ending with the default. */
function topicValues(
  layers: ConfigLayers,
  node: NodeConfigContext,
  { name, key }: { readonly name: string; readonly key: TopicSettingKey },
): readonly SourcedValue[] {
  const overrides = layers.configs.get(topicResource(name))?.[key]
  const setting = topicSettings[key]
  const ofNode = nodeValues(layers, node, setting)
  if (overrides === undefined) return ofNode
  return [{ key, value: parseOrDefault(settings[setting], overrides), source: 'topic' }, ...ofNode]
}

/** The values of a node setting in order of precedence, ending with the default. */
function nodeValues(
  layers: ConfigLayers,
  { nodeId, settings: ofNode }: NodeConfigContext,
  key: SettingKey,
): readonly SourcedValue[] {
  const values: SourcedValue[] = []
  const add = (text: string | undefined, source: ConfigSource): void => {
    if (text !== undefined) values.push({ key, value: parseOrDefault(settings[key], text), source })
  }
  if (key !== minIsrKey) add(layers.configs.get(brokerResource(nodeId))?.[key], 'broker')
  add(layers.configs.get(clusterResource)?.[key], 'cluster')
  const defaultValue = settings[key].default
  const value = ofNode[key]
  const isSet =
    ofNode[givenKeys]?.has(key) === true ||
    printSettingValue(value) !== printSettingValue(defaultValue)
  if (key !== minIsrKey && isSet) values.push({ key, value, source: 'static' })
  values.push({ key, value: defaultValue, source: 'default' })
  return values
}

// Falls back to the default if an older release stored a value that this release no longer accepts.
function parseOrDefault(setting: Setting, text: string): SettingValue {
  const result = parseStoredValue(setting, text)
  return result.ok ? result.value : setting.default
}

const markers = featureSettingRules.flatMap((rules) => Object.entries(rules.markers ?? {}))

/** The declaration of a cluster config whose key ends in an ID. Undefined for any other key. */
export function markerSettingOf(key: string): Setting | undefined {
  return markers.find(([prefix]) => key.startsWith(prefix))?.[1]
}
