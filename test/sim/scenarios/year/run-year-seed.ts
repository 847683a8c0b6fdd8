/**
 * Runs one seed of the `year` scenario. Tenants come and go for a year while nodes restart. Once all of them are
 * deleted and their state has expired, no table in memory and nothing in storage may be larger than before the year.
 *
 * The first measurement follows a few tenants, because the first use of a feature creates internal topics and caches.
 */
import { present } from '../../../../src/base/assert.ts'
import { type Random } from '../../../../src/base/random.ts'
import { requestAnyBroker } from '../../../../src/client/cluster/request-any-broker.ts'
import { sleep } from '../../../../src/runtime/sleep.ts'
import { type Violation } from '../../../../src/testkit/sim/history.ts'
import { type NodesShape } from '../../../../src/testkit/sim/cluster-shape.ts'
import { runUntilViolation } from '../cluster/run-until-violation.ts'
import { type RunSeed } from '../run-seeds.ts'
import { SimScheduler } from '../../../../src/testkit/sim/runtime/sim-scheduler.ts'
import { type ClusterNode } from '../../../../src/testkit/sim/sim-cluster.ts'
import { ageCounters, agedName } from './aged-counters.ts'
import { boundedTables } from './allowances.ts'
import { crossLimits } from './counter-check.ts'
import { findGrowth, storedSizes } from './footprint.ts'
import { type Sizes, takeCensus } from './heap-census.ts'
import { useTemporaryBrokers } from './temporary-brokers.ts'
import { Tenant } from './tenant.ts'
import { WeeklySchedule } from './weekly-schedule.ts'
import { dayMs, stopModes, YearCluster } from './year-cluster.ts'
import { SimObjectStore } from '../../../../src/features/tiered-storage/sim/sim-object-store.ts'

const eventCountMax = 5_000_000
const dayCount = 365
const roundCount = 6
const tenantsPerRound = 4
/** Longer than the longest chain of default expirations: the state, its segment, and then its tombstone. */
const expiryMs = 60 * dayMs
/** Simulated in full after the expiry, for the cleanup that runs on the monotonic clock. */
const settleMs = 65_000
/** Two rounds of the log cleaner: one rolls a segment, and the next compacts it. */
const compactionMs = 35_000

const nodeCount = 3
/** More than a table may grow without counting as a leak. */
const temporaryBrokerCount = 10
/** Records, groups and producers expire as they do by default. */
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

export const runYearSeed: RunSeed = async ({ seed, host }) => {
  const scheduler = new SimScheduler({ seed: `year/${seed}`, host })
  const violations: Violation[] = []
  const cluster = new YearCluster(scheduler, { shape }, (violation) => violations.push(violation))
  const snapshot = present(host.heapSnapshot, 'a host that takes heap snapshots')
  const run = new YearRun(cluster, scheduler.random.fork('year'), snapshot)
  await runUntilViolation(scheduler, violations, {
    inspect: () => undefined,
    main: async () => run.runPhases(),
    eventCountMax,
  })
  return {
    seed,
    eventCount: scheduler.eventCount(),
    traceHash: scheduler.traceHash(),
    violations,
    counts: { ...run.counts, 'simulated minutes': Math.round(scheduler.nowMs() / 60_000) },
    log: cluster.sim.telemetry.lines(),
  }
}

class YearRun {
  readonly counts = { tenants: 0, restarts: 0, 'sizes compared': 0 }
  readonly #cluster: YearCluster
  readonly #random: Random
  readonly #snapshot: () => string
  readonly #operator: ReturnType<YearCluster['newClient']>
  #tenants: readonly Tenant[] = []

  constructor(cluster: YearCluster, random: Random, snapshot: () => string) {
    this.#cluster = cluster
    this.#random = random
    this.#snapshot = snapshot
    this.#operator = cluster.newClient('operator')
  }

