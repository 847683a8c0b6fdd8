/** Tests what the brokers enforce for a whole queue: order per key, a pause, concurrency, a rate, and a purge under workers. */
import { once } from 'node:events'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { type Client } from '../../../../../src/app/sdk/client.ts'
import { type TestCluster } from '../../../../../src/testkit/index.ts'
import { reject } from '../../../../../src/protocol/core/api/error-code.ts'
import { type ShareFetchRequest } from '../../../../../src/features/queues/core/api/share-groups.ts'
import { type CompressionName } from '../../../../../src/protocol/core/record/compression.ts'
import { discardJobs } from '../../../../../src/features/queues/client/admin/discard-jobs.ts'
import { RetryAfterError } from '../../../../../src/client/handler/retry-policy.ts'
import {
  type QueueContext,
  type QueueRunOptions,
} from '../../../../../src/features/queues/client/worker/queue-options.ts'
import { sleep } from '../../../../../src/runtime/sleep.ts'
import { onSchedule, secured } from '../schedule/schedule-fixture.ts'
import { interceptedClient, startCluster, warningsTo } from '../../../client/start-cluster.ts'
import { jobs, numbers } from './jobs.ts'

let cluster: TestCluster
let client: Client
let queues: Client['admin']['queues']

beforeAll(async () => {
  const settings = {
    'scheduled.topic.num.partitions': 1,
    'share.coordinator.state.topic.num.partitions': 1,
  }
  cluster = await startCluster(3, { settings })
  client = cluster.client()
  queues = client.admin.queues
  await client.admin.createTopic('dead', { partitions: 1 })
})

afterAll(async () => cluster.close())

/** A job's value is its key, a colon and anything. */
async function send(
  name: string,
  values: readonly string[],
  {
    partitions = 1,
    compression = 'none',
  }: { partitions?: number; compression?: CompressionName | 'none' } = {},
): Promise<void> {
  await client.admin.createTopic(name, { partitions, ifNotExists: true })
  await using producer = client.producer({ compression })
  await producer.sendMany(
    { ...jobs, name },
    values.map((value) => (keyOf(value) === '' ? { value } : { key: keyOf(value), value })),
  )
}

function keyOf(value: string): string {
  return value.split(':')[0] ?? ''
}

async function pause(ms: number): Promise<void> {
  await sleep(client.connection().ports.clock, ms)
}

/** Runs three workers in the group that is named like the topic. */
function workers(
  name: string,
  handler: (value: string, context: QueueContext) => unknown = () => undefined,
  options: QueueRunOptions<string, string> = {},
) {
  const seen = {
    started: [] as string[],
    startsMs: [] as number[],
    done: [] as string[],
    peak: 0,
    keyPeak: 0,
  }
  const running: string[] = []
  const handle = async ({ value }: { value: string }, context: QueueContext): Promise<void> => {
    seen.started.push(value)
    seen.startsMs.push(cluster.nowMs())
    running.push(keyOf(value))
    seen.peak = Math.max(seen.peak, running.length)
    seen.keyPeak = Math.max(seen.keyPeak, running.filter((key) => key === keyOf(value)).length)
    try {
      await handler(value, context)
      seen.done.push(value)
    } finally {
      running.splice(running.indexOf(keyOf(value)), 1)
    }
  }
  const all = numbers(3).map(() =>
    client.queue({ ...jobs, name }, { group: name, stopTimeoutMs: 0 }),
  )
  const runs = all.map(async (queue) =>
    queue.run(handle, { concurrency: 4, deadLetter: 'dead', ...options }),
  )
  const close = async () => {
    await Promise.all([...all.map(async (queue) => queue.close()), ...runs])
  }
  return Object.assign(seen, { [Symbol.asyncDispose]: close })
}

async function lagOf(group: string): Promise<number> {
  const { partitions } = await client.admin.groups.describe(group)
  return partitions.reduce((sum, { lag }) => sum + lag, 0)
}

