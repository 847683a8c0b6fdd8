/**
 * Time and randomness for the machines, disks and links of a simulation. `SimScheduler` implements it with seeded
 * virtual time. The testkit also has an implementation on real time.
 */
import { type Random } from '../../../base/random.ts'
import { type Timer } from '../../../ports/clock.ts'

export interface Timeline {
  /** The root of all randomness. Each user forks a named stream from it. */
  readonly random: Random
  /** Milliseconds since the start. */
  readonly nowMs: () => number
  /** Runs `work` after `delayMs`, never synchronously. */
  readonly after: (delayMs: number, work: () => void) => Timer
  /** Folds a value into the trace hash, if the implementation keeps one. */
  readonly trace: (value: string | number) => void
}
