/**
 * A small simulated cluster for tests that need event-level control and run inside its virtual time. Other SDK tests
 * use `start-cluster.ts`.
 */
import { present } from '../../../src/base/assert.ts'
import { openSimHost } from '../../../src/host/system/sim-host.ts'
import { type ClientOptions } from '../../../src/client/client.ts'
import { PortableClient } from '../../portable-client.ts'
import { type ClientPorts } from '../../../src/client/cluster/cluster-view.ts'
import { type Ports } from '../../../src/ports/ports.ts'
import { sleep } from '../../../src/runtime/sleep.ts'
import { type Violation } from '../../../src/testkit/sim/history.ts'
import { type ClusterMonitor } from '../../sim/scenarios/cluster/cluster-monitor.ts'
import { type PlannedNode } from '../../../src/testkit/sim/cluster-shape.ts'
import { SimCluster, type ClusterNode } from '../../../src/testkit/sim/sim-cluster.ts'
import { SimScheduler } from '../../../src/testkit/sim/runtime/sim-scheduler.ts'

/** A simulated cluster, with helpers to create clients and to wait. */
export interface ClusterFixture {
  readonly cluster: SimCluster
  /** `ports` overrides individual ports of the simulator for this client. */
  readonly newClient: (options?: ClientOptions, ports?: Partial<ClientPorts>) => PortableClient
  readonly sleep: (ms: number) => Promise<void>
  /** Waits until the condition holds, and throws after one minute. */
  readonly until: (condition: () => boolean) => Promise<void>
  readonly nowMs: () => number
  /** Returns the node that leads a partition according to the metadata. */
  readonly leaderOf: (
    client: PortableClient,
    topic: string,
    partition: number,
  ) => Promise<ClusterNode>
}

/** Options for the cluster that a test runs on. */
interface FixtureOptions {
  /** If true, the nodes are brokers only, and three dedicated controllers are added. */
  readonly isSplit?: boolean
  /** The roles of further nodes, unless `isSplit`. */
  readonly moreNodes?: readonly PlannedNode['roles'][]
  /** Settings of every node, by key. */
  readonly settings?: Readonly<Record<string, string>>
  /** The rack of each node, in the order of their IDs. */
  readonly racks?: readonly string[]
  /** Log directories of every broker. */
  readonly directories?: readonly string[]
  /** Maximum wall clock skew between two nodes, in ms. Default: one minute. */
  readonly wallSkewMsMax?: number
  /** Inspects the nodes after each event, from their startup on. */
  readonly watch?: ClusterMonitor
  /** Replaces these ports of every node. */
  readonly ports?: Partial<Ports>
  /** Clusters with the same seed give their topics the same IDs. Default: one for each node count. */
  readonly seed?: string
}

const host = openSimHost()

/** Runs a test on a cluster of `nodeCount` nodes. By default each node is both broker and controller. */
export async function onCluster(
  nodeCount: number,
  work: (fixture: ClusterFixture) => Promise<void>,
  {
    isSplit = false,
    moreNodes = [],
    settings = {},
    racks = [],
    directories = ['/data'],
    wallSkewMsMax = 60_000,
    watch,
    ports: replaced = {},
    seed = `client/${nodeCount}`,
  }: FixtureOptions = {},
): Promise<void> {
  const scheduler = new SimScheduler({ seed, host })
  const violations: Violation[] = []
  const cluster = new SimCluster(
    scheduler,
    shapeOf(nodeCount, { isSplit, moreNodes, settings, racks, directories, wallSkewMsMax }),
    {
      violate: (violation) => violations.push(violation),
      onResponse: () => undefined,
      portsOf: (_node, _process, ports) => ({ ...ports, ...replaced }),
    },
  )
  if (watch !== undefined)
    scheduler.afterEachEvent(() => {
      watch.inspect(cluster)
    })
  await scheduler.run(
    async () => {
      await cluster.format()
      for (const node of cluster.nodes) cluster.start(node)
      const fixture = fixtureOf(cluster)
      await allRegistered(fixture, nodeCount)
      await work(fixture)
    },
    { virtualMsMax: 600_000, eventCountMax: 2_000_000 },
  )
  if (violations.length > 0) throw new Error(violations.map(({ message }) => message).join('\n'))
}

async function allRegistered(fixture: ClusterFixture, nodeCount: number): Promise<void> {
  const client = fixture.newClient({ connectTimeoutMs: 60_000 })
  for (;;) {
    const { brokers } = await client.admin.describeCluster()
    if (brokers.filter((broker) => !broker.isFenced).length >= nodeCount) break
    await fixture.sleep(50)
  }
  await client.close()
}

function fixtureOf(cluster: SimCluster): ClusterFixture {
  const { clock } = cluster
  return {
    cluster,
    newClient: (options = {}, ports = {}) => {
      const bootstrap = cluster.bootstrap().map((address) => `${address.host}:${address.port}`)
      return new PortableClient({ ...cluster.clientPorts(), ...ports }, { bootstrap, ...options })
    },
    sleep: async (ms) => sleep(clock, ms),
    until: async (condition) => {
      const endAtMs = clock.nowMs() + 60_000
      while (!condition()) {
        if (clock.nowMs() > endAtMs)
          throw new Error(`the condition never held: ${String(condition)}`)
        await sleep(clock, 100)
      }
    },
    nowMs: () => clock.nowMs(),
    leaderOf: async (client, topic, partition) => {
      const { partitions } = await client.admin.describeTopic(topic)
      const leader = partitions[partition]?.leader
      const node = cluster.nodes.find(({ planned }) => planned.id === leader)
      return present(node, 'a leader')
    },
  }
}

function shapeOf(
  nodeCount: number,
  {
    isSplit,
    moreNodes,
    settings,
    racks,
    directories,
    wallSkewMsMax,
  }: Required<Omit<FixtureOptions, 'watch' | 'seed' | 'ports'>>,
): ConstructorParameters<typeof SimCluster>[1] {
  return {
    nodes: Array.from({ length: nodeCount + (isSplit ? 3 : moreNodes.length) }, (_, index) => ({
      id: index + 1,
      rack: racks[index],
      roles: isSplit
        ? [index < nodeCount ? 'broker' : 'controller']
        : (moreNodes[index - nodeCount] ?? ['broker', 'controller']),
    })),
    settings: {
      'broker.session.timeout.ms': '2000',
      'offsets.topic.num.partitions': '2',
      'group.consumer.heartbeat.interval.ms': '1000',
      'group.consumer.session.timeout.ms': '6000',
      ...settings,
    },
    directories,
    wallSkewMsMax,
    delays: { usualMs: 0.2, slowChance: 0, slowMsMax: 0 },
  }
}