test.each(['none', 'gzip'] as const)(
  'the jobs of a key run one at a time and in order through retries, with compression %s',
  async (compression) => {
    const name = `order-${compression}`
    const values = numbers(120).map((index) => `k${Number(index) % 5}:${index}:${'x'.repeat(50)}`)
    await queues.setLimits(name, { keyConcurrency: 1 })
    await send(name, values, { partitions: 2, compression })
    await using seen = workers(
      name,
      async (value, { attempt }) => {
        await pause(10)
        if (attempt === 1 && values.indexOf(value) % 7 === 0) throw new Error('failed')
      },
      { retry: { backoff: { initialMs: 30, maxMs: 30 } } },
    )
    await cluster.waitUntil(() => seen.done.length === values.length)
    const byKey = (all: readonly string[]) => Map.groupBy(all, keyOf)
    expect(byKey(seen.done)).toEqual(byKey(values))
    expect([seen.keyPeak, seen.peak]).toEqual([1, 5])
  },
)

test('a higher key concurrency is reached and not exceeded, and jobs without a key are not limited', async () => {
  await queues.setLimits('three', { keyConcurrency: 3 })
  await send(
    'three',
    numbers(20).map((index) => `a:${index}`),
  )
  await using seen = workers('three', async () => pause(200))
  await cluster.waitUntil(() => seen.done.length === 20)
  expect(seen.keyPeak).toBe(3)
  await send(
    'three',
    numbers(12).map((index) => `:${index}`),
  )
  await cluster.waitUntil(() => seen.done.length === 32)
  expect(seen.keyPeak).toBeGreaterThan(3)
})

test('a job keeps its key through a backoff of a day, and frees it when it is dead-lettered', async () => {
  await queues.setLimits('long', { keyConcurrency: 1 })
  await send('long', ['a:fails', ...numbers(5000).map((index) => `a:${index}`), 'b:0', 'b:1'])
  await using seen = workers(
    'long',
    async (value, { signal }) => {
      if (value === 'a:fails') throw new RetryAfterError(86_400_000)
      if (value === 'a:0') await once(signal, 'abort')
    },
    { retry: { attempts: 2 } },
  )
  await cluster.waitUntil(() => seen.done.length === 2)
  // A running job would keep the testkit from skipping the day.
  await cluster.advance(1000)
  expect(seen.started).toHaveLength(3)
  await cluster.advance(86_000_000)
  expect(seen.started.toSorted()).toEqual(['a:fails', 'b:0', 'b:1'])
  await cluster.advance(402_000)
  expect(seen.started.slice(3)).toEqual(['a:fails', 'a:0'])
})

test('aborted records block no key, and a committed transaction keeps its order', async () => {
  await queues.setLimits('txn', { keyConcurrency: 1 })
  await client.admin.createTopic('txn', { partitions: 1 })
  await using producer = client.producer({ transactionalId: 'txn' })
  for (const fate of ['aborted', 'kept', 'aborted', 'also kept'])
    await producer
      .transaction(async (transaction) => {
        for (const index of numbers(2))
          await transaction.send(
            { ...jobs, name: 'txn' },
            { key: 'a', value: `a:${fate} ${index}` },
          )
        if (fate === 'aborted') throw new Error('abort')
      })
      .catch(() => undefined)
  await using seen = workers('txn')
  await cluster.waitUntil(async () => seen.done.length === 4 && (await lagOf('txn')) === 0)
  expect(seen.done).toEqual(['a:kept 0', 'a:kept 1', 'a:also kept 0', 'a:also kept 1'])
})

test('a paused queue delivers nothing to any worker, even if it was paused before it existed', async () => {
  await queues.pause('paused')
  await send('paused', ['a:0', 'b:0', 'c:0'], { partitions: 3 })
  await using seen = workers('paused')
  await cluster.advance(3000)
  expect([seen.started, await queues.limits('paused')]).toEqual([[], { isPaused: true }])
  await queues.resume('paused')
  await cluster.waitUntil(() => seen.done.length === 3)
  await queues.pause('paused')
  await send('paused', ['a:1'])
  await cluster.advance(3000)
  expect(seen.started).toHaveLength(3)
})

