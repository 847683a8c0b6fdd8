/** Polls a condition until it holds or a deadline passes. Used by the tests that run real processes. */
import { setTimeout as pause } from 'node:timers/promises'
import { SluiceError } from '../../src/engine/client/errors.ts'

const pauseMs = 100
const lookPauseMs = 1000

/** Thrown when a condition is not met in time. Either the run found a bug, or its fault had no effect. */
export class LateError extends Error {
  override readonly name = 'LateError'
}

/** Polls until a value is available. `what` describes the condition in the timeout error. */
export type Until = <T>(
  what: string,
  limitMs: number,
  look: () => Promise<T | undefined>,
) => Promise<T>

/** Resolves with the first defined value of `poll`. SDK errors are expected during faults, and are retried. */
export const until: Until = async (what, limitMs, look) =>
  untilBusy(async () => Promise.resolve(0))(what, limitMs, look)

/**
 * Creates an `Until` for a busy host. `starvedMs` returns the total time that the nodes have waited for a CPU, which
 * does not count against the limit.
 */
export function untilBusy(starvedMs: () => Promise<number>): Until {
  return async (what, limitMs, look) => {
    const startMs = performance.now() - (await starvedMs())
    let last = ''
    for (;;) {
      try {
        const found = await look()
        if (found !== undefined) return found
      } catch (cause) {
        if (!(cause instanceof SluiceError)) throw cause
        last = `: ${cause.message}`
      }
      if (performance.now() - (await starvedMs()) - startMs > limitMs)
        throw new LateError(`timed out after ${limitMs / 1000} s waiting until: ${what}${last}`)
      await pause(pauseMs)
    }
  }
}

/** A long-running task whose progress can be polled. */
export interface Growing<T> {
  readonly what: string
  /** The longest allowed time without progress. */
  readonly stillMsMax: number
  /** Returns the amount of work done, the total amount, and the result so far. */
  readonly look: () => Promise<{ readonly done: number; readonly of: number; readonly found: T }>
}

/**
 * Waits for a task as long as it makes progress, because its total duration depends on the host. Polls only once per
 * second, since a poll may be expensive.
 */
export async function untilDone<T>(
  until: Until,
  { what, stillMsMax, look }: Growing<T>,
): Promise<T> {
  for (let before = -1; ;) {
    const seen = await until(`${what} (${before} so far)`, stillMsMax, async () => {
      await pause(lookPauseMs)
      const now = await look()
      return now.done > before || now.done >= now.of ? now : undefined
    })
    if (seen.done >= seen.of) return seen.found
    before = seen.done
  }
}
