/** `workBatch`: how batches fill, how each job is settled, and how they combine with the options of a queue. */
import { afterAll, beforeAll, expect, test } from 'vitest'
import * as z from 'zod'
import {
  type JobBatchHandler,
  type BatchJob,
  type WorkBatchOptions,
  type Client,
  type JobQueueOptions,
  RetryAfterError,
  SluiceError,
} from '../../../../../src/app/sdk/index.ts'
import { sleep } from '../../../../../src/runtime/sleep.ts'
import { type TestCluster } from '../../../../../src/testkit/index.ts'
import { startCluster, warningsTo } from '../../../client/start-cluster.ts'

let cluster: TestCluster
let client: Client
let queueCount = 0

beforeAll(async () => {
  const settings = { 'share.coordinator.state.topic.num.partitions': 1 }
  cluster = await startCluster(1, { settings })
  client = cluster.client({ logger: warningsTo(() => undefined) })
})

afterAll(async () => cluster.close())

const pause = async (ms: number, signal?: AbortSignal) =>
  sleep(client.connection().ports.clock, ms, signal)

async function open(count: number, options: JobQueueOptions<number> = {}) {
  const queue = await client.jobs<number>(`q${queueCount++}`, {
    partitions: 1,
    results: true,
    retry: { attempts: 3, backoff: { initialMs: 100, maxMs: 100, jitter: false } },
    ...options,
  })
  const added = await queue.addMany(Array.from({ length: count }, (_, at) => at))
  const calls: { readonly values: number[]; readonly atMs: number }[] = []
  return {
    queue,
    added,
    calls,
    values: () => calls.map(({ values }) => values),
    work: (given: WorkBatchOptions<number>, handler: JobBatchHandler<number> = () => undefined) =>
      queue.workBatch((jobs, context) => {
        calls.push({ values: jobs.map(({ value }) => value), atMs: cluster.nowMs() })
        return handler(jobs, context)
      }, given),
    /** Waits until no job is unfinished, and returns the state and the attempts of each. */
    ends: async () => {
      await cluster.waitUntil(async () => {
        const { waiting, running, retrying } = await queue.counts()
        return waiting + running + retrying === 0
      })
      const jobs = await Promise.all(added.map(async ({ id }) => queue.get(id)))
      return jobs.map((job) => `${job?.state} ${job?.attempts}`)
    },
  }
}

test('a full batch starts at once, and the rest after waitMs, which may exceed the lock', async () => {
  const { queue, calls, values, work } = await open(7)
  const startedAtMs = cluster.nowMs()
  await using _worker = work({ size: 3, waitMs: 20_000, concurrency: 4, lockMs: 2000 })
  await cluster.advance(5000)
  await queue.add(7)
  await cluster.waitUntil(() => calls.length === 3)
  expect(values()).toEqual([
    [0, 1, 2],
    [3, 4, 5],
    [6, 7],
  ])
  expect(calls.map(({ atMs }) => Math.round((atMs - startedAtMs) / 2000))).toEqual([0, 0, 10])
})

test('each job is settled separately, and a return completes the others (bullmq#2466)', async () => {
  const when = (error: unknown) => !(error instanceof TypeError)
  const { queue, added, values, work, ends } = await open(5, { retry: { attempts: 3, when } })
  await using _worker = work({ size: 5 }, (jobs) => {
    if (jobs.length < 5) return
    jobs[0]?.complete('done')
    jobs[1]?.fail(new Error('again'))
    jobs[2]?.fail(new TypeError('never'))
    jobs[3]?.fail(new RetryAfterError(3000, { usesAttempt: false }))
  })
  expect(await ends()).toEqual([
    'completed 1',
    'completed 2',
    'dead 1',
    'completed 1',
    'completed 1',
  ])
  expect(values()).toEqual([[0, 1, 2, 3, 4], [1], [3]])
  expect(await queue.result(added[0]?.id ?? '')).toBe('done')
})

test('a throw fails only the unsettled jobs', async () => {
  const { values, work, ends } = await open(3)
  await using _worker = work({ size: 3, waitMs: 50 }, ([first]) => {
    if (first?.value === 0) first.complete()
    throw new Error('the database is down')
  })
  expect(await ends()).toEqual(['completed 1', 'dead 3', 'dead 3'])
  expect(values()).toEqual([
    [0, 1, 2],
    [1, 2],
    [1, 2],
  ])
})

test('a completed job is acknowledged while its batch runs, and a timeout fails the others', async () => {
  const { queue, added, work, ends } = await open(2, { retry: { attempts: 1 } })
  await using _worker = work({ size: 2, handlerTimeoutMs: 5000 }, async (jobs, { signal }) => {
    jobs[0]?.complete()
    await pause(60_000, signal)
  })
  await cluster.advance(2000)
  expect(await queue.counts()).toMatchObject({ completed: 1, running: 1 })
  expect(await ends()).toEqual(['completed 1', 'dead 1'])
  expect((await queue.get(added[1]?.id ?? ''))?.lastError).toMatch(/handlerTimeoutMs \(5000\)/)
})

test('the time that a batch fills does not count toward handlerTimeoutMs', async () => {
  const { work, ends } = await open(1)
  await using _worker = work({ size: 2, waitMs: 3000, handlerTimeoutMs: 1000 }, async () =>
    pause(500),
  )
  expect(await ends()).toEqual(['completed 1'])
})

