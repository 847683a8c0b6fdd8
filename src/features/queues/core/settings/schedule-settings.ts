/**
 * Settings of scheduled records (`deliverAtMs`, `delayMs`), which are stored in the topic `__scheduled` until they are
 * due.
 */
import { int } from '../../../../config/define.ts'

const dayMs = 86_400_000

export const receiptKey = 'sluice.scheduled.receipt.ms'

export const scheduleSettings = {
  [receiptKey]: int(
    'topic',
    -1,
    'How long the cluster remembers where it delivered a scheduled record, in ms, so that its ID still finds the job. 0 forgets it at delivery. -1 is one day if the cluster has had a share group, and otherwise 0.',
    { min: -1, max: 366 * dayMs },
  ),
  'scheduled.delay.max.ms': int(
    'dynamic',
    366 * dayMs,
    'Maximum delay of a scheduled record, in ms.',
    { min: 0, max: 36_600 * dayMs },
  ),
  'scheduled.pending.max.records': int(
    'dynamic',
    200_000_000,
    'Maximum number of pending records in one partition of __scheduled. A principal may add records while it has fewer than are free, so one principal gets half.',
    { min: 1, max: 2_000_000_000 },
  ),
  'scheduled.topic.num.partitions': int(
    'static',
    4,
    'Number of partitions of __scheduled, which stores scheduled records. Applies only when the topic is created.',
    { min: 1, max: 64 },
  ),
  'scheduled.topic.replication.factor': int(
    'static',
    3,
    'Replication factor of __scheduled, limited to the number of brokers.',
    { min: 1, max: 32_767 },
  ),
} as const
