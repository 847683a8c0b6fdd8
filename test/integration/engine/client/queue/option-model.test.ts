/**
 * Runs a queue with a random subset of its options through random operations and broker failures, and checks the promise
 * of every chosen option (`option-model.ts`). `QUEUE_SEEDS=100-400` runs other seeds.
 */
import { expect, onTestFailed, test } from 'vitest'
import { present } from '../../../../../src/base/assert.ts'
import { type Random, seededRandom } from '../../../../../src/base/random.ts'
import { RetryAfterError } from '../../../../../src/engine/client/handler/retry-after.ts'
import { group, jobs } from './jobs.ts'
import {
  backlogCount,
  expectCommonPromises,
  type History,
  limits,
  type ModelJob,
  type OptionName,
  optionNames,
  prefetchMs,
  priorities,
  promises,
} from './option-model.ts'
import { high, once, type QueueFixture, startQueue } from './queue-fixture.ts'

const [firstSeed = 0, lastSeed = firstSeed] = (process.env['QUEUE_SEEDS'] ?? '0-7')
  .split('-')
  .map(Number)
const topics = { normal: jobs, high }
/** Long enough for the retry topic, and longer than the retention. */
const longMs = 600_000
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
] as const

function pick<T>(random: Random, items: readonly T[]): T {
  return present(items[random.below(items.length)], 'an item')
}

class Run {
  readonly history: History = { jobs: [], attempts: [], pauses: [], deadLetters: [] }
  readonly #on: QueueFixture
  readonly #options: readonly OptionName[]
  readonly #random: Random
  readonly #transactional: QueueFixture['producer']
  #partitionCount = 3
  #down: number | undefined

  constructor(on: QueueFixture, options: readonly OptionName[], random: Random) {
    this.#on = on
    this.#options = options
    this.#random = random
    this.#transactional = on.client.producer({ transactionalId: 'sender' })
  }

