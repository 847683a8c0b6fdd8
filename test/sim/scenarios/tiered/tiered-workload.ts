/**
 * The workload of the `tiered` scenario. It injects object store faults, runs the bucket checker, and repeatedly starts
 * consumers at the earliest offset, so that they read records that only the store has. Their reads are part of the
 * shared history. It can wrap another scenario's workload.
 */
import { type Random } from '../../../../src/base/random.ts'
import { type FetchResponse } from '../../../../src/protocol/core/api/fetch.ts'
import { isRemoteStorageEnabled } from '../../../../src/features/tiered-storage/core/tiered/policy.ts'
import { PortableClient } from '../../../portable-client.ts'
import { sleep } from '../../../../src/runtime/sleep.ts'
import { type Violation } from '../../../../src/testkit/sim/history.ts'
import { partitionsOf } from '../cluster/final-state.ts'
import { type ScenarioWorkload } from '../cluster/scenario-workload.ts'
import { topicsOf, type WorkloadContext } from '../cluster/start-workload.ts'
import { WorkloadConsumer, type WorkloadTopic } from '../cluster/workload.ts'
import {
  SimObjectStore,
  type StoreFaultKind,
  type StoreRequest,
} from '../../../../src/features/tiered-storage/sim/sim-object-store.ts'
import { wrapRequests } from '../network/wrap-requests.ts'
import { BucketChecker } from './bucket-checker.ts'
import { RestoreCheck } from './restore-check.ts'

/** The object store faults of one seed. */
export interface StorePlan {
  readonly faultKinds: readonly StoreFaultKind[]
  /** Fraction of requests that fail. */
  readonly faultChance: number
  /** Whether there are periods in which all requests fail, or all requests of one node. */
  readonly hasOutages: boolean
  /** Whether the topics are restored from a copy of the bucket at the end. */
  readonly isRestored: boolean
}

const inspectMs = 20
const readerLifetimeMsMax = 2500
const outageMsMax = 2500
/** Mean interval between copies of the bucket. The last copy is restored. */
const backupEveryMs = 3000

export class TieredWorkload implements ScenarioWorkload {
  readonly topics: readonly WorkloadTopic[]
  readonly #context: WorkloadContext
  readonly #plan: StorePlan
  readonly #inner: ScenarioWorkload | undefined
  readonly #checker: BucketChecker
  readonly #random: Random
  readonly #client: PortableClient
  readonly #restore: RestoreCheck | undefined
  readonly #running: Promise<unknown>[] = []
  #reader: WorkloadConsumer | undefined
  /** The consumer that started after the faults, and reads to the end. */
  #lastReader: WorkloadConsumer | undefined
  #outage: { readonly untilMs: number; readonly host: string | undefined } | undefined
  #phase: 'faults' | 'finishing' | 'closed' = 'faults'

  constructor(context: WorkloadContext, plan: StorePlan, inner: ScenarioWorkload | undefined) {
    const { cluster } = context
    this.#context = context
    this.#plan = plan
    this.#inner = inner
    this.topics = inner?.topics ?? []
    this.#random = cluster.scheduler.random.fork('store-faults')
    this.#checker = new BucketChecker(cluster.find(SimObjectStore))
    cluster.find(SimObjectStore).onChange = (key, bytes) => {
      this.#checker.changed(key, bytes === undefined)
      if (key.endsWith('.records'))
        context.count(bytes === undefined ? 'objects removed' : 'objects')
    }
    const bootstrap = cluster.bootstrap().map(({ host, port }) => `${host}:${port}`)
    const ports = cluster.clientPorts()
    const transport = wrapRequests(ports.transport, (channel) => async (api, request, options) => {
      const outcome = await channel.request(api, request, options)
      if (api === 'fetch' && outcome.ok && context.shape.rot === undefined)
        this.#checker.fetched(outcome.value as FetchResponse)
      return outcome
    })
    const options = { bootstrap, rack: context.shape.clientRack ?? '', requestTimeoutMs: 3000 }
    this.#client = new PortableClient({ ...ports, transport }, options)
    this.#restore = plan.isRestored ? new RestoreCheck(context) : undefined
  }

  start(): void {
    this.#context.cluster.find(SimObjectStore).faults = (request) => this.#faultOf(request)
    this.#inner?.start()
    this.#running.push(this.#monitorLoop(), this.#readRepeatedly())
  }

  finish(): void {
    this.#phase = 'finishing'
    this.#inner?.finish()
  }

