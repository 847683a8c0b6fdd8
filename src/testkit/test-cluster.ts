/**
 * `TestCluster` runs real node code inside the test process, on in-memory disks and an in-memory network. Its clients
 * are ordinary SDK clients that run outside the simulator; only their requests and responses cross into it.
 */
import { nativeCompressor } from '../host/compression/codecs.ts'
import { type ClientPorts } from '../client/cluster/cluster-view.ts'
import { SluiceError, sluiceErrorOf } from '../client/errors.ts'
import { type Compressor } from '../ports/compressor.ts'
import { sleep } from '../runtime/sleep.ts'
import { type ClusterNode, SimCluster } from './sim/sim-cluster.ts'
import { simCompressor } from './sim/runtime/sim-compressor.ts'
import { type SimProcess } from './sim/runtime/sim-process.ts'
import { type Timeline } from './sim/runtime/timeline.ts'
import { Client, type SdkClientOptions } from '../app/sdk/client.ts'
import {
  type ClusterPlan,
  planCluster,
  invalidArgument,
  type TestClusterOptions,
} from './cluster-plan.ts'
import { HostTime } from './host-time.ts'
import { progressOf } from './sim/runtime/time-skipper.ts'
import { testClientPorts } from './client-ports.ts'
import { type RealPorts } from './real-ports.ts'
import { type TestTime } from './test-time.ts'
import { VirtualTime } from './virtual-time.ts'
import { type ClusterInternals, type OpenFeature } from './testkit-feature.ts'
import { testkitFeatures } from '../features/testkit.ts'
import { type Settings } from '../config/settings.ts'
import { readJaasCredentials } from '../protocol/core/security/jaas-config.ts'
import { type Transport } from '../ports/transport.ts'
import { nodeId } from '../base/id.ts'
import {
  type MetadataImage,
  type PartitionRegistration,
} from '../cluster/metadata/core/image/image.ts'

/** The poll interval of the wait methods, in cluster time. */
const pollIntervalMs = 5
/** A start is normally quick, but can be slow on an overloaded host. */
const startTimeoutMs = 60_000
/** How long clients may take to flush their records when the cluster closes. */
const closeTimeoutMs = 1000
const failureTimeouts = [
  'broker.session.timeout.ms',
  'controller.quorum.fetch.timeout.ms',
  'group.consumer.session.timeout.ms',
  'replica.lag.time.max.ms',
] as const

/**
 * An in-process cluster for a test or a test file. It starts in about 200 ms. `close` also closes
 * its clients.
 *
 * @example
 * await using cluster = await TestCluster.start({ brokers: 3 })
 * const client = cluster.client()
 * await client.admin.createTopic('orders')
 * await cluster.kill(2)
 * await client.producer().send('orders', { value: 'still there' })
 */
export class TestCluster {
  readonly #time: TestTime
  readonly #cluster: SimCluster<Timeline>
  readonly #defects: string[] = []
  readonly #clients = new Set<Client>()
  readonly #clock: ClientPorts['clock']
  readonly #realPorts: RealPorts | undefined
  readonly #compressor: Compressor
  readonly #features: readonly OpenFeature[]
  #hostCount = 0
  #closing: Promise<void> | undefined

