/** Tests finding, listing, cancelling and awaiting jobs by their IDs. */
import { once } from 'node:events'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { type Client } from '../../../../../src/app/sdk/client.ts'
import { type TestCluster } from '../../../../../src/testkit/index.ts'
import { type JobState } from '../../../../../src/features/queues/client/admin/jobs/job-types.ts'
import { RetryAfterError } from '../../../../../src/client/handler/retry-policy.ts'
import { withPriority } from '../../../../../src/features/queues/client/worker/priorities.ts'
import {
  type QueueRunOptions,
  type ResultContext,
} from '../../../../../src/features/queues/client/worker/queue-options.ts'
import { serde } from '../../../../../src/client/serde.ts'
import { topic } from '../../../../../src/client/topic-handle.ts'
import { startCluster, warningsTo } from '../../../client/start-cluster.ts'
import { numbers } from './jobs.ts'

const settings = {
  'scheduled.topic.num.partitions': 1,
  'share.coordinator.state.topic.num.partitions': 1,
  'share.coordinator.job.status.max.bytes': 100_000,
}
const warnings: string[] = []
let cluster: TestCluster
let shared: Client

beforeAll(async () => {
  cluster = await startCluster(2, { settings })
  shared = cluster.client({ logger: warningsTo((...args) => warnings.push(JSON.stringify(args))) })
})

afterAll(async () => {
  await shared.close()
  await cluster[Symbol.asyncDispose]()
})

/** A queue whose topic and group have this name. */
async function open(name: string, config = {}, on = cluster, client = shared) {
  const jobs = topic(name, { value: serde.string })
  const group = { group: name }
  const { queues, scheduled } = client.admin
  await client.admin.createTopic(jobs, { partitions: 1, config, ifNotExists: true })
  const producer = client.producer()
  const get = async (id: string) => queues.getJob(jobs, id, group)
  const started: string[] = []
  return {
    jobs,
    started,
    get,
    send: async (value: string, more = {}) => (await producer.send(jobs, { value, ...more })).id,
    cancel: async (id: string) => queues.cancelJob(jobs, id, { ...group, allowNewGroup: true }),
    result: async (id: string, timeoutMs = 20_000) =>
      queues.waitForResult(jobs, id, { ...group, timeoutMs }),
    list: async (state: JobState, countMax?: number) =>
      (await queues.listJobs(jobs, { ...group, state, countMax })).map(({ value }) =>
        new TextDecoder().decode(value),
      ),
    until: async (id: string, state: JobState) =>
      on.waitUntil(async () => (await get(id))?.state === state),
    /** Ends the long backoffs. */
    deliverRetries: async () => {
      for (const { scheduleId } of await scheduled.list(`${name}.${name}.retry`))
        await scheduled.deliverNow(scheduleId)
    },
    work: (
      handle: (value: string, context: ResultContext) => unknown,
      options: QueueRunOptions = {},
    ) => {
      const queue = client.queue(jobs, { ...group, stopTimeoutMs: 0 })
      const running = queue.run(
        ({ value }, context) => {
          started.push(value)
          return handle(value, context as ResultContext)
        },
        { concurrency: 8, ...options },
      )
      const close = async () => {
        await Promise.all([queue.close(), running])
      }
      return { [Symbol.asyncDispose]: close }
    },
  }
}

/** Does what a job's value says. */
async function obey(value: string, { attempt, signal }: ResultContext): Promise<string> {
  if (value.includes('fails') || (value.includes('flaky') && attempt === 1))
    throw new Error(`no luck in attempt ${attempt}`)
  if (value.includes('short') && attempt === 1) throw new RetryAfterError(50_000)
  if (value.includes('long') && attempt === 1) throw new RetryAfterError(3_600_000)
  if (value.includes('hangs')) await once(signal, 'abort')
  return value
}

const quickRetry = { retry: { attempts: 2, backoff: { initialMs: 10, maxMs: 10 } } }

