/** The `ChaosCluster` whose nodes are containers of the `sluice` image, on a dedicated Docker network. */
import { execFile } from 'node:child_process'
import { mkdir, mkdtemp, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { GenericContainer, getContainerRuntimeClient, Wait } from 'testcontainers'
import { systemEntropy } from '../../../src/host/system/system-entropy.ts'
import { type NodePorts, planNodes } from '../../../src/app/local-cluster/plan.ts'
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
import { KernelNetwork, type Namespace } from './kernel-network.ts'
import { ClusterSecurity, needsSecurity } from './security.ts'
import { Proxies } from './proxies.ts'
import { Starvation } from './starvation.ts'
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
type Dockerode = Awaited<ReturnType<typeof getContainerRuntimeClient>>['container']['dockerode']
type Container = ReturnType<Dockerode['getContainer']>

const startMsMax = 600_000
const stopSecondsMax = 40
const pauseAttemptsMax = 5
const data = '/data'
const clockDirectory = '/clock'
const faultyDiskDirectory = '/faulty-disk'
const certificateDirectory = '/certificates'
/** Contains the container's entry script, which selects the version to run. */
const versionDirectory = '/version'
/** The last release is mounted inside the image's checkout, so that it resolves the same packages. */
const roots = { this: '/sluice', released: '/sluice/released' }

/** The faults that this host supports with containers. */
export function containerFaults(): readonly FaultKind[] {
  const needRoot: readonly FaultKind[] = [
    ...(['cut', 'cut-in', 'cut-out', 'ring', 'loss', 'reset', 'slow', 'full-disk'] as const),
  ]
  return faultKinds.filter((kind) => {
    if (degradesDisk(kind)) return canFaultDisks()
    if (kind === 'clock-jump') return clockLibrary !== undefined
    return canMount || !needRoot.includes(kind)
  })
}

interface PlannedContainer {
  readonly node: ClusterNode
  readonly name: string
  /** Free ports on the host, for clients and for proxies. */
  readonly ports: NodePorts
  readonly proxied: NodePorts
}

interface ContainerClusterOptions extends ClusterOptions {
  readonly image: string
}

/** Starts a cluster of containers. */
export async function openContainerCluster(
  options: ContainerClusterOptions,
  janitor: Janitor,
): Promise<ChaosCluster> {
  process.env['TESTCONTAINERS_RYUK_DISABLED'] = 'true' // The janitor replaces Ryuk, and needs no image.
  const { container } = await getContainerRuntimeClient()
  const docker = container.dockerode
  const label = `sluice.chaos=${options.name}`
  await janitor.watch({ type: 'label', label })
  const labels = { 'sluice.chaos': options.name }
  const network = `sluice-chaos-${options.name}`
  const created = await docker.createNetwork({
    Name: network,
    Labels: labels,
    // Publish the nodes' ports on loopback only.
    Options: { 'com.docker.network.bridge.host_binding_ipv4': '127.0.0.1' },
  })
  // Typed as `any` by dockerode.
  const { IPAM } = (await created.inspect()) as {
    readonly IPAM: { readonly Config: readonly { readonly Gateway: string }[] }
  }
  const parent = await mkdtemp(join(tmpdir(), `sluice-chaos-${options.name}-`))
  await janitor.watch({ type: 'folder', path: parent })
  const gateway = IPAM.Config[0]?.Gateway ?? ''
  const names = nodesOf(options).map(({ id }) => `${network}-${id}`)
  const cluster = new ContainerCluster(docker, {
    options,
    labels,
    network,
    parent,
    janitor,
    gateway,
    storeSettings: await options.store?.openAt(gateway),
    security: needsSecurity(options.kinds)
      ? await ClusterSecurity.open(parent, [gateway, ...names])
      : undefined,
  })
  await cluster.open()
  return cluster
}

interface ContainerClusterDeps {
  readonly options: ContainerClusterOptions
  readonly labels: Readonly<Record<string, string>>
  readonly network: string
  readonly gateway: string
  readonly parent: string
  readonly janitor: Janitor
  readonly security: ClusterSecurity | undefined
  readonly storeSettings: Readonly<Record<string, string>> | undefined
}

class ContainerCluster implements ChaosCluster {
  readonly nodes: readonly ClusterNode[]
  readonly network: Proxies | KernelNetwork
  readonly security: ClusterSecurity | undefined
  readonly #starvation = new Starvation()
  readonly #docker: Dockerode
  readonly #deps: ContainerClusterDeps
  readonly #containers = new Map<number, Container>()
  readonly #planned = new Map<number, PlannedContainer>()
  readonly #namespaces = new Map<number, Namespace>()

  constructor(docker: Dockerode, deps: ContainerClusterDeps) {
    this.#docker = docker
    this.#deps = deps
    this.security = deps.security
    this.nodes = nodesOf(deps.options)
    this.network = deps.options.hasProxies
      ? new Proxies(({ remoteAddress }) => {
          const known = [...this.#namespaces].find(([, { address }]) => address === remoteAddress)
          return known?.[0]
        })
      : new KernelNetwork((id) => this.#namespace(id))
  }

  get bootstrap(): string {
    const brokers = [...this.#planned.values()].filter(({ node }) => node.isBroker)
    return brokers.map(({ ports }) => `127.0.0.1:${ports.grpc ?? 0}`).join(',')
  }

  /** Creates and starts all containers. */
  async open(): Promise<void> {
    const { brokerCount, isSplit } = this.#deps.options
    const shape = { nodeCount: brokerCount, isSplit, ports: 'auto' } as const
    const [ports, proxied] = [await planNodes(shape), await planNodes(shape)]
    for (const [index, node] of this.nodes.entries()) {
      const [own, other] = [ports[index]?.ports, proxied[index]?.ports]
      if (own === undefined || other === undefined) throw new Error('too few ports')
      const name = `${this.#deps.network}-${node.id}`
      this.#planned.set(node.id, { node, name, ports: own, proxied: other })
    }
    const quorum = this.#quorum()
    await Promise.all([...this.#planned.values()].map(async (one) => this.#create(one, quorum)))
  }

  async status(id: number): Promise<NodeStatus> {
    const { State } = await this.#container(id).inspect()
    if (!State.Running) return { incarnation: '', state: 'gone' }
    const { stdout } = await run('ps', ['-o', 'state=', '-p', String(State.Pid)])
    const isFrozen = State.Paused || stdout.startsWith('T')
    return {
      incarnation: `${State.Pid} ${State.StartedAt}`,
      state: isFrozen ? 'frozen' : 'running',
    }
  }

  async kill(id: number): Promise<void> {
    await this.#beforeStop(id)
    await this.#container(id).kill({ signal: 'SIGKILL' })
    await this.#container(id).wait()
    await this.#afterStop(id)
  }

  async stop(id: number): Promise<void> {
    await this.#beforeStop(id)
    await this.#container(id).stop({ t: stopSecondsMax })
    await this.#afterStop(id)
  }

  async start(id: number): Promise<void> {
    await this.#container(id).start()
    await this.#afterStart(id)
  }

  async setVersion(id: number, version: 'released' | 'this'): Promise<void> {
    const text = `import '${roots[version]}/scripts/entry/sluice.js'\n`
    await writeFile(join(this.#versionOf(id), 'start.mjs'), text)
  }

  async freeze(id: number, method: 'signal' | 'freezer'): Promise<void> {
    if (method === 'signal') await this.#container(id).kill({ signal: 'SIGSTOP' })
    else await this.#pause(id, pauseAttemptsMax)
  }

  async thaw(id: number): Promise<void> {
    const { State } = await this.#container(id).inspect()
    if (State.Paused) await this.#container(id).unpause()
    else await this.#container(id).kill({ signal: 'SIGCONT' })
  }

  async wipe(id: number): Promise<void> {
    const { Config } = await this.#container(id).inspect()
    const format = 'node scripts/entry/sluice.js format --ignore-formatted'
    const remove = `node -e "fs.rmSync('${data}/records', { recursive: true })"`
    const command = `${remove} && ${format} --config cluster/container/node.properties`
    const variables = Config.Env.filter((each) => /^(SLUICE|AWS)_/.test(each))
    const name = this.#planned.get(id)?.name ?? ''
    await run('docker', [
      ...['run', '--rm', '--label', `sluice.chaos=${this.#deps.options.name}`],
      ...['--volumes-from', name, ...variables.flatMap((each) => ['--env', each])],
      ...['--entrypoint', 'sh', this.#deps.options.image, '-c', command],
    ])
  }

  async flipBit(id: number, marker: string): Promise<boolean> {
    const command = ['node', ...flipBitArguments(`${data}/records`, marker)]
    const { stdout } = await run('docker', ['exec', this.#container(id).id, ...command])
    return stdout !== '0'
  }

  async fillDisk(id: number): Promise<() => Promise<void>> {
    return fill(this.#diskOf(id))
  }

  async degradeDisk(id: number, fault: DiskFault): Promise<() => Promise<number>> {
    return injectDiskFault(this.#faultyDiskOf(id), fault)
  }

  async setClock(id: number, aheadMs: number): Promise<void> {
    await setClockFile(join(this.#clockOf(id), 'now'), aheadMs)
  }

  httpAddress(id: number): string {
    return `${this.#namespace(id).address}:7080`
  }

  async starvedMs(): Promise<number> {
    return this.#starvation.totalMs([...this.#namespaces.values()].map(({ pid }) => pid))
  }

  async saveLogs(directory: string): Promise<void> {
    for (const [id, { name }] of this.#planned) {
      const { stdout, stderr } = await run('docker', ['logs', '--tail', '20000', name], {
        maxBuffer: 1 << 28,
      })
      await writeFile(join(directory, `node-${id}.log`), stderr + stdout)
    }
  }

  /** The janitor removes the containers, volumes and network. */
  async close(): Promise<void> {
    if (this.network instanceof Proxies) await this.network.close()
  }

  /** Retries, because the kernel cannot freeze a process that is being created, and Docker times out on a busy host. */
  async #pause(id: number, attemptsMax: number): Promise<void> {
    try {
      await this.#container(id).pause()
    } catch (cause) {
      const isUnfrozen = cause instanceof Error && cause.message.includes('unable to freeze')
      if (!isUnfrozen || attemptsMax <= 1) throw cause
      await this.#pause(id, attemptsMax - 1)
    }
  }

  async #create({ node, name, ports, proxied }: PlannedContainer, quorum: Quorum): Promise<void> {
    const { options, labels, network } = this.#deps
    const advertise = (listener: string, port: number, proxy: number | undefined): string =>
      options.hasProxies
        ? `${listener}://${this.#deps.gateway}:${proxy ?? 0}`
        : `${listener}://${name}:${port}`
    const listeners = [
      ...(node.isBroker ? ['CLIENT://0.0.0.0:7092', 'HOST://0.0.0.0:17092'] : []),
      ...(node.isController ? ['CONTROLLER://0.0.0.0:7093'] : []),
    ]
    const advertised = [
      advertise('CLIENT', 7092, proxied.grpc),
      `HOST://127.0.0.1:${ports.grpc ?? 0}`,
      advertise('CONTROLLER', 7093, proxied.quorum),
    ]
    const roles = [
      ...(node.isBroker ? ['broker'] : []),
      ...(node.isController ? ['controller'] : []),
    ]
    const settings: Readonly<Record<string, string>> = {
      ...nodeSettings,
      ...settingsFor(options.kinds),
      ...this.#deps.storeSettings,
      ...this.security?.settings(certificateDirectory),
      // The harness reads the metrics through a published port.
      'security.exceptions': this.security === undefined ? 'anonymous-clients' : 'public-metrics',
      'node.id': String(node.id),
      'process.roles': roles.join(','),
      listeners: listeners.join(','),
      'advertised.listeners': advertised.slice(0, node.isController ? 3 : 2).join(','),
      'controller.quorum.bootstrap.servers': quorum.servers,
    }
    const variables: Record<string, string> = {}
    for (const [key, value] of Object.entries(settings))
      variables[`SLUICE_${key.toUpperCase().replaceAll('.', '_')}`] = value
    const mounts = await this.#mounts(node.id)
    const container = new GenericContainer(options.image)
      .withName(name)
      .withLabels(labels)
      .withNetworkMode(network)
      .withExposedPorts(...(node.isBroker ? [{ container: 17092, host: ports.grpc ?? 0 }] : []))
      .withEnvironment({ ...variables, ...mounts.variables, ...options.store?.credentials })
      .withBindMounts(mounts.binds)
      .withCommand([
        ...['start', '--config', 'cluster/container/node.properties', '--format-if-new'],
        ...['--cluster-id', quorum.clusterId, '--initial-controllers', quorum.voters],
      ])
      // Run Docker's health check rarely. Each check starts a process, which loads a small host, and the run checks the
      // cluster's health itself.
      .withHealthCheck({ test: ['CMD', 'node', '--version'], interval: 3_600_000 })
      .withStartupTimeout(startMsMax)
      .withWaitStrategy(Wait.forLogMessage('Formatted'))
    if (options.released !== undefined)
      container.withEntrypoint(['node', `${versionDirectory}/start.mjs`])
    const started = await container.start()
    this.#containers.set(node.id, this.#docker.getContainer(started.getId()))
    if (this.network instanceof Proxies) {
      const target = (port: number) => () => ({
        host: this.#namespaces.get(node.id)?.address ?? '',
        port,
      })
      const proxy = { node: node.id, host: this.#deps.gateway }
      if (node.isBroker)
        this.network.add({ ...proxy, port: proxied.grpc ?? 0, target: target(7092) })
      if (node.isController)
        this.network.add({ ...proxy, port: proxied.quorum ?? 0, target: target(7093) })
    }
    await this.#afterStart(node.id)
  }

  #quorum(): Quorum {
    const { options, gateway } = this.#deps
    const entropy = systemEntropy()
    const controllers = [...this.#planned.values()].filter(({ node }) => node.isController)
    const endpoints = controllers.map(({ node, name, proxied }) => ({
      id: node.id,
      at: options.hasProxies ? `${gateway}:${proxied.quorum ?? 0}` : `${name}:7093`,
    }))
    return {
      clusterId: entropy.uuid(),
      servers: endpoints.map(({ at }) => at).join(','),
      voters: endpoints.map(({ id, at }) => `${id}@${at}:${entropy.uuid()}`).join(','),
    }
  }

  async #mounts(id: number): Promise<Mounts> {
    const { options, janitor } = this.#deps
    const binds: { source: string; target: string; mode?: 'ro' }[] = []
    let variables: Readonly<Record<string, string>> = {}
    if (options.kinds.has('full-disk')) {
      await janitor.watch({ type: 'mount', path: this.#diskOf(id) })
      await mountDisk(this.#diskOf(id))
      binds.push({ source: this.#diskOf(id), target: data })
    }
    if (options.kinds.has('clock-jump') && clockLibrary !== undefined) {
      await mkdir(this.#clockOf(id), { mode: 0o755 })
      await setClockFile(join(this.#clockOf(id), 'now'), 0)
      binds.push({ source: clockLibrary, target: '/faketime.so', mode: 'ro' })
      binds.push({ source: this.#clockOf(id), target: clockDirectory })
      variables = clockVariables('/faketime.so', `${clockDirectory}/now`)
    }
    if ([...options.kinds].some(degradesDisk)) {
      await prepareFaultyDisk(this.#faultyDiskOf(id))
      binds.push({ source: this.#faultyDiskOf(id), target: faultyDiskDirectory })
      variables = withFaultyDisk(faultyDiskDirectory, variables)
    }
    if (this.security !== undefined)
      binds.push({ source: this.security.directory, target: certificateDirectory, mode: 'ro' })
    if (options.released !== undefined) {
      await mkdir(this.#versionOf(id), { mode: 0o755 })
      await this.setVersion(id, 'this')
      binds.push({ source: this.#versionOf(id), target: versionDirectory, mode: 'ro' })
      binds.push({ source: options.released.root, target: roots.released, mode: 'ro' })
    }
    return { binds, variables }
  }

  async #beforeStop(id: number): Promise<void> {
    if (this.network instanceof KernelNetwork) await this.network.beforeStop(id)
  }

  /** A stopped node keeps its address, because Docker assigns it again on restart. */
  async #afterStop(id: number): Promise<void> {
    this.#namespaces.set(id, { pid: 0, address: this.#namespace(id).address })
    if (this.network instanceof Proxies) await this.network.closeNode(id)
  }

  async #afterStart(id: number): Promise<void> {
    const { State, NetworkSettings } = await this.#container(id).inspect()
    const address = NetworkSettings.Networks[this.#deps.network]?.IPAddress ?? ''
    this.#namespaces.set(id, { pid: State.Pid, address })
    if (this.network instanceof Proxies) await this.network.open(id)
    else await this.network.afterStart(id)
  }

  #namespace(id: number): Namespace {
    return this.#namespaces.get(id) ?? { pid: 0, address: '' }
  }

  #container(id: number): Container {
    const container = this.#containers.get(id)
    if (container === undefined) throw new Error(`unknown node ${id}`)
    return container
  }

  #diskOf(id: number): string {
    return join(this.#deps.parent, `disk-${id}`)
  }

  #versionOf(id: number): string {
    return join(this.#deps.parent, `version-${id}`)
  }

  #faultyDiskOf(id: number): string {
    return join(this.#deps.parent, `faulty-disk-${id}`)
  }

  #clockOf(id: number): string {
    return join(this.#deps.parent, `clock-${id}`)
  }
}

interface Quorum {
  readonly clusterId: string
  readonly servers: string
  readonly voters: string
}

interface Mounts {
  readonly binds: { source: string; target: string; mode?: 'ro' }[]
  readonly variables: Readonly<Record<string, string>>
}
