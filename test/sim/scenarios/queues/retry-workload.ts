/**
 * The workload of the `retries` scenario. In each round, workers put jobs into a backoff of an hour and stop. An
 * operator then purges the queue, recreates its topic or resets its group. At the end the queue is drained, with
 * `deliverNow` standing in for the hour.
 */
import { present } from '../../../../src/base/assert.ts'
import { textOf } from '../../../../src/base/bytes.ts'
import { releaseWaitMsMax } from '../../../../src/features/queues/core/api/share-groups.ts'
import { defaultRetryTopic } from '../../../../src/cluster/ownership/core/names.ts'
import { type PortableClient } from '../../../portable-client.ts'
import { SluiceError } from '../../../../src/client/errors.ts'
import { sleep } from '../../../../src/runtime/sleep.ts'
import { type Violation } from '../../../../src/testkit/sim/history.ts'
import { RetryChecker } from '../checker/retry-checker.ts'
import { type ScenarioWorkload } from '../cluster/scenario-workload.ts'
import { type WorkloadContext } from '../cluster/start-workload.ts'
import {
  type BackoffKind,
  messageBytesMax,
  newClient,
  queueNames,
  type RetryContext,
  RetryWorker,
  sendJobs,
} from './retry-clients.ts'

export const operations = ['purge', 'recreate', 'reset'] as const

/** The configuration of a seed's queue. */
export interface RetryPlan {
  readonly partitions: number
  readonly backoff: BackoffKind
  /**
   * The operation after each round. Without any, the seed rolls back a deployment: a worker that started before the
   * retry topic existed must drain the queue alone.
   */
  readonly operations: readonly (typeof operations)[number][]
}

const { topic, group, deadLetter } = queueNames
const retryTopic = defaultRetryTopic(topic, group)

export class RetryWorkload implements ScenarioWorkload {
  readonly topics = []
  readonly #context: WorkloadContext
  readonly #plan: RetryPlan
  readonly #checker = new RetryChecker()
  readonly #counts: Record<string, number> = {}
  readonly #clients: RetryContext
  #operator: PortableClient | undefined
  /** What the operator is waiting for. Undefined once the queue is drained. */
  #step: string | undefined = 'the start'
  #isFinishing = false
  /** A job whose retry record a fault prevented waits for a minute, which outlasts a seed. `close` then awaits the drain. */
  #lateDeadlineAtMs: number | undefined
  #failure: { readonly cause: unknown } | undefined