test('a job reports each state with its attempts and last error, and is listed under it', async () => {
  const queue = await open('states')
  const values = ['done', 'flaky', 'fails', 'hangs', 'short', 'long']
  const ids = await Promise.all(values.map(async (value) => queue.send(value)))
  const delayed = await queue.send('delayed', { delayMs: 3_600_000 })
  expect(await queue.get(ids[0] ?? '')).toMatchObject({
    id: ids[0],
    state: 'waiting',
    attempts: 0,
    offset: 0,
  })
  expect(await queue.list('waiting', 2)).toEqual(['done', 'flaky'])
  await using _ = queue.work(obey, quickRetry)
  await queue.until(ids[2] ?? '', 'dead')
  await queue.until(ids[5] ?? '', 'retrying')
  const jobs = await Promise.all([...ids, delayed].map(queue.get))
  expect(jobs.map((job) => [job?.state, job?.attempts, job?.lastError])).toEqual([
    ['completed', 1, undefined],
    ['completed', 2, 'no luck in attempt 1'],
    ['dead', 2, 'no luck in attempt 2'],
    ['running', 1, undefined],
    ['retrying', 1, expect.any(String)],
    ['retrying', 1, expect.any(String)],
    ['scheduled', 0, undefined],
  ])
  const dueInS = jobs.slice(4).map((job) => ((job?.nextAttemptAtMs ?? 0) - cluster.nowMs()) / 1000)
  for (const [at, seconds] of [50, 3600, 3600].entries())
    expect(dueInS[at]).toBeCloseTo(seconds, -1)
  const states = ['scheduled', 'waiting', 'running', 'retrying', 'completed', 'dead'] as const
  expect(await Promise.all(states.map(async (state) => queue.list(state)))).toEqual([
    ['delayed'],
    [],
    ['hangs'],
    ['short', 'long'],
    ['flaky', 'done'],
    ['fails'],
  ])
  await queue.deliverRetries()
  await queue.until(ids[5] ?? '', 'completed')
  expect(await queue.get(ids[5] ?? '')).toMatchObject({ attempts: 2 })
})

test('the result of a send is a plain object, whose copies have the fields of release 0.3.3', async () => {
  const { jobs, get } = await open('plain')
  const producer = shared.producer()
  const sent = await producer.send(jobs, { value: 'now' })
  const delayed = await producer.send(jobs, { value: 'later', delayMs: 3_600_000 })
  for (const [result, fields] of [
    [sent, { partition: 0, offset: 0 }],
    [delayed, { partition: 0, offset: -1, scheduleId: delayed.id }],
  ] as const) {
    expect(Object.getPrototypeOf(result)).toBe(Object.prototype)
    for (const copy of [result, { ...result }, structuredClone(result)])
      expect(copy).toStrictEqual(fields)
    expect(JSON.stringify(result)).toBe(JSON.stringify(fields))
    expect(await get(result.id)).toMatchObject({ id: result.id })
  }
})

test('a job that is cancelled in any unfinished state gets no further attempt, and a running one is aborted', async () => {
  const queue = await open('cancelled')
  const values = ['done', 'waits', 'hangs', 'short', 'long', 'long hangs']
  const [done = '', waits = '', hangs = '', short = '', long = '', longHangs = ''] =
    await Promise.all(values.map(async (value) => queue.send(value)))
  const delayed = await queue.send('delayed', { delayMs: 1000 })
  const cancelled = (state: JobState) => ({ isCancelled: true, state })
  expect(await queue.cancel(delayed)).toEqual(cancelled('scheduled'))
  expect(await queue.cancel(waits)).toEqual(cancelled('waiting'))
  const reasons: unknown[] = []
  await using _ = queue.work(
    async (value, context) => {
      await obey(value, context)
      if (value.includes('hangs')) reasons.push((context.signal.reason as { code: string }).code)
    },
    { handlerTimeoutMs: 600_000 },
  )
  for (const id of [short, long, longHangs]) await queue.until(id, 'retrying')
  expect(await queue.cancel(hangs)).toEqual(cancelled('running'))
  for (const id of [short, long]) expect(await queue.cancel(id)).toEqual(cancelled('retrying'))
  await queue.deliverRetries()
  await queue.until(longHangs, 'running')
  await cluster.waitUntil(() => queue.started.length === 6)
  expect(await queue.cancel(longHangs)).toEqual(cancelled('running'))
  const lag = async () =>
    (await shared.admin.groups.describe('cancelled')).partitions.map((one) => one.lag)
  await cluster.waitUntil(async () => (await lag()).every((count) => count === 0))
  expect(reasons).toEqual(['JOB_CANCELLED', 'JOB_CANCELLED'])
  expect(queue.started.toSorted()).toEqual([
    'done',
    'hangs',
    'long',
    'long hangs',
    'long hangs',
    'short',
  ])
  expect((await queue.list('cancelled')).toSorted()).toEqual(values.slice(1).toSorted())
  expect(await queue.cancel(waits)).toEqual(cancelled('waiting'))
  expect(await queue.cancel(done)).toEqual({ isCancelled: false, state: 'completed' })
  await expect(queue.result(hangs)).rejects.toMatchObject({ code: 'JOB_CANCELLED' })
  expect(warnings.join()).not.toContain('locks')
  expect(await shared.admin.queues.getJob('cancelled', waits, { group: 'other' })).toMatchObject({
    state: 'waiting',
  })
})

