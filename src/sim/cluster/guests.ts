/** Clients of another kind, which work on the cluster of a seed beside its producers and readers. */
import { type Ports } from '../../engine/ports/ports.ts'
import { type Violation } from '../checker/history.ts'
import { type SimProcess } from '../sim-process.ts'
import { type WorkTopic } from './workload.ts'

/** All guests of one seed. */
export interface Guests {
  /** Created for them before they start. */
  readonly topics: readonly WorkTopic[]
  /** The ports of a node's process, with those to the guests' own servers. */
  readonly portsOf?: (process: SimProcess, ports: Ports) => Ports
  /** Called when the topics are there, before the first fault. */
  readonly start: () => void
  /** The faults are over: from now on they only bring to an end what they have begun. */
  readonly finish: () => void
  /** A sentence that says which of them has not finished; undefined when all have. */
  readonly missing: () => string | undefined
  /** Ends them; gives the rules that were broken. */
  readonly close: () => Promise<readonly Violation[]>
  /** Counts of their work, by name. */
  readonly counts: () => Readonly<Record<string, number>>
}
