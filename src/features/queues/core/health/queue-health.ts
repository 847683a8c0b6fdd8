/**
 * Decides whether the share groups that are ordered by key can reach the records of all their keys, and reports
 * how retention affects unfinished jobs.
 */
import { type DutyHealth } from '../../../../protocol/core/api/health.ts'
import { dutyReport, type Symptom } from '../../../../cluster/health/core/duty-report.ts'

/** A share-partition that this broker leads, in a group that is ordered by key. */
export interface OrderedShare {
  readonly groupId: string
  readonly topic: string
  readonly partition: number
  /** Records that wait for earlier records of their key. */
  readonly blockedCount: number
  /** Whether the partition delivers nothing because its lookahead is full, although it has further records. */
  readonly isStalled: boolean
  /** Likewise, because it has been pausing its lookahead for at least a second. */
  readonly isPaused: boolean
}

/** Returns undefined if there is nothing to watch. The metrics name the groups, which the caller may not be allowed to see. */
export function queueHealth(
  shares: readonly OrderedShare[],
  retention: readonly Symptom<'queues'>[],
): DutyHealth | undefined {
  if (shares.length + retention.length === 0) return undefined
  const held = shares.filter(({ isStalled, isPaused }) => isStalled || isPaused)
  return dutyReport('queues', [
    ...held.map(({ topic, isStalled }): Symptom<'queues'> => ({
      condition: isStalled ? 'lookahead-full' : 'lookahead-paused',
      topic,
    })),
    ...retention,
  ])
}