test('results and progress are stored within their size limit and retention, and can be awaited', async () => {
  const queue = await open('results')
  const large = 'x'.repeat(200)
  await using _ = queue.work(
    async (value, context) => {
      context.reportProgress({ step: value.length })
      expect(() => {
        context.reportProgress('x'.repeat(2000))
      }).toThrow('at most 1024')
      return value === 'set' ? new Set() : obey(value, context)
    },
    { ...quickRetry, handlerTimeoutMs: 600_000, results: { bytesMax: 100, retentionMs: 10_000 } },
  )
  const many = await Promise.all(numbers(50).map(async (value) => queue.send(value)))
  expect(await Promise.all(many.map(async (id) => queue.result(id)))).toEqual(numbers(50))
  expect(await queue.result(await queue.send('delayed', { delayMs: 500 }))).toBe('delayed')
  const once = { deduplicationId: 'a', deduplicationWindowMs: 5000 }
  expect(await queue.send('first', once)).toBe(await queue.send('second', once))
  for (const [value, code, message] of [
    ['fails', 'JOB_FAILED', 'no luck in attempt 2'],
    [large, 'SERIALIZATION_FAILED', '202 bytes'],
    ['set', 'SERIALIZATION_FAILED', 'a Set'],
  ] as const)
    await expect(queue.result(await queue.send(value))).rejects.toMatchObject({
      code,
      message: expect.stringContaining(message) as unknown,
    })
  expect(queue.started.filter((value) => value === large)).toHaveLength(1)
  const hangs = await queue.send('hangs')
  await expect(queue.result(hangs, 2000)).rejects.toMatchObject({ code: 'TIMED_OUT' })
  expect(await queue.get(hangs)).toMatchObject({ state: 'running', progress: { step: 5 } })
  expect(await queue.get(many[0] ?? '')).toMatchObject({ result: '0', progress: { step: 1 } })
  await cluster.advance(10_000)
  await expect(queue.result(many[0] ?? '')).rejects.toMatchObject({ code: 'JOB_NOT_FOUND' })
})

test('a job whose status was evicted, purged or reset is never reported as completed, and other groups keep theirs', async () => {
  const [quiet, busy] = [await open('quiet'), await open('busy')]
  const [dead, short, long] = [
    await quiet.send('fails'),
    await quiet.send('short'),
    await quiet.send('long'),
  ]
  const pinned = await busy.send('long')
  const stateOf = async (id: string) => (await quiet.get(id))?.state
  {
    await using _ = quiet.work(obey, quickRetry)
    await using __ = busy.work(obey, { ...quickRetry, concurrency: 100, onFailure: () => 'skip' })
    await quiet.until(long, 'retrying')
    await busy.until(pinned, 'retrying')
    await busy.cancel(pinned)
    const ids = await Promise.all(numbers(800).map(async () => busy.send('fails')))
    // Retries finish in any order, so only a job that is sent after them is certain to have the newest status.
    await cluster.waitUntil(() => busy.started.length > ids.length * quickRetry.retry.attempts)
    await busy.until(await busy.send('fails'), 'dead')
    await expect(busy.get(ids[0] ?? '')).rejects.toMatchObject({ code: 'JOB_STATUS_EVICTED' })
    expect((await busy.list('dead', 1000)).length).toBeLessThan(350)
    expect(await busy.list('completed')).toEqual([])
    expect(await busy.get(pinned)).toMatchObject({ state: 'cancelled' })
    const hangs = await quiet.send('hangs')
    await quiet.until(hangs, 'running')
    await shared.admin.queues.purge('quiet', { group: 'quiet' })
    expect(await stateOf(dead)).toBe('dead')
    for (const id of [short, long, hangs]) expect(await stateOf(id)).toBe('cancelled')
  }
  await shared.admin.groups.resetOffsets('quiet', 'earliest', { topic: 'quiet' })
  expect(await stateOf(dead)).toBe('waiting')
  await shared.admin.groups.resetOffsets('quiet', 'latest', { topic: 'quiet' })
  // The reset forgets its status, but its dead-letter record remains.
  expect(await stateOf(dead)).toBe('dead')
})

