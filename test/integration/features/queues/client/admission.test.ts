/** Tests what holds a queue worker's jobs back: its rate limit, a pause, and a long delay that the handler chooses. */
import { once } from 'node:events'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { type Client } from '../../../../../src/app/sdk/client.ts'
import { type TestCluster } from '../../../../../src/testkit/index.ts'
import { present } from '../../../../../src/base/assert.ts'
import { RetryAfterError } from '../../../../../src/client/handler/retry-policy.ts'
import { type QueueRunOptions } from '../../../../../src/features/queues/client/worker/queue-options.ts'
import { startCluster } from '../../../client/start-cluster.ts'
import { numbers } from './jobs.ts'

let cluster: TestCluster
let client: Client

beforeAll(async () => {
  const settings = {
    'scheduled.topic.num.partitions': 1,
    'share.coordinator.state.topic.num.partitions': 1,
  }
  cluster = await startCluster(2, { settings })
  client = cluster.client()
})

afterAll(async () => {
  await client.close()
  await cluster[Symbol.asyncDispose]()
})

/** Sends jobs to both partitions of a topic, which have different leaders. */
async function send(topic: string, count: number): Promise<void> {
  await client.admin.createTopic(topic, { assignments: [[1], [2]], ifNotExists: true })
  await using producer = client.producer()
  await producer.sendMany(
    topic,
    numbers(count).map((value, index) => ({ value, partition: index % 2 })),
  )
}

function worker(topic: string, options: QueueRunOptions = {}, handler = (): unknown => 0) {
  const queue = client.queue(topic, { group: topic })
  const starts: { atMs: number; attempt: number }[] = []
  const running = queue.run((_, { attempt }) => {
    starts.push({ atMs: cluster.nowMs(), attempt })
    return handler()
  }, options)
  const close = async () => {
    await Promise.all([queue.close(), running])
  }
  return { queue, starts, [Symbol.asyncDispose]: close }
}

async function inFlightCount(group: string): Promise<number> {
  const { partitions } = await client.admin.groups.describe(group)
  return partitions.reduce((sum, { shared }) => sum + (shared?.inFlight ?? 0), 0)
}

test.each([1, 8])(
  'with concurrency %i, a worker reaches its rate limit and exceeds it in no period',
  async (concurrency) => {
    const topic = `limited-${concurrency}`
    await send(topic, 12)
    await using limited = worker(topic, { concurrency, rateLimit: { max: 3, intervalMs: 700 } })
    await cluster.waitUntil(() => limited.starts.length === 12)
    const timesMs = limited.starts.map(({ atMs }) => atMs)
    const gapsMs = timesMs.slice(3).map((atMs, index) => atMs - (timesMs[index] ?? 0))
    expect(Math.min(...gapsMs)).toBeGreaterThanOrEqual(700)
    expect(Math.max(...gapsMs)).toBeLessThan(900)
    expect(new Set(limited.starts.map(({ attempt }) => attempt))).toEqual(new Set([1]))
  },
)

test('a worker at its rate limit holds no jobs, and stops without waiting for the limit', async () => {
  await send('shared', 20)
  const rateLimit = { max: 1, intervalMs: 3_600_000 }
  await using limited = worker('shared', { concurrency: 8, rateLimit })
  await cluster.waitUntil(() => limited.starts.length === 1)
  await cluster.advance(200)
  expect(await inFlightCount('shared')).toBe(0)
  await using other = worker('shared')
  await cluster.waitUntil(() => other.starts.length === 19)
  expect(other.starts.filter(({ attempt }) => attempt > 1)).toEqual([])
  expect(limited.starts).toHaveLength(1)
})

test('a paused worker finishes its running job, returns the others unused, and resumes', async () => {
  await send('paused', 40)
  const gate = new AbortController()
  let count = 0
  await using paused = worker(
    'paused',
    {},
    async () => ++count === 10 && once(gate.signal, 'abort'),
  )
  await cluster.waitUntil(() => count === 10)
  paused.queue.pause()
  await cluster.advance(200)
  expect([paused.queue.isPaused, await inFlightCount('paused')]).toEqual([true, 1])
  gate.abort()
  {
    await using other = worker('paused')
    await cluster.waitUntil(() => other.starts.length === 30)
    expect(other.starts.filter(({ attempt }) => attempt > 1)).toEqual([])
  }
  await send('paused', 2)
  await cluster.advance(1500)
  expect(count).toBe(10)
  paused.queue.resume()
  await cluster.waitUntil(() => count === 12)
})

test('a job that reaches a waiting fetch after the pause is returned unused', async () => {
  await send('idle', 1)
  await using idle = worker('idle')
  await cluster.waitUntil(() => idle.starts.length === 1)
  await cluster.advance(200)
  idle.queue.pause()
  await send('idle', 2)
  await cluster.advance(200)
  expect([idle.starts.length, await inFlightCount('idle')]).toEqual([1, 0])
  idle.queue.resume()
  await cluster.waitUntil(() => idle.starts.length === 3)
  expect(idle.starts.map(({ attempt }) => attempt)).toEqual([1, 1, 1])
})

test('a delay of more than a minute creates the retry topic, whatever the backoff', async () => {
  await send('later', 1)
  let count = 0
  await using one = worker('later', {}, () => {
    if (++count === 1) throw new RetryAfterError(3_600_000)
  })
  const pending = async () => client.admin.scheduled.list('later.later.retry').catch(() => [])
  await cluster.waitUntil(async () => (await pending()).length === 1)
  const { scheduleId, deliverAtMs } = present((await pending())[0], 'a retry')
  expect(Math.round((deliverAtMs - client.connection().ports.clock.wallMs()) / 60_000)).toBe(60)
  await client.admin.scheduled.deliverNow(scheduleId)
  await cluster.waitUntil(() => count === 2)
  const [first, second] = one.starts
  expect(second?.attempt).toBe(2)
  expect((second?.atMs ?? 0) - (first?.atMs ?? 0)).toBeLessThan(10_000)
})

test.each([Number.NaN, Infinity, '30', undefined])('RetryAfterError rejects the delay %s', (ms) => {
  expect(() => new RetryAfterError(ms as number)).toThrow('it must be a finite number of ms')
})
