/** Settings of records for later (`deliverAtMs`, `delayMs`), which wait in the topic `__scheduled`. */
import { int } from './define.ts'

const dayMs = 86_400_000

export const scheduleSettings = {
  'scheduled.delay.max.ms': int(
    'dynamic',
    366 * dayMs,
    'Longest time for which a record may be sent ahead.',
    { min: 0, max: 36_600 * dayMs },
  ),
  'scheduled.topic.num.partitions': int(
    'static',
    4,
    'Partitions of the topic that keeps records for later; counts when it is made.',
    { min: 1, max: 64 },
  ),
  'scheduled.topic.replication.factor': int(
    'static',
    3,
    'Replicas of that topic, or as many as there are brokers.',
    { min: 1, max: 32_767 },
  ),
} as const
