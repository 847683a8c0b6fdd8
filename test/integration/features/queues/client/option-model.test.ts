/**
 * Runs a queue with a random subset of its options through random operations and crashes of brokers and workers, and checks the promise
 * of every chosen option (`option-model.ts`). `QUEUE_SEEDS=100-400` runs other seeds.
 */
import { expect, onTestFailed, test } from 'vitest'
import { present } from '../../../../../src/base/assert.ts'
import { type Random, seededRandom } from '../../../../../src/base/random.ts'
import { RetryAfterError } from '../../../../../src/client/handler/retry-policy.ts'
import { reject } from '../../../../../src/protocol/core/api/error-code.ts'
import { interceptedClient, warningsTo } from '../../../client/start-cluster.ts'
import { jobs } from './jobs.ts'
import {
  drivers,
  type HandledJob,
  lockMs,
  longMs,
  type QueueDriver,
  topics,
} from './option-drivers.ts'
import {
  type Attempt,
  attemptCount,
  backlogCount,
  expectCommonPromises,
  expectCounts,
  type History,
  limits,
  type ModelJob,
  type OptionName,
  optionNames,
  prefetchMs,
  promises,
} from './option-model.ts'
import { type QueueFixture, startQueue } from './queue-fixture.ts'
import { sample } from '../../../../sample.ts'

const [firstSeed = 0, lastSeed = firstSeed] = (process.env['QUEUE_SEEDS'] ?? '0-7')
  .split('-')
  .map(Number)
/** Longer than a short delay, and than a failover with the jobs that were running. */
const restMs = 8000
const unfinished = ['scheduled', 'waiting', 'running', 'retrying']
const operations = [
  'send',
  'send',
  'send',
  'cancel',
  'retry',
  'retry',
  'purge',
  'pause',
  'addPartition',
  'failOver',
  'crashWorker',
  'deploy',
] as const

function pick<T>(random: Random, items: readonly T[]): T {
  return present(items[random.below(items.length)], 'an item')
}

/** The process of a worker. Once it has crashed, no request leaves it and no handler runs. */
interface WorkerProcess {
  readonly close: () => Promise<void>
  readonly attempts: Attempt[]
  hasCrashed: boolean
}

class Run {
  readonly history: History
  readonly #queue: QueueDriver
  readonly #on: QueueFixture
  readonly #options: readonly OptionName[]
  readonly #random: Random
  readonly #transactional: QueueFixture['producer']
  readonly #workers: WorkerProcess[] = []
  #crashedAtMs = -Infinity
  #partitionCount = 3
  #down: number | undefined

  constructor(
    on: QueueFixture,
    options: readonly OptionName[],
    random: Random,
    { queue, history }: { queue: QueueDriver; history: History },
  ) {
    this.history = history
    this.#queue = queue
    this.#on = on
    this.#options = options
    this.#random = random
    this.#transactional = on.client.producer({ transactionalId: 'sender' })
  }

