/**
 * Runs one seed of the `recovery` scenario: disk loss, followed by the documented recovery. Nodes stop one after
 * another under load, so that their data and metadata logs end at different offsets. Then a random set of disks is
 * lost, and an operator follows the runbooks. Every acknowledged record that was on a surviving disk must then be
 * readable at its offset.
 */
import { type Random } from '../../../../src/base/random.ts'
import { type MetadataImage } from '../../../../src/cluster/metadata/core/image/image.ts'
import { PortableClient } from '../../../portable-client.ts'
import { sleep } from '../../../../src/runtime/sleep.ts'
import { type Violation } from '../../../../src/testkit/sim/history.ts'
import { partitionsOf, type ImagePartition } from '../cluster/final-state.ts'
import { runUntilViolation } from '../cluster/run-until-violation.ts'
import { type RunSeed } from '../run-seeds.ts'
import { type ClusterNode, SimCluster } from '../../../../src/testkit/sim/sim-cluster.ts'
import { SimScheduler } from '../../../../src/testkit/sim/runtime/sim-scheduler.ts'
import { type DiskLossShape, diskLossShape, metadataPath } from './disk-loss.ts'
import { electUnclean, formatLost, recoverOnBest, restoreVoter } from './operator.ts'
import { partitionCount, RecordLedger } from './record-ledger.ts'

const eventCountMax = 1_000_000
const waitMsMax = 60_000
/** Nodes start within the grace period of the first election after a recovery, except for one that is late. */
const startPauseMsMax = 1200
const lateStartMs = 18_000

export const runRecoverySeed: RunSeed = async ({ seed, host }) => {
  const scheduler = new SimScheduler({ seed: `recovery/${seed}`, host })
  const violations: Violation[] = []
  const run = new RecoveryRun(scheduler, (violation) => violations.push(violation))
  await runUntilViolation(scheduler, violations, {
    inspect: () => {
      run.inspect()
    },
    main: async () => run.runPhases(),
    eventCountMax,
  })
  return {
    seed,
    eventCount: scheduler.eventCount(),
    traceHash: scheduler.traceHash(),
    violations,
    counts: run.counts(),
    log: run.cluster.telemetry.lines(),
  }
}

class RecoveryRun {
  readonly cluster: SimCluster
  readonly #shape: DiskLossShape
  readonly #random: Random
  readonly #ledger: RecordLedger
  readonly #violate: (violation: Violation) => void
  readonly #controllers: readonly ClusterNode[]
  #recoveryCount = 0
  /** By partition name. Absent while `unclean.leader.election.enable` must not cost a record. */
  #uncleanCounts: Map<string, number> | undefined
  /** The brokers that a quorum recovery treated as lost. Absent without a recovery. */
  #declaredLost: readonly number[] | undefined

  constructor(scheduler: SimScheduler, violate: (violation: Violation) => void) {
    this.#shape = diskLossShape(scheduler.random.fork('shape'))
    this.#random = scheduler.random.fork('operator')
    this.#violate = violate
    this.#ledger = new RecordLedger(this.#shape.topics.map(({ name }) => name))
    this.cluster = new SimCluster(scheduler, this.#shape, { violate, onResponse: () => undefined })
    this.#controllers = this.cluster.nodes.filter(({ planned }) =>
      planned.roles.includes('controller'),
    )
  }

