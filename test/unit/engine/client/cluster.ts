/**
 * A small cluster in the simulator for tests that step into it, event by event: they run inside its virtual time. Other tests of the
 * SDK take `start-cluster.ts`.
 */
import { present } from '../../../../src/base/assert.ts'
import { openSimHost } from '../../../../src/edge/system/sim-host.ts'
import { ClusterClient, type ClientOptions } from '../../../../src/engine/client/client.ts'
import { type ClientPorts } from '../../../../src/engine/client/cluster-view.ts'
import { sleep } from '../../../../src/engine/runtime/sleep.ts'
import { type Violation } from '../../../../src/sim/checker/history.ts'
import { type ClusterWatch } from '../../../../src/sim/cluster/cluster-watch.ts'
import { SimCluster, type ClusterNode } from '../../../../src/sim/sim-cluster.ts'
import { SimScheduler } from '../../../../src/sim/sim-scheduler.ts'

/** A simulated cluster, and clients of it. */
export interface Stage {
  readonly cluster: SimCluster
  /** `ports`: what the client gets instead of a port of the simulator. */
  readonly newClient: (options?: ClientOptions, ports?: Partial<ClientPorts>) => ClusterClient
  readonly sleep: (ms: number) => Promise<void>
  /** Waits until something is so; fails when it is not within a minute. */
  readonly until: (isSo: () => boolean) => Promise<void>
  readonly nowMs: () => number
  /** The node that leads a partition, by the metadata. */
  readonly leaderOf: (
    client: ClusterClient,
    topic: string,
    partition: number,
  ) => Promise<ClusterNode>
}

/** Changes to the cluster that a test runs on. */
interface StageOptions {
  /** True: the nodes are brokers only, and three controllers run beside them. */
  readonly isSplit?: boolean
  /** Settings of every node, by key. */
  readonly settings?: Readonly<Record<string, string>>
  /** Log directories of every broker. */
  readonly directories?: readonly string[]
  /** How far the wall clocks of two nodes are apart at most, in ms. Default: two minutes. */
  readonly wallSkewMsMax?: number
  /** Looks at the nodes after each event, from their start on. */
  readonly watch?: ClusterWatch
}

const host = openSimHost()

/** Runs a test on a cluster of `nodeCount` nodes with both roles, unless `options` say otherwise. */
export async function onCluster(
  nodeCount: number,
  work: (stage: Stage) => Promise<void>,
  {
    isSplit = false,
    settings = {},
    directories = ['/data'],
    wallSkewMsMax = 120_000,
    watch,
  }: StageOptions = {},
): Promise<void> {
  const scheduler = new SimScheduler({ seed: `client/${nodeCount}`, host })
  const violations: Violation[] = []
  const cluster = new SimCluster(
    scheduler,
    shapeOf(nodeCount, { isSplit, settings, directories, wallSkewMsMax }),
    {
      violate: (violation) => violations.push(violation),
      onAnswer: () => undefined,
    },
  )
  if (watch !== undefined)
    scheduler.afterEachEvent(() => {
      watch.look(cluster)
    })
  await scheduler.run(
    async () => {
      await cluster.format()
      for (const node of cluster.nodes) cluster.start(node)
      const stage = stageOf(cluster)
      await allRegistered(stage, nodeCount)
      await work(stage)
    },
    { virtualMsMax: 600_000, eventCountMax: 2_000_000 },
  )
  if (violations.length > 0) throw new Error(violations.map(({ message }) => message).join('\n'))
}

async function allRegistered(stage: Stage, nodeCount: number): Promise<void> {
  const client = stage.newClient({ connectTimeoutMs: 60_000 })
  for (;;) {
    const { brokers } = await client.admin.describeCluster()
    if (brokers.filter((broker) => !broker.isFenced).length === nodeCount) break
    await stage.sleep(50)
  }
  await client.close()
}

function stageOf(cluster: SimCluster): Stage {
  const { clock } = cluster
  return {
    cluster,
    newClient: (options = {}, ports = {}) => {
      const bootstrap = cluster.bootstrap().map((address) => `${address.host}:${address.port}`)
      return new ClusterClient({ ...cluster.clientPorts(), ...ports }, { bootstrap, ...options })
    },
    sleep: async (ms) => sleep(clock, ms),
    until: async (isSo) => {
      const endAtMs = clock.nowMs() + 60_000
      while (!isSo()) {
        if (clock.nowMs() > endAtMs) throw new Error(`never so: ${String(isSo)}`)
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
  { isSplit, settings, directories, wallSkewMsMax }: Required<Omit<StageOptions, 'watch'>>,
): ConstructorParameters<typeof SimCluster>[1] {
  return {
    nodes: Array.from({ length: nodeCount + (isSplit ? 3 : 0) }, (_, index) => ({
      id: index + 1,
      roles: isSplit ? [index < nodeCount ? 'broker' : 'controller'] : ['broker', 'controller'],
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
