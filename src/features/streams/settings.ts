/** The settings of streams groups (KIP-1071), under Kafka's names. */
import { int } from '../../config/define.ts'
import { type SettingRules } from '../../config/setting-rules.ts'
import {
  assignmentDelayLimits,
  heartbeatLimits,
  sessionLimits,
} from '../../config/settings/coordinator-settings.ts'

export const nodeSettings = {
  'group.streams.session.timeout.ms': int(
    'dynamic',
    -1,
    'Time without a heartbeat after which a member is removed from a Streams group, in ms. -1 uses group.consumer.session.timeout.ms.',
    { min: 100, also: -1 },
  ),
  'group.streams.heartbeat.interval.ms': int(
    'dynamic',
    -1,
    'Heartbeat interval of Streams group members, in ms. -1 uses group.consumer.heartbeat.interval.ms.',
    { min: 10, also: -1 },
  ),
  'group.streams.num.standby.replicas': int(
    'dynamic',
    0,
    'Number of standby replicas of each stateful task of a Streams group. If a Sluice Streams application sets standbyReplicas, the larger number applies.',
    { max: 100 },
  ),
  'group.streams.assignment.interval.ms': int(
    'dynamic',
    0,
    'Minimum time between two assignments of a Streams group, in ms. Membership changes within this time cause one rebalance.',
    assignmentDelayLimits,
  ),
  'group.streams.initial.rebalance.delay.ms': int(
    'dynamic',
    0,
    'Time that an empty Streams group waits for more members before it assigns tasks, in ms.',
    assignmentDelayLimits,
  ),
} as const

export const groupSettings = {
  'streams.assignment.interval.ms': nodeSettings['group.streams.assignment.interval.ms'],
  'streams.heartbeat.interval.ms': int(
    'dynamic',
    5000,
    'Heartbeat interval of the members of this Streams group, in ms. At most half the session timeout. Falls back to consumer.heartbeat.interval.ms if the group sets that.',
    heartbeatLimits,
  ),
  'streams.initial.rebalance.delay.ms': nodeSettings['group.streams.initial.rebalance.delay.ms'],
  'streams.num.standby.replicas': nodeSettings['group.streams.num.standby.replicas'],
  'streams.session.timeout.ms': int(
    'dynamic',
    45_000,
    'Time without a heartbeat after which a member is removed from this Streams group, in ms. Falls back to consumer.session.timeout.ms if the group sets that.',
    sessionLimits,
  ),
} as const

export const rules: SettingRules<unknown> = {
  groupFallbacks: {
    'streams.heartbeat.interval.ms': 'consumer.heartbeat.interval.ms',
    'streams.session.timeout.ms': 'consumer.session.timeout.ms',
  },
}