  counts(): Readonly<Record<string, number>> {
    return {
      'lost disks': [...this.#shape.lostPaths.values()].flat().length,
      'quorum recoveries': this.#recoveryCount,
      'surviving records': this.#ledger.expectedCount(),
    }
  }

  /** The setting prefers a replica that is online to a more complete one that is not. */
  inspect(): void {
    const counts = this.#uncleanCounts
    if (counts === undefined) return
    for (const { topic, partition, registration } of this.#partitions()) {
      const { leader, uncleanElectionCount } = registration
      const name = `${topic}-${partition}`
      if (leader === undefined || uncleanElectionCount <= (counts.get(name) ?? 0)) continue
      counts.set(name, uncleanElectionCount)
      const isOnline = (id: number): boolean =>
        id === leader ||
        this.cluster.nodes.some(
          ({ planned, node }) => planned.id === id && node?.status().broker?.state === 'running',
        )
      if (this.#shape.topics.some((one) => one.name === topic && one.allowsUnclean))
        this.#ledger.excuseOffline(name, leader, isOnline)
    }
  }

  async runPhases(): Promise<readonly Violation[]> {
    const { cluster } = this
    await cluster.format()
    for (const node of cluster.nodes) cluster.start(node)
    await this.#until('the first start', () => this.#areAllRunning())
    await this.#fillAndStop()
    for (const { name, replicationFactor } of this.#shape.topics)
      for (const violation of this.#ledger.checkReplication(name, replicationFactor < 3 ? 1 : 2))
        this.#violate(violation)
    for (const node of cluster.nodes)
      for (const path of this.#lostPathsOf(node)) node.machine.disk.wipe(path)
    const voters = this.#controllers.filter(
      (node) => !this.#lostPathsOf(node).includes(metadataPath),
    )
    const isQuorumLost = voters.length * 2 <= this.#controllers.length
    if (isQuorumLost) await this.#recoverQuorum(voters)
    else this.#uncleanCounts = new Map()
    const client = this.#newClient()
    await this.#startAll(client)
    if (isQuorumLost)
      await this.#until('surviving replicas to lead', () => this.#areSurvivorsLeading())
    const ids = this.#controllers.map(({ planned }) => planned.id)
    await this.#until('all voters', async () => restoreVoter(client, ids))
    await this.#until('all replicas to be in sync', async () => {
      await electUnclean(client)
      return this.#areAllInSync()
    })
    await this.#ledger.sendToAll(client, { mustSurvive: true })
    const violations = await this.#ledger.check(client)
    await client.close()
    return violations
  }

  /** Writes records while the nodes stop, one after another or several at once. */
  async #fillAndStop(): Promise<void> {
    const client = this.#newClient()
    for (const { name, replicationFactor, allowsUnclean } of this.#shape.topics) {
      const config = { 'unclean.leader.election.enable': String(allowsUnclean) }
      await client.admin.createTopic(name, {
        partitions: partitionCount,
        replicationFactor,
        config,
      })
    }
    await client.admin.groups.resetOffsets('readers', 'earliest', { topic: 'three' })
    await this.#ledger.sendToAll(client)
    await this.#until('the topics to be in sync', () => this.#areAllInSync())
    await sleep(this.cluster.clock, 500)
    for (const node of this.#shuffled(this.cluster.nodes)) {
      for (const hosted of this.cluster.partsOf(node)?.hosted() ?? [])
        this.#ledger.noteReplica(
          node.planned.id,
          hosted,
          !this.#lostPathsOf(node).includes(hosted.log.directory().path),
        )
      this.cluster.stop(node, 'power-loss')
      if (this.#random.chance(0.4) || !this.cluster.nodes.some(({ shouldRun }) => shouldRun))
        continue
      await sleep(this.cluster.clock, 2500)
      await this.#ledger.sendToAll(client)
    }
    await client.close()
  }

  async #recoverQuorum(voters: readonly ClusterNode[]): Promise<void> {
    this.#recoveryCount += 1
    const { directories } = this.#shape
    const lostBrokers = this.cluster.nodes
      .filter((node) => directories.every((path) => this.#lostPathsOf(node).includes(path)))
      .map(({ planned }) => planned.id)
    const declaresLost = this.#random.chance(0.6)
    const copy = await recoverOnBest(voters, declaresLost ? lostBrokers : undefined)
    this.#declaredLost = copy.lostBrokers
    this.cluster.telemetry.note(
      'simulation',
      `recovered on ${copy.nodeId}, lost ${copy.lostBrokers.join()}`,
    )
    if (!declaresLost) return
    for (const { topic, partition } of copy.lostPartitions) {
      const name = `${topic}-${partition}`
      if (this.#ledger.survivorsOf(name).length > 0)
        this.#violate({ rule: 'recovery', message: `${name} is listed as lost, but has a replica` })
    }
  }

  /** Starts the nodes in any order. Meanwhile controllers restart, and the operator requests elections too early. */
  async #startAll(client: PortableClient): Promise<void> {
    const { cluster } = this
    for (const node of cluster.nodes) await formatLost(cluster, node)
    const elections: Promise<void>[] = []
    const order = this.#shuffled(cluster.nodes)
    for (const node of order) {
      const mayBeLate =
        node === order.at(-1) && this.#declaredLost?.includes(node.planned.id) === false
      if (mayBeLate) await sleep(cluster.clock, lateStartMs)
      cluster.start(node)
      await sleep(cluster.clock, this.#random.below(startPauseMsMax))
      const uncontested = this.#partitions().filter(
        ({ topic, partition }) => this.#ledger.survivorsOf(`${topic}-${partition}`).length <= 1,
      )
      if (uncontested.length > 0 && this.#random.chance(0.4))
        elections.push(electUnclean(client, uncontested))
      const active = this.#activeController()
      if (active === undefined || !this.#random.chance(0.2)) continue
      cluster.stop(active, 'kill')
      cluster.start(active)
    }
    await Promise.all(elections)
    await this.#until('all nodes to start', () => this.#areAllRunning())
  }

  #areSurvivorsLeading(): boolean {
    const partitions = this.#partitions()
    return (
      partitions.length > 0 &&
      partitions.every(
        ({ topic, partition, registration }) =>
          registration.leader !== undefined ||
          this.#ledger.survivorsOf(`${topic}-${partition}`).length === 0,
      )
    )
  }

  #areAllInSync(): boolean {
    const partitions = this.#partitions()
    return (
      partitions.length > 0 &&
      partitions.every(({ registration: { isr, replicas } }) => isr.length === replicas.length)
    )
  }

  #areAllRunning(): boolean {
    return this.cluster.nodes.every(
      ({ node, planned }) =>
        node !== undefined &&
        (!planned.roles.includes('broker') || node.status().broker?.state === 'running'),
    )
  }

  #activeController(): ClusterNode | undefined {
    return this.#controllers.find(({ node }) => node?.status().isActiveController === true)
  }

