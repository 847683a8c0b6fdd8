/** Decides whether a broker's uploads to tiered storage work. */
import { type DutyHealth } from '../../../../protocol/core/api/health.ts'
import { type ObjectStoreState } from '../../../../protocol/core/api/log-directories.ts'
import { dutyReport, type Symptom } from '../../../../cluster/health/core/duty-report.ts'

const uploadLagMsMax = 30 * 60_000

/** `states` has one entry per log directory. Returns undefined if the broker neither has nor needs an object store. */
export function uploadHealth(
  states: readonly ObjectStoreState[],
  uploadLagMs: number,
): DutyHealth | undefined {
  if (states.length === 0) return undefined
  const symptoms = states.flatMap(({ problem: detail }): readonly Symptom<'object-store'>[] =>
    detail === undefined ? [] : [{ condition: 'failing', detail }],
  )
  if (uploadLagMs > uploadLagMsMax) symptoms.push({ condition: 'behind', durationMs: uploadLagMs })
  return dutyReport('object-store', symptoms)
}
