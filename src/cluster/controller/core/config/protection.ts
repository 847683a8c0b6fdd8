/** Rejects the config changes that would shorten the retention of a protected topic, including the defaults that it inherits. */
import { type Rejection } from '../../../../protocol/core/api/error-code.ts'
import { isProtected, rejectIfProtected } from '../../../../config/deletion-protection.ts'
import { brokerResource, topicResource } from '../../../../config/effective-config.ts'
import {
  affectsRetention,
  type ConfigEdit,
  retentionCuts,
} from '../../../../config/retention-cuts.ts'
import { isSettingKey } from '../../../../config/settings/topic-settings.ts'
import { printSettingValue } from '../../../../config/value.ts'
import { type ClusterView } from '../decision.ts'

type Configs = Readonly<Record<string, string | undefined>>

/** The protection before the edit counts, so one edit cannot both lift it and shorten the retention. */
export function rejectRetentionCut(
  { image, nodeConfig: { settings } }: ClusterView,
  edit: ConfigEdit,
): Rejection | undefined {
  if (!affectsRetention(edit)) return undefined
  const overridesOf = (name: string): Configs | undefined => image.configs.get(topicResource(name))
  const names = edit.resource.type === 'topic' ? [edit.resource.name] : [...image.topicIds.keys()]
  const topics = names.filter((name) => isProtected(overridesOf(name)))
  if (topics.length === 0) return undefined
  // The file of a dedicated controller says nothing about the brokers.
  const isBroker = settings['process.roles'].includes('broker')
  const cut = retentionCuts([edit], {
    topics,
    brokerIds: Array.from(image.brokers.keys(), String),
    valuesOf: ({ type, name }) =>
      image.configs.get(type === 'broker' ? brokerResource(Number(name)) : `${type}/${name}`) ?? {},
    staticValueOf: (key) =>
      isBroker && isSettingKey(key) ? printSettingValue(settings[key]) : undefined,
  }).find(({ topic }) => topic !== undefined)
  if (cut?.topic === undefined) return undefined
  const consequence = `${cut.key} cannot be changed in a way that may delete its records sooner`
  return rejectIfProtected(cut.topic, overridesOf(cut.topic), consequence)
}
