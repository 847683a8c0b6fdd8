/** The two APIs on which the model test runs the same operations. A job's value is its number. */
import {
  type Client,
  type JobBatchHandler,
  type JobQueue,
  type JobSelector,
  type Transaction,
} from '../../../../../src/app/sdk/index.ts'
import { group, jobs } from './jobs.ts'
import {
  attemptCount,
  batchSize,
  keyLimits,
  declaredBy,
  type History,
  limits,
  type ModelJob,
  type OptionName,
  priorities,
} from './option-model.ts'
import { outboxOf } from './outbox.ts'
import { high, once, type QueueFixture } from './queue-fixture.ts'

export interface HandledJob {
  readonly value: unknown
  readonly timestampMs: number
  readonly attempt: number
  readonly batchCount?: number
}

export interface QueueDriver extends Pick<
  JobQueue,
  'cancel' | 'retry' | 'pause' | 'resume' | 'counts'
> {
  readonly add: (
    batch: readonly ModelJob[],
    transaction?: Transaction,
  ) => Promise<readonly { readonly id: string; readonly isDuplicate?: boolean }[]>
  /** Starts a worker, which ends with its client. */
  readonly work: (client: Client, handle: (job: HandledJob) => Promise<number>) => Promise<unknown>
  /** Starts this version of the application, and returns the names of the schedules. */
  readonly deploy?: (version: number) => Promise<readonly string[]>
  readonly get: (id: JobSelector) => Promise<ModelJob['info']>
  /** Purges at least this level, and returns all that it has. */
  readonly purge: (level: ModelJob['level']) => Promise<readonly string[]>
}

type Has = (option: OptionName) => boolean

export const topics = { normal: jobs, high }
/** Long enough for the retry topic, and longer than the retention. */
export const longMs = 600_000
const retry = { attempts: attemptCount, backoff: { initialMs: longMs, maxMs: longMs } }
export const lockMs = 15_000

export const drivers = { 'client.queue': lowerLevelDriver, 'client.jobs': jobQueueDriver }

function limitsOf(has: Has) {
  return {
    ...(has('concurrency') && { concurrency: limits.concurrency }),
    ...(has('rateLimit') && { rateLimit: limits.rateLimit }),
    ...(has('keyLimits') && (has('order') ? { keyRateLimit: keyLimits.keyRateLimit } : keyLimits)),
  }
}

async function lowerLevelDriver(on: QueueFixture, has: Has): Promise<QueueDriver> {
  const { queues } = on
  await queues.setLimits('g', {
    ...(has('order') ? { keyConcurrency: 1 } : { keyOrdered: false }),
    ...limitsOf(has),
  })
  const options = { concurrency: 2, results: has('results'), deadLetter: 'jobs.dead', retry }
  return {
    add: async (batch, transaction) =>
      Promise.all(
        batch.map(async ({ key, level, number, deduplicationId, delayMs, ttlMs }) =>
          (transaction ?? on.producer).send(topics[level], {
            key,
            value: String(number),
            delayMs,
            ttlMs,
            ...(deduplicationId !== undefined && once(deduplicationId)),
          }),
        ),
      ),
    work: async (client, handle) => {
      const levels = has('priorities') && { priorities }
      const queue = client.queue(jobs, { ...group, lockMs, stopTimeoutMs: 10, ...levels })
      const done = queue.run(async (job, { attempt }) => handle({ ...job, attempt }), options)
      return Promise.resolve({ done })
    },
    get: async (id) => queues.getJob(jobs, id, group),
    counts: async () => queues.countJobs(jobs, group),
    cancel: async (id) => queues.cancelJob(jobs, id, group),
    retry: async (id) => queues.retryJob(jobs, id, group),
    pause: async () => queues.pause('g'),
    resume: async () => queues.resume('g'),
    purge: async (level) =>
      queues.purge(topics[level], { ...group, scheduled: true }).then(() => [level]),
  }
}

async function jobQueueDriver(on: QueueFixture, has: Has, history: History): Promise<QueueDriver> {
  const keyOf = (number: number): string => history.jobs[number]?.key ?? ''
  const options = {
    ...limitsOf(has),
    ...(has('order') ? { orderBy: keyOf } : has('keyLimits') && { keyBy: keyOf }),
    ...(has('priorities') && { priorities }),
    ...(has('deduplication') && { deduplicationWindowMs: 3_600_000 }),
    results: has('results'),
    retry,
  }
  const queue = await on.client.jobs<number>('jobs', options)
  const addFromOutbox = await outboxOf(on.client, queue, options)
  // No occurrence is within a run.
  const yearly = { everyMs: 366 * 86_400_000, value: -1 }
  if (has('schedules')) await queue.schedule('by hand', yearly)
  return {
    deploy: async (version) => {
      const schedules = Object.fromEntries(declaredBy(version).map((name) => [name, yearly]))
      await on.client.jobs<number>('jobs', { ...options, version, schedules })
      await on.cluster.advance(2000)
      return (await queue.schedules()).map(({ name }) => name)
    },
    add: async (batch, transaction) =>
      transaction !== undefined && has('outbox')
        ? Promise.all(
            batch.map(async ({ number, level, deduplicationId, delayMs, ttlMs }) =>
              addFromOutbox(transaction, number, {
                priority: level,
                deduplicationId,
                delayMs,
                ttlMs,
              }),
            ),
          )
        : queue.addMany(
            batch.map(({ number }) => number),
            (number) => {
              const { level, uniqueId, deduplicationId, delayMs, ttlMs } =
                history.jobs[number] ?? {}
              return { priority: level, uniqueId, deduplicationId, delayMs, ttlMs, transaction }
            },
          ),
    work: async (client, handle) => {
      const own = await client.jobs<number>('jobs', options)
      const given = { concurrency: 2, lockMs, stopTimeoutMs: 10 }
      if (!has('batches'))
        return own.work(
          async ({ value, timestampMs }, { attempt }) => handle({ value, timestampMs, attempt }),
          given,
        )
      const settleAll: JobBatchHandler<number> = async (batch) =>
        Promise.all(
          batch.map(async ({ value, timestampMs, attempt, complete, fail }) =>
            handle({ value, timestampMs, attempt, batchCount: batch.length }).then(complete, fail),
          ),
        )
      return own.workBatch(settleAll, { ...given, size: batchSize, waitMs: 100 })
    },
    get: queue.get.bind(queue),
    counts: queue.counts.bind(queue),
    cancel: queue.cancel.bind(queue),
    retry: queue.retry.bind(queue),
    pause: queue.pause.bind(queue),
    resume: queue.resume.bind(queue),
    purge: async () => queue.purge().then(() => Object.keys(topics)),
  }
}
