/** Builds a broker's report of one duty. Its size is limited, because the console requests it every few seconds. */
import {
  type Duty,
  type DutyCondition,
  type DutyHealth,
  type HealthProblem,
} from '../../../protocol/core/api/health.ts'

/** A condition that holds for one topic, or for the whole duty. */
export interface Symptom<D extends Duty> {
  readonly condition: DutyCondition<D>
  readonly topic?: string | undefined
  readonly detail?: string | undefined
  readonly durationMs?: number
}

/** The topics of further causes are listed without their cause. */
const detailCountMax = 10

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
