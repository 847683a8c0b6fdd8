/** Decides whether a broker erases deleted records within `log.erasure.delay.ms`. */
import { type DutyHealth } from '../../../protocol/core/api/health.ts'
import { dutyReport } from './duty-report.ts'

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

/** Returns undefined unless erasure is overdue. */
export function erasureHealth(state: ErasureState): DutyHealth | undefined {
  const bytes = overdueBytesOf(state)
  if (bytes === 0) return undefined
  const { message, topic } = state.problems[0] ?? { message: 'its erasure pass has not finished' }
  const detail = `broker ${state.brokerId} has about ${bytes} bytes of them (${message})`
  return dutyReport('erasure', [
    { condition: 'overdue', topic, detail, durationMs: state.ageMs - state.delayMs },
  ])
}
