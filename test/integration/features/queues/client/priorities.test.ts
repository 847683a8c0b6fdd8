/** Tests which job a queue worker starts next, and which it never starts: priority levels and the time to live. */
import { afterAll, beforeAll, expect, test } from 'vitest'
import { type Client } from '../../../../../src/app/sdk/client.ts'
import { type TestCluster } from '../../../../../src/testkit/index.ts'
import { RetryAfterError } from '../../../../../src/client/handler/retry-policy.ts'
import { withPriority } from '../../../../../src/features/queues/client/worker/priorities.ts'
import { type QueueRunOptions } from '../../../../../src/features/queues/client/worker/queue-options.ts'
import { serde } from '../../../../../src/client/serde.ts'
import { topic } from '../../../../../src/client/topic-handle.ts'
import { sleep } from '../../../../../src/runtime/sleep.ts'
import { startCluster } from '../../../client/start-cluster.ts'
import { numbers } from './jobs.ts'
import { sample } from '../../../../sample.ts'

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

const text = (name: string) => topic(name, { value: serde.string })
const weights = { low: 1, high: 4, normal: 2 }

/** Sends jobs whose value is their level to two partitions with different leaders. */
async function send(name: string, counts: Record<string, number>): Promise<void> {
  await using producer = client.producer()
  for (const [level, count] of Object.entries(counts)) {
    const to = withPriority(text(name), level)
    await client.admin.createTopic(to, { assignments: [[1], [2]], ifNotExists: true })
    const records = numbers(count).map((_, index) => ({ value: level, partition: index % 2 }))
    await producer.sendMany(to, records)
  }
}

function worker(
  name: string,
  options: QueueRunOptions & { priorities?: Record<string, number>; workMs?: number },
  handle = (_value: string, _attempt: number): void => undefined,
) {
  const { priorities, workMs = 0, ...run } = options
  const queue = client.queue(text(name), { group: name, ...(priorities && { priorities }) })
  const state = { started: [] as string[], running: 0, runningMax: 0 }
  const done = queue.run(async ({ value }, { attempt }) => {
    state.started.push(value)
    handle(value, attempt)
    state.runningMax = Math.max(state.runningMax, ++state.running)
    if (workMs > 0) await sleep(client.connection().ports.clock, workMs)
    state.running -= 1
  }, run)
  const close = async () => {
    await Promise.all([queue.close(), done])
  }
  return Object.assign(state, { [Symbol.asyncDispose]: close })
}

test.each(
  sample([
    [1, 20, 70],
    [1, 1200, 21],
    [8, 20, 280],
    [4, 0, 700],
  ]),
)(
  'with concurrency %i and jobs of %i ms, backlogged levels start in the ratio of their weights',
  async (concurrency, workMs, count) => {
    const name = `ratio-${concurrency}-${workMs}`
    await send(name, { high: count, normal: count, low: count })
    await using one = worker(name, { priorities: weights, concurrency, workMs })
    await cluster.waitUntil(() => one.started.length >= count, { timeoutMs: 60_000 })
    // Instant jobs start one fetch at a time, so a single prefix would depend on where it cuts a fetch.
    const ends = workMs > 0 ? [count] : numbers(count / 2).map((_, index) => count - index)
    for (const [level, weight] of Object.entries(weights)) {
      const shares = ends.map(
        (end) => one.started.slice(0, end).filter((each) => each === level).length / end,
      )
      const startCount = (count * shares.reduce((sum, share) => sum + share)) / shares.length
      expect(Math.abs(startCount - (count * weight) / 7), level).toBeLessThan(2 + count / 25)
    }
    if (concurrency === 1) expect(one.started[0]).toBe('high')
    expect(one.runningMax).toBeLessThanOrEqual(concurrency)
  },
)

