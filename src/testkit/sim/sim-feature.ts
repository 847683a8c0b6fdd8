/** What a feature adds to a simulated cluster. `features/sim.ts` lists the features. */
import { type Ports } from '../../ports/ports.ts'
import { type SimProcess } from './runtime/sim-process.ts'
import { type Timeline } from './runtime/timeline.ts'

/** Called once for each cluster. */
export type SimFeature = (timeline: Timeline) => SimulatedPorts

/** Simulates a feature's ports, and holds what all processes of the cluster share, such as an object store. */
export interface SimulatedPorts {
  portsOf(process: SimProcess): Partial<Ports>
}
