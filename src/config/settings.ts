/**
 * The table of all node settings, merged from the files in `settings/` and the features. Keys are Kafka's where Kafka has the setting. A
 * topic overrides a setting of scope `topic` under the key in `settings/topic-settings.ts`.
 */
import { accessSettings } from './settings/access-settings.ts'
import { connectionSettings } from './settings/connection-settings.ts'
import { coordinatorSettings } from './settings/coordinator-settings.ts'
import { type ValuesOf } from './define.ts'
import { httpSettings } from './settings/http-settings.ts'
import { logSettings } from './settings/log-settings.ts'
import { processSettings } from './settings/process-settings.ts'
import { memorySettings } from './settings/memory-settings.ts'
import { nodeSettings } from './settings/node-settings.ts'
import { quorumSettings } from './settings/quorum-settings.ts'
import { replicationSettings } from './settings/replication-settings.ts'
import { securitySettings } from './settings/security-settings.ts'
import { throttleSettings } from './settings/throttle-settings.ts'
import { type SettingValue } from './value.ts'
import { featureNodeSettings, featureSettingRules } from '../features/settings.ts'

export const settings = {
  ...nodeSettings,
  ...processSettings,
  ...connectionSettings,
  ...securitySettings,
  ...accessSettings,
  ...httpSettings,
  ...quorumSettings,
  ...logSettings,
  ...replicationSettings,
  ...throttleSettings,
  ...memorySettings,
  ...coordinatorSettings,
  ...featureNodeSettings,
} as const

/** The key of a per-listener override, with the listener name in lower case: `listener.name.client.ssl.client.auth`. */
export type ListenerSettingKey = `listener.name.${string}`

/** The key of the set of settings that the operator has set, even if to their defaults. */
export const givenKeys = Symbol('givenKeys')

/** The typed values of all node settings, including per-listener overrides. */
export type Settings = ValuesOf<typeof settings> & {
  readonly [key: ListenerSettingKey]: SettingValue | undefined
  readonly [givenKeys]?: ReadonlySet<string>
}

export type SettingKey = keyof typeof settings

/** The settings of features that must be the same on all brokers. */
export const featureClusterWideKeys = featureSettingRules.flatMap(
  ({ clusterWideKeys = [] }) => clusterWideKeys,
)
