/**
 * Diagnoses why a consumer group is stuck, using only what is visible from outside the group: its members, its
 * committed offsets and the partitions' end offsets.
 */
import { type StuckDiagnosis } from './views.ts'

/** A group's progress in one partition. */
export interface PartitionProgress {
  readonly topic: string
  readonly partition: number
  /** The next offset that the group must process. */
  readonly offset: number
  /** The end offset. Undefined if no leader has reported it. */
  readonly end: number | undefined
  readonly lastStableOffset: number | undefined
  /** Client ID of the member that the partition is assigned to. */
  readonly owner: string | undefined
  /** How long the offset has not advanced despite lag. */
  readonly stuckMs: number
  /** True if a Streams task holds the partition's records until another partition advances. */
  readonly awaitsWatermark?: boolean
}

/**
 * Kafka clients auto-commit every 5 s by default, so a group that has missed two commits is not merely between commits.
 */
export const stuckAfterMs = 12_000

/** What one status poll saw of a group in one partition. */
export interface ProgressSample {
  readonly committed: number | undefined
  /** Whether records are waiting. Undefined if the leader or the coordinator did not respond. */
  readonly hasBacklog: boolean | undefined
}

/**
 * Returns `stuckMs` after the next poll. The time is paused while the progress is unknown, so a failover neither clears
 * the diagnosis of a stuck group nor makes a healthy group look stuck.
 */
export function nextStuckMs(
  before: ProgressSample & { readonly stuckMs: number },
  now: ProgressSample,
  elapsedMs: number,
): number {
  const samples = [before.hasBacklog, now.hasBacklog]
  if (before.committed !== now.committed || samples.includes(false)) return 0
  return before.stuckMs + (samples.includes(undefined) ? 0 : elapsedMs)
}

/**
 * Returns the most likely cause and the partition that shows it best. Returns undefined if the group is making progress
 * or has no lag.
 */
export function diagnoseStuckGroup(
  { state, memberCount }: { readonly state: string; readonly memberCount: number },
  partitions: readonly PartitionProgress[],
): StuckDiagnosis | undefined {
  const leaderless = partitions.find(({ end }) => end === undefined)
  if (leaderless !== undefined)
    return diagnosis(
      leaderless,
      'no-leader',
      `${nameOf(leaderless)} has no available leader, so it cannot be consumed. Start the brokers that host its replicas.`,
    )
  const lagging = partitions
    .filter((each) => lagOf(each) > 0 && (memberCount === 0 || each.stuckMs >= stuckAfterMs))
    .toSorted((left, right) => lagOf(right) - lagOf(left))
  const worst = lagging.find(({ awaitsWatermark }) => awaitsWatermark !== true) ?? lagging[0]
  if (worst === undefined) return undefined
  if (memberCount === 0)
    return diagnosis(
      worst,
      'no-members',
      'The group has lag but no members: its consumers have stopped, crashed or lost their connection.',
    )
  if (state !== 'Stable')
    return diagnosis(
      worst,
      'rebalance',
      `The group is in state ${state}: its rebalance has not completed. Its events show which members joined or left.`,
    )
  const { offset, lastStableOffset = Infinity, owner } = worst
  if (offset >= lastStableOffset)
    return diagnosis(
      worst,
      'transaction',
      `A transaction is open at offset ${lastStableOffset} of ${nameOf(worst)} and blocks read_committed consumers.`,
    )
  if (owner === undefined)
    return diagnosis(
      worst,
      'no-owner',
      `No member is assigned ${nameOf(worst)}: the group consumed that topic before, but no member subscribes to it now.`,
    )
  if (worst.awaitsWatermark === true)
    return diagnosis(
      worst,
      'watermark',
      `The records of ${nameOf(worst)} wait for a partition that is behind in event time. The application's watermarks name that partition.`,
    )
  return diagnosis(
    worst,
    'record',
    `The consumer "${owner}" is stuck at offset ${offset} of ${nameOf(worst)}: it fails or hangs on that record or one shortly after, or does not commit.`,
  )
}

function lagOf({ offset, end = 0 }: PartitionProgress): number {
  return end - offset
}

function nameOf({ topic, partition }: PartitionProgress): string {
  return `${topic}-${partition}`
}

function diagnosis(
  { topic, partition, offset }: PartitionProgress,
  cause: StuckDiagnosis['cause'],
  message: string,
): StuckDiagnosis {
  return { cause, message, topic, partition, offset }
}
