/**
 * Manages a cluster of real node processes in one directory on this host. `sluice cluster`, the quickstart, the
 * end-to-end tests and the benchmarks use it. Every method works from the state file and keeps it up to date. Signals
 * go only to processes that the cluster started, never to a later process that reuses a PID.
 */
import { resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { commandLine } from '../../base/command-line.ts'
import { removeCluster, requireClusterOrEmpty } from './cluster-dir.ts'
import { LocalClusterError } from './local-cluster-error.ts'
import {
  isElectionDelayed,
  type StartedNode,
  spawnNode,
  waitForExit,
  waitForReady,
} from './node-process.ts'
import { type ClusterShape, firstUsedPort, planNodes } from './plan.ts'
import {
  type ProcessIdentity,
  type ProcessState,
  signal,
  stateOf,
  waitForState,
} from './process-identity.ts'
import { directoriesOutside, openState } from './relocate.ts'
import {
  type LocalClusterState,
  type LocalNode,
  withStateLocked,
  writeState,
} from './state-file.ts'

/** A node in the output of `sluice cluster status`. */
export interface LocalNodeStatus {
  readonly id: number
  readonly roles: readonly string[]
  readonly pid: number | null
  readonly state: 'running' | 'paused' | 'stopped'
  readonly grpc: string | null
  readonly quorum: string | null
  /** The same address as `grpc`, because that port also serves the Kafka protocol. Null without the broker role. */
  readonly kafka: string | null
  readonly http: string
  readonly dir: string
}

/** The output of `sluice cluster status`. */
export interface LocalClusterStatus {
  readonly bootstrap: string
  readonly clusterId: string
  readonly nodes: readonly LocalNodeStatus[]
}

/** The options of `up`. */
interface UpOptions extends Omit<ClusterShape, 'nodeCount'> {
  /** Default: the size of the existing cluster, or `defaultNodeCount` for a new one. */
  readonly nodeCount?: number | undefined
  /** Settings for every node of a new cluster, each as `key=value`. */
  readonly set: readonly string[]
}

const defaultNodeCount = 3

/** A start normally takes seconds, but with 30 processes on two cores, loading the code alone took 52 s. */
const readyTimeoutMs = 180_000
const stopTimeoutMs = 20_000
/** The kernel may release the ports of a process shortly after it exits. */
const portReleaseTimeoutMs = 2000
const releasePollMs = 50
/** Another program can take a port after it was found free and before the node binds it. */
const portAttemptCountMax = 5
/** Matches the port errors of this file and the error that a node prints when it cannot bind. */
const portTaken = /(?:Port \d+|:\d+) (?:of node \d+ )?is in use/
const host = '127.0.0.1'

export class LocalCluster {
  readonly #dir: string
  readonly #program: string | undefined

  /** `dir` need not exist yet. `program` is the entry point of the nodes, by default the one of this build. */
  constructor(dir: string, program?: string) {
    this.#dir = resolve(dir)
    this.#program = program
  }

  /** Formats the directory if it is new, starts all stopped nodes, and waits until they are ready. */
  async up(shape: UpOptions): Promise<LocalClusterStatus> {
    await requireClusterOrEmpty(this.#dir)
    const known = await openState(this.#dir)
    if (known !== undefined) this.#checkShape(known, shape)
    const choosesPorts = known === undefined && shape.ports === 'auto'
    for (let attempt = 1; ; attempt++) {
      try {
        const state = known ?? (await this.#create(shape))
        await this.#startAll(state.nodes.map(({ id }) => id))
        return await this.status()
      } catch (cause) {
        const isPortTaken = cause instanceof LocalClusterError && portTaken.test(cause.message)
        if (!choosesPorts || !isPortTaken || attempt === portAttemptCountMax) throw cause
        const created = await openState(this.#dir)
        if (created === undefined) continue
        // Log directories outside the cluster directory would keep the old cluster ID.
        if ((await directoriesOutside(this.#dir, created)).length > 0) throw cause
        // The voters' ports are stored in the metadata, so new ports require a new format.
        await this.wipe()
      }
    }
  }

  /** Starts one node. Returns true once it is ready, or false if it is waiting because too few voters are running. */
  async start(id: number): Promise<boolean> {
    await this.#find(id)
    return this.#startAll([id])
  }

  /** Stops one node with a controlled shutdown, and kills it if that takes too long. */
  async stop(id: number): Promise<void> {
    const node = await this.#find(id)
    await stopNode(node)
    await this.#forget([node.process])
  }

  /** Kills one node with SIGKILL, to simulate a crash. */
  async kill(id: number): Promise<void> {
    const node = await this.#find(id)
    if (node.process === undefined || !signal(node.process, 'SIGKILL'))
      throw new LocalClusterError('FAILED', `Node ${id} is not running, so it cannot be killed.`)
    await waitForExit(node.process, stopTimeoutMs)
    await this.#forget([node.process])
  }

  /** Suspends a node with SIGSTOP, and resolves once it is suspended. Its connections stay open. */
  async pause(id: number): Promise<void> {
    await waitForState(await this.#signal(id, 'SIGSTOP'), 'paused', stopTimeoutMs)
  }

  /** Resumes a paused node with SIGCONT, and resolves once it is running. */
  async resume(id: number): Promise<void> {
    await waitForState(await this.#signal(id, 'SIGCONT'), 'running', stopTimeoutMs)
  }

  /** Stops all nodes concurrently. */
  async down(): Promise<void> {
    const { nodes } = await this.#state()
    await Promise.all(nodes.map(stopNode))
    await this.#forget(nodes.map(({ process: identity }) => identity))
  }

  /**
   * Kills all nodes and removes only the files that the cluster created. Returns the log directories outside the
   * cluster directory, which are kept.
   */
  async wipe(): Promise<readonly string[]> {
    const state = await this.#state()
    const { nodes } = state
    const outside = await directoriesOutside(this.#dir, state)
    await Promise.all(
      nodes.map(async ({ process: identity }) => {
        if (identity === undefined || !signal(identity, 'SIGKILL')) return
        await waitForExit(identity, stopTimeoutMs)
      }),
    )
    await removeCluster(this.#dir)
    return outside
  }

  async status(): Promise<LocalClusterStatus> {
    const { clusterId, nodes } = await this.#state()
    const print = (port: number | undefined): string | null =>
      port === undefined ? null : `${host}:${port}`
    const described = nodes.map((node): LocalNodeStatus => {
      const state = processStateOf(node)
      return {
        id: node.id,
        roles: node.roles,
        pid: state === 'gone' ? null : (node.process?.pid ?? null),
        state: state === 'gone' ? 'stopped' : state,
        grpc: print(node.ports.grpc),
        quorum: print(node.ports.quorum),
        kafka: print(node.ports.grpc),
        http: `${host}:${node.ports.http}`,
        dir: node.dir,
      }
    })
    const bootstrap = described.flatMap(({ grpc }) => grpc ?? []).join(',')
    return { bootstrap, clusterId, nodes: described }
  }

  #checkShape(known: LocalClusterState, { nodeCount, isSplit }: UpOptions): void {
    const count = known.nodes.filter(({ roles }) => roles.includes('broker')).length
    const change =
      'the layout of an existing cluster cannot be changed: use another --dir, or wipe it first'
    if (nodeCount !== undefined && nodeCount !== count)
      throw new LocalClusterError(
        'USAGE',
        `The cluster in ${this.#dir} has ${count} brokers, not ${nodeCount}: ${change}.`,
      )
    if (isSplit && known.nodes.length === count)
      throw new LocalClusterError(
        'USAGE',
        `The cluster in ${this.#dir} has no dedicated controllers: ${change}.`,
      )
  }

  async #create(shape: UpOptions): Promise<LocalClusterState> {
    const nodes = await planNodes({ ...shape, nodeCount: shape.nodeCount ?? defaultNodeCount })
    const used = await firstUsedPort(nodes)
    if (used !== undefined)
      throw new LocalClusterError(
        'FAILED',
        `Port ${used} is in use: stop the process that uses it, or choose free ports with --ports auto.`,
      )
    // Imported lazily, because starting an existing cluster needs none of the storage code.
    const { formatCluster } = await import('./format-cluster.ts')
    const state = await formatCluster({ dir: this.#dir, nodes, set: shape.set })
    await writeState(this.#dir, state)
    return state
  }

  /** Starts those of the nodes that are stopped. Returns false if one is waiting for other voters. */
  async #startAll(ids: readonly number[]): Promise<boolean> {
    const started = await withStateLocked(this.#dir, async () => this.#spawnStopped(ids))
    try {
      const hasQuorum = async (): Promise<boolean> => hasEnoughVoters((await this.#state()).nodes)
      const wait = { limitMs: readyTimeoutMs, hasQuorum }
      const areReady = await Promise.all(
        Array.from(started, async ([id, one]) => waitForReady(one, wait).catch(startFailureOf(id))),
      )
      return areReady.every(Boolean)
    } catch (cause) {
      for (const { identity } of started.values()) signal(identity, 'SIGKILL')
      await Promise.all(
        Array.from(started.values(), async ({ identity }) => waitForExit(identity, stopTimeoutMs)),
      )
      await this.#forget(Array.from(started.values(), ({ identity }) => identity))
      throw cause
    }
  }

  /** Requires the state lock, so that a concurrent command neither starts a node twice nor drops it from the state. */
  async #spawnStopped(ids: readonly number[]): Promise<ReadonlyMap<number, StartedNode>> {
    const state = await this.#state()
    await this.#requireFreePorts(state)
    const stopped = state.nodes.filter(
      (node) => ids.includes(node.id) && processStateOf(node) === 'gone',
    )
    const started = new Map(
      stopped.map((node) => [node.id, spawnNode(node.dir, {}, this.#program)]),
    )
    const nodes = state.nodes.map((node) => {
      const identity = started.get(node.id)?.identity
      return identity === undefined ? node : { ...node, process: identity }
    })
    if (started.size > 0) await writeState(this.#dir, { ...state, nodes })
    return started
  }

  /**
   * Throws if a port of a stopped node is in use. The port may belong to a copy of this cluster, which a starting node
   * would join although it has different records.
   */
  async #requireFreePorts({ nodes }: LocalClusterState): Promise<void> {
    const stopped = nodes.filter((node) => processStateOf(node) === 'gone')
    const deadlineMs = performance.now() + portReleaseTimeoutMs
    let used = await firstUsedPort(stopped)
    while (used !== undefined && performance.now() < deadlineMs) {
      await sleep(releasePollMs)
      used = await firstUsedPort(stopped)
    }
    if (used === undefined) return
    const owner = stopped.find(({ ports }) => Object.values(ports).includes(used))
    throw new LocalClusterError(
      'FAILED',
      `Port ${used} of node ${owner?.id} is in use by a process that the cluster in ${this.#dir} did not start: stop that process first. It may be a copy of this cluster, which has the same ports.`,
    )
  }

  async #signal(id: number, name: NodeJS.Signals): Promise<ProcessIdentity> {
    const node = await this.#find(id)
    if (node.process === undefined || !signal(node.process, name))
      throw new LocalClusterError('FAILED', `Node ${id} is not running: start it first.`)
    return node.process
  }

  /** Removes these processes from the state file. A process that another command has started since then is kept. */
  async #forget(gone: readonly (ProcessIdentity | undefined)[]): Promise<void> {
    await withStateLocked(this.#dir, async () => {
      const state = await this.#state()
      const nodes = state.nodes.map((node) => {
        const { process: known, ...others } = node
        const isGone = gone.some((one) => one?.pid === known?.pid && one?.birth === known?.birth)
        return isGone ? others : node
      })
      await writeState(this.#dir, { ...state, nodes })
    })
  }

  async #find(id: number): Promise<LocalNode> {
    const state = await this.#state()
    const node = state.nodes.find((one) => one.id === id)
    if (node === undefined) {
      const known = state.nodes.map((one) => one.id).join(', ')
      throw new LocalClusterError(
        'FAILED',
        `There is no node ${id} in ${this.#dir}: it has nodes ${known}.`,
      )
    }
    return node
  }

  async #state(): Promise<LocalClusterState> {
    const state = await openState(this.#dir)
    if (state !== undefined) return state
    throw new LocalClusterError(
      'FAILED',
      `There is no cluster in ${this.#dir}. Create one with: ${commandLine('cluster up', [], { dir: this.#dir })}`,
    )
  }
}

function processStateOf(node: LocalNode): ProcessState {
  return node.process === undefined ? 'gone' : stateOf(node.process)
}

/** Whether a majority of the voters is running. */
function hasEnoughVoters(nodes: readonly LocalNode[]): boolean {
  const voters = nodes.filter(({ roles }) => roles.includes('controller'))
  const running = voters.filter((node) => processStateOf(node) !== 'gone')
  if (running.length === voters.length) return true
  return running.length * 2 > voters.length && !isElectionDelayed(running.map(({ dir }) => dir))
}

async function stopNode({ process: identity }: LocalNode): Promise<void> {
  if (identity === undefined || !signal(identity, 'SIGTERM')) return
  signal(identity, 'SIGCONT') // a paused process handles SIGTERM only after it resumes
  if (await waitForExit(identity, stopTimeoutMs)) return
  signal(identity, 'SIGKILL')
  await waitForExit(identity, stopTimeoutMs)
}

function startFailureOf(id: number): (cause: unknown) => never {
  return (cause) => {
    const message = cause instanceof Error ? cause.message : String(cause)
    throw new LocalClusterError('FAILED', `Node ${id} did not start: ${message}`, { cause })
  }
}
