/**
 * The workload of the `jobs` scenario. Each job is followed by its ID until it has ended, and some are cancelled on the
 * way: while they wait, run, or are in a short or long backoff. `deliverNow` stands in for the long backoff's hour.
 */
import { textOf } from '../../../../src/base/bytes.ts'
import { type Random } from '../../../../src/base/random.ts'
import { scheduledTopic } from '../../../../src/protocol/core/api/internal-topics.ts'
import { defaultRetryTopic } from '../../../../src/cluster/ownership/core/names.ts'
import { type JobInfo } from '../../../../src/features/queues/client/admin/jobs/job-types.ts'
import { type PortableClient } from '../../../portable-client.ts'
import { awaitTopic } from '../../../../src/client/cluster/topic-lookup.ts'
import { SluiceError } from '../../../../src/client/errors.ts'
import { RetryAfterError } from '../../../../src/client/handler/retry-policy.ts'
import { type QueueHandler } from '../../../../src/features/queues/client/worker/queue-options.ts'
import { Notifier } from '../../../../src/runtime/notifier.ts'
import { sleep } from '../../../../src/runtime/sleep.ts'
import { type Violation } from '../../../../src/testkit/sim/history.ts'
import { JobChecker } from '../checker/job-checker.ts'
import { type ScenarioWorkload } from '../cluster/scenario-workload.ts'
import { type WorkloadContext } from '../cluster/start-workload.ts'
import { handlerError } from './queue-member.ts'
import { newClient, queueNames } from './retry-clients.ts'
import { orUndefined } from './retry-workload.ts'

/** What a job's handler does. One that `hangs` ends only when its signal aborts. */
const fates = ['succeeds', 'fails-once', 'backs-off', 'backs-off', 'always-fails', 'hangs'] as const
const { topic, group } = queueNames
const retryTopic = defaultRetryTopic(topic, group)
const followerCount = 6
const pollMs = 200

export class JobWorkload implements ScenarioWorkload {
  readonly topics = []
  readonly #context: WorkloadContext
  readonly #random: Random
  readonly #checker = new JobChecker()
  readonly #counts: Record<string, number> = {}
  readonly #stop = new AbortController()
  /** The jobs whose handlers are waiting for their signal. */
  readonly #hanging = new Set<object>()
  readonly #ids = new Map<string, string>()
  /** The jobs whose sends are in flight. */
  readonly #sending = new Set<string>()
  #sentCount = 0
  #step: string | undefined = 'the topic'
  #isFinishing = false
  #failure: { readonly cause: unknown } | undefined

  constructor(context: WorkloadContext) {
    this.#context = context
    this.#random = context.cluster.scheduler.random.fork('jobs')
  }

