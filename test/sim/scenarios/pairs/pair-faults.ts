/** Injects the faults of the `pairs` scenario, and tells `Injections` what each one did. They last until `heal`. */
import { unreachable } from '../../../../src/base/assert.ts'
import { type Random } from '../../../../src/base/random.ts'
import { sleep } from '../../../../src/runtime/sleep.ts'
import { partitionsOf } from '../cluster/final-state.ts'
import { drawBetween, lowFreeBytes } from '../degraded/degradations.ts'
import { metadataPath } from '../recovery/disk-loss.ts'
import { formatLost, orUndefined } from '../recovery/operator.ts'
import { type ClusterNode } from '../../../../src/testkit/sim/sim-cluster.ts'
import { flipRecord, flipRow } from './bit-flips.ts'
import { type Injection } from './injections.ts'
import { type AcknowledgedRecord } from './pair-checker.ts'
import { type PairClients, type PairContext, preloadCount } from './pair-clients.ts'
import { compactedTopic, type PairFault, pick } from './pair-shape.ts'

/** How long the scenario waits for a demotion, a start or a shutdown before it goes on. */
const waitMsMax = 20_000

export class PairFaults {
  readonly #context: PairContext
  readonly #clients: PairClients
  readonly #random: Random
  readonly #repairs: (() => void)[] = []
  /** Nodes that are down, cut off or have a faulty disk. The second fault spares them. */
  readonly #faulty = new Set<ClusterNode>()
  /** The replicas with a corrupt header. */
  readonly #corruptHeaders = new Set<string>()
  /** The replica and the ID of each corrupt record. */
  readonly #corruptRecords = new Set<string>()

  constructor(context: PairContext, clients: PairClients) {
    this.#context = context
    this.#clients = clients
    this.#random = context.cluster.scheduler.random.fork('faults')
  }

