/** Tests which job starts next when order, priorities, limits and deduplication are combined. */
import { once as onceEvent } from 'node:events'
import { expect, test } from 'vitest'
import { group, jobs, numbers } from './jobs.ts'
import { high, once, startQueue } from './queue-fixture.ts'
import { sample } from '../../../../sample.ts'

const ordered = { keyConcurrency: 1 }
const priorities = { high: 1000, normal: 1 }

test.each(['sendMany', 'send'])(
  '%s keeps the order of a key, whichever records have a deduplication window',
  async (call) => {
    await using on = await startQueue({ brokers: 3 })
    await on.queues.setLimits('g', ordered)
    const records = numbers(24).map((value, at) => ({
      key: 'a',
      value,
      ...(at % 3 !== 0 && once(value)),
    }))
    const all = [
      ...records,
      { key: 'a', value: 'duplicate', ...once('4') },
      { key: 'a', value: '24' },
    ]
    const sent =
      call === 'send'
        ? all.map(async (one) => on.producer.send(jobs, one))
        : [on.producer.sendMany(jobs, all)]
    await Promise.all([...sent, on.producer.close()])
    on.work()
    await on.untilSeen(25)
    expect([on.seen, on.warnings]).toEqual([numbers(25), []])
  },
)

test.each(['has started', 'has not started', 'does not exist'])(
  'deduplicated records whose order cannot be kept are rejected unless no ordered queue reads them: it %s',
  async (state) => {
    await using on = await startQueue({ brokers: 3 })
    if (state !== 'does not exist') await on.queues.setLimits('g', ordered)
    if (state === 'has started') on.work()
    await on.cluster.advance(1000)
    const outcomeOf = async (sent: Promise<unknown>) => sent.then(() => 'sent', String)
    const delayed = async (value: string, delayMs: number) =>
      outcomeOf(on.producer.send(jobs, { key: 'a', value, ...once(value), delayMs }))
    const transactional = on.client.producer({ transactionalId: 't' })
    const inTransaction = async (record: object) =>
      outcomeOf(transactional.transaction(async (tx) => tx.send(jobs, { value: 'x', ...record })))
    const rejected = (what: string): unknown =>
      state === 'does not exist' ? 'sent' : expect.stringContaining(`deduplicationId ${what}`)
    expect([
      await delayed('1', 5000),
      await delayed('2', 5000),
      await delayed('3', 9000),
      await inTransaction({ key: 'b', ...once('4') }),
      await inTransaction({ key: 'b' }),
      await inTransaction(once('5')),
    ]).toEqual([
      'sent',
      rejected('with delayMs'),
      'sent',
      rejected('in a transaction'),
      'sent',
      'sent',
    ])
    expect(on.warnings).toEqual([])
  },
)

test.each(
  sample([
    {
      keyCount: 1,
      count: 3000,
      concurrency: 10,
      limits: { rateLimit: { max: 1, intervalMs: 100 } },
    },
    { keyCount: 10, count: 300, concurrency: 5, limits: {} },
    { keyCount: 40, count: 4000, concurrency: 5, limits: { concurrency: 2 } },
  ]),
)('ready keys take turns: %j', async ({ keyCount, count, concurrency, limits }) => {
  await using on = await startQueue()
  await on.queues.setLimits('g', { ...ordered, ...limits })
  const keys = [
    ...numbers(count).map((_, at) => `k${Math.floor((at * keyCount) / count)}`),
    'small',
  ]
  await on.producer.sendMany(
    jobs,
    keys.map((key) => ({ key, value: key })),
  )
  await on.producer.flush()
  on.work(async () => on.sleep(50), { concurrency })
  await on.untilSeen(4 * keyCount + 1)
  expect(new Set(on.seen.slice(0, 2 * keyCount))).toEqual(new Set(keys))
  // The jobs of one fetch start by offset, so a key's turn can move within a round.
  for (let from = 2 * keyCount; from + 2 * keyCount <= on.seen.length; from++)
    expect(new Set(on.seen.slice(from, from + 2 * keyCount)).size).toBe(keyCount)
})