  /** Works off a backlog without faults, which shows the weights and the turns. */
  async begin(): Promise<void> {
    const on = this.#on
    for (const level of this.#levels()) {
      await on.admin.alterConfig(
        { type: 'topic', name: topics[level].name },
        { 'retention.ms': String(longMs / 2) },
      )
      const backlog = Array.from({ length: backlogCount }, (_, at) =>
        this.#add({
          level,
          key: level + (at === backlogCount - 1 ? '' : String(at % 11)),
          plan: 'succeeds',
        }),
      )
      await this.#write(backlog)
    }
    for (let count = 0; count < 2; count++) await this.#startWorker()
    const { attempts, jobs: sent } = this.history
    await on.cluster.waitUntil(() => attempts.length >= sent.length, { timeoutMs: 120_000 })
  }

  /** A duplicate must name a job that was unfinished just before. */
  async #sendUnique(): Promise<void> {
    const random = this.#random
    const job = this.#add({
      key: pick(random, ['a', 'u']),
      level: pick(random, this.#levels()),
      plan: pick(random, ['succeeds', 'fails-briefly', 'fails-for-long', 'dies', 'dies'] as const),
      uniqueId: pick(random, ['u', 'v']),
      ...(this.#has('delay') && random.chance(0.2) && { delayMs: 4000 }),
    })
    const holders = await this.#rivalsOf(job)
    await this.#write([job])
    if (job.exclusion === 'duplicate') expect(holders).toEqual([job.id])
    else job.acceptedAtMs = [this.#nowMs()]
    expect(await this.#queue.get({ uniqueId: job.uniqueId ?? '' })).toMatchObject({ id: job.id })
  }

  async #rivalsOf(job: ModelJob): Promise<readonly string[]> {
    const ids: string[] = []
    for (const { id, uniqueId } of job.uniqueId === undefined ? [] : this.#accepted())
      if (
        id !== undefined &&
        uniqueId === job.uniqueId &&
        unfinished.includes((await this.#queue.get(id))?.state ?? '')
      )
        ids.push(id)
    return ids
  }

  async send(): Promise<void> {
    const [on, random] = [this.#on, this.#random]
    const draws = (option: OptionName, chance: number): boolean =>
      this.#has(option) && random.chance(chance)
    if (this.#has('uniqueId')) for (let count = 0; count < 2; count++) await this.#sendUnique()
    const batch = Array.from({ length: 5 }, () =>
      this.#add({
        key: pick(random, ['a', 'b', 'c']),
        level: pick(random, this.#levels()),
        plan: random.chance(0.6)
          ? draws('waits', 0.3)
            ? 'waits'
            : 'succeeds'
          : pick(random, [
              'fails-briefly',
              'fails-briefly',
              'fails-for-long',
              'dies',
              'dies',
            ] as const),
        ...(draws('deduplication', 0.6) && { deduplicationId: `id-${this.history.jobs.length}` }),
        ...(draws('delay', 0.25) && { delayMs: pick(random, [700, 4000, longMs]) }),
        ...(draws('ttl', 0.25) && { ttlMs: limits.ttlMs }),
      }),
    )
    const duplicates = batch
      .filter((job) => job.deduplicationId !== undefined)
      .map((job) => this.#add({ ...job, exclusion: 'duplicate' }))
    if (!draws('transactions', 0.5) && !draws('outbox', 0.5))
      return this.#write([...batch, ...duplicates])
    const abort = random.chance(0.3) ? new Error('abort') : undefined
    await this.#transactional
      .transaction(async (tx) => {
        await this.#write([...batch, ...duplicates], tx)
        if (abort !== undefined) throw abort
      })
      .catch((cause: unknown) => {
        const isRejectedByName =
          this.#has('order') && duplicates.length > 0 && /orderBy.*transaction/.test(String(cause))
        if (cause !== abort && !isRejectedByName) throw cause
        for (const job of batch) job.exclusion = 'aborted'
      })
    if (batch[0]?.exclusion === 'aborted') return
    // The ID from an outbox finds its job shortly after the commit.
    for (const { id = '' } of this.#has('outbox') ? batch : [])
      await on.cluster.waitUntil(async () => (await this.#queue.get(id)) !== undefined)
    for (const job of batch.filter(
      (one) => one.deduplicationId !== undefined && one.delayMs === undefined,
    )) {
      // The other producer is another sender, whose jobs have no order relative to these.
      await on.cluster.waitUntil(
        async () => (await this.#queue.get(job.id ?? ''))?.state !== 'scheduled',
      )
    }
  }

  /** A cancelled job with a deduplication ID is sent again, and must then run. */
  async cancel(): Promise<void> {
    const { job } = (await this.#find(unfinished)) ?? {}
    if (job?.id === undefined) return
    const { uniqueId } = job
    const { isCancelled, state } = await this.#queue.cancel(
      uniqueId === undefined ? job.id : { uniqueId },
    )
    if (!isCancelled) return
    job.wasScheduled = state === 'scheduled'
    job.cancelledAtMs = this.#nowMs() + (state === 'running' ? prefetchMs : 0)
    const { key, level, deduplicationId } = job
    if (deduplicationId !== undefined && job.isRevived !== true)
      await this.#write([this.#add({ key, level, deduplicationId, plan: 'succeeds' })])
  }

  async retry(): Promise<void> {
    const { job, state } = (await this.#find(['scheduled', 'retrying', 'dead'])) ?? {}
    // A job that may die at any moment would leave open which of its states the call has met.
    if (
      job?.id === undefined ||
      (state !== 'dead' && (job.plan === 'dies' || job.ttlMs !== undefined))
    )
      return
    Object.assign(job, state === 'dead' ? { isRevived: true } : { notBeforeMs: 0 })
    const rivals = await this.#rivalsOf(job)
    const { isRetried } = await this.#queue.retry(job.id)
    if (state !== 'dead') return
    expect(isRetried || rivals.length > 0, 'only a rival keeps a job dead').toBe(true)
    job.isRevived = isRetried
    if (isRetried) job.acceptedAtMs?.push(this.#nowMs())
  }

  async purge(): Promise<void> {
    if (this.#random.chance(0.7)) return
    const levels = await this.#queue.purge(pick(this.#random, this.#levels()))
    for (const job of this.history.jobs)
      if (levels.includes(job.level)) job.purgedAtMs ??= this.#nowMs()
  }

  /** Pauses or resumes. */
  async pause(): Promise<void> {
    const current = this.history.pauses.find(({ toMs }) => toMs === Infinity)
    if (current !== undefined) current.toMs = this.#nowMs()
    await this.#queue[current === undefined ? 'pause' : 'resume']()
    if (current === undefined) this.history.pauses.push({ fromMs: this.#nowMs(), toMs: Infinity })
  }

  /** Brings the queue to rest and counts it, also during a transaction that is then aborted. */
  async count(): Promise<void> {
    const wasPaused = this.history.pauses.at(-1)?.toMs === Infinity
    if (!wasPaused) await this.pause()
    // A failover renews the locks of a crashed worker once.
    await this.#on.cluster.advance(
      this.#crashedAtMs > this.#nowMs() - 4 * lockMs ? restMs + 2 * lockMs : restMs,
    )
    const check = async (): Promise<void> => {
      expectCounts(this.history, await this.#queue.counts(), this.#nowMs())
    }
    if (this.#has('transactions')) {
      const aborted = this.#transactional.transaction(async (tx) => {
        await this.#write(
          [this.#add({ key: 'a', level: 'normal', plan: 'succeeds', exclusion: 'aborted' })],
          tx,
        )
        await check()
        throw new Error('abort')
      })
      await expect(aborted).rejects.toThrow(/^abort$/)
    }
    await check()
    if (!wasPaused) await this.pause()
  }

  /** Either the order holds afterwards, or the call is rejected by the option's name. */
  async addPartition(): Promise<void> {
    await this.#restart()
    try {
      await this.#on.admin.createPartitions(jobs, this.#partitionCount + 1)
      this.#partitionCount += 1
    } catch (cause) {
      if (
        !this.#has('order') ||
        !/keyConcurrency has ((no )?unfinished jobs|not started)/.test(String(cause))
      )
        throw cause
    }
  }

  /** Starts any version, as a rolling deployment or a rollback does. */
  async deploy(): Promise<void> {
    if (!this.#has('schedules')) return
    const version = 1 + this.#random.below(8)
    this.history.deployments.push({ version, listed: (await this.#queue.deploy?.(version)) ?? [] })
  }

  async failOver(): Promise<void> {
    await this.#restart()
    this.#down = pick(this.#random, [1, 2, 3])
    await this.#on.cluster.kill(this.#down)
  }

  /** Twice at most, so that crashes alone use up no job's attempts. */
  async crashWorker(): Promise<void> {
    if (!this.#has('crashes') || this.#workers.length >= 4) return
    await this.send()
    await this.#on.cluster.advance(this.#random.below(500))
    const worker = pick(
      this.#random,
      this.#workers.filter(({ hasCrashed }) => !hasCrashed),
    )
    worker.hasCrashed = true
    this.#crashedAtMs = this.#nowMs()
    for (const attempt of worker.attempts.filter(({ endMs }) => endMs === Infinity))
      Object.assign(attempt, { endMs: this.#crashedAtMs, succeeds: false })
    // A client that keeps retrying would prevent the testkit from skipping idle time.
    worker.close().catch(() => undefined)
    await this.#startWorker()
    // Its last fetches may still acquire jobs.
    await this.#on.cluster.advance(prefetchMs)
    for (const job of this.#accepted())
      if ((await this.#queue.get(job.id ?? ''))?.state === 'running') job.wasInCrash = true
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#workers.map(async ({ close }) => close()))
  }

  async #startWorker(): Promise<void> {
    const client = interceptedClient(
      this.#on.cluster,
      async (_api, forward) =>
        worker.hasCrashed ? reject('BROKER_NOT_AVAILABLE', 'crashed') : forward(),
      { logger: warningsTo(() => undefined) },
    )
    const worker: WorkerProcess = {
      close: async () => client.close(),
      attempts: [],
      hasCrashed: false,
    }
    this.#workers.push(worker)
    await this.#queue.work(client, async (job) =>
      worker.hasCrashed ? -1 : this.#handle(job, worker),
    )
  }

  /** Looks up each job until it has ended. Retention deletes finished jobs meanwhile. */
  async end(): Promise<void> {
    const { cluster, admin } = this.#on
    await this.#restart()
    if (this.history.pauses.at(-1)?.toMs === Infinity) await this.pause()
    let open = this.#accepted()
    for (let round = 0; open.length > 0 && round < 20; round++) {
      await Promise.all(
        open.map(async (job) => {
          job.info = await this.#queue.get(job.id ?? '')
        }),
      )
      open = open.filter(({ info }) => unfinished.includes(info?.state ?? ''))
      await cluster.advance(1.1 * longMs)
    }
    const { records } = await admin.deadLetters.list('jobs.dead')
    this.history.deadLetters = records.map(({ value }) => Number(new TextDecoder().decode(value)))
  }

  /** Random operations rarely leave a job waiting for longer than its topic's retention. */
  async outlastRetention(): Promise<void> {
    const job = this.#add({ key: 'a', level: 'normal', plan: 'succeeds' })
    await this.pause()
    await this.#write([job])
    await this.#on.cluster.advance(longMs)
    await this.pause()
    await this.#on.cluster.advance(restMs)
    job.info = await this.#queue.get(job.id ?? '')
  }

  async #handle(handled: HandledJob, worker: WorkerProcess): Promise<number> {
    const { value, timestampMs, attempt: number, batchCount = 1 } = handled
    const job = present(this.history.jobs[Number(value)], 'a sent job')
    const { plan, isRevived = false } = job
    const earlierCount = this.history.attempts.filter((one) => one.job === job).length
    const failureCount = {
      succeeds: 0,
      'fails-briefly': 1,
      'fails-for-long': 1,
      waits: attemptCount + 1,
      dies: Infinity,
    }[plan]
    const succeeds = isRevived || earlierCount >= failureCount
    const attempt = {
      job,
      timestampMs,
      isRevived,
      succeeds,
      number,
      batchCount,
      startMs: this.#nowMs(),
      endMs: Infinity,
    }
    for (const { attempts } of [this.history, worker]) attempts.push(attempt)
    await this.#on.sleep(pick(this.#random, [30, 100, 400]))
    attempt.endMs = Math.min(attempt.endMs, this.#nowMs())
    const isLong =
      plan === 'fails-for-long' || (plan === 'waits' && earlierCount === 2 && job.number % 3 === 0)
    if (!succeeds)
      throw new RetryAfterError(isLong ? longMs : 50, { usesAttempt: plan !== 'waits' })
    return job.number
  }

  async #write(
    batch: readonly ModelJob[],
    transaction?: Parameters<QueueDriver['add']>[1],
  ): Promise<void> {
    for (const job of batch) job.notBeforeMs = this.#nowMs() + (job.delayMs ?? 0)
    const added = await this.#queue.add(batch, transaction)
    for (const [index, job] of batch.entries()) {
      const { id, isDuplicate } = present(added[index], 'an added job')
      job.id = id
      if (job.uniqueId !== undefined && isDuplicate === true) job.exclusion = 'duplicate'
    }
  }

  /** Picks a recent job in one of these states. Every ID must work. */
  async #find(states: readonly string[]): Promise<{ job: ModelJob; state: string } | undefined> {
    const found = await Promise.all(
      this.#accepted()
        .filter(
          (job, at, all) =>
            at >= all.length - 10 || (job.uniqueId !== undefined && job.plan === 'dies'),
        )
        .map(async (job) => {
          const state = present(
            (await this.#queue.get(job.id ?? ''))?.state,
            `job ${JSON.stringify(job)}`,
          )
          return states.includes(state) ? [{ job, state }] : []
        }),
    )
    return found.flat().length === 0 ? undefined : pick(this.#random, found.flat())
  }

  async #restart(): Promise<void> {
    if (this.#down === undefined) return
    await this.#on.cluster.start(this.#down)
    await this.#on.cluster.waitForIsr(jobs, 3)
    await this.#on.cluster.advance(1000)
    this.#down = undefined
  }

  #add(fields: Omit<ModelJob, 'number'>): ModelJob {
    // An ordered queue rejects the delayed jobs of one key that have different IDs and are due together.
    const id =
      fields.delayMs === undefined ? undefined : (fields.deduplicationId ?? fields.uniqueId)
    const key = this.#has('order') && id !== undefined ? `delayed ${id}` : fields.key
    const job = { ...fields, key, number: this.history.jobs.length }
    this.history.jobs.push(job)
    return job
  }

  #accepted(): readonly ModelJob[] {
    return this.history.jobs.filter((job) => (job.exclusion ?? job.purgedAtMs) === undefined)
  }

  #has(option: OptionName): boolean {
    return this.#options.includes(option)
  }

  #levels(): readonly ModelJob['level'][] {
    return this.#has('priorities') ? ['normal', 'high'] : ['normal']
  }

  #nowMs(): number {
    return this.#on.client.connection().ports.clock.wallMs()
  }
}

/** Every fourth seed has all options, and the APIs take turns of four seeds. */
const cases = Array.from({ length: lastSeed - firstSeed + 1 }, (_, index) => {
  const seed = firstSeed + index
  const random = seededRandom(seed)
  const api = seed % 8 < 4 ? 'client.queue' : 'client.jobs'
  const options = optionNames
    .filter(
      (name) =>
        !['uniqueId', 'outbox', 'schedules', 'batches'].includes(name) || api === 'client.jobs',
    )
    .filter(() => seed % 4 === 0 || random.chance(0.5))
  return [seed, `${api} with ${options.join(', ')}`, { api, options, random }] as const
})

test.each(sample(cases))(
  'every chosen option keeps its promise, seed %i: %s',
  async (seed, _, { api, options, random }) => {
    const settings = {
      'log.retention.check.interval.ms': 60_000,
      'scheduled.topic.num.partitions': 3,
    }
    await using on = await startQueue({ brokers: 3, partitions: 3, seed, settings })
    const history: History = {
      jobs: [],
      attempts: [],
      pauses: [],
      deadLetters: [],
      deployments: [],
    }
    const queue = await drivers[api](on, (option) => options.includes(option), history)
    await using run = new Run(on, options, random, { queue, history })
    const steps: string[] = []
    onTestFailed(() => {
      const sent = run.history.jobs
        .slice(backlogCount)
        .map((job) => JSON.stringify({ ...job, info: job.info?.state }))
      process.stderr.write(`${[`seed ${seed}`, ...steps, ...on.warnings, ...sent].join('\n')}\n`)
    })
    await run.begin()
    for (let step = 0; step < 30; step++) {
      const operation = pick(random, operations)
      steps.push(`${operation} after ${run.history.jobs.length} jobs`)
      await run[operation]()
      await on.cluster.advance(pick(random, [0, 100, 1000]))
      if (step % 15 === 14) await run.count()
    }
    await run.end()
    await run.outlastRetention()
    expectCommonPromises(run.history)
    for (const option of options) promises[option](run.history)
  },
)