  /** Resolves once the fault is in effect, or once the nodes that it restarts are running. */
  async inject(fault: PairFault): Promise<void> {
    const { cluster, shape } = this.#context
    const node = this.#drawNode(fault)
    const directory = pick(this.#random, shape.directories)
    cluster.telemetry.note(node.host, `fault: ${fault}`, { directory })
    switch (fault) {
      case 'corruption':
        this.#corrupt()
        // Rows are written after their records.
        await sleep(cluster.clock, 300)
        this.#corruptRows()
        return
      case 'demotion':
        return this.#demote(node)
      case 'demoted-and-off':
        return this.#demoteAndSwitchOff(node)
      case 'dead-process':
      case 'dead-host':
        this.#switchOff(node, fault === 'dead-host' ? 'power-loss' : 'kill')
        return
      case 'isolation':
        this.#cut(node, cluster.nodes)
        return
      case 'cut-off-leader':
        this.#cut(node, this.#followersOf(node) ?? cluster.nodes)
        return
      case 'hung-disk':
        this.#hang(node, [metadataPath, ...shape.directories])
        return
      case 'hung-directory':
      case 'hung-controller':
        this.#hang(node, [fault === 'hung-directory' ? directory : metadataPath])
        return
      case 'slow-disk':
        this.#slowDown(node)
        return
      case 'full-directory':
      case 'low-directory':
        this.#fill(node, directory, fault === 'full-directory' ? 'unwritable' : 'low')
        return
      case 'shutdown':
        await this.#shutDown(node)
        this.#switchOff(node, 'kill')
        return
      case 'crash':
        return this.#crash([node])
      case 'power-cut':
        return this.#crash(this.#soundNodes())
      case 'rolling-restart':
        for (const each of this.#soundNodes()) {
          await this.#shutDown(each)
          await this.#restart([each])
        }
        return
      case 'lost-disk':
        return this.#replaceDisk(node, directory)
      default:
        return unreachable(fault)
    }
  }

  /** Waits until the controller has had its chance to demote the brokers with a faulty disk. */
  async awaitDemotions(): Promise<void> {
    const { monitor } = this.#context
    await this.#waitFor(() =>
      [...(monitor.image()?.brokers.values() ?? [])].every(
        ({ id, demotion, isFenced }) =>
          isFenced ||
          demotion !== undefined ||
          ![...this.#faulty].some(({ planned }) => planned.id === id),
      ),
    )
  }

  /** Repairs all disks and links, and starts all nodes. */
  heal(): void {
    const { cluster, injections } = this.#context
    cluster.telemetry.note('simulation', 'healed')
    for (const repair of this.#repairs.splice(0)) repair()
    cluster.network.links.healAll()
    for (const node of cluster.nodes) cluster.start(node)
    injections.heal()
  }

  /** A sole controller is spared, because nothing can replace it. */
  #drawNode(fault: PairFault): ClusterNode {
    const { nodes } = this.#context.cluster
    const sound = this.#soundNodes()
    const brokers = sound.filter(({ planned }) => planned.roles.includes('broker'))
    const active = sound.find(({ node }) => node?.status().isActiveController === true)
    const hasQuorum = nodes.filter(({ planned }) => planned.roles.includes('controller')).length > 1
    if (fault === 'hung-controller' && active !== undefined && hasQuorum) return active
    if (fault === 'cut-off-leader' && this.#random.chance(0.7))
      return brokers.find((broker) => broker === active) ?? pick(this.#random, brokers)
    const hitsAnyNode = ['dead-process', 'dead-host', 'isolation', 'shutdown', 'crash'].includes(
      fault,
    )
    return pick(this.#random, hitsAnyNode && hasQuorum ? sound : brokers)
  }

  #soundNodes(): readonly ClusterNode[] {
    return this.#context.cluster.nodes.filter((node) => !this.#faulty.has(node))
  }

  /** Only the records that were written before the first fault are hit, because every replica has those. */
  #corrupt(): void {
    const { cluster, checker } = this.#context
    const random = this.#random
    for (const target of this.#clients.recordPartitions()) {
      if (!random.chance(target.topic === compactedTopic ? 0.7 : 0.5)) continue
      const records = checker.acknowledged(target).slice(0, preloadCount)
      const common = random.chance(0.25) ? [pick(random, records)] : []
      const victims = cluster.nodes.filter(
        ({ planned }) =>
          target.replicas.some(({ node }) => node === planned.id) && random.chance(0.7),
      )
      for (const node of victims)
        for (const record of new Set([...common, pick(random, records)]))
          this.#flip(node, target.name, record)
    }
  }

  #corruptRows(): void {
    const { cluster, shape, count } = this.#context
    const random = this.#random
    for (const { machine, host } of cluster.nodes)
      for (const directory of shape.directories)
        if (random.chance(0.5) && flipRow(machine.disk, directory, random)) {
          cluster.telemetry.note(host, 'fault: bits of a table row flip', { directory })
          count('flipped rows')
        }
  }

  /** A replica gets at most one corrupt header, with an intact body. Otherwise it cannot prove the batches around them on its own. */
  #flip({ planned, machine, host }: ClusterNode, name: string, record: AcknowledgedRecord): void {
    const { cluster, injections, count } = this.#context
    const replica = `${host} ${name}`
    if (this.#corruptRecords.has(`${replica} ${record.id}`)) return
    const part = !this.#corruptHeaders.has(replica) && this.#random.chance(0.5) ? 'header' : 'body'
    if (!flipRecord(machine.disk, record, part, this.#random)) return
    this.#corruptRecords.add(`${replica} ${record.id}`)
    if (part === 'header') this.#corruptHeaders.add(replica)
    injections.add({ type: 'flipped', node: planned.id, recordId: record.id })
    cluster.telemetry.note(host, `fault: bits of ${name}@${record.offset} flip`, { part })
    count('flipped bits')
  }

  /** The controller may reject the request, or be unable to answer. */
  async #demote({ planned: { id } }: ClusterNode): Promise<void> {
    await orUndefined(async () => this.#clients.admin().demoteBroker(id, { timeoutMs: 3000 }))
  }

  async #demoteAndSwitchOff(node: ClusterNode): Promise<void> {
    if (this.#random.chance(0.5)) await this.#demote(node)
    else {
      this.#hang(node, this.#context.shape.directories)
      await this.awaitDemotions()
    }
    await sleep(this.#context.cluster.clock, this.#random.below(1500))
    this.#switchOff(node, 'kill')
  }

  #switchOff(node: ClusterNode, mode: 'kill' | 'power-loss'): void {
    this.#context.cluster.stop(node, mode)
    this.#note(node, { type: 'down', node: node.planned.id })
  }

  /**
   * The followers of a partition that the node leads, if they run and have no other fault. Without a working link between
   * them, nothing shows which end of a cut link is at fault.
   */
  #followersOf(node: ClusterNode): readonly ClusterNode[] | undefined {
    return partitionsOf(this.#context.monitor.image())
      .filter(({ registration }) => registration.leader === node.planned.id)
      .map(({ registration: { replicas } }) =>
        this.#soundNodes().filter(
          (other) => other !== node && replicas.some((id) => id === other.planned.id),
        ),
      )
      .find(({ length }) => length === 2)
  }

  /** Clients still reach the node. */
  #cut(node: ClusterNode, others: readonly ClusterNode[]): void {
    const { network } = this.#context.cluster
    if (node.node?.status().isActiveController === true) this.#context.count('cut-off controllers')
    for (const { host } of others.filter((other) => other !== node)) {
      network.links.cut(host, node.host)
      network.links.cut(node.host, host)
    }
    this.#note(node, { type: 'down', node: node.planned.id })
  }

  #hang(node: ClusterNode, directories: readonly string[]): void {
    for (const directory of directories) {
      this.#repairs.push(node.machine.disk.hang(directory))
      this.#note(node, { type: 'unwritable', node: node.planned.id, directory })
    }
  }

