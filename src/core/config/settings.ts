/**
 * The table of all node settings, merged from the files in `settings/`. Keys are Kafka's where Kafka has the setting. A
 * topic overrides a setting of scope `topic` under the key in `settings/topic-settings.ts`.
 */
import { accessSettings } from './access-settings.ts'
import { coordinatorSettings } from './coordinator-settings.ts'
import { type ValuesOf } from './define.ts'
import { httpSettings } from './http-settings.ts'
import { logSettings } from './log-settings.ts'
import { processSettings } from './machine-settings.ts'
import { memorySettings } from './memory-settings.ts'
import { mirrorNodeSettings } from './mirror-settings.ts'
import { nodeSettings } from './node-settings.ts'
import { quorumSettings } from './quorum-settings.ts'
import { remoteSettings } from './remote-settings.ts'
import { replicationSettings } from './replication-settings.ts'
import { scheduleSettings } from './schedule-settings.ts'
import { schemaSettings } from './schema-settings.ts'
import { securitySettings } from './security-settings.ts'
import { shareSettings } from './share-settings.ts'
import { throttleSettings } from './throttle-settings.ts'
import { type SettingValue } from './value.ts'

export const settings = {
  ...nodeSettings,
  ...processSettings,
  ...securitySettings,
  ...accessSettings,
  ...httpSettings,
  ...quorumSettings,
  ...logSettings,
  ...replicationSettings,
  ...throttleSettings,
  ...memorySettings,
  ...coordinatorSettings,
  ...shareSettings,
  ...scheduleSettings,
  ...remoteSettings,
  ...mirrorNodeSettings,
  ...schemaSettings,
} as const

/** The key of a per-listener override, with the listener name in lower case: `listener.name.client.ssl.client.auth`. */
export type ListenerSettingKey = `listener.name.${string}`

/** The typed values of all node settings, including per-listener overrides. */
export type Settings = ValuesOf<typeof settings> & {
  readonly [key: ListenerSettingKey]: SettingValue | undefined
}

export type SettingKey = keyof typeof settings
