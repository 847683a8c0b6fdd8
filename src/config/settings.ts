/**
 * The table of all node settings, merged from the files in `settings/`. Keys are Kafka's where Kafka has the setting. A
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
import { mirrorNodeSettings } from '../features/mirrors/core/settings/mirror-settings.ts'
import { nodeSettings } from './settings/node-settings.ts'
import { quorumSettings } from './settings/quorum-settings.ts'
import { backupSettings } from '../features/tiered-storage/core/settings/backup-settings.ts'
import { remoteSettings } from '../features/tiered-storage/core/settings/remote-settings.ts'
import { replicationSettings } from './settings/replication-settings.ts'
import { scheduleSettings } from '../features/queues/core/settings/schedule-settings.ts'
import { schemaSettings } from '../features/schemas/core/settings/schema-settings.ts'
import { securitySettings } from './settings/security-settings.ts'
import { shareSettings } from '../features/queues/core/settings/share-settings.ts'
import { tableNodeSettings } from '../features/tables/core/settings/table-settings.ts'
import { throttleSettings } from './settings/throttle-settings.ts'
import { type SettingValue } from './value.ts'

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
  ...shareSettings,
  ...scheduleSettings,
  ...remoteSettings,
  ...backupSettings,
  ...mirrorNodeSettings,
  ...schemaSettings,
  ...tableNodeSettings,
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