test.each(
  sample([
    {
      weight: 1000,
      workers: 1,
      concurrency: 10,
      limits: { rateLimit: { max: 1, intervalMs: 200 } },
    },
    { weight: 4, workers: 4, concurrency: 10, limits: { rateLimit: { max: 1, intervalMs: 100 } } },
    { weight: 4, workers: 1, concurrency: 5, limits: { rateLimit: { max: 30, intervalMs: 2000 } } },
    { weight: 4, workers: 3, concurrency: 10, limits: { concurrency: 2 } },
    { weight: 4, workers: 1, concurrency: 1, limits: { concurrency: 1 } },
    { weight: 1, workers: 2, concurrency: 2, limits: { concurrency: 100, ...ordered } },
  ]),
)(
  'levels share a limit by weight, not by partition count: %j',
  async ({ weight, workers, concurrency, limits }) => {
    await using on = await startQueue({ brokers: 3, partitions: 12 })
    await on.queues.setLimits('g', limits)
    for (const topic of [jobs, high])
      await on.producer.sendMany(
        topic,
        numbers(150).map((key) => ({ key: key + topic.name, value: topic.name })),
      )
    await on.producer.flush()
    for (let count = 0; count < workers; count++)
      on.work(
        async () => on.sleep(100),
        { concurrency },
        { priorities: { high: weight, normal: 1 } },
      )
    await on.untilSeen(60)
    const count = on.seen.slice(0, 60).filter((name) => name === high.name).length
    expect(Math.abs(count - (60 * weight) / (weight + 1)), `${count} of 60`).toBeLessThanOrEqual(5)
  },
)

test('an urgent job waits for the running job of its key in another level, also through a restart, and then goes first', async () => {
  await using on = await startQueue()
  await on.queues.setLimits('g', ordered)
  const first = new AbortController()
  await on.producer.sendMany(
    jobs,
    numbers(3).map((value) => ({ key: 'a', value })),
  )
  on.work(
    async ({ value }) => (value === '0' ? onceEvent(first.signal, 'abort') : on.sleep(200)),
    { concurrency: 5 },
    { priorities },
  )
  await on.untilSeen(1)
  await on.cluster.kill(1)
  await on.cluster.start(1)
  await on.producer.sendMany(high, [
    { key: 'a', value: 'urgent' },
    { key: 'b', value: 'other' },
  ])
  await on.untilSeen(2)
  await on.cluster.advance(2000)
  const before = [...on.seen]
  first.abort()
  await on.untilSeen(5)
  expect([before, on.seen.slice(2)]).toEqual([
    ['0', 'other'],
    ['urgent', '1', '2'],
  ])
})

test.each([{ concurrency: 1 }, { rateLimit: { max: 1, intervalMs: 100 } }, ordered])(
  'a lock expires in a partition that no worker fetches: %j',
  async (limits) => {
    await using on = await startQueue()
    await on.queues.setLimits('g', limits)
    const held = await on.producer.send(high, { key: 'a', value: 'held' })
    const stop = on.work(
      async (_, { signal }) => onceEvent(signal, 'abort'),
      {},
      { priorities, lockMs: 2000 },
    )
    await on.untilSeen(1)
    await on.cluster.kill(1)
    await Promise.all([stop(), on.cluster.advance(20_000)])
    await on.cluster.start(1)
    on.work()
    await on.producer.send(jobs, { key: 'a', value: 'next' })
    await on.cluster.advance(10_000, { skipIdle: false })
    expect([on.seen, await on.stateOf(held)]).toEqual([['held', 'next'], 'retrying'])
  },
)