test('empty levels leave their share to the others, and an urgent job overtakes the backlog', async () => {
  await send('overtake', { high: 0, normal: 0, low: 200 })
  const sinceMs = cluster.nowMs()
  await using one = worker('overtake', { priorities: weights, workMs: 50 })
  await cluster.waitUntil(() => one.started.length >= 20)
  expect(cluster.nowMs() - sinceMs).toBeLessThan(2000)
  await send('overtake', { high: 40 })
  const from = one.started.length
  await cluster.waitUntil(() => one.started.length >= from + 20)
  const high = one.started.slice(from, from + 20).filter((level) => level === 'high')
  expect(high.length).toBeGreaterThanOrEqual(14)
  expect(high.length).toBeLessThanOrEqual(18)
})

test('a concurrency limit of the whole queue covers all levels, and none starves', async () => {
  await send('limited', { high: 12, normal: 0, low: 12 })
  await client.admin.queues.setLimits('limited', { concurrency: 2 })
  await using one = worker('limited', { priorities: weights, concurrency: 8, workMs: 30 })
  await cluster.waitUntil(() => one.started.length === 24)
  expect(one.runningMax).toBeLessThanOrEqual(2)
})

test('a job keeps its level through a long backoff', async () => {
  await send('retried', { high: 1, normal: 0 })
  const options = { priorities: { high: 2, normal: 1 }, retry: { topic: 'later' } }
  await using one = worker('retried', options, (_, attempt) => {
    if (attempt === 1) throw new RetryAfterError(3_600_000)
  })
  const pending = async () => client.admin.scheduled.list('later.priority.high')
  await cluster.waitUntil(async () => (await pending()).length === 1)
  await client.admin.scheduled.deliverNow((await pending())[0]?.scheduleId ?? '')
  await cluster.waitUntil(() => one.started.length === 2)
})

test.each([
  [['high', 'low'], 'give each level a weight'],
  [{ high: 2 }, 'needs the level normal'],
  [{ normal: 0 }, 'priorities.normal'],
  [{ normal: undefined }, 'priorities.normal'],
  [{ normal: 1, high: 1001 }, 'priorities.high'],
  [{ normal: 1, high: '2' }, 'priorities.high'],
  [{ normal: 1, High: 2 }, 'High is not a priority level'],
  [{ normal: 1, dead: 2 }, 'dead is not a priority level'],
  [Object.fromEntries(numbers(9).map((at) => [`p${at}`, 1])), 'has 9 levels'],
])('priorities: %j is rejected', (priorities, message) => {
  expect(() => client.queue('x', { group: 'x', priorities: priorities as never })).toThrow(message)
})

test('a job is dead-lettered once its own or the default time to live has elapsed, also in a backoff', async () => {
  for (const name of ['expiring', 'expiring.dead'])
    await client.admin.createTopic(name, { partitions: 1 })
  await using producer = client.producer()
  const jobs = text('expiring')
  const sent = await producer.send(jobs, { value: 'default' })
  expect(sent.id).toBe(`${(await client.admin.describeTopic(jobs)).id}:0:0`)
  await producer.send(jobs, { value: 'short', ttlMs: 500 })
  await producer.send(jobs, { value: 'long', ttlMs: 60_000, headers: { 'sluice-ttl-ms': '1' } })
  await producer.send(jobs, { value: 'backoff', ttlMs: 4000 })
  await producer.send(jobs, { value: 'delayed', ttlMs: 1000, delayMs: 3000 })
  await cluster.advance(2000)
  const options = { ttlMs: 1500, deadLetter: 'expiring.dead' }
  await using one = worker('expiring', options, (value) => {
    if (value === 'backoff') throw new RetryAfterError(2500)
  })
  const dead = async () => client.admin.deadLetters.list('expiring.dead')
  await cluster.waitUntil(async () => (await dead()).count === 3)
  expect(one.started).toEqual(['long', 'backoff', 'delayed'])
  expect((await dead()).records.map(({ code }) => code)).toEqual(Array(3).fill('JOB_EXPIRED'))
  await client.admin.deadLetters.retry('expiring.dead', { reason: '(500)' })
  await cluster.waitUntil(() => one.started.includes('short'))
  for (const ttlMs of [0, -1, 1.5, NaN, '5' as never])
    await expect(producer.send(jobs, { value: 'x', ttlMs })).rejects.toThrow('ttlMs is')
})
