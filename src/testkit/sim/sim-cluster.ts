/**
 * A simulated cluster: real nodes from `node` on simulated machines, joined by a simulated network. It starts,
 * kills and restarts nodes as a process supervisor would. The scenarios, the testkit and many unit tests build on it.
 */
import { Defect, present } from '../../base/assert.ts'
import { clusterId, directoryId, type DirectoryId, nodeId } from '../../base/id.ts'
import { type Settings } from '../../config/settings.ts'
import { parseSettings } from '../../config/parse.ts'
import { SluiceError } from '../../client/errors.ts'
import { formatNode } from '../../node/format-node.ts'
import { Node, type NodeInternals } from '../../node/node.ts'
import { StartFailure } from '../../node/start-failure.ts'
import { StorageFault, TransportFault } from '../../ports/fault.ts'
import { type Clock } from '../../ports/clock.ts'
import { type Ports } from '../../ports/ports.ts'
import { type Violation } from './history.ts'
import { type NodesShape, type PlannedNode } from './cluster-shape.ts'
import { simCompressor } from './runtime/sim-compressor.ts'
import { type ServedRequest } from './network/sim-connection.ts'
import { simEntropy } from './runtime/sim-entropy.ts'
import { SimMachine } from './runtime/sim-machine.ts'
import { SimNetwork } from './network/sim-network.ts'
import { simClock, SimProcess } from './runtime/sim-process.ts'
import { type SimScheduler } from './runtime/sim-scheduler.ts'
import { type SimLogLine, SimTelemetry } from './runtime/sim-telemetry.ts'
import { type Timeline } from './runtime/timeline.ts'
import { auditTopic } from '../../node/client/audit-topic.ts'
import { nodeFeatures } from '../../features/node.ts'
import { simFeatures } from '../../features/sim.ts'
import { type SimulatedPorts } from './sim-feature.ts'

/** One node of the cluster and the machine it runs on. */
export interface ClusterNode {
  readonly planned: PlannedNode
  readonly host: string
  readonly machine: SimMachine
  readonly settings: Settings
  readonly metadataDirectoryId: DirectoryId
  /** Number of times the node has been started. */
  incarnation: number
  /** Set from the end of startup until the process ends. */
  node: Node | undefined
  /** Whether the node is supposed to be running. If so, it is restarted when it fails. */
  shouldRun: boolean
}

/**
 * Called each time a node has started, with the ports of its process. Work that uses these ports is paused and killed
 * together with the process.
 */
export type NodeStartHook = (node: ClusterNode, deps: NodeInternals, ports: Ports) => void

/** Wraps or replaces the simulated ports of a node's new process. The ports end with the process. */
export type PortsHook = (node: ClusterNode, process: SimProcess, ports: Ports) => Ports

const clientPort = 7092
const controllerPort = 7093
const restartPauseMs = 300
export const wallSkewMsMax = 60_000

export class SimCluster<T extends Timeline = SimScheduler> {
  readonly scheduler: T
  readonly network: SimNetwork
  readonly telemetry: SimTelemetry
  readonly nodes: readonly ClusterNode[]
  /** Virtual clock for code that runs outside all machines. */
  readonly clock: Clock
  readonly clusterId: ReturnType<typeof clusterId>
  readonly #features: readonly SimulatedPorts[]
  readonly #violate: (violation: Violation) => void
  readonly #onStarted: NodeStartHook | undefined
  readonly #portsOf: PortsHook | undefined
  #clientCount = 0
  #compactionCount = 0

