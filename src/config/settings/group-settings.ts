/**
 * Per-group configs, under Kafka's names. They are stored as config records of the resource `group/NAME` and can be set
 * before the group exists. The default is the node setting with the prefix `group.`, if there is one.
 */
import { boolean, choice, int, type Setting, text, type ValuesOf } from '../define.ts'
import { formats } from '../formats.ts'
import {
  type ConfigLayers,
  type NodeConfigContext,
  dynamicSetting,
  type EffectiveConfig,
  nodeSynonyms,
  topicResource,
} from '../effective-config.ts'
import { coordinatorSettings } from './coordinator-settings.ts'
import {
  queueLimitSettings,
  queueProtectionSettings,
} from '../../features/queues/core/settings/queue-limits.ts'
import { shareSettings } from '../../features/queues/core/settings/share-settings.ts'
import { ignoredDoc, isSettingKey } from './topic-settings.ts'
import { parseStoredValue, printSettingValue, type SettingValue } from '../value.ts'
import { queueDefinitionSettings } from '../../features/queues/core/settings/queue-definition.ts'

const heartbeatLimits = { min: 100, max: 2_147_483_647 }
/** The minimum is two heartbeats at the default interval. */
const sessionLimits = { min: 10_000 }

/** The group configs of Kafka 4.3. */
const kafka43Settings = {
  'consumer.assignment.interval.ms': coordinatorSettings['group.consumer.assignment.interval.ms'],
  'consumer.heartbeat.interval.ms': int(
    'dynamic',
    5000,
    'Heartbeat interval of the members of this consumer group, in ms. At most half the session timeout. Members of the classic protocol set their own.',
    heartbeatLimits,
  ),
  'consumer.session.timeout.ms': int(
    'dynamic',
    45_000,
    'Time without a heartbeat after which a member is removed from this consumer group, in ms. Members of the classic protocol set their own.',
    sessionLimits,
  ),
  'share.assignment.interval.ms': int('dynamic', 1000, ignoredDoc),
  'share.auto.offset.reset': text(
    'dynamic',
    'latest',
    'Where Kafka share consumers start in a partition that the group has never read: earliest, latest, or by_duration:PT1H.',
    {
      expected: 'earliest, latest or a duration such as by_duration:PT1H',
      isValid: (value) => parseStartRule(value) !== undefined,
    },
  ),
  'share.delivery.count.limit': shareSettings['group.share.delivery.count.limit'],
  'share.heartbeat.interval.ms': shareSettings['group.share.heartbeat.interval.ms'],
  'share.isolation.level': choice(
    'dynamic',
    'read_uncommitted',
    ['read_uncommitted', 'read_committed'],
    'Whether Kafka share consumers receive records of open and aborted transactions.',
  ),
  'share.partition.max.record.locks': shareSettings['group.share.partition.max.record.locks'],
  'share.record.lock.duration.ms': shareSettings['group.share.record.lock.duration.ms'],
  'share.renew.acknowledge.enable': boolean(
    'dynamic',
    true,
    'Whether Kafka share consumers may renew their acquisition locks.',
  ),
  'share.session.timeout.ms': shareSettings['group.share.session.timeout.ms'],
  'streams.assignment.interval.ms': coordinatorSettings['group.streams.assignment.interval.ms'],
  'streams.heartbeat.interval.ms': int(
    'dynamic',
    5000,
    'Heartbeat interval of the members of this Streams group, in ms. At most half the session timeout. Falls back to consumer.heartbeat.interval.ms if the group sets that.',
    heartbeatLimits,
  ),
  'streams.initial.rebalance.delay.ms':
    coordinatorSettings['group.streams.initial.rebalance.delay.ms'],
  'streams.num.standby.replicas': coordinatorSettings['group.streams.num.standby.replicas'],
  'streams.session.timeout.ms': int(
    'dynamic',
    45_000,
    'Time without a heartbeat after which a member is removed from this Streams group, in ms. Falls back to consumer.session.timeout.ms if the group sets that.',
    sessionLimits,
  ),
} as const

const backoffLimits = { max: 60_000 }

/** Group configs from later Kafka releases. Like Sluice's own, they are described only if the group sets them. */
const laterKafkaSettings = {
  'share.release.backoff.mode': choice(
    'dynamic',
    'none',
    ['none', 'fixed', 'exponential'],
    'Backoff before a record that a Kafka share consumer released is redelivered: none, fixed, or exponential (doubling).',
  ),
  'share.release.backoff.ms': int(
    'dynamic',
    1000,
    'Initial backoff of a released record, in ms.',
    backoffLimits,
  ),
  'share.release.backoff.max.ms': int(
    'dynamic',
    60_000,
    'Maximum backoff of a released record, in ms.',
    backoffLimits,
  ),
  'errors.deadletterqueue.topic.name': text(
    'dynamic',
    '',
    'Dead-letter topic for records that Kafka share consumers rejected or that ran out of delivery attempts. The topic needs errors.deadletterqueue.group.enable=true.',
    formats.topicName,
  ),
  'errors.deadletterqueue.copy.record.enable': boolean(
    'dynamic',
    false,
    'Whether a dead-letter record includes the original key, value and headers, or only the original topic, partition and offset.',
  ),
} as const

const declared = {
  ...kafka43Settings,
  ...laterKafkaSettings,
  ...queueLimitSettings,
  ...queueProtectionSettings,
  ...queueDefinitionSettings,
}

export const groupSettings: Readonly<Record<string, Setting>> = declared

/** The typed effective config of a group. */
export type GroupConfig = ValuesOf<typeof declared>

export const groupResourcePrefix = 'group/'