  /** Empty while no controller is active. */
  #partitions(): readonly ImagePartition[] {
    const image: MetadataImage | undefined = this.#activeController()
      ?.node?.internals()
      .metadata.current()
    return partitionsOf(image)
  }

  #lostPathsOf({ planned }: ClusterNode): readonly string[] {
    return this.#shape.lostPaths.get(planned.id) ?? []
  }

  #shuffled(nodes: readonly ClusterNode[]): readonly ClusterNode[] {
    return nodes
      .map((node) => ({ node, rank: this.#random.next() }))
      .sort((left, right) => left.rank - right.rank)
      .map(({ node }) => node)
  }

  #newClient(): PortableClient {
    const bootstrap = this.cluster.bootstrap().map(({ host, port }) => `${host}:${port}`)
    return new PortableClient(this.cluster.clientPorts(), {
      bootstrap,
      connectTimeoutMs: waitMsMax,
    })
  }

  async #until(what: string, condition: () => boolean | Promise<boolean>): Promise<void> {
    const { clock } = this.cluster
    const endAtMs = clock.nowMs() + waitMsMax
    while (!(await condition())) {
      if (clock.nowMs() > endAtMs)
        this.#violate({ rule: 'liveness', message: `waited ${waitMsMax} ms for ${what}` })
      await sleep(clock, 200)
    }
  }
}
