/**
 * The workload of the `later` scenario. It sends scheduled records with absolute times and with delays, both outside
 * transactions and in transactions that commit or abort. Some records are cancelled or delivered early on request, and
 * some are dead-lettered because their topic temporarily accepts only small records. After the faults, the dead letters
 * are retried. Every expected record must then be delivered, and every replica's index must be empty.
 * Schedules and records with deduplication IDs go to a second topic, which dead-letters nothing.
 */
import { textOf } from '../../../../src/base/bytes.ts'
import { type Random } from '../../../../src/base/random.ts'
import { scheduledTopic } from '../../../../src/protocol/core/api/internal-topics.ts'
import { PortableClient } from '../../../portable-client.ts'
import { SluiceError } from '../../../../src/client/errors.ts'
import { type Producer } from '../../../../src/client/producer/producer.ts'
import { sleep } from '../../../../src/runtime/sleep.ts'
import { type Violation } from '../../../../src/testkit/sim/history.ts'
import {
  ScheduledChecker,
  type TrackedRecord,
  type TimingChecks,
} from '../checker/scheduled-checker.ts'
import { checkFinalState, partitionsOf } from '../cluster/final-state.ts'
import { type ScenarioWorkload } from '../cluster/scenario-workload.ts'
import { JobRunner } from '../cluster/job-runner.ts'
import { type WorkloadContext } from '../cluster/start-workload.ts'
import { type WorkloadTopic } from '../cluster/workload.ts'
import { assertSdkError } from '../transactions/writer.ts'
import { DebounceWorkload } from './debounce-workload.ts'
import { DeduplicationWorkload } from './deduplication-workload.ts'
import { findLeftoverRows } from './leftover-rows.ts'
import { OverlapWorkload, serialTopic } from './overlap-workload.ts'
import { SchedulesWorkload } from './schedules-workload.ts'
import { WindowWorkload } from './window-workload.ts'

/** The configuration of a seed's scheduled records. */
export interface ScheduledPlan {
  readonly jobs: WorkloadTopic
  readonly hasTransactions: boolean
  readonly hasDeadLetters: boolean
  readonly hasClockJumps: boolean
  /** Adds a schedule that skips overlaps, with its queue, and debouncing with a maximum wait. */
  readonly hasQueue: boolean
  /** Maximum delay of a record, and maximum pause between two sends, in ms. */
  readonly waitMsMax: number
  readonly pauseMsMax: number
  /** If set, `__scheduled` is compacted continuously, with this `delete.retention.ms`. */
  readonly tombstoneMs?: number
  readonly timing: TimingChecks
}

const namedTopic: WorkloadTopic = { name: 'named', partitionCount: 2 }
/** The consumer's default. */
const fetchWaitMs = 500
const pollMs = 50
const producerOptions = { deliveryTimeoutMs: 4000, requestTimeoutMs: 1000 }
/** Makes a record exceed the topic's size limit while that limit is low. */
const padding = ' '.repeat(1500)

export class ScheduledWorkload implements ScenarioWorkload {
  readonly topics: readonly WorkloadTopic[]
  readonly #context: WorkloadContext
  readonly #plan: ScheduledPlan
  readonly #checker: ScheduledChecker
  readonly #client: PortableClient
  readonly #schedules: SchedulesWorkload
  readonly #deduplication: DeduplicationWorkload
  readonly #windows: WindowWorkload
  readonly #debouncing: DebounceWorkload
  readonly #overlaps: OverlapWorkload
  readonly #wallMs: () => number
  readonly #jobs: JobRunner[] = []
  readonly #pending = new Set<Promise<unknown>>()
  /** Acknowledged records that have not been cancelled or delivered on request, newest last. */
  readonly #waiting: { readonly scheduleId: string; readonly tracked: TrackedRecord }[] = []
  readonly #readTo = new Map<string, number>()
  readonly #stopReading = new AbortController()
  #sentCount = 0
  #pendingWork: string | undefined = 'records are being sent'
  #failure: { readonly cause: unknown } | undefined

