/**
 * Mutation testing for the crash cycles: injects each mutant into the workers and checks that the driver detects it.
 */
import { crashCycles } from './crash-cycles.ts'
import { type CrashMutant } from './mutants.ts'

export interface CrashFinding {
  readonly mutant: CrashMutant
  readonly isFound: boolean
  /** The violation that exposed the mutant, or the number of cycles that ran without one. */
  readonly evidence: string
}

/** Runs the mutants in sequence, each with the same seed and at most `cycleCount` cycles. */
export async function findCrashMutants(
  mutants: readonly CrashMutant[],
  cycleCount: number,
  onFinding: (finding: CrashFinding) => void = () => undefined,
): Promise<readonly CrashFinding[]> {
  const findings: CrashFinding[] = []
  for (const mutant of mutants) {
    const { failed, cycleCount: done } = await crashCycles({ seed: 'mutants', cycleCount, mutant })
    const evidence = failed?.violation?.split('\n')[0] ?? `no violation in ${done} cycles`
    // A worker also exits if the edit does not match or its module is not loaded. That is not a detection.
    const isInjected = !evidence.includes('matches') && !evidence.includes('never loaded')
    const finding = { mutant, isFound: failed !== undefined && isInjected, evidence }
    onFinding(finding)
    findings.push(finding)
  }
  return findings
}
