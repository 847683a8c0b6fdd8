/** Node settings for share groups, under Kafka's names. A group can override most of them (`group-settings.ts`). */
import { int } from '../../../../config/define.ts'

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
