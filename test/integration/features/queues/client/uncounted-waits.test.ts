/** A `RetryAfterError` with `usesAttempt: false`. */
import { expect, test } from 'vitest'
import { type JobQueueOptions, RetryAfterError } from '../../../../../src/app/sdk/index.ts'
import { startCluster, warningsTo } from '../../../client/start-cluster.ts'

const settings = { 'share.coordinator.state.topic.num.partitions': 1 }
const logger = warningsTo(() => undefined)
const wait = (ms: number) => new RetryAfterError(ms, { usesAttempt: false, cause: 'status 429' })
const keyBy = () => 'tenant'

test.each<[string, number, JobQueueOptions<string>]>([
  ['in its partition', 2000, {}],
  ['in the retry topic', 61_000, {}],
  ['in an ordered queue', 61_000, { orderBy: keyBy }],
  ['with limits per key', 2000, { keyBy, keyConcurrency: 1 }],
])(
  'a job with one attempt survives six waits %s, and is shown as retrying',
  async (_, ms, options) => {
    await using cluster = await startCluster(1, { settings })
    const queue = await cluster.client({ logger }).jobs('q', { retry: { attempts: 1 }, ...options })
    const job = await queue.add('call')
    const starts: { attempt: number; atMs: number }[] = []
    const observed: boolean[] = []
    await using _worker = queue.work(
      (_job, { attempt }) => {
        if (starts.push({ attempt, atMs: cluster.nowMs() }) <= 6) throw wait(ms)
      },
      { onAttemptFailed: (_error, _job, { isTransient }) => observed.push(isTransient) },
    )
    await cluster.waitUntil(async () => (await job.state()) === 'retrying')
    const details = await queue.get(job.id)
    expect(details?.lastError).toMatch(/requested a later attempt/)
    expect((details?.nextAttemptAtMs ?? 0) - (starts[0]?.atMs ?? 0)).toBeCloseTo(ms, -3)
    expect([(await queue.counts()).retrying, (await queue.list('retrying')).length]).toEqual([1, 1])
    while (starts.length < 7) await cluster.advance(ms)
    await cluster.waitUntil(async () => (await job.state()) === 'completed')
    expect(starts.map(({ attempt }) => attempt)).toEqual([1, 1, 1, 1, 1, 1, 1])
    expect(observed).toEqual([true, true, true, true, true, true])
    expect(starts.slice(1).every(({ atMs }, at) => atMs - (starts[at]?.atMs ?? 0) >= ms - 1)).toBe(
      true,
    )
  },
)

test('a wait outlasts a failover, holds up no other job, and ends with retry', async () => {
  await using cluster = await startCluster(3, { settings })
  const queue = await cluster.client({ logger }).jobs<string>('q', { partitions: 1 })
  const [, job] = await queue.addMany(['before', 'waits', 'after'])
  const seen: string[] = []
  await using _worker = queue.work(({ value }) => {
    if (seen.push(value) === 2) throw wait(60_000)
  })
  await cluster.waitUntil(async () => (await job?.state()) === 'retrying')
  await cluster.kill(await cluster.leaderOf('q'))
  await cluster.advance(25_000)
  expect(seen.filter((value) => value === 'waits')).toHaveLength(1)
  expect(seen).toContain('after')
  await job?.retry()
  await cluster.waitUntil(async () => (await job?.state()) === 'completed', { timeoutMs: 5000 })
  expect(await queue.counts()).toMatchObject({ completed: 3, retrying: 0 })
  expect(await queue.list('completed')).toHaveLength(3)
})

test('after retry.waitMsMax each wait uses an attempt, so the job dies', async () => {
  await using cluster = await startCluster(1, { settings })
  const retry = { attempts: 2, waitMsMax: 10_000 }
  const queue = await cluster.client({ logger }).jobs('q', { retry })
  const job = await queue.add('call')
  const attempts: number[] = []
  await using _worker = queue.work((_job, { attempt }) => {
    attempts.push(attempt)
    throw wait(3000)
  })
  await cluster.waitUntil(async () => (await job.state()) === 'dead')
  expect(attempts).toEqual([1, 1, 1, 1, 2])
})

test('the children of a flow wait within the limits of their key, and their parent gets every result', async () => {
  await using cluster = await startCluster(1, { settings })
  const client = cluster.client({ logger })
  const options = { results: true, retry: { attempts: 1 } }
  const keyRateLimit = { max: 2, intervalMs: 1000 }
  const parts = await client.jobs<number, number>('parts', { ...options, keyBy, keyRateLimit })
  const sums = await client.jobs<string, number[]>('sums', options)
  const startsMs: number[] = []
  await using _parts = parts.work(({ value }) => {
    if (startsMs.push(cluster.nowMs()) <= 6) throw wait(startsMs.length === 3 ? 61_000 : 200)
    return value
  })
  await using _sums = sums.work(async ({ children }) => Array.fromAsync(children.results(parts)))
  const sum = await sums.add('all', { children: [1, 2, 3].map((value) => parts.job(value)) })
  expect(await sum.result({ timeoutMs: 120_000 })).toEqual([1, 2, 3])
  expect(startsMs).toHaveLength(9)
  expect(startsMs.slice(2).every((atMs, at) => atMs - (startsMs[at] ?? 0) >= 1000)).toBe(true)
})

test('a consumer repeats the same attempt after the wait', async () => {
  await using cluster = await startCluster(1)
  const client = cluster.client({ logger })
  await client.admin.createTopic('events')
  await client.producer().send('events', { value: 'one' })
  const attempts: number[] = []
  const stop = new AbortController()
  await client.consumer({ group: 'g', from: 'earliest' }).run(
    'events',
    (_record, { attempt }) => {
      if (attempts.push(attempt) < 3) throw wait(500)
      stop.abort()
    },
    { signal: stop.signal },
  )
  expect(attempts).toEqual([1, 1, 1])
})
