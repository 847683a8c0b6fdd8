/** Decides whether a broker's replicas are intact, and can replicate without discarding committed records. */
import { type DutyHealth } from '../../../protocol/core/api/health.ts'
import { dutyReport } from './duty-report.ts'

/** A follower that has committed records which its leader lacks. */
export interface DivergedReplica {
  readonly topicName: string
  readonly partition: number
  readonly from: number
  readonly upTo: number
}

/** A replica with corrupt ranges. They are lost if no other replica has them. */
export interface CorruptReplica {
  readonly topicName: string
  readonly partition: number
  readonly ranges: readonly { readonly first: number; readonly next: number }[]
  readonly isLost: boolean
}

const listedRangeCountMax = 3

/** Returns undefined if there is no problem. */
export function replicaHealth(
  brokerId: number,
  diverged: readonly DivergedReplica[],
  corrupt: readonly CorruptReplica[],
): DutyHealth | undefined {
  if (diverged.length === 0 && corrupt.length === 0) return undefined
  return dutyReport('replication', [
    ...diverged.map(({ topicName, partition, from, upTo }) => ({
      condition: 'diverged' as const,
      topic: topicName,
      detail: `broker ${brokerId} has offsets ${from} to ${upTo - 1} of ${topicName}-${partition}`,
    })),
    ...corrupt.map(({ topicName, partition, ranges, isLost }) => {
      const listed = ranges
        .slice(0, listedRangeCountMax)
        .map(({ first, next }) => `${first} to ${next - 1}`)
      const more = ranges.length > listed.length ? ' and more' : ''
      return {
        condition: isLost ? ('lost' as const) : ('corrupt' as const),
        topic: topicName,
        detail: `offsets ${listed.join(', ')}${more} of ${topicName}-${partition} on broker ${brokerId}`,
      }
    }),
  ])
}
