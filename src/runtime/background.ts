/**
 * Controls which timers keep the process alive. A program that forgets to close its client still exits when it runs out
 * of work: the timers of a pending call keep it alive, but sockets and background timers do not. Clocks without
 * `background` are for environments where process exit does not apply, such as the simulator.
 */
import { type Clock, type Timer } from '../ports/clock.ts'
import { longTermOf } from './skipped-time.ts'

/** The maximum delay of `setTimeout`, about 24 days. */
const delayMsMax = 0x7fffffff

/** Returns the clock whose timers do not keep the process alive. */
export function backgroundOf(clock: Clock): Clock {
  return clock.background ?? clock
}

/** Keeps the process alive for `ms` or until cancelled. Used by calls that wait without a timer. */
export function keepAlive(
  clock: Clock,
  ms = delayMsMax,
  onExpired: () => void = () => undefined,
): Timer | undefined {
  return clock.background === undefined ? undefined : longTermOf(clock).after(ms, onExpired)
}
