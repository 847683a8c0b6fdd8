/**
 * A broker's reports on its duties: clocks, disks, replicas and erasure. The size of a report is limited, because the
 * console requests it every few seconds.
 */
import {
  type Duty,
  type DutyCondition,
  type DutyHealth,
  type HealthProblem,
} from '../../../protocol/core/api/health.ts'
import { type ClockVerdict } from '../../../protocol/core/api/clocks.ts'

/** A condition that holds for one topic, or for the whole duty. */
export interface Symptom<D extends Duty> {
  readonly condition: DutyCondition<D>
  readonly topic?: string | undefined
  readonly detail?: string | undefined
  readonly durationMs?: number
}

/** The topics of further causes are listed without their cause. */
const detailCountMax = 10

const listedRangeCountMax = 3

/** Merges the symptoms that have the same condition and cause. */
export function dutyReport<D extends Duty>(duty: D, symptoms: readonly Symptom<D>[]): DutyHealth {
  const problems = [...new Set(symptoms.map(({ condition }) => condition))].flatMap((condition) => {
    const byDetail = new Map<string | undefined, Symptom<D>[]>()
    for (const symptom of symptoms.filter((each) => each.condition === condition)) {
      const isListed = byDetail.has(symptom.detail) || byDetail.size < detailCountMax
      const detail = isListed ? symptom.detail : undefined
      byDetail.getOrInsert(detail, []).push(symptom)
    }
    return Array.from(byDetail, ([detail, same]): HealthProblem => {
      const longestMs = same.reduce((most, { durationMs = -1 }) => Math.max(most, durationMs), -1)
      return {
        condition,
        topics: [...new Set(same.flatMap(({ topic }) => topic ?? []))].toSorted(),
        ...(detail !== undefined && { detail }),
        ...(longestMs >= 0 && { durationMs: Math.round(longestMs) }),
      }
    })
  })
  return { duty, problems }
}

/**
 * Decides whether the hosts' clocks agree. Every broker reports all hosts, including those of controllers. Returns
 * undefined if they agree.
 */
export function clockHealth({
  isAgreed,
  skews,
}: Pick<ClockVerdict, 'isAgreed' | 'skews'>): DutyHealth | undefined {
  if (!isAgreed) {
    const nodes = skews.map(({ machine }) => machine).join(', ')
    const detail =
      skews.length === 0
        ? 'no second host has reported its clock'
        : `the clocks of nodes ${nodes} disagree`
    return dutyReport('clocks', [{ condition: 'unconfirmed', detail }])
  }
  const symptoms = skews.map(({ machine, aheadMs }) => ({
    condition: 'skewed' as const,
    detail: `node ${machine} is ${aheadMs > 0 ? 'ahead' : 'behind'}`,
    durationMs: Math.abs(aheadMs),
  }))
  return symptoms.length === 0 ? undefined : dutyReport('clocks', symptoms)
}

/**
 * Reports the directories of a node in which a file operation does not return. `hung` describes one operation of each
 * such directory. Returns undefined if there is none.
 */
export function diskHealth(nodeId: number, hung: readonly string[]): DutyHealth | undefined {
  const symptoms = hung.map((operation) => ({
    condition: 'hung' as const,
    detail: `on broker ${nodeId}, ${operation}`,
  }))
  return symptoms.length === 0 ? undefined : dutyReport('disk-io', symptoms)
}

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

/**
 * Decides whether a broker's replicas are intact, and can replicate without discarding committed records. Returns
 * undefined if there is no problem.
 */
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

export interface ErasureState {
  readonly brokerId: number
  readonly delayMs: number
  /** The time since the start of the last complete pass. Until a pass has run, it counts from the broker's start. */
  readonly ageMs: number
  /** Estimates the deleted bytes in the broker's files. */
  readonly unerasedBytes: () => number
  /** Why the last pass was incomplete. */
  readonly problems: readonly ErasureProblem[]
}

export interface ErasureProblem {
  readonly message: string
  /** The topic that the message names. */
  readonly topic?: string
}

/** At least 1 while erasure is overdue, because the deleted bytes in journals and indexes are not counted. */
export function overdueBytesOf({ ageMs, delayMs, unerasedBytes }: ErasureState): number {
  return ageMs > delayMs ? Math.max(1, unerasedBytes()) : 0
}

/**
 * Decides whether a broker erases deleted records within `log.erasure.delay.ms`. Returns undefined unless erasure is
 * overdue.
 */
export function erasureHealth(state: ErasureState): DutyHealth | undefined {
  const bytes = overdueBytesOf(state)
  if (bytes === 0) return undefined
  const { message, topic } = state.problems[0] ?? { message: 'its erasure pass has not finished' }
  const detail = `broker ${state.brokerId} has about ${bytes} bytes of them (${message})`
  return dutyReport('erasure', [
    { condition: 'overdue', topic, detail, durationMs: state.ageMs - state.delayMs },
  ])
}
