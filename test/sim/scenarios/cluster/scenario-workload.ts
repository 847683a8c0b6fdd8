/** The interface through which a scenario adds its own clients and checkers to the base cluster scenario. */
import { type Ports } from '../../../../src/ports/ports.ts'
import { type Violation } from '../../../../src/testkit/sim/history.ts'
import { type SimProcess } from '../../../../src/testkit/sim/runtime/sim-process.ts'
import { type WorkloadTopic } from './workload.ts'

/** The scenario-specific workload of one seed. It runs alongside the base workload's producers and consumer. */
export interface ScenarioWorkload {
  /** Topics to create before `start` is called. */
  readonly topics: readonly WorkloadTopic[]
  /** Extends the ports of a node's process, for example with connections to the scenario's own servers. */
  readonly portsOf?: (process: SimProcess, ports: Ports) => Ports
  /** Called once the topics exist, before the first fault. */
  readonly start: () => void
  /** Called when the faults have ended. From then on, the workload only completes what it has started. */
  readonly finish: () => void
  /** Describes work that is not finished yet. Returns undefined once everything has finished. */
  readonly pendingWork: () => string | undefined
  /** Stops the clients, and returns the violations. */
  readonly close: () => Promise<readonly Violation[]>
  /** Returns the workload's event counters by name. */
  readonly counts: () => Readonly<Record<string, number>>
}
