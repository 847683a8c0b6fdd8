/**
 * Runs random flows on queues with random options, through cancellations, retries, purges, pauses and crashes of workers
 * and brokers. It checks only what an application sees. `QUEUE_SEEDS=100-400` runs other seeds.
 */
import { expect, onTestFailed, test } from 'vitest'
import {
  type FlowJob,
  type FlowJobOptions,
  type JobQueue,
  type JobQueueOptions,
  RetryAfterError,
  type RunningJob,
  type Waiting,
} from '../../../../../src/app/sdk/index.ts'
import { present } from '../../../../../src/base/assert.ts'
import { type Random, seededRandom } from '../../../../../src/base/random.ts'
import { TransportFault } from '../../../../../src/ports/fault.ts'
import { sleep } from '../../../../../src/runtime/sleep.ts'
import { type TestCluster } from '../../../../../src/testkit/index.ts'
import { sample } from '../../../../sample.ts'
import { interceptedClient, startCluster, warningsTo } from '../../../client/start-cluster.ts'
import { flowSettings } from './flow-fixture.ts'

const [firstSeed = 0, lastSeed = firstSeed] = (process.env['QUEUE_SEEDS'] ?? '0-3')
  .split('-')
  .map(Number)
const optionNames = [
  'order',
  'priorities',
  'concurrency',
  'rateLimit',
  'delay',
  'ttl',
  'uniqueId',
  'deduplicationId',
  'keyLimits',
  'batches',
] as const
type OptionName = (typeof optionNames)[number]
const operations = [
  'add',
  'add',
  'add',
  'addTwin',
  'addTwin',
  'cancel',
  'retry',
  'retry',
  'look',
  'purge',
  'pause',
  'crashWorker',
  'crashWorker',
  'failOver',
] as const
/** How long a job that a worker has prefetched may still start, and how long its attempt then takes. */
const prefetchMs = 1600
/** The value of a job that only competes for an ID. */
const twinValue = -1
const logger = warningsTo(() => undefined)

type Queues = readonly JobQueue<number, number>[]

/** A job's value is its number, and its result is its number plus the results of its children. */
interface ModelJob {
  readonly number: number
  readonly queue: number
  readonly parent: ModelJob | undefined
  readonly children: ModelJob[]
  /** Its handler adds the children. */
  readonly isDynamic: boolean
  readonly plan: 'succeeds' | 'fails-briefly' | 'fails-for-long' | 'waits' | 'dies'
  readonly options: FlowJobOptions
  id?: string
  /** What its successful attempts have returned. */
  readonly results: number[]
  isFailed?: boolean
  waitCount?: number
  /** The option with which a root excludes other jobs. */
  exclusion?: { readonly uniqueId: string } | { readonly deduplicationId: string }
  /** When another job was accepted with that option. */
  replacedAtMs?: number
  /** A retry has ended its delay. */
  isHastened?: boolean
  /** When it was first seen completed, by a lookup or by its parent. */
  completedAtMs?: number
  /** From when it must not start, until an ancestor is retried. */
  cancelledAtMs?: number | undefined
}

interface Worker {
  isCrashed: boolean
  /** It crashes when the response to this many more requests has been lost. */
  requestsLeft: number
  close: () => Promise<void>
}

function pick<T>(random: Random, items: readonly T[]): T {
  return present(items[random.below(items.length)], 'an item')
}

function pickAny<T>(random: Random, items: readonly T[]): T | undefined {
  return items.length === 0 ? undefined : pick(random, items)
}

function withDescendants(job: ModelJob): readonly ModelJob[] {
  return [job, ...job.children.flatMap(withDescendants)]
}

function rootOf(job: ModelJob): ModelJob {
  return job.parent === undefined ? job : rootOf(job.parent)
}

class Run {
  readonly violations: string[] = []
  readonly #cluster: TestCluster
  readonly #random: Random
  readonly #options: readonly OptionName[]
  readonly #jobs: ModelJob[] = []
  readonly #workers: Worker[] = []
  /** The roots that a cancellation or a purge may have ended. */
  readonly #endangered = new Set<ModelJob>()
  readonly #running = new Map<number, Worker>()
  #queues: Queues = []
  #down: number | undefined
  #isHealed = false

  constructor(cluster: TestCluster, random: Random, options: readonly OptionName[]) {
    this.#cluster = cluster
    this.#random = random
    this.#options = options
  }

