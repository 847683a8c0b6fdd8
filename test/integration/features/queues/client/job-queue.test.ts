/** Tests the ID, the uniqueness and the counts of the jobs of `client.jobs`, in every state. */
import { once } from 'node:events'
import { afterAll, beforeAll, expect, test } from 'vitest'
import {
  type Client,
  type JobQueue,
  type AddJobOptions,
  RetryAfterError,
} from '../../../../../src/app/sdk/index.ts'
import { type TestCluster } from '../../../../../src/testkit/index.ts'
import {
  jobStates,
  type JobState,
} from '../../../../../src/features/queues/client/admin/jobs/job-types.ts'
import { startCluster, warningsTo } from '../../../client/start-cluster.ts'
import { sample } from '../../../../sample.ts'

const settings = {
  'scheduled.topic.num.partitions': 2,
  'share.coordinator.state.topic.num.partitions': 1,
}
const priorities = { high: 4, normal: 1 }
let cluster: TestCluster
let client: Client

beforeAll(async () => {
  cluster = await startCluster(1, { settings })
  client = cluster.client({ logger: warningsTo(() => undefined) })
})

afterAll(async () => {
  await client.close()
  await cluster.close()
})

const retry = { when: () => false }

/** A job's value says in which state its handler leaves it. */
function work(queue: JobQueue<string>) {
  return queue.work(
    async ({ value }, { signal }) => {
      if (value === 'running') await once(signal, 'abort')
      signal.throwIfAborted()
      if (value === 'retrying') throw new RetryAfterError(50_000)
      if (value === 'retrying later') throw new RetryAfterError(3_600_000)
      if (value === 'dead') throw new Error('no good')
    },
    { concurrency: 50, stopTimeoutMs: 0 },
  )
}

async function until(queue: JobQueue<string>, id: string, state: JobState): Promise<void> {
  await cluster.waitUntil(async () => (await queue.get(id))?.state === state)
}

const ways: Record<string, AddJobOptions> = {
  plain: {},
  urgent: { priority: 'high' },
  delayed: { delayMs: 100, priority: 'high' },
  unique: { uniqueId: 'a' },
  deduplicated: { deduplicationId: 'a', priority: 'high' },
  debounced: { deduplicationId: 'a', ifPending: 'replace', delayMs: 100 },
}

test.each(Object.entries(ways))(
  'a job that is %s has one ID and its whole value, through a backoff and two deaths',
  async (name, options) => {
    const queue = await client.jobs<string, string>(name, {
      priorities,
      retry,
      results: true,
      deduplicationWindowMs: 60_000,
      partitions: 2,
    })
    const value = 'ü'.repeat(2000)
    const { id } = JSON.parse(JSON.stringify(await queue.add(value, options))) as { id: string }
    expect(await queue.get(id)).toMatchObject({ id, value, priority: options.priority ?? 'normal' })
    const failures = [new RetryAfterError(3_600_000), new Error('once'), new Error('twice')]
    const seen: string[] = []
    await using _worker = queue.work((job) => {
      const failure = failures[seen.push(job.id) - 1]
      if (failure !== undefined) throw failure
      return 'done'
    })
    for (const state of ['retrying', 'dead'] as const) {
      await until(queue, id, state)
      expect(await queue.list(state)).toMatchObject([{ id, value }])
      expect(await queue.retry(id)).toEqual({ isRetried: true, state })
    }
    await expect(queue.result(id)).rejects.toThrow('twice')
    expect((await client.admin.deadLetters.list(`${name}.dead`)).records).toMatchObject([
      { jobId: id },
    ])
    await client.admin.deadLetters.retry(`${name}.dead`, { ids: [id] })
    expect(await queue.result(id)).toBe('done')
    expect(seen).toEqual([id, id, id, id])
    expect(await queue.list('completed')).toMatchObject([{ id }])
    expect(await queue.counts()).toMatchObject({ completed: 1, dead: 0, retrying: 0 })
  },
)

