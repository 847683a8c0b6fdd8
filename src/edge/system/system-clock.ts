/** Implements the `Clock` port with the host's clocks and timers. */
import { performance } from 'node:perf_hooks'
import { type Clock } from '../../engine/ports/clock.ts'

/** The longest delay that `setTimeout` supports, 24 days. Longer delays are capped to it. */
const delayMsMax = 0x7fffffff

/**
 * Monotonic time comes from `performance`, wall time from `Date`. Timers keep the process alive, except those
 * of `background`. A delay of zero uses `setImmediate`, since `setTimeout` rounds it up to a millisecond.
 */
export function systemClock(): Clock {
  return { ...clockOf({ keepsAlive: true }), background: clockOf({ keepsAlive: false }) }
}

function clockOf({ keepsAlive }: { readonly keepsAlive: boolean }): Clock {
  return {
    nowMs: () => performance.now(),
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
      const timer = setTimeout(work, Math.min(delayMs, delayMsMax))
      if (!keepsAlive) timer.unref()
      return {
        cancel: () => {
          clearTimeout(timer)
        },
      }
    },
  }
}
