/** Reports the directories of a node in which a file operation does not return. */
import { type DutyHealth } from '../../../protocol/core/api/health.ts'
import { dutyReport } from './duty-report.ts'

/** `hung` describes one operation of each such directory. Returns undefined if there is none. */
export function diskHealth(nodeId: number, hung: readonly string[]): DutyHealth | undefined {
  const symptoms = hung.map((operation) => ({
    condition: 'hung' as const,
    detail: `on broker ${nodeId}, ${operation}`,
  }))
  return symptoms.length === 0 ? undefined : dutyReport('disk-io', symptoms)
}
