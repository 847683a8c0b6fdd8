/** Implements the `Clock` port with the host's clocks and timers. */
import { performance } from 'node:perf_hooks'
import { type Clock } from '../../ports/clock.ts'
import { type Histogram } from '../../runtime/metrics.ts'

/** The longest delay that `setTimeout` supports, 24 days. Longer delays are capped to it. */
const delayMsMax = 0x7fffffff

export function monotonicMs(): number {
  return performance.now()
}

/**
 * Monotonic time comes from `performance`, wall time from `Date`. Timers keep the process alive, except those
 * of `background`. A delay of zero uses `setImmediate`, since `setTimeout` rounds it up to a millisecond.
 *
 * `lateness` records how late each timer fires. That measures event-loop delay without a sampling timer, which would
 * wake an idle process.
 */
export function systemClock(lateness?: Histogram): Clock {
  return {
    ...clockOf({ keepsAlive: true }, lateness),
    background: clockOf({ keepsAlive: false }, lateness),
  }
}

function clockOf({ keepsAlive }: { readonly keepsAlive: boolean }, lateness?: Histogram): Clock {
  const fire = (work: () => void, dueAtMs: number): void => {
    lateness?.record(Math.max(0, monotonicMs() - dueAtMs))
    work()
  }
  return {
    nowMs: monotonicMs,
    wallMs: () => Date.now(),
    after: (delayMs, work) => {
      if (delayMs <= 0) {
        const immediate = setImmediate(work)
        return {
          cancel: () => {
            clearImmediate(immediate)
          },
        }
      }
      const ms = Math.min(delayMs, delayMsMax)
      const timer =
        lateness === undefined
          ? setTimeout(work, ms)
          : setTimeout(fire, ms, work, monotonicMs() + ms)
      if (!keepsAlive) timer.unref()
      return {
        cancel: () => {
          clearTimeout(timer)
        },
      }
    },
  }
}

export function threadCpuMs(): number {
  const { user, system } = process.threadCpuUsage()
  return (user + system) / 1000
}