  /**
   * `violate` receives defects inside nodes, `onResponse` every response of a node, `onLog` every log line and
   * `onStarted` every node start. `portsOf` may replace a node's ports.
   */
  constructor(
    scheduler: T,
    shape: NodesShape,
    hooks: {
      readonly violate: (violation: Violation) => void
      readonly onResponse: (served: ServedRequest) => void
      readonly onLog?: (line: SimLogLine) => void
      readonly onStarted?: NodeStartHook
      readonly portsOf?: PortsHook
    },
  ) {
    this.scheduler = scheduler
    this.clock = simClock(
      new SimProcess({ name: 'outside', random: scheduler.random.fork('outside'), scheduler }),
    )
    this.#features = simFeatures.map((feature) => feature(scheduler))
    this.#violate = hooks.violate
    this.#onStarted = hooks.onStarted
    this.#portsOf = hooks.portsOf
    this.telemetry = new SimTelemetry(scheduler, {
      onLine: (line) => {
        hooks.onLog?.(line)
        const { cause, bytesBefore, bytesAfter } = line.fields
        if (line.event === 'log-compacted' && Number(bytesAfter) < Number(bytesBefore))
          this.#compactionCount += 1
        if (cause !== undefined && !isExpected(cause)) this.#reportDefect(line.node, cause)
      },
    })
    this.network = new SimNetwork(
      scheduler,
      (host, cause) => {
        this.#reportDefect(host, cause)
      },
      hooks.onResponse,
    )
    this.network.links.delays = shape.delays
    const ids = simEntropy(scheduler.random.fork('ids'))
    this.clusterId = clusterId(ids.uuid())
    const skews = scheduler.random.fork('wall-clocks')
    this.nodes = shape.nodes.map((planned) => ({
      planned,
      host: hostOf(planned.id),
      machine: this.#newMachine(
        hostOf(planned.id),
        (skews.next() - 0.5) * (shape.wallSkewMsMax ?? wallSkewMsMax),
      ),
      settings: settingsOf(planned, shape),
      metadataDirectoryId: directoryId(ids.uuid()),
      incarnation: 0,
      node: undefined,
      shouldRun: false,
    }))
  }

  /** Broker addresses for bootstrapping a client. */
  bootstrap(): readonly { readonly host: string; readonly port: number }[] {
    return this.nodes
      .filter(({ planned }) => planned.roles.includes('broker'))
      .map(({ host }) => ({ host, port: clientPort }))
  }

  /** Returns what a feature simulates for this cluster, by its class: `cluster.find(SimObjectStore)`. */
  find<S extends SimulatedPorts>(type: new (...args: never[]) => S): S {
    const found = this.#features.find((feature): feature is S => feature instanceof type)
    return present(found, 'the simulated ports of a feature')
  }

  /** Number of compactions that made a log smaller. */
  compactionCount(): number {
    return this.#compactionCount
  }

  /** Returns the ports of a new client machine that never fails. */
  clientPorts(): Ports {
    return this.clientMachine().ports
  }

  /**
   * Starts a client process on a new machine, and returns the machine so that the caller can inject faults into it.
   * With `existing`, the process starts on that machine and sees the disk of the previous process.
   */
  clientMachine(existing?: SimMachine): { readonly machine: SimMachine; readonly ports: Ports } {
    if (existing !== undefined) return { machine: existing, ports: this.#portsOn(existing) }
    this.#clientCount += 1
    const machine = this.#newMachine(`client-${this.#clientCount}`, 0)
    return { machine, ports: this.#portsOn(machine) }
  }

  async format(): Promise<void> {
    const initialControllers = this.nodes
      .filter(({ planned }) => planned.roles.includes('controller'))
      .map(({ planned, host, metadataDirectoryId }) => ({
        nodeId: nodeId(planned.id),
        directoryId: metadataDirectoryId,
        endpoint: { listener: 'CONTROLLER', host, port: controllerPort },
      }))
    for (const { planned, machine, settings } of this.nodes) {
      await formatNode({
        ports: machine.start().ports,
        settings,
        clusterId: this.clusterId,
        nodeId: nodeId(planned.id),
        initialControllers,
      })
      machine.kill()
    }
  }

  /** Multiplies the disk latency of all nodes. Client machines are not affected. */
  slowDisks(slowness: number): void {
    for (const { machine } of this.nodes) machine.disk.latencyFactor = slowness
  }

  /** Starts a node, and restarts it whenever it fails, until `stop` is called. */
  start(node: ClusterNode): void {
    node.shouldRun = true
    if (node.machine.process() !== undefined) return
    node.incarnation += 1
    const { incarnation } = node
    const own = this.#portsOn(node.machine)
    const auditLog = node.settings['audit.log.topic']
    const simulated = auditLog === '' ? own : { ...own, openAudit: auditTopic(auditLog, own) }
    const process = present(node.machine.process(), 'the process that was started')
    const ports = this.#portsOf?.(node, process, simulated) ?? simulated
    const failed = (cause: unknown): void => {
      if (node.incarnation === incarnation) this.#restartLater(node, cause)
    }
    Node.start({
      ports,
      features: nodeFeatures,
      settings: node.settings,
      clusterId: this.clusterId,
      nodeId: nodeId(node.planned.id),
      onFailure: failed,
    }).then((started) => {
      if (node.incarnation !== incarnation || node.machine.process() === undefined) return
      node.node = started
      this.#onStarted?.(node, started.internals(), ports)
    }, failed)
  }

  /** Ends a node's process immediately. The page cache survives `kill`, but not `power-loss`. */
  stop(node: ClusterNode, mode: 'kill' | 'power-loss'): void {
    node.shouldRun = false
    node.node = undefined
    if (mode === 'kill') node.machine.kill()
    else {
      this.network.powerOff(node.host)
      node.machine.powerOff()
    }
  }

  /** Returns a node's components, or undefined while it is not running. */
  partsOf(node: ClusterNode): NodeInternals | undefined {
    return node.node?.internals()
  }

  #newMachine(host: string, wallSkewMs: number): SimMachine {
    const machine = new SimMachine(this.scheduler, host, this.telemetry)
    machine.wallSkewMs = wallSkewMs
    return machine
  }

  #portsOn(machine: SimMachine): Ports {
    const { process, ports } = machine.start()
    return {
      ...ports,
      ...this.network.portsOf(machine.name, process),
      compressor: simCompressor(),
      ...this.#features.reduce((all, feature) => ({ ...all, ...feature.portsOf(process) }), {}),
    }
  }

  #restartLater(node: ClusterNode, cause: unknown): void {
    if (!isExpected(cause)) this.#reportDefect(node.host, cause)
    node.node = undefined
    node.machine.kill()
    this.scheduler.after(restartPauseMs, () => {
      if (node.shouldRun) this.start(node)
    })
  }

  #reportDefect(host: string, cause: unknown): void {
    const text = cause instanceof Error ? (cause.stack ?? cause.message) : String(cause)
    this.#violate({ rule: 'DEFECT', message: `${host}: ${text}` })
  }
}

