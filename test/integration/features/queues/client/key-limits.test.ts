/** The concurrency and rate limits of each key, as handlers observe them. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { type Client, type JobQueueOptions } from '../../../../../src/app/sdk/index.ts'
import { RetryAfterError } from '../../../../../src/client/handler/retry-policy.ts'
import { sleep } from '../../../../../src/runtime/sleep.ts'
import { type TestCluster } from '../../../../../src/testkit/index.ts'
import { startCluster } from '../../../client/start-cluster.ts'

interface Task {
  readonly tenant: string
  readonly number: number
}

interface Start extends Task {
  readonly atMs: number
  readonly priority: string
  endMs: number
}

const keyBy = ({ tenant }: Task): string => tenant
const settings = { 'share.coordinator.state.topic.num.partitions': 1 }

let cluster: TestCluster
let client: Client

beforeAll(async () => {
  cluster = await startCluster(3, { settings })
  client = cluster.client()
})

afterAll(async () => cluster.close())

function tasks(tenant: string, count: number): readonly Task[] {
  return Array.from({ length: count }, (_, number) => ({ tenant, number }))
}

/** The most starts of one tenant that overlap, where each lasts until `endOf`. */
function peakOf(starts: readonly Start[], endOf = (one: Start) => one.endMs): number {
  const overlapping = ({ tenant, atMs }: Start): number =>
    starts.filter((one) => one.tenant === tenant && one.atMs <= atMs && atMs < endOf(one)).length
  return Math.max(...starts.map(overlapping))
}

/** Declares a queue. `work` starts two workers with ten handlers each. */
async function open(name: string, options: JobQueueOptions<Task>) {
  const queue = await client.jobs<Task>(name, { partitions: 1, ...options })
  const starts: Start[] = []
  const work = async (ms: number, then?: (task: Task, attempt: number) => void) => {
    const stack = new AsyncDisposableStack()
    for (let count = 0; count < 2; count++) {
      const own = await stack.use(cluster.client()).jobs<Task>(name)
      const handle: Parameters<typeof own.work>[0] = async ({ value, priority }, { attempt }) => {
        const start = { ...value, priority, atMs: cluster.nowMs(), endMs: Infinity }
        starts.push(start)
        await sleep(client.connection().ports.clock, ms)
        start.endMs = cluster.nowMs()
        then?.(value, attempt)
      }
      own.work(handle, { concurrency: 10 })
    }
    return stack
  }
  const until = async (count: number) =>
    cluster.waitUntil(() => starts.length >= count, { timeoutMs: 300_000 })
  return { queue, starts, work, until }
}

test.each([
  ['concurrency', { keyBy, keyConcurrency: 2 }],
  ['rate', { keyBy, keyRateLimit: { max: 5, intervalMs: 1000 } }],
  ['only-ordered', { orderBy: keyBy }],
  ['ordered', { orderBy: keyBy, keyRateLimit: { max: 5, intervalMs: 1000 } }],
] as const)('a backlog of 100,000 jobs delays no other key: %s', async (name, options) => {
  const { queue, starts, work } = await open(`backlog-${name}`, options)
  await queue.pause()
  const records = tasks('busy', 100_000).map((one) => ({ key: 'busy', value: JSON.stringify(one) }))
  await client.producer().sendMany(queue.name, records)
  await cluster.waitUntil(async () => (await queue.counts()).waiting === 100_000)
  await queue.add({ tenant: 'small', number: 0 })
  await queue.resume()
  await using _workers = await work(200)
  await cluster.waitUntil(() => starts.some(({ tenant }) => tenant === 'small'))
  expect(starts.length).toBeLessThanOrEqual(7)
  await cluster.advance(3000)
  const addedAtMs = cluster.nowMs()
  await queue.add({ tenant: 'late', number: 0 })
  await cluster.waitUntil(() => starts.some(({ tenant }) => tenant === 'late'))
  expect((starts.find(({ tenant }) => tenant === 'late')?.atMs ?? 0) - addedAtMs).toBeLessThan(200)
  expect((await queue.counts()).waiting).toBeGreaterThan(99_900)
})

test('the limits of a key span priority levels and the retry topic, and are used in full', async () => {
  const { queue, starts, work, until } = await open('levels', {
    keyBy,
    keyConcurrency: 3,
    keyRateLimit: { max: 10, intervalMs: 4000 },
    priorities: { high: 2, normal: 1 },
    retry: { backoff: { initialMs: 61_000, maxMs: 61_000, jitter: false } },
  })
  await queue.addMany(tasks('a', 180), ({ number }) => ({
    priority: number % 2 === 0 ? 'high' : 'normal',
  }))
  await using _workers = await work(100, ({ number }, attempt) => {
    if (number < 20 && attempt === 1) throw new Error('again')
  })
  await until(200)
  expect([peakOf(starts), peakOf(starts, ({ atMs }) => atMs + 4000)]).toEqual([3, 10])
  expect((starts.at(-1)?.atMs ?? 0) - (starts[0]?.atMs ?? 0)).toBeLessThan(1.1 * 80_000)
  const urgent = starts.slice(0, 100).filter(({ priority }) => priority === 'high')
  expect(urgent.length).toBeGreaterThan(55)
  expect(urgent.length).toBeLessThan(85)
})

test('a job in a backoff leaves its place to the next job of its key, and its retry goes first', async () => {
  const { queue, starts, work, until } = await open('backoff', { keyBy, keyConcurrency: 1 })
  await queue.addMany(tasks('a', 30))
  await using _workers = await work(100, ({ number }, attempt) => {
    if (number === 0 && attempt === 1) throw new RetryAfterError(1000)
  })
  await until(31)
  const retriedAt = starts.findLastIndex(({ number }) => number === 0)
  expect(retriedAt).toBeGreaterThan(5)
  expect(retriedAt).toBeLessThan(15)
  expect(peakOf(starts)).toBe(1)
})

