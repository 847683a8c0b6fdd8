/**
 * The workload of the `backup` scenario. It runs the drill while the cluster and its store fail, and copies the bucket
 * whenever a restore point is published. At the end it checks the newest and the oldest restore point of each copy,
 * restores one into a new cluster, and lets the applications resume there.
 */
import { type Random } from '../../base/random.ts'
import { headName } from '../../core/backup/series.ts'
import { restoreCluster } from '../../engine/backup/restore-cluster.ts'
import { ClusterClient } from '../../engine/client/client.ts'
import { SluiceError } from '../../engine/client/errors.ts'
import { sleep } from '../../engine/runtime/sleep.ts'
import { type Violation } from '../checker/history.ts'
import { type ScenarioWorkload } from '../cluster/scenario-workload.ts'
import { type WorkloadContext } from '../cluster/start-workload.ts'
import { type StoreFaultKind } from '../network/sim-object-store.ts'
import { SimCluster } from '../sim-cluster.ts'
import { checkIncluded, checkResumed } from './drill-rules.ts'
import { Drill, drillTopics, readDrillTopics, rowsConfig } from './drill.ts'
import { checkPoint, frozenStore, type OpenPoint, openPoint } from './point-checker.ts'

export interface BackupPlan {
  readonly faultKinds: readonly StoreFaultKind[]
  /** Fraction of store requests that fail. */
  readonly faultChance: number
  readonly pauseMsMax: number
  /** Whether `credits` also uses tiered storage, so that its older records are copied from there. */
  readonly hasTieredTopic: boolean
}

/** The bucket at the moment when a restore point was published. */
interface BucketCopy {
  readonly objects: ReadonlyMap<string, Uint8Array>
  /** The number of transfers that had been acknowledged. */
  readonly committedCount: number
}

const resumeMsMax = 30_000
const pollMs = 500

export class BackupWorkload implements ScenarioWorkload {
  readonly topics = drillTopics
  readonly #context: WorkloadContext
  readonly #plan: BackupPlan
  readonly #random: Random
  readonly #drill: Drill
  readonly #copies: BucketCopy[] = []
  #starting: Promise<void> | undefined
  /** The number of restore points when the faults ended. */
  #healedCount: number | undefined
  #stopping: Promise<void> | undefined
  #isStopped = false

