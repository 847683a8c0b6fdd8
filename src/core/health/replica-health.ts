/** Decides whether a broker's followers can replicate without discarding committed records. */
import { type DutyHealth } from '../api/health.ts'
import { dutyReport } from './duty-report.ts'

/** A follower that has committed records which its leader lacks. */
export interface DivergedReplica {
  readonly topicName: string
  readonly partition: number
  readonly from: number
  readonly upTo: number
}

/** Returns undefined if there is none. */
export function replicaHealth(
  brokerId: number,
  diverged: readonly DivergedReplica[],
): DutyHealth | undefined {
  if (diverged.length === 0) return undefined
  return dutyReport(
    'replication',
    diverged.map(({ topicName, partition, from, upTo }) => ({
      condition: 'diverged',
      topic: topicName,
      detail: `broker ${brokerId} has offsets ${from} to ${upTo - 1} of ${topicName}-${partition}`,
    })),
  )
}