  start(): void {
    this.#run().catch((cause: unknown) => {
      this.#failure ??= { cause }
    })
  }

  finish(): void {
    this.#isFinishing = true
  }

  pendingWork(): string | undefined {
    if (this.#failure !== undefined) throw this.#failure.cause
    return this.#step === undefined ? undefined : `the jobs wait for ${this.#step}`
  }

  async close(): Promise<readonly Violation[]> {
    return Promise.resolve(this.#checker.violations)
  }

  counts(): Readonly<Record<string, number>> {
    return this.#counts
  }

  async #run(): Promise<void> {
    const { cluster, shape, monitor } = this.#context
    const client = newClient(cluster)
    const spec = { partitions: 2, replicationFactor: shape.replicationFactor, ifNotExists: true }
    // A worker that fails to create the retry topic or `__scheduled` backs off for a minute, longer than a seed waits.
    while ((monitor.image()?.brokers.size ?? 0) < cluster.bootstrap().length) await this.#pause()
    for (const name of [retryTopic, topic])
      await this.#retried(async () => client.admin.createTopic(name, spec))
    await this.#createScheduledTopic(client)
    const followers = Array.from({ length: followerCount }, async () => this.#follow(client))
    const finishing = Promise.all(followers).then(async () => this.#checkAll(client))
    await Promise.all([finishing, this.#work(), this.#work(), this.#deliverRetries(client)])
    await client.close()
    this.#step = undefined
  }

  async #createScheduledTopic(client: PortableClient): Promise<void> {
    const view = client.connection()
    view.use(scheduledTopic, 'produce')
    await this.#retried(async () => awaitTopic(view, scheduledTopic, { atMs: Infinity }))
    view.release(scheduledTopic, 'produce')
  }

  /** Sends one job after another, and follows each to its end. */
  async #follow(client: PortableClient): Promise<void> {
    const random = this.#random
    const producer = client.producer({ deliveryTimeoutMs: 5000 })
    while (!this.#isFinishing) {
      const fate = fates[random.below(fates.length)] ?? 'succeeds'
      const name = `${this.#sentCount++} ${fate}`
      this.#sending.add(name)
      const sent = await orUndefined(producer.send(topic, { value: name }))
      this.#sending.delete(name)
      if (sent === undefined) {
        await this.#pause()
        continue
      }
      this.#ids.set(name, sent.id)
      const isCancelled = fate === 'hangs' || random.chance(0.5)
      await this.#awaitEnd(client, { name, id: sent.id }, isCancelled ? random.below(4) : Infinity)
    }
  }

  /** Looks a job up until it has ended, and cancels it after `cancelAfterCount` lookups. */
  async #awaitEnd(
    client: PortableClient,
    { name, id }: { readonly name: string; readonly id: string },
    cancelAfterCount: number,
  ): Promise<void> {
    const { queues } = client.admin
    for (let count = 0; ; count++) {
      if (count === cancelAfterCount) {
        this.#checker.cancelling(name)
        const result = await this.#retried(async () => queues.cancelJob(topic, id, { group }))
        if (result.isCancelled) this.#checker.cancelled(name, result.state)
        this.#count(`cancellations of ${result.state} jobs`)
      }
      const { state = 'missing' } = (await this.#observe(client, name, id)) ?? {}
      this.#step = `job ${name}, which is ${state}`
      await this.#pause()
      if (['waiting', 'running', 'retrying'].includes(state)) continue
      this.#count(`${state} jobs`)
      return
    }
  }

  /** Once every retry record is consumed and every cancelled handler has ended, no state may have changed. */
  async #checkAll(client: PortableClient): Promise<void> {
    const { scheduled, groups } = client.admin
    this.#step = 'the retries of cancelled jobs, and their handlers'
    for (let drainedCount = 0; drainedCount < 3;) {
      await this.#pause()
      const retries = await this.#retried(async () => scheduled.list(retryTopic))
      const { partitions } = await this.#retried(async () => groups.describe(group))
      const isDrained =
        retries.length + this.#hanging.size === 0 && partitions.every(({ lag }) => lag === 0)
      drainedCount = isDrained || this.#checker.violations.length > 0 ? drainedCount + 1 : 0
    }
    this.#stop.abort()
    this.#step = 'the last lookups'
    await Promise.all(Array.from(this.#ids, async ([name, id]) => this.#observe(client, name, id)))
  }

  async #observe(client: PortableClient, name: string, id: string): Promise<JobInfo | undefined> {
    const { job } = await this.#retried(async () => ({
      job: await client.admin.queues.getJob(topic, id, { group }),
    }))
    this.#checker.observed(name, job)
    return job
  }

  async #deliverRetries({ admin: { scheduled } }: PortableClient): Promise<void> {
    while (!this.#stop.signal.aborted) {
      await sleep(this.#context.cluster.clock, 5 * pollMs)
      for (const { scheduleId } of (await orUndefined(scheduled.list(retryTopic))) ?? [])
        await orUndefined(scheduled.deliverNow(scheduleId))
    }
  }

  async #work(): Promise<void> {
    const client = newClient(this.#context.cluster)
    const queue = client.queue(topic, { group, lockMs: 2000, stopTimeoutMs: 100 })
    const { signal } = this.#stop
    const retry = { attempts: 3, backoff: { initialMs: 300, maxMs: 300 } }
    while (!signal.aborted) {
      await orUndefined(queue.run(this.#handle, { retry, signal, concurrency: 2, results: true }))
      await this.#pause()
    }
    await client.close()
  }

  readonly #handle: QueueHandler<Uint8Array, Uint8Array | undefined> = async (record, context) => {
    const { attempt, signal } = context
    const name = textOf(record.value ?? new Uint8Array())
    this.#checker.started(name, attempt)
    // A job whose send has failed is never cancelled.
    while (this.#sending.has(name)) await this.#pause()
    if (name.endsWith('hangs') && this.#ids.has(name)) {
      this.#hanging.add(context)
      await new Notifier().wait({ signal })
      this.#hanging.delete(context)
      if (signal.reason instanceof SluiceError && signal.reason.code === 'JOB_CANCELLED')
        this.#checker.abortedAsCancelled(name)
      throw handlerError('aborted')
    }
    await sleep(this.#context.cluster.clock, this.#random.next() * 100)
    if (name.endsWith('backs-off') && attempt === 1) throw new RetryAfterError(3_600_000)
    if (name.endsWith('always-fails') || (name.endsWith('fails-once') && attempt === 1))
      throw handlerError('failed')
    this.#checker.succeeded(name)
    return name
  }

  async #retried<T extends object>(call: () => Promise<T>): Promise<T> {
    for (;;) {
      const result = await orUndefined(call(), ({ message }) => {
        this.#step = `a call that fails: ${message}`
      })
      if (result !== undefined) return result
      await this.#pause()
    }
  }

  async #pause(): Promise<void> {
    await sleep(this.#context.cluster.clock, pollMs)
  }

  #count(name: string): void {
    this.#counts[name] = (this.#counts[name] ?? 0) + 1
  }
}