test('cancelling a job in a long backoff frees its key, and ends a pending wait for it', async () => {
  const queue = await open('ordered')
  await shared.admin.queues.setLimits('ordered', { keyConcurrency: 1, concurrency: 2 })
  const key = new Uint8Array([1])
  const [long, next] = [await queue.send('long', { key }), await queue.send('next', { key })]
  const expired = await queue.send('expired', { key, ttlMs: 1 })
  await using _ = queue.work(obey, { results: true })
  await queue.until(long, 'retrying')
  expect(await queue.get(next)).toMatchObject({ state: 'waiting' })
  const waiting = queue.result(long).catch((error: unknown) => error)
  expect(await queue.cancel(long)).toEqual({ isCancelled: true, state: 'retrying' })
  expect(await waiting).toMatchObject({ code: 'JOB_CANCELLED' })
  expect(await queue.result(next)).toBe('next')
  await expect(queue.result(expired)).rejects.toThrow('ttlMs')
  expect(await queue.get(expired)).toMatchObject({ state: 'dead', attempts: 0 })
})

test('results that exceed the size of one request complete each job once', async () => {
  const queue = await open('large')
  const ids = await Promise.all(numbers(60).map(async (value) => queue.send(value)))
  const options = { concurrency: 30, results: { bytesMax: 65_536 } }
  await using _ = queue.work(() => 'x'.repeat(60_000), options)
  await using __ = queue.work(() => 'x'.repeat(60_000), options)
  await cluster.waitUntil(() => queue.started.length >= ids.length)
  const lag = async () => (await shared.admin.groups.describe('large')).partitions[0]?.lag
  await cluster.waitUntil(async () => (await lag()) === 0)
  expect(queue.started).toHaveLength(ids.length)
})

test('an ID finds only a job that exists, in any priority level', async () => {
  const queue = await open('exists')
  const high = withPriority(queue.jobs, 'high')
  await shared.admin.createTopic(high, { partitions: 1 })
  const urgent = (await shared.producer().send(high, { value: 'urgent' })).id
  expect(await queue.get(urgent)).toMatchObject({ topic: high.name, state: 'waiting' })
  let aborted = ''
  const transaction = shared.producer({ transactionalId: 'exists' }).transaction(async (open) => {
    aborted = (await open.send(queue.jobs, { value: 'aborted' })).id
    expect(await queue.get(await queue.send('behind'))).toMatchObject({ state: 'waiting' })
    throw new Error('abort')
  })
  await expect(transaction).rejects.toThrow('abort')
  const last = await queue.send('last')
  await using _ = queue.work(obey)
  expect(await queue.result(last)).toBeUndefined()
  expect(await queue.list('completed')).toEqual(['last', 'behind'])
  const [origin] = last.split(':')
  for (const id of [
    aborted,
    `${origin}:0:99`,
    `${origin}:7:0`,
    `${'A'.repeat(22)}:0:1`,
    '0-99999',
    '77-1',
  ]) {
    expect(await queue.get(id), id).toBeUndefined()
    expect(await queue.cancel(id), id).toEqual({ isCancelled: false, state: undefined })
  }
  await expect(queue.result(aborted)).rejects.toMatchObject({ code: 'JOB_NOT_FOUND' })
  const { queues } = shared.admin
  for (const [call, message] of [
    [async () => queue.get('17'), 'is not a job ID'],
    [async () => queue.get(undefined as never), 'is not a job ID'],
    [async () => queues.getJob('exists', last, {} as never), 'requires a group'],
    [async () => queues.getJob('missing', last, { group: 'g' }), 'no topic missing'],
    [async () => queue.list('active' as never), 'state is "active"'],
    [async () => queue.list('dead', 1001), 'countMax'],
    [async () => queue.result(last, NaN), 'timeoutMs'],
    [
      async () =>
        shared
          .queue('exists', { group: 'g' })
          .run(obey as never, { results: { bytesMax: 70_000 } }),
      'results.bytesMax',
    ],
    [
      async () =>
        shared.queue('exists', { group: 'g' }).run(obey as never, { results: null as never }),
      'results: true',
    ],
    [
      async () => shared.producer().send('exists', { value: '' }, { ttlMs: 1 } as never),
      'no option ttlMs',
    ],
  ] as const)
    await expect(call()).rejects.toThrow(message)
})