  async begin(): Promise<void> {
    this.#queues = await this.#open(this.#cluster.client({ logger }))
    for (let count = 0; count < 2; count++) await this.#startWorker()
  }

  async add(): Promise<void> {
    const root = this.#draw(undefined, 0)
    const [name, id] = [
      pick(this.#random, ['uniqueId', 'deduplicationId'] as const),
      `id${root.number}`,
    ]
    if (root.isDynamic && this.#has(name))
      root.exclusion = name === 'uniqueId' ? { uniqueId: id } : { deduplicationId: id }
    const { optional: _, ...options } = this.#optionsOf(root, this.#queues)
    root.id = (await this.#queueOf(root).add(root.number, { ...options, ...root.exclusion })).id
  }

  /** Adds a job with the `uniqueId` or `deduplicationId` of a root. */
  async addTwin(): Promise<void> {
    const holders = this.#roots().filter(
      (one) => one.exclusion !== undefined && one.replacedAtMs === undefined,
    )
    const root = pickAny(this.#random, holders)
    if (root?.exclusion === undefined) return
    const [queue, call] = [this.#queueOf(root), { timeoutMs: 120_000 }]
    const freeStates =
      'uniqueId' in root.exclusion ? ['completed', 'dead', 'cancelled'] : ['cancelled']
    if (this.#random.chance(0.4)) {
      this.#endangered.add(root)
      await queue.cancel(root.id ?? '', call)
    }
    const wasFree = freeStates.includes((await queue.get(root.id ?? '', call))?.state ?? '')
    const { isDuplicate } = await queue.add(twinValue, { ...root.exclusion, ...call })
    if (!isDuplicate) root.replacedAtMs = this.#cluster.nowMs()
    else if (wasFree) this.violations.push(`job ${root.number} has ended, but keeps its ID`)
    const hasFlow = (await queue.flow(root.id ?? '', call)) !== undefined
    if (!isDuplicate && hasFlow && (await queue.retry(root.id ?? '', call)).isRetried)
      this.violations.push(`job ${root.number} is retried beside its twin`)
  }

  async cancel(): Promise<void> {
    const job = pickAny(this.#random, await this.look())
    if (job?.id === undefined) return
    this.#endangered.add(rootOf(job))
    if (!(await this.#queueOf(job).cancel(job.id, { timeoutMs: 120_000 })).isCancelled) return
    for (const one of withDescendants(job)) one.cancelledAtMs ??= this.#cluster.nowMs()
  }

  async retry(): Promise<void> {
    const job = pickAny(this.#random, [...this.#roots(), ...(await this.look())])
    if (job !== undefined) await this.#retry(job)
  }

  /** Notes the IDs and the completed jobs of one flow. */
  async look(root = pickAny(this.#random, this.#roots())): Promise<readonly ModelJob[]> {
    const outline = root && (await this.#queueOf(root).flow(root.id ?? '', { timeoutMs: 120_000 }))
    const found: ModelJob[] = []
    for (const { id = '', queue, state } of outline ?? []) {
      const details = await this.#queues.find(({ name }) => name === queue)?.get(id)
      const job = present(this.#jobs[details?.value ?? -1], `the job ${id}`)
      if ((job.id ??= id) !== id) this.violations.push(`job ${job.number} has two IDs`)
      if (state === 'completed') job.completedAtMs ??= this.#cluster.nowMs()
      found.push(job)
    }
    return found
  }

  async purge(): Promise<void> {
    if (this.#random.chance(0.6)) return
    for (const root of this.#roots()) this.#endangered.add(root)
    await pick(this.#random, this.#queues).purge({ timeoutMs: 120_000 })
  }

  async pause(): Promise<void> {
    const queue = pick(this.#random, this.#queues)
    await queue.pause()
    await this.add()
    await queue.resume()
  }

  async crashWorker(): Promise<void> {
    const live = this.#workers.filter(({ requestsLeft }) => requestsLeft === Infinity)
    pick(this.#random, live).requestsLeft = 1 + this.#random.below(4)
    await this.add()
    await this.#startWorker()
  }

  async failOver(): Promise<void> {
    await this.#restart()
    await this.add()
    await this.#cluster.advance(this.#random.below(60))
    this.#down = 1 + this.#random.below(3)
    await this.#cluster.kill(this.#down)
  }

  /** Fixes every bug, and retries the dead flows until all have ended. */
  async end(): Promise<void> {
    await this.#restart()
    this.#isHealed = true
    for (const worker of this.#workers) if (!worker.isCrashed) worker.requestsLeft = Infinity
    for (const root of this.#roots()) {
      const queue = this.#queueOf(root)
      if (root.replacedAtMs !== undefined) this.#endangered.add(root)
      const hasEnded = async (): Promise<boolean> => {
        const state = (await queue.get(root.id ?? ''))?.state ?? 'cancelled'
        if (state === 'dead' && root.replacedAtMs !== undefined) await queue.cancel(root.id ?? '')
        else if (state === 'dead') await this.#retry(root)
        return state === 'completed' || state === 'cancelled'
      }
      for (let count = 0; !(await hasEnded()); count++) {
        expect(
          count,
          `flow ${root.number} ends: ${JSON.stringify(await queue.flow(root.id ?? ''))}`,
        ).toBeLessThan(150)
        await this.#cluster.advance(2000)
      }
      const job = await queue.get(root.id ?? '')
      if (root.replacedAtMs !== undefined && 'deduplicationId' in (root.exclusion ?? {}))
        expect(job?.state, `flow ${root.number} lost its deduplicationId`).not.toBe('completed')
      if (job?.state === 'completed') expect(root.results).toContain(job.result)
      else expect(this.#endangered, `flow ${root.number} was cancelled`).toContain(root)
    }
    await this.#cluster.advance(10_000)
    for (const queue of this.#queues) await this.#expectAtRest(queue)
    await Promise.all(this.#workers.map(async (worker) => worker.close()))
  }

  /** The lists have exactly the dead jobs that the flows have, and each cancelled one once. */
  async #expectAtRest(queue: Queues[number]): Promise<void> {
    const outlines = this.#roots().map(
      async (root) => (await this.#queueOf(root).flow(root.id ?? '')) ?? [],
    )
    const own = (await Promise.all(outlines)).flat().filter((job) => job.queue === queue.name)
    const dead = own.filter(({ state }) => state === 'dead')
    const cancelled = (await queue.list('cancelled', { countMax: 1000 })).map(({ id }) => id)
    // The others are plain jobs.
    expect(cancelled.filter((id) => own.some((job) => job.id === id)).toSorted()).toEqual(
      own.flatMap(({ id = '', state }) => (state === 'cancelled' ? id : [])).toSorted(),
    )
    const { waitingChildren = 0, ...counts } = await queue.counts()
    expect({ ...counts, waitingChildren }).toMatchObject({
      scheduled: 0,
      waiting: 0,
      running: 0,
      retrying: 0,
      waitingChildren: 0,
      dead: dead.length,
      cancelled: cancelled.length,
    })
    expect(new Set((await queue.list('dead')).map(({ id }) => id))).toEqual(
      new Set(dead.map(({ id }) => id)),
    )
  }

  async #retry(job: ModelJob): Promise<void> {
    for (const one of withDescendants(job)) one.cancelledAtMs = undefined
    job.isHastened = true
    await this.#queueOf(job).retry(job.id ?? '', { timeoutMs: 120_000 })
  }

  #draw(parent: ModelJob | undefined, depth: number): ModelJob {
    const random = this.#random
    const isParent = depth === 0 || (depth < 3 && random.chance(0.3))
    const job: ModelJob = {
      number: this.#jobs.length,
      queue: random.below(2),
      parent,
      children: [],
      isDynamic: isParent && random.chance(0.5),
      plan: random.chance(0.75)
        ? 'succeeds'
        : pick(random, ['fails-briefly', 'fails-for-long', 'waits', 'dies', 'dies'] as const),
      options: {
        ...(depth > 0 && random.chance(0.2) && { optional: true }),
        ...(this.#has('priorities') && random.chance(0.5) && { priority: 'high' }),
        ...(this.#has('delay') &&
          random.chance(0.2) && { deliverAtMs: Math.ceil(this.#cluster.nowMs()) + 3000 }),
        ...(this.#has('ttl') && depth > 0 && random.chance(0.2) && { ttlMs: 2500 }),
      },
      results: [],
    }
    this.#jobs.push(job)
    for (let count = isParent ? 1 + random.below(3) : 0; count > 0; count--)
      job.children.push(this.#draw(job, depth + 1))
    return job
  }

  #optionsOf(job: ModelJob, queues: Queues): FlowJobOptions {
    const isStatic = job.children.length > 0 && !job.isDynamic
    return { ...job.options, ...(isStatic && { children: this.#childrenOf(job, queues) }) }
  }

  #childrenOf(job: ModelJob, queues: Queues): readonly FlowJob[] {
    return job.children.map((child) =>
      present(queues[child.queue], 'a queue').job(child.number, this.#optionsOf(child, queues)),
    )
  }

  async #startWorker(): Promise<void> {
    const worker: Worker = {
      isCrashed: false,
      requestsLeft: Infinity,
      close: async () => Promise.resolve(),
    }
    const client = interceptedClient(
      this.#cluster,
      async (api, forward) => {
        const response = worker.isCrashed ? undefined : await forward()
        if (api.endsWith('-flows') && --worker.requestsLeft <= 0) worker.isCrashed = true
        if (response === undefined || worker.isCrashed)
          throw new TransportFault('disconnected', 'the worker has crashed')
        return response
      },
      { logger },
    )
    worker.close = async () => client.close({ timeoutMs: 0 }).catch(() => undefined)
    const queues = await this.#open(client)
    const handle = async (job: RunningJob<number>) => {
      await sleep(client.connection().ports.clock, 1)
      return this.#handle(job, worker, {
        queues,
        pause: async (ms) => sleep(client.connection().ports.clock, ms),
      })
    }
    const options = { concurrency: 2, lockMs: 10_000, stopTimeoutMs: 10 }
    for (const queue of queues) {
      const started = this.#has('batches')
        ? queue.workBatch(
            async (jobs) =>
              Promise.all(
                jobs.map(async (job) =>
                  handle(job).then((result) => {
                    job.complete(typeof result === 'number' ? result : undefined)
                  }, job.fail),
                ),
              ),
            { ...options, size: 3, waitMs: 5 },
          )
        : queue.work(handle, options)
      started.done.catch(
        (cause: unknown) => worker.isCrashed || this.violations.push(String(cause)),
      )
    }
    this.#workers.push(worker)
  }

  async #handle(
    running: RunningJob<number>,
    worker: Worker,
    { queues, pause }: { readonly queues: Queues; readonly pause: (ms: number) => Promise<void> },
  ): Promise<number | Waiting> {
    if (worker.isCrashed) throw new Error('crashed')
    if (running.value === twinValue) return 0
    const job = present(this.#jobs[running.value], 'a job')
    this.#checkStart(job, running)
    this.#running.set(job.number, worker)
    await pause(this.#random.below(40))
    this.#running.delete(job.number)
    if (job.isDynamic && running.step === 0) return running.waitFor(this.#childrenOf(job, queues))
    const result = job.number + (await this.#sumOfChildren(job, running, queues))
    if (job.plan === 'dies' && !this.#isHealed) throw new Error('dies')
    if (job.plan.startsWith('fails') && job.isFailed !== true) {
      job.isFailed = true
      throw new RetryAfterError(job.plan === 'fails-briefly' ? 500 : 61_000)
    }
    // More waits than the job has attempts.
    if (job.plan === 'waits' && (job.waitCount = (job.waitCount ?? 0) + 1) <= 6)
      throw new RetryAfterError(200, { usesAttempt: false })
    job.results.push(result)
    return result
  }

  #checkStart(job: ModelJob, { id, step }: RunningJob<number>): void {
    const nowMs = this.#cluster.nowMs()
    const keyOf = ({ queue, number }: ModelJob): string => `${queue} ${number % 3}`
    const others = [...this.#running]
      .filter(([, worker]) => !worker.isCrashed)
      .map(([number]) => present(this.#jobs[number], 'a job'))
    const broken = {
      'has another ID': (job.id ??= id) !== id,
      'is in the wrong step':
        step > Number(job.children.length > 0) ||
        (step === 0 && !job.isDynamic && job.children.length > 0),
      'runs twice at once': others.includes(job),
      'runs beside its key':
        this.#has('order') && others.some((other) => keyOf(other) === keyOf(job)),
      'exceeds the concurrency of its key':
        this.#hasKeyLimits() && others.filter((other) => keyOf(other) === keyOf(job)).length >= 2,
      'runs after another job took its ID': nowMs > (job.replacedAtMs ?? Infinity) + prefetchMs,
      'exceeds the concurrency':
        this.#has('concurrency') && others.filter(({ queue }) => queue === job.queue).length >= 3,
      'runs early':
        step === Number(job.children.length > 0 && !job.isDynamic) &&
        job.isHastened !== true &&
        nowMs < (job.options.deliverAtMs ?? 0),
      'runs after it was completed': nowMs > (job.completedAtMs ?? Infinity),
      'runs after it was cancelled': nowMs > (job.cancelledAtMs ?? Infinity) + prefetchMs,
    }
    for (const [rule, isBroken] of Object.entries(broken))
      if (isBroken) this.violations.push(`job ${job.number} ${rule}`)
  }

  async #sumOfChildren(
    job: ModelJob,
    running: RunningJob<number>,
    queues: Queues,
  ): Promise<number> {
    const seen = (
      await Promise.all(queues.map(async (queue) => Array.fromAsync(running.children.of(queue))))
    ).flat()
    if (seen.length !== job.children.length)
      this.violations.push(`job ${job.number} sees ${seen.length} children`)
    let sum = 0
    for (const one of seen) {
      const child = present(job.children[one.index], 'a child')
      const isRight =
        one.state === 'completed'
          ? child.results.includes(one.result)
          : child.options.optional === true
      if (!isRight) this.violations.push(`job ${job.number} sees ${JSON.stringify(one)}`)
      if (one.state !== 'completed') continue
      child.completedAtMs ??= this.#cluster.nowMs()
      sum += one.result
    }
    return sum
  }

  async #open(client: ReturnType<TestCluster['client']>): Promise<Queues> {
    const options: JobQueueOptions<number> = {
      partitions: 2,
      results: true,
      retry: { attempts: 5, when: (error) => !String(error).includes('dies') },
      ...(this.#has('order') && { orderBy: (number) => number % 3 }),
      ...(this.#hasKeyLimits() && { keyBy: (number) => number % 3, keyConcurrency: 2 }),
      ...(this.#has('keyLimits') && { keyRateLimit: { max: 4, intervalMs: 500 } }),
      ...(this.#has('deduplicationId') && { deduplicationWindowMs: 3_600_000 }),
      ...(this.#has('priorities') && { priorities: { high: 3, normal: 1 } }),
      ...(this.#has('concurrency') && { concurrency: 3 }),
      ...(this.#has('rateLimit') && { rateLimit: { max: 10, intervalMs: 500 } }),
    }
    return [await client.jobs('a', options), await client.jobs('b', options)]
  }

  async #restart(): Promise<void> {
    if (this.#down === undefined) return
    await this.#cluster.start(this.#down)
    await this.#cluster.waitForIsr('a', 3)
    await this.#cluster.advance(1000)
    this.#down = undefined
  }

  #roots(): readonly ModelJob[] {
    return this.#jobs.filter(({ parent, id }) => parent === undefined && id !== undefined)
  }

  #queueOf({ queue }: ModelJob): Queues[number] {
    return present(this.#queues[queue], 'a queue')
  }

  /** `orderBy` excludes `keyBy`, and has only the rate limit. */
  #hasKeyLimits(): boolean {
    return this.#has('keyLimits') && !this.#has('order')
  }

  #has(option: OptionName): boolean {
    return this.#options.includes(option)
  }
}

/** Every fourth seed has all options. */
const cases = Array.from({ length: lastSeed - firstSeed + 1 }, (_, index) => {
  const seed = firstSeed + index
  const random = seededRandom(seed)
  const options = optionNames.filter(() => seed % 4 === 0 || random.chance(0.5))
  return [seed, options.join(', '), { options, random }] as const
})

test.each(sample(cases))(
  'every flow ends with the right results, seed %i: %s',
  async (seed, _, { options, random }) => {
    await using cluster = await startCluster(3, { seed, settings: flowSettings })
    const run = new Run(cluster, random, options)
    const steps: string[] = []
    onTestFailed(() => {
      process.stderr.write(`seed ${seed}: ${steps.join(' ')}\n${run.violations.join('\n')}\n`)
    })
    await run.begin()
    for (let step = 0; step < 25; step++) {
      const operation = pick(random, operations)
      steps.push(operation)
      await run[operation]()
      await cluster.advance(pick(random, [0, 20, 100, 1000]))
    }
    await run.end()
    expect(run.violations).toEqual([])
  },
)
