/** The health checks of queues and schedules, and the reports of how retention affects unfinished jobs. */
import { type DutyHealth } from '../../../protocol/core/api/health.ts'
import { dutyReport, type Symptom } from '../../../cluster/health/core/duty-report.ts'
import { scheduledTopic } from '../../../protocol/core/api/internal-topics.ts'
import { type MetadataImage } from '../../../cluster/metadata/core/image/image.ts'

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

/** The state of the `__scheduled` partitions that one broker leads. */
export interface SchedulesState {
  /** The schedules that are not paused and cannot deliver. */
  readonly blocked: readonly {
    readonly topic: string
    readonly schedule: string
    readonly problem: string
  }[]
  readonly lanes: readonly {
    readonly topic: string
    readonly isDead: boolean
    readonly lateMs: number
  }[]
  /** For each topic, the time since one of its schedules last skipped occurrences. */
  readonly skips: readonly { readonly topic: string; readonly agoMs: number }[]
}

const lateMsMax = 60_000
/** A skip is an event, so it is reported for a limited time. */
const skipReportedMs = 3_600_000

/**
 * Decides whether the share groups that are ordered by key can reach the records of all their keys. Returns undefined
 * if there is nothing to watch. The metrics name the groups, which the caller may not be allowed to see.
 */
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

/**
 * Decides whether schedules and scheduled records are being delivered. Returns undefined if nothing has ever been
 * scheduled.
 */
export function scheduleHealth(
  image: MetadataImage,
  state: SchedulesState,
): DutyHealth | undefined {
  const topicId = image.topicIds.get(scheduledTopic)
  if (topicId === undefined) return undefined
  const symptoms: Symptom<'schedules'>[] = []
  for (const { topic, schedule, problem } of state.blocked)
    symptoms.push({ condition: 'blocked', topic, detail: `schedule ${schedule}: ${problem}` })
  for (const { topic, isDead, lateMs } of state.lanes)
    if (isDead) symptoms.push({ condition: 'dead-lettered', topic })
    else if (lateMs > lateMsMax)
      symptoms.push({
        condition: 'late',
        topic: topic === '' ? undefined : topic,
        durationMs: lateMs,
      })
  for (const { topic, agoMs } of state.skips)
    if (agoMs < skipReportedMs) symptoms.push({ condition: 'skipped', topic })
  if (image.topics.get(topicId)?.partitions.some(({ leader }) => leader === undefined) === true)
    symptoms.push({ condition: 'offline' })
  return dutyReport('schedules', symptoms)
}
