/** The settings of a node for share groups, under Kafka's names. A group may have its own values (`group-settings.ts`). */
import { int } from './define.ts'

export const shareSettings = {
  'group.share.delivery.count.limit': int(
    'dynamic',
    5,
    'How often a share consumer of Kafka is given a record before it is set aside.',
    { min: 1, max: 1000 },
  ),
  'group.share.record.lock.duration.ms': int(
    'dynamic',
    30_000,
    'How long a share consumer of Kafka may keep a record without a word, in ms.',
    { min: 1000, max: 3_600_000 },
  ),
  'group.share.partition.max.record.locks': int(
    'dynamic',
    2000,
    'Most records of a partition that a share group has in flight or waiting for another delivery.',
    { min: 1, max: 10_000 },
  ),
  'group.share.session.timeout.ms': int(
    'dynamic',
    45_000,
    'Silence after which a member is removed from its share group, in ms.',
    { min: 1000, max: 3_600_000 },
  ),
  'group.share.heartbeat.interval.ms': int(
    'dynamic',
    5000,
    'How often members of share groups report, in ms.',
    { min: 10, max: 600_000 },
  ),
  'share.coordinator.state.topic.num.partitions': int(
    'static',
    12,
    'Partitions of the topic that keeps what share groups have done; counts when it is made.',
    { min: 1, max: 10_000 },
  ),
  'share.coordinator.state.topic.replication.factor': int(
    'static',
    3,
    'Replicas of the topic that keeps what share groups have done; fewer while there are fewer brokers.',
    { min: 1, max: 100 },
  ),
} as const
