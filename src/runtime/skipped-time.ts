/**
 * Lets the testkit skip idle time. To a process, a skip is like a suspension of all hosts: the wall clock jumps, but
 * the monotonic clock and its timers do not advance, so no session, lease or election notices. Whatever must notice uses
 * the long-term clock. Outside the testkit the two clocks are the same.
 */
import { type Moment } from '../base/ages.ts'
import { type Clock, type Timer } from '../ports/clock.ts'
import { sleep } from './sleep.ts'

/** Returns the clock that counts skipped time. A timer that becomes due during a skip fires at the end of that skip. */
export function longTermOf(clock: Clock): Clock {
  return clock.skips?.clock ?? clock
}

/** Reads the wall clock and the long-term clock. A skip moves both, so it does not look like a wall-clock jump. */
export function momentOf(clock: Clock): Moment {
  const [nowMs, wallMs] = [longTermOf(clock).nowMs(), clock.wallMs()]
  if (clock.confirmedOffsetMs === undefined) return { nowMs, wallMs }
  const confirmedOffsetMs = clock.confirmedOffsetMs()
  return confirmedOffsetMs === undefined
    ? { nowMs, wallMs: 0, unconfirmedMs: wallMs }
    : { nowMs, wallMs, confirmedOffsetMs }
}

/** Prevents skips until the result is cancelled. */
export function preventSkips(clock: Clock): Timer | undefined {
  return clock.skips?.limit(() => 0)
}

/** Like `sleep`, but the time may be skipped. No skip goes beyond the end of the sleep. */
export async function skippableSleep(
  clock: Clock,
  ms: number,
  signal?: AbortSignal,
): Promise<void> {
  const longTerm = longTermOf(clock)
  const endAtMs = longTerm.nowMs() + ms
  const limit = clock.skips?.limit(() => endAtMs - longTerm.nowMs())
  await sleep(longTerm, ms, signal)
  limit?.cancel()
}
