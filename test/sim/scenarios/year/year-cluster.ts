/**
 * The cluster of the `year` and `ordinary-year` scenarios, whose idle time is skipped. Its controllers are the permanent
 * nodes. It also tracks the pending timers of each process, through which the census reaches its background loops.
 */
import { present } from '../../../../src/base/assert.ts'
import { type MetadataImage } from '../../../../src/cluster/metadata/core/image/image.ts'
import { PortableClient } from '../../../portable-client.ts'
import { type Clock } from '../../../../src/ports/clock.ts'
import { type Ports } from '../../../../src/ports/ports.ts'
import { sleep } from '../../../../src/runtime/sleep.ts'
import { type Violation } from '../../../../src/testkit/sim/history.ts'
import { type NodesShape } from '../../../../src/testkit/sim/cluster-shape.ts'
import { partitionsOf } from '../cluster/final-state.ts'
import { type SimMachine } from '../../../../src/testkit/sim/runtime/sim-machine.ts'
import { type SimProcess, wallStartMs } from '../../../../src/testkit/sim/runtime/sim-process.ts'
import { type SimScheduler } from '../../../../src/testkit/sim/runtime/sim-scheduler.ts'
import {
  progressOf,
  type SkipPace,
  TimeSkipper,
} from '../../../../src/testkit/sim/runtime/time-skipper.ts'
import { type ClusterNode, SimCluster } from '../../../../src/testkit/sim/sim-cluster.ts'
import { CensusRoot } from './heap-census.ts'

export const dayMs = 86_400_000
export const stopModes = ['shutdown', 'kill', 'power-loss'] as const

const waitMsMax = 60_000
/** Longer than a producer's delivery timeout. */
const simulatedStopMs = 130_000

interface YearPlan {
  readonly shape: NodesShape
  readonly pace?: SkipPace
  /** Gives clients the background timers that they have on a real host, such as the renewal of a transactional ID. */
  readonly hasBackgroundTimers?: boolean
}

export class YearCluster {
  readonly sim: SimCluster
  /** The permanent nodes. */
  readonly nodes: readonly ClusterNode[]
  readonly temporaryBrokers: readonly ClusterNode[]
  readonly #plan: YearPlan
  readonly #skipper: TimeSkipper
  readonly #violate: (violation: Violation) => void
  readonly #timers = new WeakMap<SimProcess, Set<() => void>>()
  #stoppedAtMs = 0

  constructor(scheduler: SimScheduler, plan: YearPlan, violate: (violation: Violation) => void) {
    this.#skipper = new TimeSkipper(scheduler, plan.pace)
    this.#plan = plan
    this.#violate = violate
    this.sim = new SimCluster(scheduler, plan.shape, {
      violate,
      onResponse: () => undefined,
      portsOf: (_, process, ports) => this.#withSkips(process, ports),
    })
    this.nodes = this.sim.nodes.filter(({ planned }) => planned.roles.includes('controller'))
    this.temporaryBrokers = this.sim.nodes.slice(this.nodes.length)
  }

  wallMs(): number {
    return Math.floor(wallStartMs + this.#skipper.nowMs())
  }

  /** Starts a client process on a new machine. */
  newClient(clientId: string): { readonly client: PortableClient; readonly machine: SimMachine } {
    const { machine, ports } = this.sim.clientMachine()
    const bootstrap = this.sim
      .bootstrap()
      .slice(0, this.nodes.length)
      .map(({ host, port }) => `${host}:${port}`)
    const own = this.#withSkips(present(machine.process(), 'a client process'), ports)
    const { skips: strict } = own.clock
    const skips: Clock['skips'] = strict && {
      ...strict,
      limit: (msMax) => strict.limit(() => (this.#isLongStop() ? Infinity : msMax())),
    }
    const background = this.#plan.hasBackgroundTimers === true && { background: own.clock }
    const clock = { ...own.clock, ...background, ...(skips && { skips }) }
    return { client: new PortableClient({ ...own, clock }, { bootstrap, clientId }), machine }
  }

  /** Lets `ms` pass, and simulates only the moments in which something is due. */
  async idle(ms: number): Promise<void> {
    await new Promise<void>((resolve) => {
      this.#skipper.advance(ms, () => progressOf(this.sim.nodes), resolve)
    })
  }

  /** Skips nothing during the next `ms`. */
  simulate(ms: number): void {
    this.#skipper.simulate(ms)
  }

  /** Starts the stopped permanent nodes, and waits until all replicas are in sync. */
  async startAll(): Promise<void> {
    for (const node of this.nodes) this.sim.start(node)
    await this.until(
      'all replicas to be in sync',
      () =>
        this.isInSync() &&
        partitionsOf(this.image()).every(
          ({ registration: { replicas, leader } }) => leader === replicas[0],
        ),
    )
  }

  /** Whether all permanent nodes are running, and all replicas are in sync. */
  isInSync(): boolean {
    if (this.nodes.some(({ node }) => node?.status().broker?.state !== 'running')) return false
    return partitionsOf(this.image()).every(
      ({ registration: { isr, replicas } }) => isr.length === replicas.length,
    )
  }

  async stop(node: ClusterNode, mode: (typeof stopModes)[number]): Promise<void> {
    this.sim.telemetry.note(node.host, mode)
    if (mode === 'shutdown') await node.node?.shutdown()
    this.sim.stop(node, mode === 'shutdown' ? 'kill' : mode)
    this.#stoppedAtMs = this.sim.clock.nowMs()
  }

  /** The newest image of any running node. */
  image(): MetadataImage {
    const images = this.sim.nodes.flatMap(({ node }) => node?.internals().metadata.current() ?? [])
    return present(images.toSorted((one, other) => other.offset - one.offset)[0], 'a running node')
  }

  async until(what: string, condition: () => boolean): Promise<void> {
    const { clock } = this.sim
    const endAtMs = clock.nowMs() + waitMsMax
    while (!condition()) {
      if (clock.nowMs() > endAtMs)
        this.#violate({ rule: 'liveness', message: `waited ${waitMsMax} ms for ${what}` })
      await sleep(clock, 100)
    }
  }

  /** Returns the root of a process whose main object is `owner`. */
  censusRoot(name: string, machine: SimMachine, owner: unknown): CensusRoot {
    const timers = this.#timers.get(present(machine.process(), `the process of ${name}`))
    return new CensusRoot(name, [owner, timers])
  }

  /** A handler that waits for a stopped cluster prevents skips only until its writes have timed out. */
  #isLongStop(): boolean {
    const isStopped = this.nodes.every(({ shouldRun }) => !shouldRun)
    return isStopped && this.sim.clock.nowMs() > this.#stoppedAtMs + simulatedStopMs
  }

  #withSkips(process: SimProcess, ports: Ports): Ports {
    const timers = new Set<() => void>()
    this.#timers.set(process, timers)
    const after: Clock['after'] = (delayMs, work) => {
      const fire = (): void => {
        timers.delete(fire)
        work()
      }
      const timer = ports.clock.after(delayMs, fire)
      timers.add(fire)
      const cancel = (): void => {
        timers.delete(fire)
        timer.cancel()
      }
      return { cancel }
    }
    const clock = { nowMs: ports.clock.nowMs, wallMs: () => this.wallMs(), after }
    return { ...ports, clock: this.#skipper.withSkips(clock, process) }
  }
}
