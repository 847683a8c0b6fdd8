/**
 * The workload of the `limits` scenario: the members of the `queues` scenario on a topic with few keys, in a group with
 * limits. An operator pauses the group and discards its records meanwhile.
 */
import { textOf } from '../../../../src/base/bytes.ts'
import { type Random } from '../../../../src/base/random.ts'
import { groupResource } from '../../../../src/config/settings/group-settings.ts'
import {
  type QueueLimits,
  queueLimitsOf,
} from '../../../../src/features/queues/core/settings/queue-settings.ts'
import { discardJobs } from '../../../../src/features/queues/client/admin/discard-jobs.ts'
import { type PortableClient } from '../../../portable-client.ts'
import { SluiceError } from '../../../../src/client/errors.ts'
import { sleep } from '../../../../src/runtime/sleep.ts'
import { type Violation } from '../../../../src/testkit/sim/history.ts'
import { LimitChecker } from '../checker/limit-checker.ts'
import { type ScenarioWorkload } from '../cluster/scenario-workload.ts'
import { type WorkloadContext } from '../cluster/start-workload.ts'
import { type QueuePlan, queueGroup as group, QueueWorkload } from './queue-workload.ts'
import { newClient } from './retry-clients.ts'

/** The configuration of a seed's queue. */
export interface LimitPlan extends QueuePlan {
  readonly partitionCount: number
  readonly keyCount: number
  readonly lookaheadCount: number
  readonly limits: Omit<QueueLimits, 'isPaused'>
}

const topic = 'jobs'
const jobCountMax = 70
/** The interval at which the brokers' metadata is sampled. */
const sampleMs = 20

export class LimitWorkload implements ScenarioWorkload {
  readonly topics: ScenarioWorkload['topics']
  readonly #context: WorkloadContext
  readonly #plan: LimitPlan
  readonly #checker: LimitChecker
  readonly #queue: QueueWorkload
  readonly #counts: Record<string, number> = {}
  #operator: PortableClient | undefined
  #phase: 'working' | 'finishing' | 'draining' | 'closed' = 'working'
  #failure: { readonly cause: unknown } | undefined