  constructor(context: WorkloadContext, plan: ScheduledPlan) {
    const { cluster } = context
    const ports = cluster.clientPorts()
    const bootstrap = cluster.bootstrap().map(({ host, port }) => `${host}:${port}`)
    this.topics = [plan.jobs, namedTopic, ...(plan.hasQueue ? [serialTopic] : [])]
    this.#context = context
    this.#plan = plan
    this.#checker = new ScheduledChecker(plan.timing)
    this.#client = new PortableClient(ports, { bootstrap, requestTimeoutMs: 3000 })
    const { admin } = this.#client
    const topic = namedTopic.name
    this.#schedules = new SchedulesWorkload(context, admin, { ...plan, topic })
    this.#deduplication = new DeduplicationWorkload(context, {
      topic,
      producer: this.#client.producer(producerOptions),
      admin: admin.scheduled,
      checker: this.#checker,
      areClocksReliable: plan.timing.early.includes('delay'),
    })
    this.#windows = new WindowWorkload(context, {
      topic,
      producers: [this.#client.producer(producerOptions), this.#client.producer(producerOptions)],
      checker: this.#checker,
    })
    const producer = this.#client.producer(producerOptions)
    this.#debouncing = new DebounceWorkload(context, { topic, producer, checker: this.#checker })
    this.#overlaps = new OverlapWorkload(context, this.#client)
    this.#wallMs = ports.clock.wallMs
  }

  start(): void {
    const { hasTransactions, hasDeadLetters, pauseMsMax, tombstoneMs } = this.#plan
    const plain = this.#client.producer(producerOptions)
    const transactions = { transactionalId: 'later', transactionTimeoutMs: 3000 }
    const transactional = this.#client.producer({ ...producerOptions, ...transactions })
    this.#repeat('send', pauseMsMax, async (random) => this.#sendSome(plain, random))
    this.#repeat('cancel', 3 * pauseMsMax, async (random) => this.#cancelOrDeliverNow(random))
    this.#repeat('deduplicate', 2 * pauseMsMax, async (random) =>
      this.#deduplication.sendSeries(random),
    )
    this.#repeat('window', 3 * pauseMsMax, async (random) => this.#windows.sendSeries(random))
    this.#repeat('upsert', 1000, async (random) => this.#schedules.upsert(random))
    this.#repeat('run', 600, async () => this.#schedules.limited.upsertAndRun())
    this.#repeat('pause', 3000, async (random) => this.#schedules.pauseAndResume(random))
    if (hasTransactions)
      this.#repeat('transact', 3 * pauseMsMax, async (random) =>
        this.#transact(transactional, random),
      )
    if (hasDeadLetters)
      this.#repeat('limit', 1500, async (random) => this.#setSizeLimit(random.chance(0.5)))
    if (tombstoneMs !== undefined)
      this.#repeat('compact', 1000, async () => this.#compact(tombstoneMs))
    const fail = (cause: unknown): void => {
      this.#failure ??= { cause }
    }
    this.#read().catch(fail)
    if (!this.#plan.hasQueue) return
    this.#repeat('debounce', 600, async (random) => this.#debouncing.sendSeries(random))
    this.#repeat('overlap', 1000, async () => this.#overlaps.upsert())
    const random = this.#context.cluster.scheduler.random.fork('later/serial')
    this.#overlaps.work(random, this.#stopReading.signal).catch(fail)
  }

  finish(): void {
    for (const work of this.#jobs) work.stop()
    this.#spawn(this.#drain([...this.#pending]))
  }

  pendingWork(): string | undefined {
    if (this.#failure !== undefined) throw this.#failure.cause
    for (const { name, partitionCount } of this.topics)
      for (let partition = 0; partition < partitionCount; partition++) {
        const end = this.#context.monitor.highWatermarkOf(name, partition)
        if ((this.#readTo.get(`${name}-${partition}`) ?? 0) < end)
          return `${name} has not been read to its end`
      }
    return this.#pendingWork ?? findLeftoverRows(this.#context.cluster)
  }

  async close(): Promise<readonly Violation[]> {
    const { cluster, monitor } = this.#context
    this.#stopReading.abort()
    await this.#client.close()
    const partitions = partitionsOf(monitor.image()).filter(({ topic }) =>
      this.topics.some(({ name }) => name === topic),
    )
    const context = { cluster, partitions, compaction: undefined }
    this.#debouncing.finish()
    return [
      ...(await checkFinalState(context, () => undefined)),
      ...this.#checker.finish(),
      ...this.#windows.finish(),
      ...this.#overlaps.finish(),
      ...this.#schedules.finish(),
    ]
  }

  counts(): Readonly<Record<string, number>> {
    return {
      'scheduled delivered': this.#checker.deliveredCount(),
      occurrences: this.#schedules.deliveredCount(),
    }
  }

  async #sendSome(producer: Producer, random: Random): Promise<void> {
    for (let remaining = 1 + random.below(4); remaining > 0; remaining--) {
      const { tracked, sent } = this.#send(producer, random)
      const noted = sent.then(
        (scheduleId) => {
          tracked.expectation = 'kept'
          this.#waiting.push({ scheduleId, tracked })
        },
        (cause: unknown) => {
          assertSdkError(cause)
          if (isRejected(cause))
            Object.assign(tracked, { expectation: 'gone', reason: 'it was rejected' })
        },
      )
      this.#spawn(noted)
    }
    return Promise.resolve()
  }

  #send(
    producer: Pick<Producer, 'send'>,
    random: Random,
  ): { readonly tracked: TrackedRecord; readonly sent: Promise<string> } {
    const { jobs, waitMsMax, hasDeadLetters } = this.#plan
    const { scheduler } = this.#context.cluster
    const name = `record-${this.#sentCount++}`
    const partition = random.below(jobs.partitionCount)
    const kind = random.chance(0.5) ? 'at' : 'delay'
    // Rounds the time, so that many records share one and the order check is meaningful.
    const deliverAtMs = Math.ceil((this.#wallMs() + random.below(waitMsMax)) / 100) * 100
    const delayMs = kind === 'at' ? deliverAtMs - this.#wallMs() : random.below(waitMsMax)
    const orderKey = kind === 'at' && !hasDeadLetters ? String(partition) : undefined
    const earliestMs =
      kind === 'at' ? Math.floor(scheduler.nowMs()) + delayMs : scheduler.nowMs() + delayMs
    const tracked = this.#checker.track({ name, orderKey, kind, earliestMs })
    const record = {
      partition,
      value: hasDeadLetters && random.chance(0.3) ? name + padding : name,
    }
    const due = kind === 'at' ? { deliverAtMs } : { delayMs }
    const sent = producer.send(jobs.name, { ...record, ...due }).then(({ scheduleId }) => {
      const nowMs = scheduler.nowMs()
      tracked.latestMs = kind === 'at' ? Math.max(nowMs, earliestMs) : nowMs + delayMs
      return scheduleId
    })
    return { tracked, sent }
  }

  async #transact(producer: Producer, random: Random): Promise<void> {
    const all: TrackedRecord[] = []
    const abort = new SluiceError('CANCELLED', 'planned abort')
    try {
      await producer.transaction(async (transaction) => {
        for (let remaining = 1 + random.below(3); remaining > 0; remaining--) {
          const { tracked, sent } = this.#send(transaction, random)
          all.push(tracked)
          tracked.orderKey = undefined
          await sent
          // The record is not due before its transaction has ended, however long that takes.
          tracked.latestMs = Infinity
          await sleep(this.#context.cluster.clock, random.below(300))
        }
        if (random.chance(0.4)) throw abort
      })
      for (const tracked of all) tracked.expectation = 'kept'
      this.#context.count('scheduled commits')
    } catch (cause) {
      if (cause !== abort) throw cause
      for (const tracked of all)
        Object.assign(tracked, { expectation: 'gone', reason: 'it was aborted' })
      this.#context.count('scheduled aborts')
    }
  }

  /** Cancels one of the newest records, or requests its immediate delivery. Many of them are about to become due. */
  async #cancelOrDeliverNow(random: Random): Promise<void> {
    const [chosen] = this.#waiting.splice(-1 - random.below(8), 1)
    if (chosen === undefined) return
    const { scheduleId, tracked } = chosen
    const { admin } = this.#client
    tracked.orderKey = undefined
    if (random.chance(0.25)) {
      tracked.earliestMs = -Infinity
      await admin.scheduled.deliverNow(scheduleId)
      return
    }
    tracked.expectation = 'unknown'
    try {
      const isCancelled = await admin.scheduled.cancel(scheduleId)
      Object.assign(tracked, {
        expectation: isCancelled ? 'gone' : 'kept',
        reason: 'it was cancelled',
      })
      this.#context.count(isCancelled ? 'cancelled' : 'cancelled too late')
    } catch (cause) {
      if (isRejected(cause)) tracked.expectation = 'kept'
      throw cause
    }
  }

  async #setSizeLimit(isStrict: boolean): Promise<void> {
    const set = { 'max.message.bytes': isStrict ? '1024' : '1048576' }
    await this.#client.admin.alterConfig({ type: 'topic', name: this.#plan.jobs.name }, set)
  }

  async #compact(tombstoneMs: number): Promise<void> {
    const set = {
      'segment.bytes': '16384',
      'segment.ms': '200',
      'min.cleanable.dirty.ratio': '0.01',
      'delete.retention.ms': String(tombstoneMs),
    }
    await this.#client.admin.alterConfig({ type: 'topic', name: scheduledTopic }, set)
  }

  async #read(): Promise<void> {
    const { signal } = this.#stopReading
    const { clock, scheduler } = this.#context.cluster
    const consumer = this.#client.consumer({ from: 'earliest', requestTimeoutMs: 1000 })
    // A partition whose start offset is found after the first fetch was sent joins only the next fetch.
    this.#checker.readsAllAt(scheduler.nowMs() + fetchWaitMs)
    const consume = async (): Promise<void> => {
      const names = this.topics.map(({ name }) => name)
      for await (const record of consumer.subscribe(names, { signal })) {
        const { topic, partition, offset } = record
        const at = { partition: `${topic}-${partition}`, offset, nowMs: scheduler.nowMs() }
        const location = `${at.partition} at ${offset}`
        if (topic !== serialTopic.name && !this.#schedules.delivered(record.headers, location))
          this.#checker.delivered(nameIn(record.value), at)
        this.#readTo.set(at.partition, offset + 1)
      }
    }
    while (!signal.aborted) {
      await consume().catch(assertSdkError)
      await sleep(clock, pollMs)
    }
  }

  async #drain(works: readonly Promise<unknown>[]): Promise<void> {
    await Promise.all(works)
    this.#pendingWork = 'the cluster has not reported its pending records'
    for (let isDrained = false; !isDrained;) {
      await sleep(this.#context.cluster.clock, 4 * pollMs)
      isDrained = (await this.#pollCompletion().catch(assertSdkError)) === true
    }
    this.#pendingWork = undefined
  }

  /** Retries the dead letters, and returns true if no work is left. */
  async #pollCompletion(): Promise<boolean> {
    const { admin } = this.#client
    const { name } = this.#plan.jobs
    if (!(await this.#schedules.drain())) return false
    await this.#deduplication.drain()
    if (this.#plan.hasDeadLetters) {
      await this.#setSizeLimit(false)
      const { records } = await admin.deadLetters.list(name, { countMax: Infinity })
      for (const { value, reason } of records) {
        const tracked = this.#checker.find(nameIn(value))
        if (tracked !== undefined && reason.includes('may have arrived')) tracked.mayRepeat = true
        this.#context.count('dead letters')
      }
      await admin.deadLetters.retry(name, { ids: records.map(({ id }) => id) })
    }
    const undelivered = this.#checker.firstUndelivered()
    const [remaining] = await admin.scheduled.counts()
    this.#pendingWork =
      undelivered === undefined
        ? JSON.stringify(remaining)
        : `${undelivered} has not been delivered`
    return undelivered === undefined && remaining === undefined && this.#pending.size === 1
  }

  #repeat(name: string, pauseMsMax: number, job: (random: Random) => Promise<void>): void {
    const { scheduler, clock } = this.#context.cluster
    const random = scheduler.random.fork(`later/${name}`)
    const work = new JobRunner({ runOnce: async () => job(random) }, { random, pauseMsMax })
    this.#jobs.push(work)
    this.#spawn(work.run(clock))
  }

  #spawn(work: Promise<unknown>): void {
    const watched: Promise<unknown> = work
      .catch((cause: unknown) => {
        this.#failure ??= { cause }
      })
      .finally(() => this.#pending.delete(watched))
    this.#pending.add(watched)
  }
}

function isRejected(cause: unknown): boolean {
  return cause instanceof SluiceError && cause.outcome === 'refused'
}

function nameIn(value: Uint8Array | undefined): string {
  return value === undefined ? 'a record without a value' : textOf(value).trim()
}
