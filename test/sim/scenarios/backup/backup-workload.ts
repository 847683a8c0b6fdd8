/**
 * The workload of the `backup` scenario. It runs the drill while the cluster and its store fail, and copies the bucket
 * whenever a restore point is published. It then leaves partitions without a leader. At the end it checks the restore
 * points of each copy, restores a complete one into a new cluster, and lets the applications resume there.
 */
import { present } from '../../../../src/base/assert.ts'
import { type Random } from '../../../../src/base/random.ts'
import {
  decodeHead,
  headName,
  type PointEntry,
} from '../../../../src/features/tiered-storage/core/backup/series.ts'
import { restoreCluster } from '../../../../src/features/tiered-storage/restore/restore-cluster.ts'
import { PortableClient } from '../../../portable-client.ts'
import { SluiceError } from '../../../../src/client/errors.ts'
import { sleep } from '../../../../src/runtime/sleep.ts'
import { type Violation } from '../../../../src/testkit/sim/history.ts'
import { type ScenarioWorkload } from '../cluster/scenario-workload.ts'
import { type WorkloadContext } from '../cluster/start-workload.ts'
import {
  SimObjectStore,
  type StoreFaultKind,
  frozenStore,
} from '../../../../src/features/tiered-storage/sim/sim-object-store.ts'
import { SimCluster } from '../../../../src/testkit/sim/sim-cluster.ts'
import { checkIncluded, checkResumed } from './drill-rules.ts'
import { Drill, drillTopics, readDrillTopics, rowsConfig } from './drill.ts'
import { checkPoint, type OpenPoint, openPoint } from './point-checker.ts'
import { SeriesChecker } from './series-checker.ts'
import { stageOutage } from './staged-outage.ts'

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
  readonly head: readonly PointEntry[]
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

  constructor(context: WorkloadContext, plan: BackupPlan) {
    const { cluster, count } = context
    this.#context = context
    this.#plan = plan
    this.#random = cluster.scheduler.random.fork('backup')
    this.#drill = this.#drillOn(cluster)
    cluster.find(SimObjectStore).onChange = (key, bytes) => {
      if (bytes === undefined && key.includes('/backups/')) count('objects expired')
      if (bytes === undefined || !key.endsWith(`/${headName}`)) return
      const head = decodeHead(bytes)
      if (head.at(-1)?.isPartial === true) count('partial restore points')
      count(this.#healedCount === undefined ? 'restore points under faults' : 'restore points')
      const committedCount = this.#drill.committed.length
      this.#copies.push({
        objects: new Map(cluster.find(SimObjectStore).objects),
        head,
        committedCount,
      })
    }
  }

  start(): void {
    const { faultKinds, faultChance } = this.#plan
    this.#context.cluster.find(SimObjectStore).faults = () =>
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
    const isDone =
      this.#copies.length >= (this.#healedCount ?? 0) + 2 && this.#kinds().at(-1) === false
    return isDone ? undefined : 'no complete restore point is taken'
  }

  async close(): Promise<readonly Violation[]> {
    const { cluster } = this.#context
    await this.#starting
    const client = clientOf(cluster)
    const stalls = await stageOutage(this.#context, client, () => this.#kinds())
    if (stalls.length > 0) return stalls
    await this.#drill.stop()
    const copies = [...this.#copies]
    await client.admin.alterConfig({ type: 'cluster', name: '' }, { 'backup.topics': '' })
    await client.close()
    const series = new SeriesChecker()
    for (const [index, copy] of copies.entries()) {
      const earlier = this.#drill.committed.slice(0, copies[index - 1]?.committedCount ?? 0)
      const violations = await this.#checkCopy(copy, series, earlier)
      if (violations.length > 0) return violations
    }
    // In a copy whose newest restore point is partial, this is the one that expiry had to keep.
    const usable = copies.filter(({ head }) => head.some(isComplete))
    const { objects = new Map() } =
      usable.at(-1 - this.#random.below(Math.ceil(usable.length / 2))) ?? {}
    return this.#restoreAndResume(await openPoint(frozenStore(objects), cluster.clock, isComplete))
  }

  counts(): Readonly<Record<string, number>> {
    return { transfers: this.#drill.committed.length }
  }

  #kinds(): readonly boolean[] {
    return this.#copies.map(({ head }) => head.at(-1)?.isPartial === true)
  }

  /** `earlier` are the transfers that were acknowledged before the newest restore point began. */
  async #checkCopy(
    { objects, head }: BucketCopy,
    series: SeriesChecker,
    earlier: readonly string[],
  ): Promise<readonly Violation[]> {
    const open = async ({ name }: PointEntry): Promise<OpenPoint> =>
      openPoint(frozenStore(objects), this.#context.cluster.clock, (one) => one.name === name)
    const entry = present(head.at(-1), 'a restore point')
    const newest = await open(entry)
    const { topics, violations } = await checkPoint(newest)
    const { needed, violations: ofSeries } = series.observe(head, entry, newest.point.document)
    const hasDebits =
      newest.point.document.partial?.topics.every(({ name }) => name !== 'debits') ?? true
    const all = [...violations, ...ofSeries, ...(hasDebits ? checkIncluded(topics, earlier) : [])]
    for (const older of head)
      if (older === head[0] || needed.some(({ name }) => name === older.name))
        all.push(...(await checkPoint(await open(older))).violations)
    return all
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

function isComplete({ isPartial }: PointEntry): boolean {
  return !isPartial
}

function clientOf(cluster: SimCluster): PortableClient {
  const bootstrap = cluster.bootstrap().map(({ host, port }) => `${host}:${port}`)
  return new PortableClient(cluster.clientPorts(), { bootstrap, requestTimeoutMs: 3000 })
}