test('a key that was idle does not get its rate twice, and an operator’s change applies to waiting jobs', async () => {
  const keyRateLimit = { max: 2, intervalMs: 3_600_000 }
  const { queue, starts, work, until } = await open('idle', { keyBy, keyRateLimit })
  await using _workers = await work(0)
  await queue.addMany(tasks('a', 2))
  await until(2)
  await cluster.advance(5000)
  await queue.addMany(tasks('a', 5))
  await cluster.advance(5000)
  expect(starts).toHaveLength(2)
  await client.admin.queues.setLimits('idle', { keyRateLimit: { ...keyRateLimit, max: 4 } })
  await cluster.advance(3000)
  expect(starts).toHaveLength(4)
  expect(await client.admin.queues.limits('idle')).toEqual({
    isPaused: false,
    keyOrdered: false,
    keyRateLimit: { ...keyRateLimit, max: 4 },
  })
})

test('the limits hold while each broker fails in turn', async () => {
  await using own = await startCluster(3, { settings })
  const queue = await own.client().jobs<Task>('failover', {
    keyBy,
    keyConcurrency: 2,
    keyRateLimit: { max: 6, intervalMs: 5000 },
    priorities: { high: 1, normal: 1 },
    partitions: 3,
  })
  const all = ['a', 'b', 'c', 'd'].flatMap((tenant) => tasks(tenant, 50))
  await queue.addMany(all, ({ number }) => ({ priority: number % 2 === 0 ? 'high' : 'normal' }))
  const starts: Start[] = []
  const clock = own.client().connection().ports.clock
  await using _worker = queue.work(
    async ({ value, priority }) => {
      const start = { ...value, priority, atMs: own.nowMs(), endMs: Infinity }
      starts.push(start)
      await sleep(clock, 300)
      start.endMs = own.nowMs()
    },
    { concurrency: 20 },
  )
  for (const id of [1, 2, 3]) {
    await own.advance(5600)
    await own.kill(id)
    await own.advance(6000)
    await own.start(id)
    await own.waitForIsr('failover', 3)
  }
  const doneCount = () => new Set(starts.map(({ tenant, number }) => `${tenant} ${number}`)).size
  await own.waitUntil(() => doneCount() === all.length, { timeoutMs: 300_000 })
  expect([peakOf(starts), peakOf(starts, ({ atMs }) => atMs + 5000)]).toEqual([2, 6])
})

test.each([
  [{ keyBy }, /keyBy needs a limit/],
  [{ keyConcurrency: 2 }, /need a key: add keyBy/],
  [{ orderBy: keyBy, keyConcurrency: 2 }, /excludes keyBy and keyConcurrency/],
  [{ keyBy: 'tenant', keyConcurrency: 2 }, /keyBy must be a function/],
  [{ keyBy, keyConcurrency: 10_001 }, /at most 10000/],
  [{ keyBy, keyRateLimit: { max: 1 } }, /keyRateLimit needs both/],
])('invalid options are rejected: %o', async (options, message) => {
  await expect(client.jobs('invalid', options as JobQueueOptions<Task>)).rejects.toThrow(message)
})

test('a process without keyBy cannot add a job that would escape the limits', async () => {
  await open('escape', { keyBy, keyConcurrency: 1 })
  const queue = await client.jobs('escape')
  await expect(queue.add({ tenant: 'a' })).rejects.toThrow(/including keyBy/)
})

describe('reports about the groups of BullMQ', () => {
  test('a rate of one per key does not lower the concurrency across keys (bullmq#1322)', async () => {
    const keyRateLimit = { max: 1, intervalMs: 10_000 }
    const { queue, starts, work, until } = await open('r1322', { keyBy, keyRateLimit })
    await using _workers = await work(1000)
    await queue.addMany(
      Array.from({ length: 10 }, (_, number) => ({ tenant: `t${number}`, number })),
    )
    await until(10)
    expect(starts.every(({ endMs }) => endMs === Infinity)).toBe(true)
  })

  test('a concurrency of 1 runs one job, and the waiting ones are listed (bullmq#3210)', async () => {
    const { queue, work, until } = await open('r3210', { keyBy, keyConcurrency: 1 })
    await queue.addMany(tasks('a', 5))
    await using _workers = await work(3000)
    await until(1)
    await cluster.advance(1000)
    expect([(await queue.list('running')).length, (await queue.list('waiting')).length]).toEqual([
      1, 4,
    ])
  })

  test('a delayed job does not slow the rate of a key (bullmq#3325)', async () => {
    const keyRateLimit = { max: 1, intervalMs: 2000 }
    const { queue, starts, work, until } = await open('r3325', { keyBy, keyRateLimit })
    await queue.add({ tenant: 'b', number: 0 }, { delayMs: 30_000 })
    await queue.addMany(tasks('a', 6))
    await using _workers = await work(0)
    await until(6)
    expect((starts[5]?.atMs ?? 0) - (starts[0]?.atMs ?? 0)).toBeCloseTo(10_000, -3)
  })

  test('a raised concurrency per key applies to running workers (bullmq#3271)', async () => {
    const { queue, starts, work, until } = await open('r3271', { keyBy, keyConcurrency: 1 })
    await queue.addMany(tasks('a', 20))
    await using _workers = await work(2000)
    await until(1)
    await client.admin.queues.setLimits('r3271', { keyConcurrency: 3 })
    await until(12)
    expect(peakOf(starts)).toBe(3)
  })
})
