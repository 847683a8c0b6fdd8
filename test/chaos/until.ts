/** Polls a condition until it holds or a deadline passes. Used by the tests that run real processes. */
import { setTimeout as pause } from 'node:timers/promises'
import { SluiceError } from '../../src/client/errors.ts'

const pollMs = 100
const progressPollMs = 1000

/** Thrown when a condition is not met in time. Either the run found a bug, or its fault had no effect. */
export class DeadlineError extends Error {
  override readonly name = 'LateError'
}

/** Polls until a value is available. `what` describes the condition in the timeout error. */
export type Until = <T>(
  what: string,
  limitMs: number,
  poll: () => Promise<T | undefined>,
) => Promise<T>

/** Resolves with the first defined value of `poll`. SDK errors are expected during faults, and are retried. */
export const until: Until = async (what, limitMs, poll) =>
  untilExcludingStarvation(async () => Promise.resolve(0))(what, limitMs, poll)

/**
 * Creates an `Until` for a busy host. `starvedMs` returns the total time that the nodes have waited for a CPU, which
 * does not count against the limit.
 */
export function untilExcludingStarvation(starvedMs: () => Promise<number>): Until {
  return async (what, limitMs, poll) => {
    const startMs = performance.now() - (await starvedMs())
    let lastError = ''
    for (;;) {
      try {
        const found = await poll()
        if (found !== undefined) return found
      } catch (cause) {
        if (!(cause instanceof SluiceError)) throw cause
        lastError = `: ${cause.message}`
      }
      if (performance.now() - (await starvedMs()) - startMs > limitMs)
        throw new DeadlineError(
          `timed out after ${limitMs / 1000} s waiting until: ${what}${lastError}`,
        )
      await pause(pollMs)
    }
  }
}

/** A long-running task whose progress can be polled. */
export interface ProgressWait<T> {
  readonly what: string
  /** The longest allowed time without progress. */
  readonly stallMsMax: number
  /** Returns the amount of work done, the total amount, and the result so far. */
  readonly poll: () => Promise<{ readonly done: number; readonly of: number; readonly found: T }>
}

/**
 * Waits for a task as long as it makes progress, because its total duration depends on the host. Polls only once per
 * second, since a poll may be expensive.
 */
export async function untilDone<T>(
  until: Until,
  { what, stallMsMax, poll }: ProgressWait<T>,
): Promise<T> {
  for (let before = -1; ;) {
    const seen = await until(`${what} (${before} so far)`, stallMsMax, async () => {
      await pause(progressPollMs)
      const now = await poll()
      return now.done > before || now.done >= now.of ? now : undefined
    })
    if (seen.done >= seen.of) return seen.found
    before = seen.done
  }
}
