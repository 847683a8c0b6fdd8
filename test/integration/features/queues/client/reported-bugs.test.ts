/** Runs scenarios from public bug reports of other job queues on `client.jobs`. Each title names its report. */
import { once } from 'node:events'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { type JobQueueOptions, RetryAfterError } from '../../../../../src/app/sdk/index.ts'
import { numbers } from './jobs.ts'
import { type QueueFixture, startQueue } from './queue-fixture.ts'

let on: QueueFixture
let queueCount = 0

beforeAll(async () => {
  on = await startQueue()
})
afterAll(async () => on[Symbol.asyncDispose]())

async function open(options: JobQueueOptions<string> = {}) {
  const defaults = { partitions: 2, priorities: { high: 2, normal: 1 }, results: true }
  return on.client.jobs<string>(`q${queueCount++}`, { ...defaults, ...options })
}

test('bullmq 458, 3765: one addMany discards its own duplicates, and a stored result does not hold the ID', async () => {
  const queue = await open()
  const add = async () => queue.addMany(['a', 'b', 'a'], (uniqueId) => ({ uniqueId }))
  for (const completed of [2, 4]) {
    const added = await add()
    await using _worker = queue.work(({ value }) => value)
    expect(await Promise.all(added.map(async (job) => job.result()))).toEqual(['a', 'b', 'a'])
    expect(await queue.counts()).toMatchObject({ completed })
  }
})

test('bull 1087, 1935, 2540, bullmq 2069: due, promoted and retried jobs wait in a pause, and are counted', async () => {
  const queue = await open({ retry: { attempts: 1 } })
  let runCount = 0
  await using _worker = queue.work(() => {
    if (runCount++ === 0) throw new Error('no good')
  })
  const dead = await queue.add('dead')
  await expect(dead.result()).rejects.toThrow('no good')
  await queue.pause()
  await queue.add('due', { delayMs: 100, priority: 'high' })
  for (const job of [dead, await queue.add('promoted', { delayMs: 3_600_000 })]) await job.retry()
  await on.cluster.advance(2000)
  expect([runCount, await queue.counts()]).toMatchObject([1, { waiting: 3, dead: 0, scheduled: 0 }])
  await queue.resume()
  await on.cluster.waitUntil(async () => (await queue.counts()).completed === 3)
})

test('bullmq 834, 3349, bull 1415: a closing worker keeps its lock, stores its failure and returns its other jobs', async () => {
  const queue = await open({ retry: { attempts: 1 } })
  await queue.addMany(numbers(10))
  let runCount = 0
  const worker = queue.work(
    async () => {
      runCount += 1
      await on.sleep(8000)
      throw new Error('late')
    },
    { concurrency: 1, lockMs: 2000, stopTimeoutMs: 20_000 },
  )
  await on.cluster.waitUntil(() => runCount === 1)
  await worker.close()
  expect(await queue.counts()).toMatchObject({ waiting: 9, running: 0, retrying: 0, dead: 1 })
})

test('bullmq 4163: a worker closes while its jobs keep postponing themselves', async () => {
  const queue = await open({ retry: { attempts: 1000 } })
  await queue.addMany(numbers(5))
  let runCount = 0
  const worker = queue.work(
    () => {
      runCount += 1
      throw new RetryAfterError(10)
    },
    { concurrency: 5 },
  )
  await on.cluster.waitUntil(() => runCount > 30)
  await worker.close()
  expect(await queue.counts()).toMatchObject({ retrying: 5, running: 0 })
})

test('bullmq 3289, 1506: a job that hangs does not stop a rate-limited queue, and can be cancelled', async () => {
  const queue = await open({ rateLimit: { max: 2, intervalMs: 200 } })
  const hanging = await queue.add('hangs')
  await queue.addMany(numbers(10))
  await using _worker = queue.work(
    async ({ value }, { signal }) => value === 'hangs' && (await once(signal, 'abort')).length,
    { concurrency: 2 },
  )
  await on.cluster.advance(5000)
  expect(await queue.counts()).toMatchObject({ completed: 10, running: 1 })
  expect(await hanging.cancel()).toEqual({ isCancelled: true, state: 'running' })
})

test('bullmq 2954: a schedule continues after it has skipped occurrences', async () => {
  const queue = await open()
  await queue.schedule('sync', {
    everyMs: 1000,
    value: 'x',
    skipIfUnfinished: true,
    priority: 'high',
  })
  await on.cluster.advance(4000)
  expect(await queue.purge()).toBe(1)
  await on.cluster.advance(4000)
  expect(await queue.counts()).toMatchObject({ waiting: 1, cancelled: 1 })
  await queue.unschedule('sync')
})

test('pg-boss 535, bullmq 1146: a retrying unique job and a new job of its key both run', async () => {
  const queue = await open({ orderBy: () => 'key' })
  const seen: string[] = []
  await using _worker = queue.work(
    ({ value }) => {
      if (seen.push(value) === 1) throw new Error('once')
    },
    { concurrency: 5 },
  )
  for (const job of await queue.addMany(['a', 'b'], (uniqueId) => ({ uniqueId })))
    await job.result()
  expect(seen).toEqual(['a', 'a', 'b'])
})

test('sidekiq-unique-jobs 205, 304: a uniqueId is free after an operator removes its job, or the job expires', async () => {
  const queue = await open({ ttlMs: 100 })
  const add = async (delayMs?: number) => {
    const job = await queue.add('x', { uniqueId: 'a', delayMs })
    expect(job.isDuplicate).toBe(false)
    return job
  }
  await on.admin.scheduled.cancel((await add(60_000)).id)
  await add()
  await on.queues.purge(queue.name, { group: queue.name })
  await add()
  const ends = await on.admin.listOffsets(queue.name, { type: 'latest' })
  await on.admin.groups.applyReset(
    queue.name,
    ends.flatMap(({ partition, offset }) =>
      offset === undefined ? [] : { topic: queue.name, partition, to: offset },
    ),
  )
  const expiring = await add()
  await on.cluster.advance(500)
  await using _worker = queue.work(() => undefined)
  await expect(expiring.result()).rejects.toThrow('ttlMs')
  await add()
})