test('counts, lists and lookups agree, and a uniqueId is taken exactly while its job is unfinished', async () => {
  const queue = await client.jobs<string>('states', { priorities, retry, partitions: 3 })
  const jobs: { id: string; uniqueId: string; state: JobState }[] = []
  const add = async (value: string, options = {}): Promise<void> => {
    const state = value.split(' ')[0] as JobState
    for (const priority of Object.keys(priorities)) {
      const uniqueId = `${value} ${priority}`
      const { id } = await queue.add(value, { ...options, priority, uniqueId })
      if (state === 'cancelled') await queue.cancel(id)
      await until(queue, id, state)
      jobs.push({ id, uniqueId, state })
    }
  }
  const worker = work(queue)
  for (const value of ['completed', 'running', 'retrying', 'retrying later', 'dead'])
    await add(value)
  await queue.pause()
  for (const value of ['waiting', 'cancelled']) await add(value)
  await add('scheduled', { delayMs: 3_600_000 })
  const counts = await queue.counts()
  for (const state of jobStates) {
    const expected = jobs.filter((job) => job.state === state).map(({ id }) => id)
    expect((await queue.list(state)).map(({ id }) => id).sort()).toEqual(expected.sort())
    expect([state, counts[state]]).toEqual([state, state === 'retrying' ? 4 : 2])
  }
  const addAgain = async () =>
    queue.addMany(
      jobs.map(({ uniqueId }) => uniqueId),
      (uniqueId) => ({ uniqueId, priority: 'high' }),
    )
  expect((await addAgain()).map(({ id, isDuplicate }) => isDuplicate && id)).toEqual(
    jobs.map(({ id, state }) => !['completed', 'dead', 'cancelled'].includes(state) && id),
  )
  await worker.close()
  expect(await queue.purge()).toBe(jobs.length)
  expect(await queue.counts()).toMatchObject({
    scheduled: 0,
    waiting: 0,
    running: 0,
    retrying: 0,
    dead: 2,
  })
  expect((await addAgain()).filter(({ isDuplicate }) => isDuplicate)).toEqual([])
})

test('a dead job that is retried during a pause waits, and holds its uniqueId again', async () => {
  const queue = await client.jobs<string>('paused', { retry })
  await using _worker = work(queue)
  const job = await queue.add('dead', { uniqueId: 'a' })
  await until(queue, job.id, 'dead')
  await queue.pause()
  await job.retry()
  expect(await queue.add('other', { uniqueId: 'a' })).toMatchObject({
    id: job.id,
    isDuplicate: true,
  })
  expect(await queue.counts()).toMatchObject({ waiting: 1, dead: 0 })
  await queue.resume()
  await until(queue, job.id, 'dead')
})

test.each(sample(['by ID', 'as a dead letter']))(
  'a dead job is retried %s only while its uniqueId is free',
  async (how) => {
    const queue = await client.jobs<string>(how.replaceAll(' ', '-'), {
      retry,
      priorities,
      partitions: 2,
    })
    await using _worker = work(queue)
    const dead = await queue.add('dead', { uniqueId: 'a', priority: 'high' })
    const revive = async () =>
      how === 'by ID'
        ? (await dead.retry()).isRetried
        : (await client.admin.deadLetters.retry(`${queue.name}.dead`)).count === 1
    for (const [value, state, delayMs] of [
      ['running', 'running'],
      ['retrying later', 'retrying'],
      ['x', 'scheduled', 60_000],
    ] as const) {
      await until(queue, dead.id, 'dead')
      const newer = await queue.add(value, { uniqueId: 'a', delayMs })
      await until(queue, newer.id, state)
      expect([await revive(), await dead.state()]).toEqual([false, 'dead'])
      await newer.cancel()
      await queue.pause()
      expect(await Promise.all([revive(), revive()])).toContain(true)
      expect(await queue.add('x', { uniqueId: 'a' })).toMatchObject({
        id: dead.id,
        isDuplicate: true,
      })
      expect(await queue.counts()).toMatchObject({ waiting: 1, dead: 0 })
      await queue.resume()
    }
  },
)

