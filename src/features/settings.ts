/** The settings that the features declare. The tables in `config` include them, in this order. */
import { type ValuesOf } from '../config/define.ts'
import { type SettingRules } from '../config/setting-rules.ts'
import * as mirrors from './mirrors/settings.ts'
import * as queues from './queues/settings.ts'
import * as schemas from './schemas/settings.ts'
import * as streams from './streams/settings.ts'
import * as tables from './tables/settings.ts'
import * as tiered from './tiered-storage/settings.ts'

export const featureNodeSettings = {
  ...streams.nodeSettings,
  ...queues.nodeSettings,
  ...tiered.nodeSettings,
  ...mirrors.nodeSettings,
  ...schemas.nodeSettings,
  ...tables.nodeSettings,
} as const

/** The topic configs that inherit a node setting, each with the key of that setting. */
export const featureTopicDefaults = {
  ...schemas.topicDefaults,
  ...queues.topicDefaults,
} as const

/** The other topic configs. */
export const featureTopicSettings = {
  ...tiered.topicSettings,
  ...tables.topicSettings,
} as const

/** The group configs that Kafka always describes. */
export const featureGroupSettings = {
  ...queues.groupSettings,
  ...streams.groupSettings,
} as const

/** The group configs that are described only if a group sets them. */
export const optionalGroupSettings = {
  ...queues.optionalGroupSettings,
} as const

type Values = ValuesOf<typeof featureNodeSettings> & { readonly 'process.roles': readonly string[] }

export const featureSettingRules: readonly SettingRules<Values>[] = [
  // One for each feature that has any.
  queues.rules,
  streams.rules,
  tiered.rules,
  tables.rules,
]
