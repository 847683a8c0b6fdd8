/** The result of one seed. Every scenario of the simulator returns this type. */
import { type Violation } from '../../../src/testkit/sim/history.ts'
import { type SimLogLine } from '../../../src/testkit/sim/runtime/sim-telemetry.ts'

export interface SeedResult {
  readonly seed: number
  readonly eventCount: number
  /** Identifies the history. A replay of the seed must produce the same hash. */
  readonly traceHash: string
  /** Empty if all invariants held. */
  readonly violations: readonly Violation[]
  /** Event counters by name, such as `acknowledged` or `crashes`. They are summed over all seeds. */
  readonly counts: Readonly<Record<string, number>>
  /** The most recent log lines of all nodes, for the violation report. */
  readonly log: readonly SimLogLine[]
}