test('an undeliverable job that is retried takes its uniqueId again, or yields to the job that has it', async () => {
  const queue = await client.jobs<string>('undeliverable', { partitions: 1 })
  const limit = async (bytes: number) =>
    client.admin.alterConfig(
      { type: 'topic', name: queue.name },
      { 'max.message.bytes': String(bytes) },
    )
  const dead = await queue.addMany(
    ['a', 'b'].map((id) => id.repeat(5000)),
    ([uniqueId]) => ({ uniqueId, delayMs: 2000 }),
  )
  await limit(2000)
  for (const { id } of dead) await until(queue, id, 'dead')
  await limit(100_000)
  await queue.add('newer', { uniqueId: 'a' })
  for (const job of dead) await job.retry()
  for (const { id } of dead) await until(queue, id, 'waiting')
  expect((await queue.add('newer', { uniqueId: 'b' })).id).toBe(dead[1]?.id)
  expect(await queue.counts()).toMatchObject({ waiting: 2, dead: 0 })
})

test('transaction markers and aborted jobs are neither counted nor in the way of a list, however old', async () => {
  const queue = await client.jobs<string>('atomic', { partitions: 1 })
  const producer = client.producer({ transactionalId: 'atomic' })
  const many = (length: number) => Array.from({ length }, () => 'x')
  const commit = async () =>
    producer.transaction(async (transaction) => queue.add('x', { transaction }))
  const aborted = producer.transaction(async (transaction) => {
    await queue.addMany(many(2500), { transaction })
    await commitLater()
    throw new Error('abort')
  })
  async function commitLater() {
    await client
      .producer({ transactionalId: 'later' })
      .transaction(async (transaction) => queue.add('x', { transaction }))
    await queue.counts() // What it finds in an open transaction is not final.
  }
  await expect(aborted).rejects.toThrow('abort')
  await commit()
  await queue.addMany(many(2500))
  await cluster.advance(500)
  expect(await queue.counts()).toMatchObject({ waiting: 2502, completed: 0 })
  expect(await queue.list('waiting')).toHaveLength(100)
  const worker = work(queue)
  await cluster.advance(5000)
  await worker.close()
  await commit()
  await cluster.advance(500)
  expect(await queue.counts()).toMatchObject({ waiting: 1, completed: 2502 })
  expect(await queue.purge()).toBe(1)
  expect(await queue.counts()).toMatchObject({ waiting: 0, cancelled: 1 })
})

test('the ID of a discarded or replaced job leads to the surviving one in another level', async () => {
  const queue = await client.jobs<string>('across', { priorities })
  await queue.add('unrelated')
  await queue.add('first', { uniqueId: 'a', priority: 'high' })
  const producer = client.producer({ transactionalId: 'across' })
  const duplicate = await producer.transaction(async (transaction) =>
    queue.add('second', { uniqueId: 'a', transaction }),
  )
  const debounced = { deduplicationId: 'b', ifPending: 'replace' } as const
  const replaced = await queue.add('old', { ...debounced, delayMs: 60_000, priority: 'high' })
  await queue.add('new', { ...debounced, delayMs: 0 })
  await cluster.advance(500)
  expect(await queue.get(duplicate.id)).toMatchObject({ value: 'first', priority: 'high' })
  expect(await queue.get(replaced.id)).toMatchObject({ value: 'new', priority: 'normal' })
})

test('addMany keeps the order of a key, with and without IDs', async () => {
  const queue = await client.jobs<number>('many', { orderBy: (value) => value % 3, partitions: 2 })
  const values = Array.from({ length: 1100 }, (_, index) => index)
  const added = await queue.addMany(values, (value) =>
    value % 100 < 2 ? { uniqueId: String(value) } : {},
  )
  expect(await queue.list('waiting', { key: '1', countMax: 2 })).toMatchObject([
    { id: added[1]?.id },
    { id: added[4]?.id },
  ])
  const logged: number[] = []
  for await (const { value } of client.consumer({ from: 'earliest' }).subscribe('many'))
    if (logged.push(Number(new TextDecoder().decode(value))) === values.length) break
  const byKey = (list: number[]) => list.toSorted((left, right) => (left % 3) - (right % 3))
  expect(byKey(logged)).toEqual(byKey(values))
})

