/**
 * The cluster of the `year` scenario: three nodes with the default expiry of records, groups and producers, whose idle time is
 * skipped. It also tracks the pending timers of each process, through which the census reaches its background loops.
 */
import { present } from '../../base/assert.ts'
import { type MetadataImage } from '../../core/metadata/image/image.ts'
import { ClusterClient } from '../../engine/client/client.ts'
import { type Clock } from '../../engine/ports/clock.ts'
import { type Ports } from '../../engine/ports/ports.ts'
import { sleep } from '../../engine/runtime/sleep.ts'
import { type Violation } from '../checker/history.ts'
import { type NodesShape } from '../cluster/cluster-shape.ts'
import { partitionsOf } from '../cluster/final-state.ts'
import { type SimMachine } from '../runtime/sim-machine.ts'
import { type SimProcess, wallStartMs } from '../runtime/sim-process.ts'
import { type SimScheduler } from '../runtime/sim-scheduler.ts'
import { progressOf, TimeSkipper } from '../runtime/time-skipper.ts'
import { type ClusterNode, SimCluster } from '../sim-cluster.ts'
import { CensusRoot } from './heap-census.ts'

export const dayMs = 86_400_000
export const stopModes = ['shutdown', 'kill', 'power-loss'] as const

const waitMsMax = 60_000
const nodeCount = 3
/** More than a table may grow without counting as a leak. */
const temporaryBrokerCount = 10
const shape: NodesShape = {
  nodes: Array.from({ length: nodeCount + temporaryBrokerCount }, (_, index) => ({
    id: index + 1,
    roles: index < nodeCount ? ['broker', 'controller'] : ['broker'],
  })),
  directories: ['/data'],
  delays: { usualMs: 0.2, slowChance: 0, slowMsMax: 0 },
  settings: {
    'offsets.topic.num.partitions': '3',
    'transaction.state.log.num.partitions': '3',
    'share.coordinator.state.topic.num.partitions': '1',
    'scheduled.topic.num.partitions': '1',
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:ANONYMOUS',
    'remote.log.storage.url': 's3://bucket',
    'backup.topics': '.*',
    'backup.interval.ms': String(14 * dayMs),
    // By default, up to half of an idle log is never compacted.
    'log.cleaner.min.cleanable.ratio': '0.01',
    // Longer polls make idle time cheaper to simulate.
    'controller.quorum.fetch.max.wait.ms': '2000',
    'controller.quorum.fetch.timeout.ms': '4000',
    'controller.quorum.request.timeout.ms': '4000',
    // These run on the monotonic clock, which counts only simulated time.
    'remote.log.upload.interval.ms': '30000',
    'backup.retention.ms': '4000',
    'file.delete.delay.ms': '1000',
    'group.consumer.session.timeout.ms': '6000',
    'group.share.session.timeout.ms': '6000',
    'group.initial.rebalance.delay.ms': '0',
  },
}

export class YearCluster {
  readonly sim: SimCluster
  /** The permanent nodes. */
  readonly nodes: readonly ClusterNode[]
  readonly temporaryBrokers: readonly ClusterNode[]
  readonly #skipper: TimeSkipper
  readonly #violate: (violation: Violation) => void
  readonly #timers = new WeakMap<SimProcess, Set<() => void>>()

  constructor(scheduler: SimScheduler, violate: (violation: Violation) => void) {
    this.#skipper = new TimeSkipper(scheduler)
    this.#violate = violate
    this.sim = new SimCluster(scheduler, shape, {
      violate,
      onResponse: () => undefined,
      portsOf: (_, process, ports) => this.#withSkips(process, ports),
    })
    this.nodes = this.sim.nodes.slice(0, nodeCount)
    this.temporaryBrokers = this.sim.nodes.slice(nodeCount)
  }

  wallMs(): number {
    return Math.floor(wallStartMs + this.#skipper.nowMs())
  }

  /** Starts a client process on a new machine. */
  newClient(clientId: string): { readonly client: ClusterClient; readonly machine: SimMachine } {
    const { machine, ports } = this.sim.clientMachine()
    const bootstrap = this.sim
      .bootstrap()
      .slice(0, nodeCount)
      .map(({ host, port }) => `${host}:${port}`)
    const own = this.#withSkips(present(machine.process(), 'a client process'), ports)
    return { client: new ClusterClient(own, { bootstrap, clientId }), machine }
  }

  /** Lets `ms` pass, and simulates only the moments in which something is due. */
  async idle(ms: number): Promise<void> {
    await new Promise<void>((resolve) => {
      this.#skipper.advance(ms, () => progressOf(this.sim.nodes), resolve)
    })
  }

  /** Starts the stopped permanent nodes, and waits until all replicas are in sync. */
  async startAll(): Promise<void> {
    const { nodes } = this
    for (const node of nodes) this.sim.start(node)
    await this.until('all replicas to be in sync', () => {
      if (nodes.some(({ node }) => node?.status().broker?.state !== 'running')) return false
      return partitionsOf(this.image()).every(
        ({ registration: { isr, replicas, leader } }) =>
          isr.length === replicas.length && leader === replicas[0],
      )
    })
  }

  async stop(node: ClusterNode, mode: (typeof stopModes)[number]): Promise<void> {
    this.sim.telemetry.note(node.host, mode)
    if (mode === 'shutdown') await node.node?.shutdown()
    this.sim.stop(node, mode === 'shutdown' ? 'kill' : mode)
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