/** Returns the host name of a node's machine. */
export function hostOf(nodeId: number): string {
  return `node-${nodeId}`
}

/** Whether a simulated disk or network fault can cause this error in a node or a client. */
function isExpected(cause: unknown): boolean {
  return (
    cause instanceof StorageFault ||
    cause instanceof TransportFault ||
    cause instanceof SluiceError ||
    (cause instanceof StartFailure && cause.code !== 'INVALID_CONFIG')
  )
}

function settingsOf(planned: PlannedNode, shape: NodesShape): Settings {
  const host = hostOf(planned.id)
  const { roles } = planned
  const voters = shape.nodes.filter((node) => node.roles.includes('controller'))
  const values = {
    // The check sends requests, so it would change the history of every pinned seed. The `addresses` scenario enables it.
    'broker.reachability.check.enable': 'false',
    // Likewise. The `degraded` and `demotions` scenarios enable it.
    'broker.demotion.enable': 'false',
    ...shape.settings,
    ...(planned.rack !== undefined && { 'broker.rack': planned.rack }),
    'node.id': String(planned.id),
    'process.roles': roles.join(','),
    listeners: [
      ...(roles.includes('broker') ? [`CLIENT://${host}:${clientPort}`] : []),
      ...(roles.includes('controller') ? [`CONTROLLER://${host}:${controllerPort}`] : []),
      ...(planned.listeners ?? []),
    ].join(','),
    'controller.quorum.bootstrap.servers': voters
      .map((voter) => `${hostOf(voter.id)}:${controllerPort}`)
      .join(','),
    'log.dirs': shape.directories.join(','),
    'metadata.log.dir': '/metadata',
  }
  const parsed = parseSettings([{ source: 'file', where: 'the simulation', values }])
  if (!parsed.ok) throw new Defect(parsed.message)
  return present(parsed.settings, 'settings')
}