test.each([{}, { priorities }])(
  'a queue that waits at its rate limit writes no state: %j',
  async (options) => {
    await using on = await startQueue()
    await on.queues.setLimits('g', { rateLimit: { max: 1, intervalMs: 20_000 } })
    await on.producer.sendMany(
      jobs,
      numbers(3).map((value) => ({ value })),
    )
    on.work(undefined, {}, options)
    const endAfter = async (ms: number) => {
      await on.cluster.advance(ms)
      return (
        (await on.admin.describeTopic('__share_group_state')).partitions[0]?.highWatermark ?? NaN
      )
    }
    expect((await endAfter(5000)) - (await endAfter(12_000))).toBe(0)
    await on.untilSeen(2)
  },
)

test('adding partitions under ordered jobs is rejected unless forced, and a retried job follows its key', async () => {
  await using on = await startQueue()
  await on.queues.setLimits('g', ordered)
  const records = numbers(8).map((key) => ({ key, value: key }))
  await on.producer.sendMany(jobs, records)
  await on.producer.flush()
  await expect(on.admin.createPartitions(jobs, 2)).rejects.toThrow('has not started yet')
  const stop = on.work(
    () => {
      throw new Error('down')
    },
    { retry: { attempts: 1 }, deadLetter: 'jobs.dead' },
  )
  await on.cluster.waitUntil(async () => (await on.queues.countJobs(jobs, group)).dead === 8)
  await stop()
  await on.producer.send(jobs, { key: 'late', value: 'late', delayMs: 3_600_000 })
  await expect(on.admin.createPartitions(jobs, 4)).rejects.toMatchObject({
    code: 'POLICY_VIOLATION',
  })
  await on.admin.createPartitions(jobs, 4, { force: true })
  await on.admin.deadLetters.retry('jobs.dead')
  await on.cluster.client().producer().sendMany(jobs, records)
  const places = new Set<string>()
  on.work(({ key, partition }) => places.add(`${key} in ${partition}`))
  await on.untilSeen(24)
  expect([places.size, (await on.queues.countJobs(jobs, group)).dead]).toEqual([8, 0])
})

test('adding partitions to an idle ordered queue is rejected, because its producers keep the old count', async () => {
  await using on = await startQueue()
  await on.queues.setLimits('g', ordered)
  await expect(on.admin.createPartitions(jobs, 4)).rejects.toThrow('has not started yet')
  on.work(() => undefined)
  const job = await on.producer.send(jobs, { key: 'a', value: 'a' })
  await on.cluster.waitUntil(async () => (await on.stateOf(job)) === 'completed')
  await on.cluster.waitUntil(async () =>
    on.admin.createPartitions(jobs, 4).then(
      () => expect.unreachable('the partitions were added'),
      (cause: unknown) => /has no unfinished jobs.*Stop its producers/.test(String(cause)),
    ),
  )
  expect((await on.admin.describeTopic(jobs)).partitions).toHaveLength(1)
  await on.admin.createPartitions(jobs, 4, { force: true })
  expect((await on.admin.describeTopic(jobs)).partitions).toHaveLength(4)
})

test('a call without the expected effect says so', async () => {
  await using on = await startQueue()
  const job = await on.producer.send(jobs, { value: 'x' })
  const stop = on.work((_, context) =>
    Reflect.apply(
      Reflect.get(context, 'reportProgress') as (done: number) => unknown,
      undefined,
      [1],
    ),
  )
  await on.cluster.waitUntil(async () => (await on.stateOf(job)) === 'completed')
  await stop()
  await expect(on.queues.pause('jobs')).rejects.toThrow('topic jobs is read by the group g')
  await expect(on.queues.setLimits('jobs', ordered)).rejects.toMatchObject({
    code: 'GROUP_ID_NOT_FOUND',
  })
  expect(await on.queues.limits('jobs')).toEqual(await on.queues.limits('unused'))
  await on.queues.pause('g')
  await on.admin.groups.delete('g')
  expect(on.warnings).toEqual(
    [/reportProgress.*results: true/, /unset group g sluice.share.paused$/].map((one): unknown =>
      expect.stringMatching(one),
    ),
  )
  await expect(on.client.queue(jobs, group).run(() => undefined, ordered as never)).rejects.toThrow(
    'setLimits',
  )
})