test.each([1, 5])(
  'concurrency %i is reached and not exceeded, and no partition starves',
  async (concurrency) => {
    const name = `concurrency-${concurrency}`
    await queues.setLimits(name, { concurrency })
    await client.admin.createTopic(name, { partitions: 3 })
    await using producer = client.producer()
    await producer.sendMany(
      name,
      numbers(45).map((_, index) => ({ value: `${index % 3}:`, partition: index % 3 })),
    )
    await using seen = workers(name, async () => pause(300))
    await cluster.waitUntil(() => seen.done.length === 45, { timeoutMs: 30_000 })
    expect(seen.peak).toBe(concurrency)
    expect(new Set(seen.started.slice(0, 9)).size).toBe(3)
    const durationMs = (seen.startsMs.at(-1) ?? 0) - (seen.startsMs[0] ?? 0)
    expect(durationMs).toBeLessThan((1.3 * 45 * 300) / concurrency)
  },
)

test('the rate limit is reached and exceeded in no period, even if slow handlers return jobs', async () => {
  await queues.setLimits('rate', { rateLimit: { max: 4, intervalMs: 3000 } })
  await send(
    'rate',
    numbers(24).map((index) => `${index}:`),
    { partitions: 3 },
  )
  await using seen = workers('rate', async () => pause(1300), { concurrency: 1 })
  await cluster.waitUntil(() => seen.done.length === 24, { timeoutMs: 60_000 })
  const gapsMs = seen.startsMs.slice(4).map((atMs, index) => atMs - (seen.startsMs[index] ?? 0))
  expect(Math.min(...gapsMs)).toBeGreaterThanOrEqual(3000)
  expect((seen.startsMs.at(-1) ?? 0) - (seen.startsMs[0] ?? 0)).toBeLessThan(21_000)
})

test('expired jobs do not count toward the rate limit, so they hold up no live job', async () => {
  await queues.setLimits('expired', { rateLimit: { max: 2, intervalMs: 3_600_000 } })
  await send(
    'expired',
    numbers(10).map((index) => `${index}:old`),
  )
  await cluster.advance(61_000)
  await send('expired', ['a:live', 'b:live', 'c:live'])
  await using seen = workers('expired', undefined, { ttlMs: 60_000 })
  await cluster.advance(5000)
  expect([seen.done.toSorted(), await lagOf('expired')]).toEqual([['a:live', 'b:live'], 1])
})

test.each([
  ['before', { ackMs: 500, fetchMs: 0 }],
  ['after', { ackMs: 100, fetchMs: 700 }],
])(
  'a return that is resent does not unlock the job that came back %s its failure',
  async (name, { ackMs, fetchMs }) => {
    await queues.setLimits(name, { keyConcurrency: 1 })
    await send(name, ['a:0'])
    let hasFailed = false
    await using flaky = interceptedClient(
      cluster,
      async (api, forward, request) => {
        const response = await forward()
        if (api !== 'share-fetch') return response
        const { partitions, recordCountMax } = request as ShareFetchRequest
        if (hasFailed && recordCountMax > 0) await pause(fetchMs)
        if (hasFailed || partitions[0]?.acknowledgements[0]?.type !== 'return') return response
        hasFailed = true
        await pause(ackMs)
        return reject('COORDINATOR_NOT_AVAILABLE', 'the save was not confirmed')
      },
      { logger: warningsTo(() => undefined) },
    )
    const queue = flaky.queue({ ...jobs, name }, { group: name, stopTimeoutMs: 0 })
    const events: string[] = []
    const running = queue.run(
      async ({ value }, { signal }) => {
        if (value === 'a:0') return
        events.push('started')
        queue.pause() // or this worker would acquire the unlocked job again
        await once(signal, 'abort')
        events.push('aborted')
      },
      { concurrency: 2 },
    )
    await cluster.waitUntil(async () => (await lagOf(name).catch(() => 1)) === 0)
    // The fetch that is waiting delivers this job to a paused worker, which returns it.
    queue.pause()
    await send(name, ['a:1'])
    await cluster.waitUntil(() => hasFailed)
    queue.resume()
    await cluster.advance(5000)
    expect(events).toEqual(['started'])
    await Promise.all([queue.close(), running])
  },
)