test('concurrent senders get one unique job at a time, across failovers and weeks', async () => {
  await using three = await startCluster(3, { settings })
  const open = async () =>
    three
      .client({ logger: warningsTo(() => undefined) })
      .jobs<number, number>('sync', { priorities, results: true })
  const [one, other] = await Promise.all([open(), open()])
  const race = async (value: number) =>
    Promise.all(
      [one, other].flatMap((queue) =>
        Object.keys(priorities).map(async (priority) =>
          queue.add(value, { uniqueId: 'a', priority }),
        ),
      ),
    )
  const ran = new Set<string>()
  for (const broker of [1, 2, 3]) {
    const before = await race(broker)
    if (broker === 1) await three.advance(15 * 86_400_000)
    const [after] = await Promise.all([race(-1), three.kill(broker)])
    const all = [...before, ...after]
    expect(all.filter(({ isDuplicate }) => !isDuplicate)).toHaveLength(1)
    await using _worker = one.work(({ id, value }) => ran.add(id).size * value)
    for (const job of all) expect(await job.result()).toBe(broker * broker)
    await three.start(broker)
    for (const topic of ['sync', '__scheduled', '__share_group_state'])
      await three.waitForIsr(topic, 3)
  }
})

test('large jobs hide neither the newest marker nor the older ones of another partition', async () => {
  const queue = await client.jobs<string>('large', { partitions: 32 })
  const plain = client.producer({ compression: 'none' })
  const atomic = client.producer({ transactionalId: 'large' })
  const fill = async (partition: number, length: number, bytes: number) =>
    plain.sendMany(
      'large',
      Array.from({ length }, () => ({ partition, value: '1'.repeat(bytes) })),
    )
  const commit = async (partition: number) =>
    atomic.transaction(async (one) => one.send('large', { partition, value: '1' }))
  await commit(1)
  for (let partition = 0; partition < 32; partition++) await fill(partition, 1, 1)
  await fill(1, 4100, 1)
  for (let count = 0; count < 20; count++) await fill(count % 2, 1, 100_000)
  await commit(0)
  await cluster.advance(500)
  expect(await queue.counts()).toMatchObject({ waiting: 2 + 32 + 4100 + 20 })
})

test.each([
  ['one handler', {}],
  ['one key', { orderBy: () => 'a' }],
  ['awaited results', { results: true }],
])('lingering completions do not pace %s', async (name, options) => {
  const queue = await client.jobs<number>(name.replace(' ', '-'), options)
  const { clock } = client.connection().ports
  const startsMs: number[] = []
  await using _worker = queue.work(() => startsMs.push(clock.nowMs()), { concurrency: 1 })
  for (let count = 0; count <= 20; count++) {
    const job = await queue.add(count)
    if ('results' in options) await job.result()
  }
  await cluster.waitUntil(() => startsMs.length > 20)
  expect((Math.max(...startsMs) - Math.min(...startsMs)) / 20).toBeLessThan(15)
})

test('lingering completions do not pace a caller that awaits jobs without results', async () => {
  await client.admin.createTopic('await', { partitions: 1 })
  const [group, producer] = [{ group: 'waiters' }, client.producer({ lingerMs: 0 })]
  const queue = client.queue('await', group)
  const running = queue.run(() => undefined)
  await cluster.advance(2000)
  const { clock } = client.connection().ports
  const sinceMs = clock.nowMs()
  for (let count = 0; count < 20; count++) {
    const { id } = await producer.send('await', { value: 'x' })
    await client.admin.queues.waitForResult('await', id, group)
  }
  const jobMs = (clock.nowMs() - sinceMs) / 20
  await Promise.all([queue.close(), running])
  expect(jobMs).toBeLessThan(15)
})
