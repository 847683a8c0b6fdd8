/**
 * Per-group configs, under Kafka's names. They are stored as config records of the resource `group/NAME` and can be set
 * before the group exists. The default is the node setting with the prefix `group.`, if there is one.
 */
import { boolean, choice, ignoredDoc, int, list, type Setting, type ValuesOf } from '../define.ts'
import {
  type ConfigLayers,
  type NodeConfigContext,
  dynamicSetting,
  type EffectiveConfig,
  nodeSynonyms,
} from '../effective-config.ts'
import { coordinatorSettings, heartbeatLimits, sessionLimits } from './coordinator-settings.ts'
import { isSettingKey } from './topic-settings.ts'
import { parseStoredValue, printSettingValue, type SettingValue } from '../value.ts'
import {
  featureGroupSettings,
  featureSettingRules,
  optionalGroupSettings,
} from '../../features/settings.ts'

/** The group configs that are described even if the group does not set them. */
const alwaysDescribedSettings = {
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
  ...featureGroupSettings,
} as const

const declared = { ...alwaysDescribedSettings, ...optionalGroupSettings }

/** Kafka's group configs that nothing reads. They are stored because tools copy groups with all their configs. */
const ignoredSettings = {
  'consumer.assignor.offload.enable': boolean('dynamic', true, ignoredDoc),
  'share.assignor.offload.enable': boolean('dynamic', true, ignoredDoc),
  'streams.acceptable.recovery.lag': int('dynamic', 10_000, ignoredDoc),
  'streams.assignor.name': choice('dynamic', 'sticky', ['sticky'], ignoredDoc),
  'streams.assignor.offload.enable': boolean('dynamic', true, ignoredDoc),
  'streams.num.warmup.replicas': int('dynamic', 2, ignoredDoc),
  'streams.rack.aware.assignment.tags': list('dynamic', [], ignoredDoc),
  'streams.task.offset.interval.ms': int('dynamic', 60_000, ignoredDoc, { min: 1 }),
}

export const groupSettings: Readonly<Record<string, Setting>> = { ...declared, ...ignoredSettings }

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
  const values = Object.entries(declared).map(([key, setting]) => [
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
    if (given === undefined && !(key in alwaysDescribedSettings)) return []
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

const fallbacks = new Map(
  featureSettingRules.flatMap(({ groupFallbacks = {} }) => Object.entries(groupFallbacks)),
)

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
  const counterpart = fallbacks.get(key)
  if (counterpart === undefined) return ofNode
  return (
    overrideOf(scope, counterpart) ??
    (ofNode === -1 ? defaultOf(scope, counterpart, setting) : ofNode)
  )
}

type TypeOfKey<Key> = Key extends `${infer Type}.session.timeout.ms` ? Type : never

/** The types of groups whose configs include a heartbeat interval and a session timeout. */
export type TimedGroupType = TypeOfKey<keyof GroupConfig>

/**
 * The heartbeat interval to send to a group's members. It is capped so that a session survives one late heartbeat, even
 * if the interval and the timeout come from different sources.
 */
export function heartbeatIntervalMsOf(config: GroupConfig, type: TimedGroupType): number {
  const intervalMsMax = Math.floor(config[`${type}.session.timeout.ms`] / 2)
  return Math.min(config[`${type}.heartbeat.interval.ms`], intervalMsMax)
}