test('a return that arrives after it was resent does not unlock the next delivery', async () => {
  const name = 'late-return'
  await queues.setLimits(name, { keyConcurrency: 1 })
  await send(name, ['a:0'])
  let sendLate: (() => Promise<unknown>) | undefined
  await using flaky = interceptedClient(
    cluster,
    async (api, forward, request) => {
      const partitions = api === 'share-fetch' ? (request as ShareFetchRequest).partitions : []
      if (sendLate || partitions[0]?.acknowledgements[0]?.type !== 'return') return forward()
      sendLate = forward
      return reject('BROKER_NOT_AVAILABLE', 'the request is delayed')
    },
    { logger: warningsTo(() => undefined) },
  )
  const queue = flaky.queue({ ...jobs, name }, { group: name, stopTimeoutMs: 0 })
  let isRunning = false
  const running = queue.run(async ({ value }, { signal }) => {
    if (value === 'a:0') return
    isRunning = true
    await once(signal, 'abort')
  })
  await cluster.waitUntil(async () => (await lagOf(name).catch(() => 1)) === 0)
  queue.pause()
  await send(name, ['a:1'])
  await cluster.advance(2000)
  queue.resume()
  await cluster.waitUntil(() => isRunning)
  await using others = workers(name)
  expect(await sendLate?.()).toMatchObject({ value: { partitions: [{ lost: [{ first: 1 }] }] } })
  await cluster.advance(2000)
  expect(others.started).toEqual([])
  await Promise.all([queue.close(), running])
})

test('removing a limit releases the jobs that wait for it', async () => {
  const limits = {
    concurrency: 2,
    keyConcurrency: 1,
    rateLimit: { max: 1, intervalMs: 86_400_000 },
  }
  await queues.setLimits('removed', limits)
  expect(await queues.limits('removed')).toEqual({ isPaused: false, ...limits })
  await send(
    'removed',
    numbers(10).map((index) => `a:${index}`),
  )
  await using seen = workers('removed', async (_, { signal }) => once(signal, 'abort'))
  await cluster.advance(3000)
  expect(seen.started).toEqual(['a:0'])
  await queues.setLimits('removed', { rateLimit: null, keyConcurrency: null })
  await cluster.advance(3000)
  expect(seen.started).toEqual(['a:0', 'a:1'])
  await queues.setLimits('removed', { concurrency: null })
  await cluster.waitUntil(() => seen.started.length === 10)
})

test('the locks in a deleted topic stop counting toward the concurrency', async () => {
  await queues.setLimits('gone', { concurrency: 1 })
  await send('gone', ['a:old'])
  await using seen = workers(
    'gone',
    async (value, { signal }) => value === 'a:old' && once(signal, 'abort'),
  )
  await cluster.waitUntil(() => seen.started.length === 1)
  await client.admin.deleteTopic('gone')
  await send('gone', ['a:new'])
  await cluster.waitUntil(() => seen.done.includes('a:new'), { timeoutMs: 60_000 })
})

test('a purge under running workers discards waiting and retrying jobs, and a running one keeps its key until it ends', async () => {
  await queues.setLimits('purged', { keyConcurrency: 1 })
  await send('purged', ['a:runs', 'a:waits', 'b:retries', 'b:waits'])
  const gate = new AbortController()
  let isAborted = false
  await using seen = workers('purged', async (value, { signal }) => {
    if (value === 'b:retries') throw new RetryAfterError(5000)
    if (value !== 'a:runs') return
    await once(signal, 'abort')
    isAborted = true
    await once(gate.signal, 'abort')
    throw new Error('aborted')
  })
  await cluster.waitUntil(() => seen.started.length === 2)
  expect(await queues.purge('purged', { group: 'purged' })).toMatchObject({ jobCount: 4 })
  await send('purged', ['a:new', 'b:new'])
  await cluster.advance(6000)
  expect([isAborted, seen.started.slice(2)]).toEqual([true, ['b:new']])
  gate.abort()
  await cluster.waitUntil(async () => (await lagOf('purged')) === 0, { timeoutMs: 30_000 })
  expect(seen.started.slice(2)).toEqual(['b:new', 'a:new'])
})