  constructor(context: WorkloadContext, plan: LimitPlan) {
    const checker = new LimitChecker(plan.limits, plan.lockMs)
    this.#context = context
    this.#plan = plan
    this.#checker = checker
    this.#queue = new QueueWorkload(context, plan, {
      topic,
      partitionCount: plan.partitionCount,
      observe: (event) => {
        checker.observe(event)
      },
      mayBeDiscarded: (recordName) => checker.mayBeDiscarded(recordName),
    })
    this.topics = [...this.#queue.topics, { name: topic, partitionCount: plan.partitionCount }]
  }

  start(): void {
    this.#run().catch((cause: unknown) => {
      this.#failure ??= { cause }
    })
  }

  finish(): void {
    this.#phase = 'finishing'
  }

  pendingWork(): string | undefined {
    if (this.#failure !== undefined) throw this.#failure.cause
    return this.#phase === 'draining' ? this.#queue.pendingWork() : 'the operator has not finished'
  }

  async close(): Promise<readonly Violation[]> {
    this.#phase = 'closed'
    const violations = await this.#queue.close()
    const records: { name: string; key: string | undefined }[] = []
    const all = { from: 'earliest', until: 'end' } as const
    for await (const record of this.#client().consumer().subscribe(topic, all)) {
      const [name, { key }] = [`${topic}-${record.partition}`, record.raw()]
      records.push({ name: `${name}@${record.offset}`, key: key && `${name} ${textOf(key)}` })
    }
    await this.#client().close()
    return [...violations, ...this.#checker.finish(records)]
  }

  counts(): Readonly<Record<string, number>> {
    return { ...this.#queue.counts(), ...this.#counts }
  }

  async #run(): Promise<void> {
    const { clock, scheduler } = this.#context.cluster
    const random = scheduler.random.fork('limits')
    const { admin } = this.#client()
    const { limits, lookaheadCount } = this.#plan
    const lookahead = { 'sluice.share.key.lookahead': String(lookaheadCount) }
    while (this.#knownLimits().some((one) => Object.keys(limits).some((name) => !(name in one)))) {
      await succeeds(admin.alterConfig({ type: 'group', name: group }, lookahead))
      await succeeds(admin.queues.setLimits(group, limits))
      await sleep(clock, sampleMs)
    }
    this.#queue.start()
    const watching = this.#watchPauses()
    await Promise.all([this.#produce(random.fork('jobs')), this.#operate(random.fork('operator'))])
    this.#queue.finish()
    this.#phase = 'draining'
    // A delayed request may pause the group again.
    while (!this.#isClosed()) {
      if (this.#knownLimits().some(({ isPaused }) => isPaused))
        await succeeds(admin.queues.resume(group))
      await sleep(clock, 100)
    }
    await watching
  }

  async #produce(random: Random): Promise<void> {
    const { cluster, shape } = this.#context
    const producer = this.#client().producer({ compression: random.chance(0.5) ? 'gzip' : 'none' })
    for (let count = 0; count === 0 || (count < jobCountMax && this.#phase === 'working');) {
      const records = Array.from({ length: 1 + random.below(20) }, () => ({
        ...(random.chance(0.9) && { key: `key-${random.below(this.#plan.keyCount)}` }),
        value: 'x'.repeat(random.below(600)),
      }))
      count += records.length
      await succeeds(producer.sendMany(topic, records))
      await sleep(cluster.clock, (random.next() * shape.faultsMs) / 4)
    }
  }

  async #operate(random: Random): Promise<void> {
    const { cluster, shape } = this.#context
    const { queues } = this.#client().admin
    for (;;) {
      await sleep(cluster.clock, (random.next() * shape.faultsMs) / 2)
      if (this.#phase !== 'working') return
      if (random.chance(0.5)) {
        await this.#discard(random)
        continue
      }
      await succeeds(queues.pause(group))
      await sleep(cluster.clock, random.next() * 1000)
      await succeeds(queues.resume(group))
    }
  }

  /** Discards all records of a partition, as a purge does, or a few. */
  async #discard(random: Random): Promise<void> {
    const { cluster, monitor } = this.#context
    const partition = random.below(this.#plan.partitionCount)
    const end = monitor.highWatermarkOf(topic, partition)
    if (end === 0) return
    const first = random.chance(0.4) ? 0 : random.below(end)
    const last = first === 0 ? end - 1 : Math.min(end - 1, first + random.below(3))
    const names = Array.from(
      { length: last - first + 1 },
      (_, at) => `${topic}-${partition}@${first + at}`,
    )
    const fromMs = cluster.clock.nowMs()
    const connection = this.#client().connection()
    const deadline = { atMs: connection.ports.clock.nowMs() + 3000 }
    const isDone = await succeeds(
      discardJobs(connection, group, [{ topic, partition, first, last }], deadline),
    )
    this.#checker.discarded(names, { fromMs, toMs: isDone ? cluster.clock.nowMs() : Infinity })
    if (isDone) this.#count('discards')
  }

  /** Reports the periods in which all running nodes knew that the group was paused. */
  async #watchPauses(): Promise<void> {
    const { clock } = this.#context.cluster
    let period: { readonly fromMs: number; toMs: number } | undefined
    while (!this.#isClosed()) {
      if (!this.#knownLimits().every(({ isPaused }) => isPaused)) period = undefined
      else if (period !== undefined) period.toMs = clock.nowMs()
      else {
        period = { fromMs: clock.nowMs(), toMs: clock.nowMs() }
        this.#checker.paused(period)
        this.#count('pauses')
      }
      await sleep(clock, sampleMs)
    }
  }

  /** The limits in the metadata of each running node. If none is running, there are none. */
  #knownLimits(): readonly QueueLimits[] {
    const { cluster } = this.#context
    const images = cluster.nodes.flatMap((node) => cluster.partsOf(node)?.metadata.current() ?? [])
    const configs = images.map((image) => image.configs.get(groupResource(group)) ?? {})
    return (configs.length === 0 ? [{}] : configs).map(queueLimitsOf)
  }

  #isClosed(): boolean {
    return this.#phase === 'closed'
  }

  #client(): PortableClient {
    return (this.#operator ??= newClient(this.#context.cluster))
  }

  #count(name: string): void {
    this.#counts[name] = (this.#counts[name] ?? 0) + 1
  }
}

/** Resolves with false if an SDK call fails. */
async function succeeds(call: Promise<unknown>): Promise<boolean> {
  try {
    await call
    return true
  } catch (cause) {
    if (!(cause instanceof SluiceError)) throw cause
    return false
  }
}