  constructor(context: WorkloadContext, plan: RetryPlan) {
    const { cluster } = context
    this.#context = context
    this.#plan = plan
    this.#clients = {
      cluster,
      checker: this.#checker,
      random: cluster.scheduler.random.fork('retries'),
      count: (name) => {
        this.#counts[name] = (this.#counts[name] ?? 0) + 1
      },
    }
  }

  start(): void {
    this.#watch(this.#run())
  }

  finish(): void {
    const { telemetry, clock } = this.#context.cluster
    this.#isFinishing = true
    if (telemetry.lines().some(({ event }) => event === 'retry-not-written'))
      this.#lateDeadlineAtMs = clock.nowMs() + 2 * releaseWaitMsMax
  }

  pendingWork(): string | undefined {
    return this.#lateDeadlineAtMs === undefined ? this.#pendingStep() : undefined
  }

  #pendingStep(): string | undefined {
    if (this.#failure !== undefined) throw this.#failure.cause
    return this.#step === undefined ? undefined : `the operator waits for ${this.#step}`
  }

  async close(): Promise<readonly Violation[]> {
    const { clock } = this.#context.cluster
    for (let message; (message = this.#pendingStep()) !== undefined;) {
      if (clock.nowMs() > (this.#lateDeadlineAtMs ?? 0)) return [{ rule: 'liveness', message }]
      await sleep(clock, 300)
    }
    const all = { from: 'earliest', until: 'end' } as const
    for await (const record of this.#client().consumer().subscribe(deadLetter, all)) {
      this.#checker.deadLettered(record.raw().value)
      this.#clients.count('dead letters')
    }
    await this.#client().close()
    return this.#checker.finish()
  }

  counts(): Readonly<Record<string, number>> {
    return this.#counts
  }

  async #run(): Promise<void> {
    for (const name of [deadLetter, topic]) await this.#createTopic(name)
    if (this.#plan.operations.length === 0) return this.#rollBack()
    for (const [round, operation] of this.#plan.operations.entries()) {
      if (round > 0 && this.#isFinishing) break
      await this.#backOff(round)
      await this.#operate(operation)
      this.#clients.count(`${operation}s`)
    }
    await sendJobs(this.#clients, this.#plan.operations.length)
    return this.#drain(this.#startWorker(this.#plan.backoff))
  }

  async #rollBack(): Promise<void> {
    const old = this.#startWorker('short')
    old.queue.pause()
    await this.#until(
      'the old worker',
      async ({ groups }) => (await groups.describe(group)).members.length > 0,
    )
    await this.#backOff(0)
    old.queue.resume()
    this.#clients.count('rollbacks')
    await this.#drain(old)
  }

  /** Sends jobs and works on them for a while. */
  async #backOff(round: number): Promise<void> {
    const { cluster, random } = this.#clients
    this.#step = 'the jobs to be sent'
    await sendJobs(this.#clients, round)
    const workers = Array.from({ length: 1 + random.below(2) }, () =>
      this.#startWorker(this.#plan.backoff),
    )
    await this.#until('a first attempt', () => workers.some(({ attemptCount }) => attemptCount > 0))
    await sleep(cluster.clock, random.next() * 1000)
    this.#step = 'the workers to stop'
    await Promise.all(workers.map(async (worker) => worker.stop()))
  }

  async #operate(operation: (typeof operations)[number]): Promise<void> {
    const inBackoff = await this.#retried('the scheduled retries', async ({ scheduled }) =>
      scheduled.list(retryTopic),
    )
    for (const { scheduleId } of inBackoff) {
      this.#clients.count(`jobs in a long backoff at a ${operation}`)
      // Some retries become due during the operation.
      if (this.#clients.random.chance(0.3))
        this.#watch(orUndefined(this.#client().admin.scheduled.deliverNow(scheduleId)))
    }
    if (operation === 'purge') {
      await this.#retried('the purge', async ({ queues }) => queues.purge(topic, { group }))
      this.#checker.purged()
    } else if (operation === 'reset') {
      await this.#retried('the reset', async ({ groups }) =>
        groups.resetOffsets(group, 'earliest', { topic }),
      )
      this.#checker.reset()
    } else {
      await this.#deleteTopic()
      await this.#createTopic(topic)
      this.#checker.topicDeleted(inBackoff.map(({ key }) => textOf(key ?? new Uint8Array())))
    }
  }

  /** A deletion with an unknown outcome may still arrive when the network heals. The ID protects the next topic. */
  async #deleteTopic(): Promise<void> {
    const id = present(this.#context.monitor.image()?.topicIds.get(topic), 'the ID of the queue')
    await this.#until('the deletion', async (admin) => {
      await orUndefined(admin.deleteTopic(topic, { id }))
      return this.#topicIds(topic).every((each) => each === undefined)
    })
  }

  /** A job is briefly in no figure while it moves between the scheduler and the retry topic, so both are read twice. */
  async #drain(worker: RetryWorker): Promise<void> {
    let drainedCount = 0
    await this.#until('the queue to drain', async ({ groups, scheduled }) => {
      const retries = await scheduled.list(retryTopic)
      for (const { scheduleId } of retries) await scheduled.deliverNow(scheduleId)
      const { partitions } = await groups.describe(group)
      const isRead = [topic, retryTopic].every(
        (name) =>
          partitions.filter((one) => one.topic === name && one.shared !== undefined).length ===
          this.#partitionCount(name),
      )
      const isDrained = isRead && retries.length === 0 && partitions.every(({ lag }) => lag === 0)
      drainedCount = isDrained ? drainedCount + 1 : 0
      return this.#checker.hasViolations() || (this.#isFinishing && drainedCount >= 2)
    })
    await worker.stop()
    this.#step = undefined
  }

  /** Waits until every node knows the topic, because a client may get its metadata from any of them. */
  async #createTopic(name: string): Promise<void> {
    const { partitions } = this.#plan
    const { replicationFactor } = this.#context.shape
    const headerBytes = name === deadLetter ? 1000 : 0
    const config = { 'max.message.bytes': String(messageBytesMax + headerBytes) }
    await this.#until(`the topic ${name}`, async (admin) => {
      await admin.createTopic(name, { partitions, replicationFactor, config, ifNotExists: true })
      return this.#topicIds(name).every((id) => typeof id === 'string')
    })
  }

  /** The topic's ID on each node, or null for a node that is down. */
  #topicIds(name: string): readonly (string | undefined | null)[] {
    const { cluster } = this.#context
    return cluster.nodes.map((node) => {
      const image = cluster.partsOf(node)?.metadata.current()
      return image?.topicIds.has(deadLetter) === true ? image.topicIds.get(name) : null
    })
  }

  #partitionCount(name: string): number {
    const image = this.#context.monitor.image()
    const id = image?.topicIds.get(name)
    return (id === undefined ? undefined : image?.topics.get(id)?.partitions.length) ?? 0
  }

  async #until(
    step: string,
    isDone: (admin: PortableClient['admin']) => boolean | Promise<boolean>,
  ): Promise<void> {
    await this.#retried(step, async (admin) => (await isDone(admin)) || undefined)
  }

  /** Repeats a call until it has a result. */
  async #retried<T>(
    step: string,
    call: (admin: PortableClient['admin']) => Promise<T | undefined>,
  ): Promise<T> {
    this.#step = step
    for (;;) {
      const result = await orUndefined(call(this.#client().admin), ({ message }) => {
        this.#step = `${step} (${message})`
      })
      if (result !== undefined) return result
      await sleep(this.#context.cluster.clock, 300)
    }
  }

  #startWorker(backoff: BackoffKind): RetryWorker {
    const worker = new RetryWorker(this.#clients, backoff)
    this.#watch(worker.running)
    return worker
  }

  #client(): PortableClient {
    return (this.#operator ??= newClient(this.#context.cluster))
  }

  #watch(work: Promise<unknown>): void {
    work.catch((cause: unknown) => {
      this.#failure ??= { cause }
    })
  }
}

/** Resolves with undefined if an SDK call fails. */
export async function orUndefined<T>(
  call: Promise<T>,
  onError?: (error: SluiceError) => void,
): Promise<T | undefined> {
  try {
    return await call
  } catch (cause) {
    if (!(cause instanceof SluiceError)) throw cause
    onError?.(cause)
    return undefined
  }
}