test('a job that enters a long backoff during a purge is not retried, and a later job is', async () => {
  await send('raced', ['a:early', 'b:late'])
  const gates = { a: new AbortController(), b: new AbortController() }
  await using seen = workers('raced', async (value, { attempt }) => {
    if (attempt > 1) return
    if (value !== 'c:kept') await once(gates[value === 'a:early' ? 'a' : 'b'].signal, 'abort')
    throw new RetryAfterError(120_000)
  })
  await cluster.waitUntil(() => seen.started.length === 2)
  const { snapshot } = await queues.purge('raced', { group: 'raced', dryRun: true })
  await send('raced', ['c:kept'])
  gates.a.abort()
  await cluster.advance(2000)
  const purging = queues.purge('raced', { group: 'raced', snapshot })
  gates.b.abort()
  await purging
  await cluster.advance(130_000)
  expect([seen.done, await lagOf('raced')]).toEqual([['c:kept'], 0])
})

test('a restore keeps the limits, and a key that waits for a long backoff', async () => {
  await using source = await startCluster(1, {
    settings: { 'remote.log.storage.url': 's3://test', 'backup.topics': '.*' },
  })
  await using before = source.client()
  const limits = { keyConcurrency: 1, concurrency: 5, rateLimit: { max: 50, intervalMs: 1000 } }
  await before.admin.queues.setLimits('g', limits)
  await before.admin.createTopic('jobs', { partitions: 1 })
  const values = ['a:fails', 'a:waits', 'b:done']
  await before.producer().sendMany(
    jobs,
    values.map((value) => ({ key: keyOf(value), value })),
  )
  const first = before.queue(jobs, { group: 'g' })
  await first.run(async ({ value }) => {
    if (value === 'a:fails') throw new RetryAfterError(3_600_000)
    await first.close()
  })
  await using target = await startCluster(1)
  await target.restore(await source.backup())
  await using after = target.client()
  expect(await after.admin.queues.limits('g')).toEqual({ isPaused: false, ...limits })
  const seen: string[] = []
  const second = after.queue(jobs, { group: 'g' })
  const running = second.run(({ value }) => seen.push(value))
  await target.advance(3_000_000)
  expect(seen).toEqual([])
  await target.advance(700_000)
  await Promise.all([second.close(), running])
  expect(seen).toEqual(['a:fails', 'a:waits'])
})

test('changing limits needs alter-configs on the group, and discarding needs read on it and on the topic', async () => {
  await onSchedule(
    1,
    async ({ client: { admin }, newClient, sleep: wait }) => {
      await using ann = newClient({ clientId: 'User:ann' })
      const allow = async (
        operation: 'read' | 'describe' | 'alter-configs',
        resourceType: 'group' | 'topic',
        name: string,
      ) => {
        await admin.acls.add([{ principal: 'User:ann', operation, resourceType, name }])
        await wait(200)
      }
      const discard = async () =>
        discardJobs(ann.connection(), 'g', [{ topic: 'jobs', partition: 0, first: 0, last: 0 }], {
          atMs: Infinity,
        })
      await allow('describe', 'topic', 'jobs')
      await expect(discard()).rejects.toMatchObject({ code: 'GROUP_AUTHORIZATION_FAILED' })
      await allow('read', 'group', 'g')
      await expect(discard()).rejects.toMatchObject({ code: 'TOPIC_AUTHORIZATION_FAILED' })
      await expect(ann.admin.queues.pause('g')).rejects.toMatchObject({
        code: 'GROUP_AUTHORIZATION_FAILED',
      })
      await allow('alter-configs', 'group', 'g')
      await ann.admin.queues.pause('g')
      expect(await ann.admin.queues.limits('g')).toEqual({ isPaused: true })
    },
    secured,
  )
})

test.each([
  [{ concurrency: 0 }, 'concurrency is 0'],
  [{ concurrency: '5' }, 'concurrency is "5"'],
  [{ keyConcurrency: 10_001 }, 'keyConcurrency is 10001, it must be at most 10000'],
  [{ rateLimit: { max: 5 } }, 'rateLimit needs both'],
  [{ rateLimit: { max: 5, duration: 1000 } }, 'duration'],
  [{ rateLimit: { max: 5, intervalMs: 1.5 } }, 'rateLimit.intervalMs is 1.5'],
  [{ rateLimit: 5 }, 'rateLimit takes an object'],
  [{ paused: true }, 'paused'],
])('setLimits rejects %j by name', async (changes, message) => {
  await expect(queues.setLimits('invalid', changes as never)).rejects.toThrow(message)
  expect(await queues.limits('invalid')).toEqual({ isPaused: false })
})