test('a cancellation aborts one job, and the batch only with its last unsettled one', async () => {
  const { added, calls, work, ends } = await open(3)
  const seen: { jobs?: readonly BatchJob<number>[]; signal?: AbortSignal } = {}
  await using _worker = work({ size: 3 }, async (jobs, { signal }) => {
    Object.assign(seen, { jobs, signal })
    await pause(60_000, signal)
  })
  await cluster.waitUntil(() => calls.length === 1)
  await added[0]?.cancel()
  await cluster.waitUntil(() => seen.jobs?.[0]?.signal.aborted === true)
  expect([seen.jobs?.[1]?.signal.aborted, seen.signal?.aborted]).toEqual([false, false])
  seen.jobs?.[1]?.complete()
  await added[2]?.cancel()
  await cluster.waitUntil(() => seen.signal?.aborted === true, { timeoutMs: 5000 })
  expect(seen.signal?.reason).toMatchObject({ code: 'JOB_CANCELLED' })
  expect(await ends()).toEqual(['cancelled 1', 'completed 1', 'cancelled 1'])
})

test('a shutdown returns the batch that is filling, and the jobs that an aborted handler has skipped', async () => {
  const { calls, values, work, ends } = await open(4)
  const options = { size: 3, waitMs: 60_000, concurrency: 2, stopTimeoutMs: 1000 }
  const worker = work(options, async (jobs, { signal }) => {
    jobs[0]?.complete()
    await pause(60_000, signal)
  })
  await cluster.waitUntil(() => calls.length === 1)
  await worker.close()
  await using _next = work({ size: 3, waitMs: 500 })
  expect(await ends()).toEqual(Array.from({ length: 4 }, () => 'completed 1'))
  expect(values()).toEqual([
    [0, 1, 2],
    [1, 2, 3],
  ])
})

test('an ordered queue has one job of a key in a batch, and keeps the order through a failure', async () => {
  const { values, work, ends } = await open(9, { orderBy: (value) => value % 3 })
  await using _worker = work({ size: 10, waitMs: 300, concurrency: 2 }, (jobs) => {
    for (const job of jobs) if (job.value === 1 && job.attempt === 1) job.fail(new Error('again'))
  })
  await ends()
  expect(values()).toEqual([[0, 1, 2], [3, 5, 1], [4, 6, 8], [7]])
})

test('limits count the jobs of a batch, from the start of its handler', async () => {
  const rateLimit = { max: 4, intervalMs: 1000 }
  const { calls, work, ends } = await open(12, { rateLimit })
  await using _worker = work({ size: 100, waitMs: 2500 })
  await ends()
  expect(calls.map(({ values }) => values.length)).toEqual([4, 4, 4])
})

test('a batch has the levels in the ratio of their weights', async () => {
  const { queue, calls, work } = await open(100, { priorities: { high: 3, normal: 1 } })
  await queue.addMany(
    Array.from({ length: 100 }, () => -1),
    { priority: 'high' },
  )
  await using _worker = work({ size: 20, waitMs: 1000 }, async () => pause(300))
  await cluster.waitUntil(() => calls.length >= 4)
  const urgent = calls.slice(0, 4).flatMap(({ values }) => values.filter((value) => value < 0))
  expect(urgent.length).toBeCloseTo(60, -1)
})

test('an invalid or expired job is dead without reaching the handler or holding up the others', async () => {
  const { queue, values, work, ends } = await open(2, { schema: z.number() })
  await client.producer().send(queue.name, { value: '"two"' })
  await queue.add(3, { ttlMs: 1 })
  await cluster.advance(100)
  await using _worker = work({ size: 4 })
  await ends()
  expect([values(), (await queue.counts()).dead]).toEqual([[[0, 1]], 2])
})

test('after an outage, the unsettled jobs repeat together without using an attempt', async () => {
  const { calls, values, work, ends } = await open(3)
  await using _worker = work({ size: 3 }, ([first]) => {
    if (calls.length > 1) return
    first?.complete()
    throw new SluiceError('NOT_ENOUGH_REPLICAS', 'an outage')
  })
  expect(await ends()).toEqual(['completed 1', 'completed 1', 'completed 1'])
  expect(values()).toEqual([
    [0, 1, 2],
    [1, 2],
  ])
})

test('a job is not completed if a send that its handler did not await fails', async () => {
  const { work, ends } = await open(1, { retry: { attempts: 1 } })
  await client.admin.createTopic('small', { config: { 'max.message.bytes': '200' } })
  const producer = client.producer({ compression: 'none' })
  await using _worker = work({ size: 1 }, ([job]) => {
    // oxlint-disable-next-line typescript/no-floating-promises -- the subject of the test
    producer.send('small', { value: 'x'.repeat(1000) })
    job?.complete()
  })
  expect(await ends()).toEqual(['dead 1'])
})

test('settling a job twice, or after the handler has returned, throws', async () => {
  const { work, ends } = await open(2)
  const kept: BatchJob<number>[] = []
  await using _worker = work({ size: 2 }, (jobs) => {
    kept.push(...jobs)
    jobs[0]?.complete()
  })
  await ends()
  expect(() => kept[0]?.fail(new Error())).toThrow(/settled already/)
  expect(() => kept[1]?.fail(new Error())).toThrow(/await all work/)
})

test.each([
  [{}, /needs a size from 1 to 1000/],
  [{ size: 1001 }, /needs a size/],
  [{ size: 2, waitMs: -1 }, /waitMs is -1/],
  [{ size: 2, minSize: 1 }, /minSize/],
  [{ size: 2, threadMemoryMbMax: 64 }, /only to a handler in threads/],
])('invalid options are rejected: %o', async (options, message) => {
  const { queue } = await open(0)
  expect(() => queue.workBatch(() => undefined, options as WorkBatchOptions<number>)).toThrow(
    message,
  )
})

test('the testkit rejects a module, and says what to do', async () => {
  const { queue } = await open(0)
  expect(() => queue.work(new URL('file:///handler.js'))).toThrow(/pass its function/)
})
