/** Runs a simulated cluster until its scenario completes, an invariant is violated, or no more progress is possible. */
import { type Violation } from '../../../../src/testkit/sim/history.ts'
import {
  type SimScheduler,
  SimStuckError,
} from '../../../../src/testkit/sim/runtime/sim-scheduler.ts'

/** Aborts a run at the first violation. */
class ViolationError extends Error {
  override readonly name = 'ViolationError'
}

/**
 * Runs `main`, and adds any failure to `violations`. The run ends as soon as that array is not empty, including when a
 * checker adds to it.
 */
export async function runUntilViolation(
  scheduler: SimScheduler,
  violations: Violation[],
  run: {
    /** Called after each event. */
    readonly inspect: () => void
    /** The scenario. Returns the violations found by its final checks. */
    readonly main: () => Promise<readonly Violation[]>
    readonly eventCountMax: number
  },
): Promise<void> {
  const { inspect, main, eventCountMax } = run
  scheduler.afterEachEvent(() => {
    inspect()
    if (violations.length > 0) throw new ViolationError()
  })
  try {
    violations.push(...(await scheduler.run(main, { eventCountMax })))
  } catch (cause) {
    if (cause instanceof SimStuckError)
      violations.push({ rule: 'liveness', message: cause.message })
    else if (!(cause instanceof ViolationError))
      violations.push({ rule: 'DEFECT', message: textOf(cause) })
  }
}

function textOf(cause: unknown): string {
  return cause instanceof Error ? (cause.stack ?? cause.message) : String(cause)
}