test('a cancellation is rejected for a mistyped group, and waits for a worker that is just starting', async () => {
  const queue = await open('typed')
  const { queues } = shared.admin
  const id = await queue.send('hangs')
  await expect(queues.cancelJob('typed', id, { group: 'typo' })).rejects.toMatchObject({
    code: 'GROUP_ID_NOT_FOUND',
    message: expect.stringContaining('group is typo') as unknown,
  })
  const cancelling = queues.cancelJob('typed', id, { group: 'typed' })
  await cluster.advance(500)
  await using _ = queue.work(obey)
  expect(await cancelling).toMatchObject({ isCancelled: true })
})

test('by default, the ID of a delayed job lasts for a day after its delivery or cancellation', async () => {
  const queue = await open('receipts')
  const off = await open('no-receipts', { 'sluice.scheduled.receipt.ms': '0' })
  const ids: string[] = []
  {
    await using _ = queue.work(obey)
    await queue.result(await queue.send('at once'))
    ids.push(await queue.send('a', { delayMs: 100 }), await queue.send('b', { delayMs: 60_000 }))
    await queue.cancel(ids[1] ?? '')
    await queue.result(ids[0] ?? '')
  }
  const forgotten = await off.send('c', { delayMs: 1 })
  const states = async () => Promise.all(ids.map(async (id) => (await queue.get(id))?.state))
  await cluster.advance(86_000_000)
  expect([await states(), await off.get(forgotten)]).toEqual([
    ['completed', 'cancelled'],
    undefined,
  ])
  await cluster.advance(500_000)
  expect(await states()).toEqual([undefined, undefined])
})

test('the ID of a delayed job finds no job of a recreated topic', async () => {
  const queue = await open('recreated', { 'sluice.scheduled.receipt.ms': '600000' })
  const delayed = await queue.send('old', { delayMs: 1 })
  await queue.until(delayed, 'waiting')
  await shared.admin.deleteTopic(queue.jobs)
  await using client = cluster.client()
  const again = await open('recreated', {}, cluster, client)
  const fresh = await again.send('new')
  await cluster.advance(1000)
  expect(await again.get(delayed)).toBeUndefined()
  expect(await again.cancel(delayed)).toEqual({ isCancelled: false, state: undefined })
  expect(await again.get(fresh)).toMatchObject({ state: 'waiting', offset: 0 })
})

test('after a restore, IDs find their jobs, cancellations hold, and the ID of a lost job finds nothing', async () => {
  const backedUp = { ...settings, 'remote.log.storage.url': 's3://backups', 'backup.topics': '.*' }
  await using source = await startCluster(1, { settings: backedUp })
  await using sourceClient = source.client()
  const before = await open('kept', {}, source, sourceClient)
  const unique = { deduplicationId: 'done', deduplicationWindowMs: 3_600_000 }
  const [done, dead, long] = [
    await before.send('done', unique),
    await before.send('fails'),
    await before.send('long'),
  ]
  {
    await using _ = before.work(obey, { ...quickRetry, results: true })
    await before.until(dead, 'dead')
    await before.until(long, 'retrying')
  }
  const waits = await before.send('waits')
  for (const id of [long, waits]) await before.cancel(id)
  // A cancellation for a name that a consumer group takes later must not make the restore fail.
  const { queues, groups } = sourceClient.admin
  await queues.cancelJob('kept', done, { group: 'billing', allowNewGroup: true })
  await groups.resetOffsets('billing', { offset: 0 }, { topic: 'kept' })
  await expect(queues.cancelJob('kept', dead, { group: 'billing' })).rejects.toThrow(
    'not a share group',
  )
  const backup = await source.backup()
  const lost = await before.send('lost')

  await using target = await startCluster(1, { settings, seed: 'target' })
  await target.restore(backup)
  await using targetClient = target.client()
  const after = await open('kept', {}, target, targetClient)
  await using _ = after.work(obey, { results: true })
  await after.deliverRetries()
  const fresh = await after.send('fresh')
  expect(await after.result(fresh)).toBe('fresh')
  await target.advance(2000)
  expect(after.started).toEqual(['fresh'])
  expect(await after.result(done)).toBe('done')
  expect(await after.result(await after.send('duplicate', unique))).toBe('done')
  const jobs = await Promise.all([dead, long, waits, lost].map(after.get))
  expect(jobs.map((job) => job?.state)).toEqual(['dead', 'cancelled', 'cancelled', undefined])
})