  constructor(context: WorkloadContext, plan: BackupPlan) {
    const { cluster, count } = context
    this.#context = context
    this.#plan = plan
    this.#random = cluster.scheduler.random.fork('backup')
    this.#drill = this.#drillOn(cluster)
    cluster.objectStore.onChange = (key, bytes) => {
      if (bytes === undefined && key.includes('/backups/')) count('objects expired')
      if (!key.endsWith(`/${headName}`)) return
      count(this.#healedCount === undefined ? 'restore points under faults' : 'restore points')
      const committedCount = this.#drill.committed.length
      this.#copies.push({ objects: new Map(cluster.objectStore.objects), committedCount })
    }
  }

  start(): void {
    const { faultKinds, faultChance } = this.#plan
    this.#context.cluster.objectStore.faults = () =>
      this.#healedCount === undefined && this.#random.chance(faultChance)
        ? faultKinds[this.#random.below(faultKinds.length)]
        : undefined
    this.#starting = this.#configureTopics()
    this.#drill.startWriters()
    this.#drill.startApplications()
  }

  finish(): void {
    this.#healedCount = this.#copies.length
  }

  /** The drill continues until two more restore points exist, so that these are also taken under load. */
  pendingWork(): string | undefined {
    if (this.#copies.length < (this.#healedCount ?? 0) + 2) return 'no restore point is taken'
    this.#stopping ??= this.#drill.stop().finally(() => (this.#isStopped = true))
    this.#stopping.catch(() => undefined)
    return this.#isStopped ? undefined : 'the drill is stopping'
  }

  async close(): Promise<readonly Violation[]> {
    const { cluster } = this.#context
    await Promise.all([this.#starting, this.#stopping])
    const copies = [...this.#copies]
    const client = clientOf(cluster)
    await client.admin.alterConfig({ type: 'cluster', name: '' }, { 'backup.topics': '' })
    await client.close()
    for (const [index, { objects }] of copies.entries()) {
      const store = frozenStore(objects)
      const newest = await checkPoint(await openPoint(store, cluster.clock, -1))
      const oldest = await checkPoint(await openPoint(store, cluster.clock, 0))
      const earlier = this.#drill.committed.slice(0, copies[index - 1]?.committedCount ?? 0)
      const violations = [
        ...newest.violations,
        ...oldest.violations,
        ...checkIncluded(newest.topics, earlier),
      ]
      if (violations.length > 0) return violations
    }
    const { objects = new Map() } =
      copies.at(-1 - this.#random.below(Math.ceil(copies.length / 2))) ?? {}
    return this.#restoreAndResume(await openPoint(frozenStore(objects), cluster.clock, -1))
  }

  counts(): Readonly<Record<string, number>> {
    return { transfers: this.#drill.committed.length }
  }

  async #configureTopics(): Promise<void> {
    const client = clientOf(this.#context.cluster)
    const tiered = {
      'remote.storage.enable': 'true',
      'local.retention.bytes': '0',
      'segment.ms': '100',
    }
    const configs = { rows: rowsConfig, ...(this.#plan.hasTieredTopic && { credits: tiered }) }
    for (const [name, config] of Object.entries(configs))
      await client.admin.alterConfig({ type: 'topic', name }, config).catch((cause: unknown) => {
        if (!(cause instanceof SluiceError)) throw cause
      })
    await client.close()
  }

  async #restoreAndResume(from: OpenPoint): Promise<readonly Violation[]> {
    const { cluster: source, count } = this.#context
    const defects: Violation[] = []
    const target = new SimCluster(source.scheduler, targetShape, {
      violate: (violation) => defects.push(violation),
      onResponse: () => undefined,
    })
    await target.format()
    for (const node of target.nodes) target.start(node)
    const client = clientOf(target)
    while (target.nodes.some(({ node }) => node === undefined)) await sleep(target.clock, pollMs)
    await restoreCluster(client, from, { timeoutMs: resumeMsMax })
    const drill = this.#drillOn(target)
    drill.startApplications()
    let violations: readonly Violation[] = []
    for (let waitedMs = 0; waitedMs < resumeMsMax; waitedMs += pollMs) {
      await sleep(target.clock, pollMs)
      violations = checkResumed(await readDrillTopics(client))
      if (violations.length === 0) break
    }
    await drill.stop()
    // A total that is right for a moment could still grow, if the application counted a record twice.
    if (violations.length === 0) violations = checkResumed(await readDrillTopics(client))
    await client.close()
    count('restores')
    return [...defects, ...violations]
  }

  #drillOn(cluster: SimCluster): Drill {
    const { pauseMsMax } = this.#plan
    const random = this.#random.fork('drill')
    return new Drill({
      newClient: () => clientOf(cluster),
      clock: cluster.clock,
      random,
      pauseMsMax,
    })
  }
}

const targetShape: ConstructorParameters<typeof SimCluster>[1] = {
  nodes: [{ id: 11, roles: ['broker', 'controller'] }],
  settings: {
    'offsets.topic.num.partitions': '2',
    'transaction.state.log.num.partitions': '1',
    'share.coordinator.state.topic.num.partitions': '1',
    'group.consumer.heartbeat.interval.ms': '200',
  },
  directories: ['/data'],
  wallSkewMsMax: 0,
  delays: { usualMs: 0.2, slowChance: 0, slowMsMax: 0 },
}

function clientOf(cluster: SimCluster): ClusterClient {
  const bootstrap = cluster.bootstrap().map(({ host, port }) => `${host}:${port}`)
  return new ClusterClient(cluster.clientPorts(), { bootstrap, requestTimeoutMs: 3000 })
}
