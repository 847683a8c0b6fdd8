/** The settings of share groups, under Kafka's names. A group can override most of the node's. */
import { int, boolean, choice, ignoredDoc, text } from '../../../../config/define.ts'
import { formats } from '../../../../config/formats.ts'

export const shareSettings = {
  'group.share.delivery.count.limit': int(
    'dynamic',
    5,
    'Maximum number of delivery attempts of a record to Kafka share consumers before it is archived.',
    { min: 1, max: 1000 },
  ),
  'group.share.record.lock.duration.ms': int(
    'dynamic',
    30_000,
    'Time for which a Kafka share consumer holds the acquisition lock of a record, in ms.',
    { min: 1000, max: 3_600_000 },
  ),
  'group.share.partition.max.record.locks': int(
    'dynamic',
    2000,
    'Maximum number of records of one partition that a share group has in flight or waiting for redelivery.',
    { min: 1, max: 10_000 },
  ),
  'group.share.session.timeout.ms': int(
    'dynamic',
    45_000,
    'Time without a heartbeat after which a member is removed from a share group, in ms.',
    { min: 1000, max: 3_600_000 },
  ),
  'group.share.heartbeat.interval.ms': int(
    'dynamic',
    5000,
    'Heartbeat interval of share group members, in ms. It is capped at a third of the session timeout.',
    { min: 10, max: 600_000 },
  ),
  'share.coordinator.job.status.max.bytes': int(
    'dynamic',
    16_777_216,
    'Memory for the errors, progress and results of jobs in one partition of the share state topic, on each of its replicas. Beyond it, the groups that use the most lose their oldest.',
    { min: 65_536, max: 1_073_741_824 },
  ),
  'share.coordinator.state.topic.num.partitions': int(
    'static',
    12,
    'Number of partitions of the topic that stores share group state. Applies only when the topic is created.',
    { min: 1, max: 10_000 },
  ),
  'share.coordinator.state.topic.replication.factor': int(
    'static',
    3,
    'Replication factor of the topic that stores share group state. With fewer brokers the topic starts smaller and gains replicas as brokers join.',
    { min: 1, max: 100 },
  ),
} as const

/** The group configs that Kafka always describes. */
export const shareGroupSettings = {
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
} as const

const backoffLimits = { max: 60_000 }

/** The group configs for released and rejected records. */
export const deliverySettings = {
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