  #slowDown(node: ClusterNode): void {
    const { disk } = node.machine
    const syncMs = drawBetween(this.#random, 80, 500)
    disk.extraLatencyMs = (operation) => (operation === 'sync' ? syncMs : 0)
    this.#repairs.push(() => {
      disk.extraLatencyMs = undefined
    })
    this.#faulty.add(node)
  }

  #fill(node: ClusterNode, directory: string, type: 'unwritable' | 'low'): void {
    const { disk } = node.machine
    disk.volumeBytes.set(directory, type === 'low' ? disk.usedBytes(directory) + lowFreeBytes : 0)
    this.#repairs.push(() => disk.volumeBytes.delete(directory))
    this.#note(node, { type, node: node.planned.id, directory })
  }

  #note(node: ClusterNode, injection: Injection): void {
    this.#faulty.add(node)
    this.#context.injections.add(injection)
  }

  async #shutDown(node: ClusterNode): Promise<void> {
    node.shouldRun = false
    let hasEnded = false
    const end = (): void => {
      hasEnded = true
    }
    Promise.resolve(node.node?.shutdown()).then(end, end)
    await this.#waitFor(() => hasEnded)
    this.#context.cluster.stop(node, 'kill')
  }

  async #crash(nodes: readonly ClusterNode[]): Promise<void> {
    for (const node of nodes) {
      this.#context.cluster.stop(node, this.#random.chance(0.5) ? 'kill' : 'power-loss')
      this.#context.injections.add({ type: 'crashed', node: node.planned.id })
    }
    await sleep(this.#context.cluster.clock, this.#random.below(2000))
    await this.#restart(nodes)
  }

  async #replaceDisk(node: ClusterNode, directory: string): Promise<void> {
    const { cluster, injections } = this.#context
    cluster.stop(node, 'kill')
    node.machine.disk.wipe(directory)
    injections.add({ type: 'wiped', node: node.planned.id, directory })
    await formatLost(cluster, node)
    await this.#restart([node])
  }

  async #restart(nodes: readonly ClusterNode[]): Promise<void> {
    for (const node of nodes) this.#context.cluster.start(node)
    await this.#waitFor(() => nodes.every(isReady))
  }

  async #waitFor(condition: () => boolean): Promise<void> {
    const { clock } = this.#context.cluster
    for (const endAtMs = clock.nowMs() + waitMsMax; !condition() && clock.nowMs() < endAtMs;)
      await sleep(clock, 200)
  }
}

export function isReady({ node, planned }: ClusterNode): boolean {
  if (node === undefined) return false
  return !planned.roles.includes('broker') || node.status().broker?.state === 'running'
}
