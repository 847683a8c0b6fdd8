/** Decides whether the hosts' clocks agree. Every broker reports all hosts, including those of controllers. */
import { type ClockVerdict } from '../../../protocol/core/api/clocks.ts'
import { type DutyHealth } from '../../../protocol/core/api/health.ts'
import { dutyReport } from './duty-report.ts'

/** Returns undefined if they agree. */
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