/** The resource key of a group's configs. */
export function groupResource(groupId: string): string {
  return `${groupResourcePrefix}${groupId}`
}

/** The effective config of a group on this node. */
export function groupConfig(
  layers: ConfigLayers,
  node: NodeConfigContext,
  groupId: string,
): GroupConfig {
  const scope = { layers, node, overrides: layers.configs.get(groupResource(groupId)) ?? {} }
  const values = Object.entries(groupSettings).map(([key, setting]) => [
    key,
    overrideOf(scope, key) ?? defaultOf(scope, key, setting),
  ])
  // The settings table gives each key its type, which `Object.fromEntries` cannot express.
  return Object.fromEntries(values) as GroupConfig
}

/** Describes the configs of a group with their sources. */
export function describeGroupConfig(
  layers: ConfigLayers,
  node: NodeConfigContext,
  groupId: string,
): readonly EffectiveConfig[] {
  const overrides = layers.configs.get(groupResource(groupId)) ?? {}
  return Object.entries(groupSettings).flatMap(([key, setting]) => {
    const given = overrides[key]
    if (given === undefined && !(key in kafka43Settings)) return []
    const value = printSettingValue(defaultOf({ layers, node, overrides }, key, setting))
    const nodeKey = `group.${key}`
    // -1 stands for the setting of consumer groups.
    const inherited = isSettingKey(nodeKey)
      ? nodeSynonyms(layers, node, nodeKey).map((one) =>
          one.value === '-1' ? { ...one, value } : one,
        )
      : [{ key, value, source: 'default' } as const]
    const own = given === undefined ? [] : [{ key, value: given, source: 'group' } as const]
    const synonyms = [...own, ...inherited]
    const effective = { key, value: given ?? value, source: synonyms[0]?.source ?? 'default' }
    return { ...effective, isReadOnly: false, doc: setting.doc, synonyms }
  })
}

/** The sources of one group's config. */
interface GroupScope {
  readonly layers: ConfigLayers
  readonly node: NodeConfigContext
  readonly overrides: Readonly<Record<string, string | undefined>>
}

/** The Streams configs that fall back to their counterpart for consumer groups. */
const consumerCounterparts: Readonly<Record<string, string>> = {
  'streams.heartbeat.interval.ms': 'consumer.heartbeat.interval.ms',
  'streams.session.timeout.ms': 'consumer.session.timeout.ms',
}

function overrideOf({ overrides }: GroupScope, key: string): SettingValue | undefined {
  const [given, setting] = [overrides[key], groupSettings[key]]
  if (given === undefined || setting === undefined) return undefined
  const parsed = parseStoredValue(setting, given)
  return parsed.ok ? parsed.value : undefined
}

/** The value of a config that the group does not set. */
function defaultOf(scope: GroupScope, key: string, setting: Setting): SettingValue {
  const nodeKey = `group.${key}`
  if (!isSettingKey(nodeKey)) return setting.default
  const ofNode = dynamicSetting(scope.layers, scope.node, nodeKey)
  const counterpart = consumerCounterparts[key]
  if (counterpart === undefined) return ofNode
  return (
    overrideOf(scope, counterpart) ??
    (ofNode === -1 ? defaultOf(scope, counterpart, setting) : ofNode)
  )
}

/**
 * The heartbeat interval to send to a group's members. It is capped so that a session survives one late heartbeat, even
 * if the interval and the timeout come from different sources.
 */
export function heartbeatIntervalMsOf(config: GroupConfig, type: 'consumer' | 'streams'): number {
  const intervalMsMax = Math.floor(config[`${type}.session.timeout.ms`] / 2)
  return Math.min(config[`${type}.heartbeat.interval.ms`], intervalMsMax)
}

/** Where a share group starts in a new partition: at either end of the log, or at the records of `agoMs` ago. */
export type ShareStartRule = 'earliest' | 'latest' | { readonly agoMs: number }

const duration =
  /^by_duration:P(?=.)(?:(\d+)D)?(?:T(?=.)(?:(\d+)H)?(?:(\d+)M)?(?:(\d+(?:\.\d+)?)S)?)?$/i

/** Parses `share.auto.offset.reset`. Returns undefined if the value is invalid. */
export function parseStartRule(value: string): ShareStartRule | undefined {
  if (value === 'earliest' || value === 'latest') return value
  const match = duration.exec(value)
  if (match === null) return undefined
  const [, days = '0', hours = '0', minutes = '0', seconds = '0'] = match
  const allMinutes = (Number(days) * 24 + Number(hours)) * 60 + Number(minutes)
  return { agoMs: Math.round((allMinutes * 60 + Number(seconds)) * 1000) }
}

/**
 * The backoff before a record is redelivered, after a Kafka share consumer released it on delivery number
 * `deliveryCount`.
 */
export function releaseBackoffMs(config: GroupConfig, deliveryCount: number): number {
  const mode = config['share.release.backoff.mode']
  if (mode === 'none') return 0
  const factor = mode === 'fixed' ? 1 : 2 ** Math.min(deliveryCount - 1, 20)
  return Math.min(
    config['share.release.backoff.ms'] * factor,
    config['share.release.backoff.max.ms'],
  )
}

/**
 * Returns an error message if brokers may not write a share group's dead-letter records to `topic`, otherwise
 * undefined.
 */
export function validateDeadLetterTopic(layers: ConfigLayers, topic: string): string | undefined {
  const key = 'errors.deadletterqueue.group.enable'
  // Brokers write these records regardless of the group members' ACLs, so the topic's owner must opt in.
  if (layers.configs.get(topicResource(topic))?.[key] === 'true') return undefined
  return `There is no topic ${topic} that has ${key}=true.`
}