  async runPhases(): Promise<readonly Violation[]> {
    const ofCounters = await this.#startAged()
    if (ofCounters.length > 0) return ofCounters
    await this.#runRound(15 * dayMs)
    const before = await this.#emptyAndMeasure()
    const schedule = new WeeklySchedule(this.#operator.client, this.#random)
    await schedule.start()
    // A restart frees leaked memory, so one node runs all year, and the others for at least the second half.
    const { nodes } = this.#cluster
    const restarted = nodes.toSpliced(this.#random.below(nodes.length), 1)
    for (let round = 0; round < roundCount; round++) {
      await this.#runRound((dayCount * dayMs) / roundCount, round < roundCount / 2 ? restarted : [])
    }
    const ofSchedule = await schedule.finish(Math.floor(dayCount / 7))
    await useTemporaryBrokers(this.#cluster, this.#operator.client)
    const after = await this.#emptyAndMeasure()
    this.counts['sizes compared'] = after.size
    return [...ofSchedule, ...findGrowth(before, after)]
  }

  async #startAged(): Promise<readonly Violation[]> {
    const cluster = this.#cluster
    await cluster.sim.format()
    await cluster.startAll()
    const { client } = cluster.newClient('setup')
    await client.admin.createTopic(agedName, { partitions: 1 })
    for (const type of ['group', 'transaction'] as const)
      await requestAnyBroker(
        client.connection(),
        'find-coordinator',
        { type, keys: [agedName] },
        { deadline: { atMs: Infinity } },
      )
    await sleep(cluster.sim.clock, 1000)
    await client.close()
    const boundary = 2 ** (31 + this.#random.below(2))
    const aging = { image: cluster.image(), boundary, wallMs: cluster.wallMs() }
    for (const node of cluster.nodes) await cluster.stop(node, 'kill')
    await ageCounters(cluster, aging)
    await cluster.startAll()
    return crossLimits(cluster, this.#operator.client, boundary)
  }

  /** Replaces the tenants, restarts one of `restarted`, and lets `ms` pass. */
  async #runRound(ms: number, restarted: readonly ClusterNode[] = []): Promise<void> {
    const [cluster, random] = [this.#cluster, this.#random]
    const deps = { cluster, operator: this.#operator.client, random }
    const leaving = this.#tenants
    this.#tenants = Array.from(
      { length: tenantsPerRound },
      () => new Tenant(deps, `tenant${this.counts.tenants++}`),
    )
    await Promise.all([
      ...leaving.map(async (tenant) => tenant.remove()),
      ...this.#tenants.map(async (tenant) => tenant.run()),
    ])
    if (restarted.length > 0) {
      const mode = present(stopModes[random.below(stopModes.length)], 'a way to stop')
      await cluster.stop(present(restarted[random.below(restarted.length)], 'a node'), mode)
      await sleep(cluster.sim.clock, random.below(15_000))
      await cluster.startAll()
      this.counts.restarts += 1
    }
    await cluster.idle(ms)
  }

  async #emptyAndMeasure(): Promise<Sizes> {
    const cluster = this.#cluster
    for (const tenant of this.#tenants) await tenant.remove()
    this.#tenants = []
    await cluster.idle(expiryMs)
    await sleep(cluster.sim.clock, settleMs)
    const roots = [
      ...cluster.nodes.map(({ host, machine, node }) => cluster.censusRoot(host, machine, node)),
      cluster.censusRoot('client', this.#operator.machine, this.#operator.client),
    ]
    const tables = takeCensus(roots, { snapshot: this.#snapshot, excluded: boundedTables })
    // This little data never fills a journal file, so only a shutdown moves it to segment files.
    for (const node of cluster.nodes) {
      await cluster.stop(node, 'shutdown')
      await cluster.startAll()
    }
    // The new leaders' first records seal the active segments, whose size depends on the day of their last roll.
    await sleep(cluster.sim.clock, compactionMs)
    return new Map([...tables, ...storedSizes(cluster.nodes, cluster.sim.find(SimObjectStore))])
  }
}
