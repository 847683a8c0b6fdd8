/** Time for the calls of `TopologyTestDriver`: retries do not wait, and time limits follow the driver's wall clock. */
import { OperatorError } from '../../core/topology/topology-error.ts'
import { type Clock } from '../../../../ports/clock.ts'
import { type CallHost } from './run-call.ts'

/** An application repeats a call indefinitely after a transient error. Without delays, that would hang the test. */
const repeatCountMax = 100

export function driverHost(nowMs: () => number): CallHost & { readonly fireTimers: () => void } {
  const timers = new Set<{ readonly atMs: number; readonly work: () => void }>()
  let isFiring = false
  const after: Clock['after'] = (delayMs, work) => {
    // A function that has timed out gets no further time to clean up.
    const timer = { atMs: nowMs() + (isFiring ? 0 : delayMs), work }
    timers.add(timer)
    return {
      cancel: () => {
        timers.delete(timer)
      },
    }
  }
  return {
    cluster: {
      ports: { clock: { nowMs, wallMs: nowMs, after } },
      waits: { clusterReason: () => undefined },
    },
    backOff: async ({ operator, error, step, earlierCount }) => {
      if (step.type === 'repeat' && earlierCount >= repeatCountMax)
        throw new OperatorError(operator, 'process', error)
      return Promise.resolve()
    },
    onAbandoned: () => undefined,
    fireTimers: () => {
      isFiring = true
      for (const timer of timers) if (timer.atMs <= nowMs() && timers.delete(timer)) timer.work()
      isFiring = false
    },
  }
}
