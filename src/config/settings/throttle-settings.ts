/**
 * Replication throttle settings, under Kafka's names (KIP-73). `kafka-reassign-partitions.sh --throttle` sets them for
 * a reassignment and removes them afterwards, and `sluice reassign throttle` sets the cluster-wide rates.
 * `log/partitions/core/replication-quota.ts` decides which replicas they apply to.
 */
import { int, type ListSetting } from '../define.ts'

function replicas(side: string): ListSetting {
  const doc = `Replicas that are throttled as ${side} in addition to those being reassigned, as PARTITION:BROKER. * means all.`
  const format = { pattern: /^(\*|\d{1,10}:\d{1,10})$/, expected: '* or PARTITION:BROKER' }
  return { type: 'list', scope: 'topic', default: [], doc, format }
}

export const throttleSettings = {
  'leader.replication.throttled.rate': int(
    'dynamic',
    -1,
    'Maximum rate at which a leader sends data to throttled replicas, such as those being reassigned, in bytes per second. -1 disables the limit.',
    { min: 1, also: -1 },
  ),
  'follower.replication.throttled.rate': int(
    'dynamic',
    -1,
    'Maximum rate at which a broker fetches data for its throttled replicas, such as those being reassigned, in bytes per second. -1 disables the limit.',
    { min: 1, also: -1 },
  ),
  'leader.replication.throttled.replicas': replicas('leaders'),
  'follower.replication.throttled.replicas': replicas('followers'),
} as const

/** The side of replication that a throttle applies to. */
export type ThrottleSide = 'leader' | 'follower'
