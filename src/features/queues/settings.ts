/** The settings of queues, share groups and scheduled records. */
import { type ValuesOf } from '../../config/define.ts'
import { type SettingRules } from '../../config/setting-rules.ts'
import {
  queueLimitSettings,
  queueProtectionSettings,
  queueDefinitionSettings,
} from './core/settings/queue-settings.ts'
import { receiptKey, scheduleSettings } from './core/settings/schedule-settings.ts'
import {
  deliverySettings,
  shareGroupSettings,
  shareSettings,
} from './core/settings/share-settings.ts'

export const nodeSettings = { ...shareSettings, ...scheduleSettings } as const

export const topicDefaults = { [receiptKey]: receiptKey } as const

export const groupSettings = shareGroupSettings

export const optionalGroupSettings = {
  ...deliverySettings,
  ...queueLimitSettings,
  ...queueProtectionSettings,
  ...queueDefinitionSettings,
} as const

/** The share of the heap for job statuses, if one broker has a replica of every partition of `__share_group_state`. */
const jobStatusHeapRatio = 3 / 16

export const rules: SettingRules<ValuesOf<typeof nodeSettings>> = {
  sizes: {
    'share.coordinator.job.status.max.bytes': (values, { heapBytes }) =>
      Math.min(
        values['share.coordinator.job.status.max.bytes'],
        (jobStatusHeapRatio * heapBytes) / values['share.coordinator.state.topic.num.partitions'],
      ),
  },
}
