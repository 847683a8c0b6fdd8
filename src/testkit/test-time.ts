/** The clock of a test cluster. `HostTime` implements it with real time, and `VirtualTime` with simulated time. */
import { type Clock } from '../ports/clock.ts'
import { type Timeline } from './sim/runtime/timeline.ts'
import { type WithSkips } from './sim/runtime/time-skipper.ts'

export interface TestTime {
  /** Schedules all events inside the cluster. */
  readonly timeline: Timeline
  /** The wall clock of all nodes and clients. */
  readonly wallMs: () => number
  /** Adds `skips` to the clock of a node or client, if this time can be skipped. */
  readonly withSkips: WithSkips
  /** What clients get as `Clock.virtual`. Absent on the real clock. */
  readonly virtual?: Clock['virtual']
  /** The default timeout of the wait methods, in cluster time. */
  readonly timeoutMs: number
  /** Runs a callback that leaves the simulator and enters test code. */
  readonly cross: (work: () => void) => void
  /**
   * Marks that the test is waiting, until the returned function is called. Virtual time advances only while it is held,
   * and real time keeps the process alive only while it is held.
   */
  readonly hold: () => () => void
  /** Stops the timeline. No further events run. */
  readonly end: () => void
}