  /** Works off a backlog without faults, which shows the weights and the turns. */
  async begin(): Promise<void> {
    const on = this.#on
    await on.admin.alterConfig({ type: 'group', name: 'g' }, { 'sluice.share.key.strict': 'true' })
    await on.queues.setLimits('g', {
      ...(this.#has('order') && { keyConcurrency: 1 }),
      ...(this.#has('concurrency') && { concurrency: limits.concurrency }),
      ...(this.#has('rateLimit') && { rateLimit: limits.rateLimit }),
    })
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
      await this.#write(on.producer, backlog)
    }
    const options = {
      concurrency: 2,
      results: this.#has('results'),
      deadLetter: 'jobs.dead',
      retry: { attempts: 5, backoff: { initialMs: longMs, maxMs: longMs } },
    }
    for (let count = 0; count < 2; count++)
      on.work(async (record) => this.#handle(record), options, {
        lockMs: 15_000,
        ...(this.#has('priorities') && { priorities }),
      })
    await on.untilSeen(this.history.jobs.length)
  }

  async send(): Promise<void> {
    const [on, random] = [this.#on, this.#random]
    const draws = (option: OptionName, chance: number): boolean =>
      this.#has(option) && random.chance(chance)
    const batch = Array.from({ length: 5 }, () =>
      this.#add({
        key: pick(random, ['a', 'b', 'c']),
        level: pick(random, this.#levels()),
        plan: random.chance(0.6)
          ? 'succeeds'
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
    if (!draws('transactions', 0.5)) return this.#write(on.producer, [...batch, ...duplicates])
    const abort = random.chance(0.3) ? new Error('abort') : undefined
    await this.#transactional
      .transaction(async (tx) => {
        await this.#write(tx, [...batch, ...duplicates])
        if (abort !== undefined) throw abort
      })
      .catch((cause: unknown) => {
        if (cause !== abort) throw cause
        for (const job of batch) job.exclusion = 'aborted'
      })
    if (abort !== undefined) return
    const isWarned = on.warnings.some((one) => one.startsWith('deduplicationId in a transaction'))
    for (const job of batch.filter(
      (one) => one.deduplicationId !== undefined && one.delayMs === undefined,
    )) {
      job.isUnordered = isWarned
      // The other producer is another sender, whose jobs have no order relative to these.
      await on.cluster.waitUntil(
        async () => (await on.stateOf({ id: job.id ?? '' })) !== 'scheduled',
      )
    }
  }

  /** A cancelled job with a deduplication ID is sent again, and must then run. */
  async cancel(): Promise<void> {
    const { job } = (await this.#find(['scheduled', 'waiting', 'running', 'retrying'])) ?? {}
    if (job?.id === undefined) return
    const { isCancelled, state } = await this.#on.queues.cancelJob(jobs, job.id, group)
    if (!isCancelled) return
    job.cancelledAtMs = this.#nowMs() + (state === 'running' ? prefetchMs : 0)
    const { key, level, deduplicationId } = job
    if (deduplicationId !== undefined && job.isRevived !== true)
      await this.#write(this.#on.producer, [
        this.#add({ key, level, deduplicationId, plan: 'succeeds' }),
      ])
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
    const { isRetried } = await this.#on.queues.retryJob(jobs, job.id, group)
    if (state === 'dead') expect(isRetried).toBe(true)
  }

  async purge(): Promise<void> {
    if (this.#random.chance(0.7)) return
    const level = pick(this.#random, this.#levels())
    await this.#on.queues.purge(topics[level], { ...group, scheduled: true })
    for (const job of this.history.jobs) if (job.level === level) job.purgedAtMs ??= this.#nowMs()
  }

  /** Pauses or resumes. */
  async pause(): Promise<void> {
    const current = this.history.pauses.find(({ toMs }) => toMs === Infinity)
    if (current !== undefined) current.toMs = this.#nowMs()
    await this.#on.queues[current === undefined ? 'pause' : 'resume']('g')
    if (current === undefined) this.history.pauses.push({ fromMs: this.#nowMs(), toMs: Infinity })
  }

  /** Either the order holds afterwards, or the call is rejected by the option's name. */
  async addPartition(): Promise<void> {
    await this.#restart()
    try {
      await this.#on.admin.createPartitions(jobs, this.#partitionCount + 1)
      this.#partitionCount += 1
    } catch (cause) {
      if (!this.#has('order') || !String(cause).includes('keyConcurrency has unfinished jobs'))
        throw cause
    }
  }

  async failOver(): Promise<void> {
    await this.#restart()
    this.#down = pick(this.#random, [1, 2, 3])
    await this.#on.cluster.kill(this.#down)
  }

  /** Looks up each job until it has ended. Retention deletes finished jobs meanwhile. */
  async end(): Promise<void> {
    const { cluster, queues, admin } = this.#on
    await this.#restart()
    if (this.history.pauses.at(-1)?.toMs === Infinity) await this.pause()
    let open = this.#accepted()
    for (let round = 0; open.length > 0 && round < 20; round++) {
      await Promise.all(
        open.map(async (job) => {
          job.info = await queues.getJob(jobs, job.id ?? '', group)
        }),
      )
      open = open.filter(({ info }) =>
        ['scheduled', 'waiting', 'running', 'retrying'].includes(info?.state ?? ''),
      )
      await cluster.advance(1.1 * longMs)
    }
    const { records } = await admin.deadLetters.list('jobs.dead')
    this.history.deadLetters = records.map(({ value }) => Number(new TextDecoder().decode(value)))
  }

  async #handle({ value, timestampMs }: { value: string; timestampMs: number }): Promise<number> {
    const job = present(this.history.jobs[Number(value)], 'a sent job')
    const { plan, isRevived = false } = job
    const hasFailed = this.history.attempts.some((one) => one.job === job)
    const succeeds = plan === 'succeeds' || isRevived || (hasFailed && plan !== 'dies')
    const attempt = {
      job,
      timestampMs,
      isRevived,
      succeeds,
      startMs: this.#nowMs(),
      endMs: Infinity,
    }
    this.history.attempts.push(attempt)
    await this.#on.sleep(pick(this.#random, [30, 100, 400]))
    attempt.endMs = this.#nowMs()
    if (!succeeds) throw new RetryAfterError(plan === 'fails-for-long' ? longMs : 50)
    return job.number
  }

  async #write(
    sender: Pick<QueueFixture['producer'], 'send'>,
    batch: readonly ModelJob[],
  ): Promise<void> {
    await Promise.all(
      batch.map(async (job) => {
        const { key, level, number, deduplicationId, delayMs, ttlMs } = job
        job.notBeforeMs = this.#nowMs() + (delayMs ?? 0)
        const record = {
          key,
          value: String(number),
          delayMs,
          ttlMs,
          ...(deduplicationId !== undefined && once(deduplicationId)),
        }
        job.id = (await sender.send(topics[level], record)).id
      }),
    )
  }

  /** Picks a recent job in one of these states. Every ID must work. */
  async #find(states: readonly string[]): Promise<{ job: ModelJob; state: string } | undefined> {
    const found = await Promise.all(
      this.#accepted()
        .slice(-10)
        .map(async (job) => {
          const state = present(
            await this.#on.stateOf({ id: job.id ?? '' }),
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
    const job = { ...fields, number: this.history.jobs.length }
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

/** Every fourth seed has all options. */
const cases = Array.from({ length: lastSeed - firstSeed + 1 }, (_, index) => {
  const seed = firstSeed + index
  const random = seededRandom(seed)
  const options = optionNames.filter(() => seed % 4 === 0 || random.chance(0.5))
  return [seed, options.join(', '), options, random] as const
})

test.each(cases)(
  'every chosen option keeps its promise, seed %i: %s',
  async (seed, _, options, random) => {
    const settings = {
      'log.retention.check.interval.ms': 60_000,
      'scheduled.topic.num.partitions': 3,
    }
    await using on = await startQueue({ brokers: 3, partitions: 3, seed, settings })
    const run = new Run(on, options, random)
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
    }
    await run.end()
    expectCommonPromises(run.history)
    for (const option of options) promises[option](run.history)
  },
)