  private constructor(
    plan: ClusterPlan,
    { logger }: TestClusterOptions,
    realPorts: RealPorts | undefined,
    features: readonly OpenFeature[],
  ) {
    const { clock, shape } = plan
    this.#realPorts = realPorts
    this.#features = features
    // Native codecs run on the thread pool, which virtual time cannot wait for.
    this.#compressor = clock === 'real' ? nativeCompressor() : simCompressor()
    const time = clock === 'real' ? new HostTime() : new VirtualTime(plan)
    this.#time = time
    this.#cluster = new SimCluster<Timeline>(time.timeline, shape, {
      violate: ({ message }) => this.#defects.push(message),
      onResponse: () => undefined,
      portsOf: (node, process, simulated) => {
        const clock = time.withSkips({ ...simulated.clock, wallMs: () => time.wallMs() }, process)
        const transport = asNodeUser(simulated.transport, node.settings)
        let ports = { ...simulated, clock, transport, compressor: this.#compressor }
        for (const { portsOf } of features) ports = { ...ports, ...portsOf?.(node, process, ports) }
        return realPorts?.portsFor(node, process, ports) ?? ports
      },
      onLog: ({ node, level, event, fields }) => {
        if (logger === undefined) return
        time.cross(() => {
          logger[level]({ node, ...fields }, event)
        })
      },
    })
    if (clock === 'real') this.#cluster.slowDisks(0)
    this.#clock = this.#newHost().clock
    const internals: ClusterInternals = {
      simulated: this.#cluster,
      clock: this.#clock,
      nowMs: () => this.nowMs(),
      client: () => this.client(),
      until: async (missing, timeoutMs) => this.#until(missing, timeoutMs ?? time.timeoutMs),
    }
    for (const { methodsOf } of features) Object.assign(this, methodsOf?.(internals))
  }

  /**
   * Starts a cluster and resolves when all brokers are ready. Throws `INVALID_ARGUMENT` for invalid
   * options.
   */
  static async start(options: TestClusterOptions = {}): Promise<TestCluster> {
    const plan = planCluster(
      options,
      testkitFeatures.flatMap(({ settings }) => settings ?? []),
    )
    const realPorts = plan.hasRealPorts
      ? new (await import('./real-ports.ts')).RealPorts()
      : undefined
    const features: OpenFeature[] = []
    for (const { open } of testkitFeatures) if (open !== undefined) features.push(await open(plan))
    const cluster = new TestCluster(plan, options, realPorts, features)
    try {
      await cluster.#runInSimulator(async () => cluster.#cluster.format())
      await cluster.#startNodes(cluster.#cluster.nodes)
      return cluster
    } catch (cause) {
      await cluster.close()
      throw cause
    }
  }

  /** The bootstrap addresses, for any client in this or another process. Requires `ports: 'auto'`. */
  get bootstrap(): string {
    this.#checkOpen()
    if (this.#realPorts !== undefined) return this.#realPorts.bootstrap()
    throw invalidArgument(
      "this cluster has no port: start it with { ports: 'auto' }, or use cluster.client(), which needs none",
    )
  }

  /** Creates a client of this cluster. No `bootstrap` is needed. */
  client(options: Omit<SdkClientOptions, 'bootstrap'> = {}): Client {
    this.#checkOpen()
    const bootstrap = this.#cluster.bootstrap().map(({ host, port }) => `${host}:${port}`)
    const client = new Client({ ...options, bootstrap }, this.#newHost())
    this.#clients.add(client)
    return client
  }

  /** Kills a broker immediately, like `kill -9`. The records that it wrote survive a restart. */
  async kill(id: number): Promise<void> {
    const node = this.#node(id)
    if (!node.shouldRun)
      throw invalidArgument(`broker ${id} is not running: call start(${id}) first`)
    this.#cluster.stop(node, 'kill')
    this.#simulateFailover()
    return Promise.resolve()
  }

  /** Freezes a broker until `resume`, like SIGSTOP. Its connections stay open, but it does not respond. */
  pause(id: number): void {
    if (this.#realPorts !== undefined) {
      throw invalidArgument(
        'a broker that listens on a real port cannot be paused: kill it instead',
      )
    }
    const process = this.#running(id)
    if (process.isPaused)
      throw invalidArgument(`broker ${id} is already paused: call resume(${id}) first`)
    process.pause()
    this.#simulateFailover()
  }

  /** Resumes a paused broker. */
  resume(id: number): void {
    const process = this.#running(id)
    if (!process.isPaused) throw invalidArgument(`broker ${id} is not paused`)
    process.resume()
    this.#simulateFailover()
  }

  /** Restarts a killed broker and resolves when it is ready. */
  async start(id: number): Promise<void> {
    const node = this.#node(id)
    if (node.shouldRun)
      throw invalidArgument(`broker ${id} is already running: call kill(${id}) first`)
    await this.#startNodes([node])
    this.#simulateFailover()
  }

  /**
   * Partitions the network between groups of brokers: `partition([1], [2, 3])`. Clients and
   * unlisted brokers can still reach every broker. Partitions accumulate until `heal`.
   */
  partition(...groups: readonly (readonly number[])[]): void {
    const ids = groups.flat()
    const isMalformed = groups.some((group) => !Array.isArray(group))
    if (groups.length < 2 || isMalformed || new Set(ids).size < ids.length) {
      throw invalidArgument(
        'partition requires disjoint groups of brokers, such as partition([1], [2, 3])',
      )
    }
    const hosts = groups.map((group) => group.map((id) => this.#node(id).host))
    for (const group of hosts) {
      const others = hosts.filter((other) => other !== group).flat()
      for (const from of group) for (const to of others) this.#cluster.network.links.cut(from, to)
    }
    this.#simulateFailover()
  }

  /** Removes all network partitions. */
  heal(): void {
    this.#checkOpen()
    this.#cluster.network.links.healAll()
    this.#simulateFailover()
  }

  /**
   * Advances virtual time, so that days of delays, retention and backoff pass almost instantly. An
   * advance of more than five minutes skips the time in which the cluster is idle: scheduled records
   * and retention see that time pass, but no heartbeats are sent and no sessions expire in it. With
   * `skipIdle: false`, all of the time is simulated.
   */
  async advance(
    ms: number,
    { skipIdle = true }: { readonly skipIdle?: boolean } = {},
  ): Promise<void> {
    this.#checkOpen()
    if (!(this.#time instanceof VirtualTime)) {
      throw invalidArgument(
        "time cannot be advanced under the real clock: start the cluster with { clock: 'virtual' }, or wait for what you expect",
      )
    }
    if (!Number.isFinite(ms) || ms < 0) {
      throw invalidArgument(`ms is ${String(ms)}: expected a non-negative number of milliseconds`)
    }
    const { nodes } = this.#cluster
    const skips = skipIdle && !this.#features.some(({ preventsSkips }) => preventsSkips === true)
    await this.#time.advance(ms, skips ? () => progressOf(nodes) : undefined)
  }

  /**
   * Resolves when every partition of the topic has at least `replicaCount` in-sync replicas. After
   * `timeoutMs` it rejects with `TIMED_OUT` and names the missing replicas. Default timeout: 15
   * seconds, or one minute of virtual time.
   */
  async waitForIsr(
    topic: string | { readonly name: string },
    replicaCount: number,
    { timeoutMs }: { readonly timeoutMs?: number } = {},
  ): Promise<void> {
    this.#checkOpen()
    const name = typeof topic === 'string' ? topic : topic.name
    await this.#until(
      () => missingReplicas(this.#cluster.nodes, name, replicaCount),
      timeoutMs ?? this.#time.timeoutMs,
    )
  }

  /**
   * Returns the broker ID of a partition's leader. Waits until a running broker is the leader, with
   * the same default timeout as `waitForIsr`.
   */
  async leaderOf(
    topic: string | { readonly name: string },
    partition = 0,
    { timeoutMs }: { readonly timeoutMs?: number } = {},
  ): Promise<number> {
    this.#checkOpen()
    const name = typeof topic === 'string' ? topic : topic.name
    const found = (): number | string => leaderOf(this.#cluster.nodes, name, partition)
    await this.#until(() => {
      const leader = found()
      return typeof leader === 'string' ? leader : undefined
    }, timeoutMs ?? this.#time.timeoutMs)
    return Number(found())
  }

  /**
   * Polls `condition` while cluster time advances, and resolves when it returns true. Rejects with
   * `TIMED_OUT` after `timeoutMs`. Default timeout: 15 seconds, or one minute of virtual time.
   */
  async waitUntil(
    condition: () => boolean | Promise<boolean>,
    { timeoutMs }: { readonly timeoutMs?: number } = {},
  ): Promise<void> {
    this.#checkOpen()
    await this.#until(
      async () =>
        (await condition()) ? undefined : `the condition is still false: ${String(condition)}`,
      timeoutMs ?? this.#time.timeoutMs,
    )
  }

  /**
   * Returns the cluster's wall-clock time in ms since the Unix epoch. Virtual time starts at
   * `startAt`.
   */
  nowMs(): number {
    return this.#time.wallMs()
  }

  /**
   * For Sluice's own tests: the simulated cluster, and a factory for client ports.
   *
   * @internal
   */
  parts(): {
    readonly cluster: SimCluster<Timeline>
    readonly clientPorts: () => Omit<ClientPorts, 'telemetry'>
  } {
    return { cluster: this.#cluster, clientPorts: () => this.#newHost() }
  }

  /**
   * Closes the cluster's clients, then stops its brokers. Repeated calls wait for the same
   * shutdown. Rejects if a broker failed unexpectedly.
   */
  async close(): Promise<void> {
    this.#closing ??= this.#close()
    await this.#closing
  }

  /** Calls `close`, for `await using`. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }

  async #startNodes(nodes: readonly ClusterNode[]): Promise<void> {
    for (const node of nodes) node.shouldRun = true
    await this.#runInSimulator(async () => {
      for (const node of nodes) this.#cluster.start(node)
      return Promise.resolve()
    })
    await this.#until(() => unreadyNode(this.#cluster.nodes, nodes), startTimeoutMs)
  }

  /** After a failure or a repair, no time is skipped until the timeouts that detect it have run out. */
  #simulateFailover(): void {
    if (!(this.#time instanceof VirtualTime)) return
    for (const { settings } of this.#cluster.nodes)
      for (const name of failureTimeouts) this.#time.skipper.simulate(2 * settings[name])
  }

  /** Polls `missing` until it returns undefined. On timeout, its last result becomes the error message. */
  async #until(
    missing: () => string | undefined | Promise<string | undefined>,
    timeoutMs: number,
  ): Promise<void> {
    const endAtMs = this.#clock.nowMs() + timeoutMs
    for (;;) {
      const why = await missing()
      this.#checkOpen()
      if (why === undefined) return
      if (this.#clock.nowMs() >= endAtMs) {
        const advice =
          this.#time instanceof VirtualTime ? this.#time.hostDate.adviceForTimeout() : ''
        throw new SluiceError('TIMED_OUT', `after ${timeoutMs} ms ${why}${advice}`)
      }
      await sleep(this.#clock, pollIntervalMs)
    }
  }

  /** Runs `work` inside the simulator, and resolves outside it. */
  async #runInSimulator(work: () => Promise<void>): Promise<void> {
    const release = this.#time.hold()
    await new Promise<void>((resolve, reject) => {
      this.#time.timeline.after(0, () => {
        work().then(
          () => {
            this.#time.cross(resolve)
          },
          (cause: unknown) => {
            this.#time.cross(() => {
              reject(sluiceErrorOf(cause, 'preparing the cluster'))
            })
          },
        )
      })
    })
    release()
  }

  #newHost(): Omit<ClientPorts, 'telemetry'> {
    this.#hostCount += 1
    return testClientPorts(`client-${this.#hostCount}`, {
      time: this.#time,
      network: this.#cluster.network,
      compressor: this.#compressor,
    })
  }

  #node(id: number): ClusterNode {
    this.#checkOpen()
    const node = this.#cluster.nodes.find(({ planned }) => planned.id === id)
    if (node !== undefined) return node
    const ids = this.#cluster.nodes.map(({ planned }) => planned.id).join(', ')
    throw invalidArgument(`there is no broker ${String(id)}: this cluster has ${ids}`)
  }

  /** The broker's process. Throws if it is not running. */
  #running(id: number): SimProcess {
    const process = this.#node(id).machine.process()
    if (process === undefined)
      throw invalidArgument(`broker ${id} is not running: call start(${id}) first`)
    return process
  }

  #checkOpen(): void {
    this.#throwIfFailed()
    if (this.#closing !== undefined) {
      throw new SluiceError(
        'CLOSED',
        'the test cluster was closed: create another with TestCluster.start',
      )
    }
  }

  #throwIfFailed(): void {
    const [defect] = this.#defects
    if (defect === undefined) return
    throw new SluiceError(
      'UNKNOWN_SERVER_ERROR',
      `a broker failed because of a bug in Sluice: ${defect}`,
    )
  }

  async #close(): Promise<void> {
    await Promise.allSettled(
      Array.from(this.#clients, async (client) => client.close({ timeoutMs: closeTimeoutMs })),
    )
    for (const node of this.#cluster.nodes) if (node.shouldRun) this.#cluster.stop(node, 'kill')
    await this.#realPorts?.closed()
    for (const { close } of this.#features) await close?.()
    this.#time.end()
    this.#throwIfFailed()
  }
}

/**
 * Gives the connections between the nodes of a test cluster the principal that they would authenticate as.
 *
 * The simulated network has no authentication, and takes a client ID such as `User:ann` for the principal. Without it,
 * ACLs would apply to the requests that a broker forwards to the controller.
 */
function asNodeUser(transport: Transport, settings: Settings): Transport {
  const username = readJaasCredentials(settings['sasl.jaas.config'])?.username
  if (username === undefined) return transport
  return {
    ...transport,
    connect: (options) =>
      transport.connect({ ...options, hello: { ...options.hello, clientId: `User:${username}` } }),
  }
}

/**
 * Describes a broker in `nodes` that is not ready yet, or returns undefined if all are. A broker is ready once every
 * running, unpaused node sees it as unfenced.
 */
function unreadyNode(
  all: readonly ClusterNode[],
  nodes: readonly ClusterNode[],
): string | undefined {
  const images = all
    .filter(({ shouldRun, machine }) => shouldRun && machine.process()?.isPaused !== true)
    .map(imageOf)
  for (const { node, planned } of nodes) {
    if (!planned.roles.includes('broker')) continue // a ready broker implies a working quorum
    const id = nodeId(planned.id)
    const isKnown = images.every((image) => image?.brokers.get(id)?.isFenced === false)
    if (node?.status().broker?.state === 'running' && isKnown) continue
    return `broker ${planned.id} is not ready: a majority of brokers 1 to 3 must be running and able to reach each other`
  }
  return undefined
}

/**
 * Describes a partition of the topic with fewer than `replicaCount` in-sync replicas, or returns undefined if there is
 * none.
 */
function missingReplicas(
  all: readonly ClusterNode[],
  topic: string,
  replicaCount: number,
): string | undefined {
  const partitions = partitionsOf(all, topic)
  if (partitions === undefined) return noTopic(topic)
  for (const [index, { replicas, isr }] of partitions.entries()) {
    if (isr.length >= replicaCount) continue
    const missing = replicas.filter((replica) => !isr.includes(replica))
    const why = missing.length === 0 ? 'it has no other replicas' : `missing: ${missing.join(', ')}`
    return `${topic}-${index} has ${isr.length} of ${replicaCount} replicas in sync (${why})`
  }
  return undefined
}

/** The ID of the running broker that leads a partition, or a message that says why there is none. */
function leaderOf(all: readonly ClusterNode[], topic: string, partition: number): number | string {
  const partitions = partitionsOf(all, topic)
  if (partitions === undefined) return noTopic(topic)
  const found = partitions[partition]
  if (found === undefined) return `${topic} has no partition ${partition}`
  const isRunning = all.some(({ shouldRun, planned }) => shouldRun && planned.id === found.leader)
  if (found.leader !== undefined && isRunning) return found.leader
  return `no running broker leads ${topic}-${partition}`
}

function partitionsOf(
  all: readonly ClusterNode[],
  topic: string,
): readonly PartitionRegistration[] | undefined {
  const images = all.flatMap((node) => imageOf(node) ?? [])
  const [newest] = images.toSorted((one, other) => other.offset - one.offset)
  const id = newest?.topicIds.get(topic)
  return id === undefined ? undefined : newest?.topics.get(id)?.partitions
}

function noTopic(topic: string): string {
  return `there is no topic ${topic}: create it with client.admin.createTopic`
}

function imageOf({ node }: ClusterNode): MetadataImage | undefined {
  return node?.internals().metadata.current()
}
