/** Predicts the state that a restore would find in the cluster, for a dry run. It only reads. */
import { type ConfigEntry } from '../../../protocol/core/api/cluster-admin.ts'
import { topicSettings } from '../../../config/settings/topic-settings.ts'
import { type Admin } from '../../../client/admin/admin.ts'

export type ConfigValue = Pick<ConfigEntry, 'key' | 'value' | 'source'>

type Values = Readonly<Record<string, string>>

/** A topic that a dry run has not created. */
export interface PlannedTopic {
  readonly replicationFactor: number
  /** Rejects with `SluiceError` if the caller may not describe the cluster's defaults. */
  readonly config: () => Promise<readonly ConfigValue[]>
}

/** `clusterConfig` has the cluster settings that the restore sets before it creates the topic. */
export async function plannedConfig(
  admin: Admin,
  topic: {
    readonly overrides: Values
    readonly replicationFactor: number
    readonly clusterConfig: Values
  },
): Promise<readonly ConfigValue[]> {
  const { overrides, replicationFactor, clusterConfig } = topic
  const current = await admin.describeConfig({ type: 'cluster', name: '' })
  const defaults = Object.entries(topicSettings).flatMap(([key, clusterKey]): ConfigValue[] => {
    const value = clusterConfig[clusterKey] ?? current.find((one) => one.key === clusterKey)?.value
    if (value === undefined || key in overrides) return []
    const isCapped = key === 'min.insync.replicas' && Number(value) > replicationFactor
    return [{ key, value: isCapped ? String(replicationFactor) : value, source: 'default' }]
  })
  return [...defaults, ...asOverrides(overrides)]
}

export function asOverrides(values: Values): readonly ConfigValue[] {
  return Object.entries(values).map(([key, value]) => ({ key, value, source: 'topic' }))
}

/** The groups whose offsets a restore could not set. */
export async function groupsWithMembers(admin: Admin): Promise<ReadonlySet<string>> {
  const active = (await admin.groups.list()).filter(
    ({ state }) => state !== 'Empty' && state !== 'Dead',
  )
  return new Set(active.map(({ groupId }) => groupId))
}
