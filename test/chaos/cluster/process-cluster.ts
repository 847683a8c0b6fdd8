/** The `ChaosCluster` whose nodes are plain processes on this host. With `hasProxies`, they connect through the harness. */
import { execFile } from 'node:child_process'
import { cp, mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { formatCluster } from '../../../src/app/local-cluster/format-cluster.ts'
import {
  configFileOf,
  logFileOf,
  spawnNode,
  waitForExit,
} from '../../../src/app/local-cluster/node-process.ts'
import { type NodePorts, type PlannedNode, planNodes } from '../../../src/app/local-cluster/plan.ts'
import {
  type ProcessIdentity,
  signal,
  stateOf,
} from '../../../src/app/local-cluster/process-identity.ts'
import { type LocalClusterState, writeState } from '../../../src/app/local-cluster/state-file.ts'
import { present } from '../../../src/base/assert.ts'
import { readProperties, writeProperties } from '../../../src/config/properties.ts'
import { type FaultKind, faultKinds } from '../plan.ts'
import {
  canMount,
  clockLibrary,
  clockVariables,
  fill,
  flipBitArguments,
  mountDisk,
  setClockFile,
} from './disks-and-clocks.ts'
import { type Janitor } from './janitor.ts'
import { ClusterSecurity, needsSecurity } from './security.ts'
import { Starvation } from './starvation.ts'
import { Proxies } from './proxies.ts'
import {
  type NodeStatus,
  nodesOf,
  type ChaosCluster,
  type ClusterNode,
  type ClusterOptions,
  nodeSettings,
  settingsFor,
  degradesDisk,
} from './chaos-cluster.ts'
import {
  canFaultDisks,
  type DiskFault,
  injectDiskFault,
  prepareFaultyDisk,
  withFaultyDisk,
} from '../../processes/faulty-disk.ts'

const run = promisify(execFile)
const host = '127.0.0.1'
const sluice = fileURLToPath(new URL('../../../scripts/entry/sluice.js', import.meta.url))
const preload = new URL('source-address.ts', import.meta.url).href
const exitMsMax = 40_000

/** The faults that this host supports with processes. */
export function processFaults(): readonly FaultKind[] {
  return faultKinds.filter((kind) => {
    if (kind === 'full-disk') return canMount
    if (degradesDisk(kind)) return canFaultDisks()
    if (kind === 'clock-jump') return clockLibrary !== undefined
    return true
  })
}

export interface ProcessClusterOptions extends ClusterOptions {
  /** Settings of every node, which override `nodeSettings`. */
  readonly settings?: Readonly<Record<string, string>>
  /** Replaces `nodeSettings`. */
  readonly baseSettings?: Readonly<Record<string, string>>
  /** Enables TLS, SASL and ACLs although no fault needs them. */
  readonly isSecured?: boolean
  /** The entry point of the nodes. Default: the sources. */
  readonly program?: string
  /** Additional options of Node.js for every node. */
  readonly nodeOptions?: readonly string[]
}

/** Formats and starts a cluster of processes. */
export async function openProcessCluster(
  options: ProcessClusterOptions,
  janitor: Janitor,
): Promise<ProcessCluster> {
  const parent = await mkdtemp(join(tmpdir(), `sluice-chaos-${options.name}-`))
  await janitor.watch({ type: 'folder', path: parent })
  const dir = join(parent, 'cluster')
  await janitor.watch({ type: 'cluster', path: dir })
  const shape = { nodeCount: options.brokerCount, isSplit: options.isSplit, ports: 'auto' } as const
  const advertised = await planNodes(shape)
  const isSecured = options.isSecured ?? needsSecurity(options.kinds)
  const security = isSecured ? await ClusterSecurity.open(parent, []) : undefined
  const set = Object.entries({
    ...(options.baseSettings ?? nodeSettings),
    ...settingsFor(options.kinds),
    ...(await options.store?.openAt(host)),
    ...security?.settings(security.directory),
    ...options.settings,
  }).map(([key, value]) => `${key}=${value}`)
  const state = await formatCluster({ dir, nodes: advertised, set, withoutWarehouse: true })
  await writeState(dir, state)
  const cluster = new ProcessCluster(parent, dir, { state, options, lock: security })
  const listening = options.hasProxies ? await planNodes(shape) : advertised
  for (const [index, node] of advertised.entries()) {
    const listenPorts = listening[index]?.ports
    if (listenPorts !== undefined) await cluster.prepare(node, listenPorts, { options, janitor })
  }
  await Promise.all(cluster.nodes.map(async ({ id }) => cluster.start(id)))
  return cluster
}

export class ProcessCluster implements ChaosCluster {
  nodes: readonly ClusterNode[]
  readonly bootstrap: string
  readonly security: ClusterSecurity | undefined
  readonly network = new Proxies(({ remoteAddress }) => {
    const caller = this.nodes.find(({ id }) => sourceAddressOf(id) === remoteAddress)
    return caller?.id
  })
  readonly #starvation = new Starvation()
  readonly #parent: string
  readonly #dir: string
  readonly #processes = new Map<number, ProcessIdentity>()
  readonly #http = new Map<number, string>()
  readonly #disks = new Map<number, string>()
  readonly #options: ProcessClusterOptions
  /** The spawn function of each node that runs the last release instead of this checkout. */
  readonly #spawners = new Map<number, typeof spawnNode>()
  readonly #hasClocks = new Set<number>()
  #state: LocalClusterState
  #written: Promise<void> = Promise.resolve()

  constructor(
    parent: string,
    dir: string,
    options: {
      readonly state: LocalClusterState
      readonly options: ProcessClusterOptions
      readonly lock: ClusterSecurity | undefined
    },
  ) {
    this.#parent = parent
    this.#dir = dir
    this.#state = options.state
    this.nodes = nodesOf(options.options)
    this.security = options.lock
    this.#options = options.options
    this.bootstrap = options.state.nodes
      .flatMap(({ ports }) => (ports.grpc === undefined ? [] : `${host}:${ports.grpc}`))
      .join(',')
  }

  /** Puts proxies on a node's advertised ports, and configures the node to listen on other ports behind them. */
  async prepare(
    { id, ports }: PlannedNode,
    listenPorts: NodePorts,
    { options, janitor }: { readonly options: ClusterOptions; readonly janitor: Janitor },
  ): Promise<void> {
    const file = configFileOf(this.nodeDir(id))
    const config = { ...readProperties(await readFile(file, 'utf8')) }
    config['advertised.listeners'] = config['listeners'] ?? ''
    const listeners: string[] = []
    for (const [name, at, port] of [
      ['CLIENT', ports.grpc, listenPorts.grpc],
      ['CONTROLLER', ports.quorum, listenPorts.quorum],
    ] as const) {
      if (at === undefined || port === undefined) continue
      listeners.push(`${name}://${host}:${port}`)
      if (at !== port)
        this.network.add({ node: id, host, port: at, target: () => ({ host, port }) })
    }
    config['listeners'] = listeners.join(',')
    this.#http.set(id, `${host}:${ports.http}`)
    if (options.kinds.has('full-disk') && ports.grpc !== undefined) {
      const disk = join(this.#parent, `disk-${id}`)
      await janitor.watch({ type: 'mount', path: disk })
      await mountDisk(disk)
      await cp(config['log.dirs'] ?? '', join(disk, 'data'), { recursive: true })
      config['log.dirs'] = join(disk, 'data')
      this.#disks.set(id, disk)
    }
    if ([...options.kinds].some(degradesDisk)) await prepareFaultyDisk(this.#faultyDiskOf(id))
    if (options.kinds.has('clock-jump')) {
      await setClockFile(this.#clockFile(id), 0)
      this.#hasClocks.add(id)
    }
    await writeFile(file, writeProperties(config))
  }

  async status(id: number): Promise<NodeStatus> {
    const identity = this.#processes.get(id)
    const seen = identity === undefined ? 'gone' : stateOf(identity)
    if (identity === undefined || seen === 'gone')
      return Promise.resolve({ incarnation: '', state: 'gone' })
    const state = seen === 'paused' ? 'frozen' : 'running'
    return Promise.resolve({ incarnation: `${identity.pid} ${identity.birth}`, state })
  }

  async kill(id: number): Promise<void> {
    await this.#terminate(id, 'SIGKILL')
  }

  async stop(id: number): Promise<void> {
    await this.#terminate(id, 'SIGTERM')
  }

  async start(id: number): Promise<void> {
    const library = this.#hasClocks.has(id) ? clockLibrary : undefined
    const { hasProxies, nodeOptions = [], program } = this.#options
    const variables = {
      ...(library !== undefined && clockVariables(library, this.#clockFile(id))),
      NODE_OPTIONS: [...(hasProxies ? [`--import ${preload}`] : []), ...nodeOptions].join(' '),
      CHAOS_SOURCE_ADDRESS: sourceAddressOf(id),
    }
    const hasFaultyDisk = [...this.#options.kinds].some(degradesDisk)
    const all = hasFaultyDisk ? withFaultyDisk(this.#faultyDiskOf(id), variables) : variables
    const { identity } = (this.#spawners.get(id) ?? spawnNode)(this.nodeDir(id), all, program)
    this.#processes.set(id, identity)
    await this.#saveState()
    await this.network.open(id)
  }

  /** Formats and starts a broker with a new ID, to which no proxy leads. Returns the ID. */
  async addBroker(): Promise<number> {
    const id = this.#state.nodes.length + 1
    const [planned] = await planNodes({ nodeCount: 1, isSplit: false, ports: 'auto' })
    const { grpc = 0, http } = present(planned, 'a planned node').ports
    const dir = this.nodeDir(id)
    const listeners = `CLIENT://${host}:${grpc}`
    const config = {
      ...readProperties(await readFile(configFileOf(this.nodeDir(1)), 'utf8')),
      'node.id': String(id),
      'process.roles': 'broker',
      listeners,
      'advertised.listeners': listeners,
      'http.listener': `${host}:${http}`,
      'log.dirs': join(dir, 'data'),
      'metadata.log.dir': join(dir, 'metadata'),
    }
    await mkdir(dir)
    await writeFile(configFileOf(dir), writeProperties(config))
    const { clusterId, nodes } = this.#state
    const format = ['format', '--config', configFileOf(dir), `--cluster-id=${clusterId}`]
    await run(process.execPath, [sluice, ...format])
    const added = { id, roles: ['broker'], ports: { grpc, http }, dir } as const
    this.#state = { clusterId, nodes: [...nodes, added] }
    this.#http.set(id, `${host}:${http}`)
    await this.start(id)
    this.nodes = [...this.nodes, { id, isBroker: true, isController: false }]
    return id
  }

  /** Stops a broker permanently, and deletes its data. Its log stays. */
  async removeBroker(id: number): Promise<void> {
    this.nodes = this.nodes.filter((node) => node.id !== id)
    await this.stop(id)
    for (const name of ['data', 'metadata'])
      await rm(join(this.nodeDir(id), name), { recursive: true })
  }

  async setVersion(id: number, version: 'released' | 'this'): Promise<void> {
    this.#spawners.delete(id)
    if (version === 'this') return
    const file = join(this.#options.released?.root ?? '', 'src/app/local-cluster/node-process.ts')
    const old = (await import(pathToFileURL(file).href)) as { readonly spawnNode: typeof spawnNode }
    this.#spawners.set(id, old.spawnNode)
  }

  async freeze(id: number): Promise<void> {
    this.#signal(id, 'SIGSTOP')
    return Promise.resolve()
  }

  async thaw(id: number): Promise<void> {
    this.#signal(id, 'SIGCONT')
    return Promise.resolve()
  }

  async wipe(id: number): Promise<void> {
    const file = configFileOf(this.nodeDir(id))
    const { 'log.dirs': data = '' } = readProperties(await readFile(file, 'utf8'))
    await rm(data, { recursive: true })
    await run(process.execPath, [sluice, 'format', '--config', file, '--ignore-formatted'])
  }

  async flipBit(id: number, marker: string): Promise<boolean> {
    const file = configFileOf(this.nodeDir(id))
    const { 'log.dirs': data = '' } = readProperties(await readFile(file, 'utf8'))
    const { stdout } = await run(process.execPath, flipBitArguments(data, marker))
    return stdout !== '0'
  }

  async fillDisk(id: number): Promise<() => Promise<void>> {
    return fill(this.#disks.get(id) ?? '')
  }

  async degradeDisk(id: number, fault: DiskFault): Promise<() => Promise<number>> {
    return injectDiskFault(this.#faultyDiskOf(id), fault)
  }

  async setClock(id: number, aheadMs: number): Promise<void> {
    await setClockFile(this.#clockFile(id), aheadMs)
  }

  httpAddress(id: number): string {
    return this.#http.get(id) ?? ''
  }

  /** The directory with a node's configuration, log and data. */
  nodeDir(id: number): string {
    return join(this.#dir, `node-${id}`)
  }

  async starvedMs(): Promise<number> {
    return this.#starvation.totalMs([...this.#processes.values()].map(({ pid }) => pid))
  }

  async saveLogs(directory: string): Promise<void> {
    for (const { id } of this.#state.nodes)
      await cp(logFileOf(this.nodeDir(id)), join(directory, `node-${id}.log`))
  }

  /** The janitor removes the processes and files. */
  async close(): Promise<void> {
    await this.network.close()
  }

  async #terminate(id: number, name: 'SIGKILL' | 'SIGTERM'): Promise<void> {
    const identity = this.#processes.get(id)
    if (identity === undefined) return
    signal(identity, name)
    const isGone = await waitForExit(identity, exitMsMax)
    await this.network.closeNode(id)
    if (!isGone) throw new Error(`node ${id} did not exit within ${exitMsMax} ms of ${name}`)
  }

  #signal(id: number, name: NodeJS.Signals): void {
    const identity = this.#processes.get(id)
    if (identity !== undefined) signal(identity, name)
  }

  /** Saves the process identities, so that the janitor can kill the nodes after this process has died. */
  async #saveState(): Promise<void> {
    this.#state = {
      ...this.#state,
      nodes: this.#state.nodes.map((node) => {
        const identity = this.#processes.get(node.id)
        return identity === undefined ? node : { ...node, process: identity }
      }),
    }
    const state = this.#state
    this.#written = this.#written.then(async () => writeState(this.#dir, state))
    await this.#written
  }

  #faultyDiskOf(id: number): string {
    return join(this.#parent, `faulty-disk-${id}`)
  }

  #clockFile(id: number): string {
    return join(this.#parent, `clock-${id}`)
  }
}

/** The source address of a node's outgoing connections. */
function sourceAddressOf(id: number): string {
  return `127.0.1.${id}`
}