  pendingWork(): string | undefined {
    // After a violation, do not wait for convergence, which may never happen.
    if (this.#checker.violations.length > 0) return undefined
    return this.#inner?.pendingWork() ?? this.#unfinished()
  }

  async close(): Promise<readonly Violation[]> {
    this.#phase = 'closed'
    await this.#reader?.close()
    await Promise.all(this.#running)
    const { violations } = this.#checker
    const innerViolations = violations.length > 0 ? [] : ((await this.#inner?.close()) ?? [])
    const restoreViolations = violations.length > 0 ? [] : ((await this.#restore?.check()) ?? [])
    await this.#client.close()
    return [...violations, ...innerViolations, ...restoreViolations]
  }

  counts(): Readonly<Record<string, number>> {
    return this.#inner?.counts() ?? {}
  }

  #faultOf({ operation, from }: StoreRequest): StoreFaultKind | undefined {
    const { cluster, count } = this.#context
    if (operation === 'read') count('ranges read')
    if (this.#phase !== 'faults') return undefined
    const { faultKinds, faultChance } = this.#plan
    const outage = this.#outage
    const isInOutage =
      outage !== undefined &&
      cluster.scheduler.nowMs() < outage.untilMs &&
      (outage.host ?? from) === from
    if (!isInOutage && !this.#random.chance(faultChance)) return undefined
    count('store faults')
    return faultKinds[this.#random.below(faultKinds.length)]
  }

  /** Periodically inspects all replicas, starts outages, and copies the bucket. */
  async #monitorLoop(): Promise<void> {
    const { cluster } = this.#context
    const random = this.#random.fork('outages')
    const backups = this.#random.fork('backups')
    while (this.#phase !== 'closed') {
      this.#inspectReplicas()
      if (backups.chance(inspectMs / backupEveryMs)) this.#restore?.takeBackup()
      if (this.#plan.hasOutages && random.chance(inspectMs / (2 * outageMsMax))) {
        const host = cluster.nodes[random.below(2 * cluster.nodes.length)]?.host
        this.#outage = { untilMs: cluster.scheduler.nowMs() + random.next() * outageMsMax, host }
      }
      await sleep(cluster.clock, inspectMs)
    }
  }

  #inspectReplicas(): void {
    const { cluster, monitor } = this.#context
    const image = monitor.image()
    if (image === undefined) return
    for (const node of cluster.nodes)
      for (const hosted of cluster.partsOf(node)?.hosted() ?? [])
        if (isRemoteStorageEnabled(image, hosted.topicName))
          this.#checker.inspect(node.host, hosted)
  }

  async #readRepeatedly(): Promise<void> {
    const { cluster, shape, history, monitor } = this.#context
    const random = this.#random.fork('readers')
    const parts = {
      topics: topicsOf(shape),
      clock: cluster.clock,
      isCompacted: false,
      hasLargeValues: false,
      record: history.observe.bind(history),
      highWatermarkOf: monitor.highWatermarkOf.bind(monitor),
    }
    for (let count = 0; this.#phase !== 'closed'; count++) {
      const reader = new WorkloadConsumer(parts, `again-${count}`, this.#client)
      this.#reader = reader
      const reading = Promise.all(parts.topics.map(async ({ name }) => reader.run(name)))
      if (this.#phase === 'finishing') {
        this.#lastReader = reader
        await reading
        return
      }
      await sleep(cluster.clock, random.next() * readerLifetimeMsMax)
      await reader.close()
      await reading
    }
  }

  #unfinished(): string | undefined {
    const { cluster, monitor, history, shape } = this.#context
    const image = monitor.image()
    if (image === undefined || cluster.find(SimObjectStore).pendingCount > 0)
      return 'the object store has requests in flight'
    for (const { topic, topicId, partition } of partitionsOf(image)) {
      if (!isRemoteStorageEnabled(image, topic)) continue
      const name = `${topic}-${partition}`
      const end = monitor.highWatermarkOf(topic, partition)
      const stored = this.#checker.endOf(`${topicId}/${partition}`)
      if (stored < end) return `O4: ${name} is uploaded to ${stored} of ${end}`
      const read = Math.max(this.#lastReader?.position(name) ?? 0, history.deletedTo(name))
      const isRead = read >= end || !topicsOf(shape).some((own) => own.name === topic)
      if (!isRead) return `${name} has been reread to ${read} of ${end}`
    }
    const ids = new Set<string>(image.topics.keys())
    const orphan = this.#checker.findOrphan((topicId) => ids.has(topicId))
    return orphan === undefined ? undefined : `O4: no manifest references ${orphan}`
  }
}
