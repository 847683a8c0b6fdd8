/** Checks that a purge discards every unfinished job of one group, and nothing else. */
import { afterAll, beforeAll, expect, test } from 'vitest'
import { type Client } from '../../../../../src/app/sdk/client.ts'
import { type TestCluster } from '../../../../../src/testkit/index.ts'
import { textOf } from '../../../../../src/base/bytes.ts'
import { type ListScheduledResponse } from '../../../../../src/features/queues/core/api/scheduled.ts'
import { RetryAfterError } from '../../../../../src/client/handler/retry-policy.ts'
import { type QueueRunOptions } from '../../../../../src/features/queues/client/worker/queue-options.ts'
import { interceptedClient, startCluster } from '../../../client/start-cluster.ts'
import { numbers } from './jobs.ts'

const hourMs = 3_600_000
let cluster: TestCluster
let client: Client
let admin: Client['admin']

beforeAll(async () => {
  const settings = {
    'scheduled.topic.num.partitions': 1,
    'share.coordinator.state.topic.num.partitions': 1,
  }
  cluster = await startCluster(1, { settings })
  client = cluster.client()
  admin = client.admin
})

afterAll(async () => cluster.close())

async function send(topic: string, values: readonly string[], delayMs?: number): Promise<void> {
  await admin.createTopic(topic, { partitions: 2, ifNotExists: true })
  await using producer = client.producer()
  await Promise.all(
    values.map(async (value, at) =>
      producer.send(topic, { value, partition: at % 2, ...(delayMs !== undefined && { delayMs }) }),
    ),
  )
}

/** Runs a worker until it has seen `count` jobs. Jobs named `long` and `short` fail with such a backoff. */
async function work(topic: string, group: string, count: number, options: QueueRunOptions = {}) {
  const queue = client.queue(topic, { group })
  const seen: string[] = []
  const running = queue.run(({ value = new Uint8Array() }) => {
    seen.push(textOf(value))
    if (seen.at(-1) === 'long') throw new RetryAfterError(hourMs)
    if (seen.at(-1) === 'short') throw new RetryAfterError(30_000)
  }, options)
  await cluster.waitUntil(() => seen.length >= count)
  await cluster.advance(500)
  await Promise.all([queue.close(), running])
  return seen.toSorted()
}

async function unfinishedOf(group: string) {
  const { partitions, scheduled } = await admin.groups.describe(group)
  return { lag: partitions.reduce((sum, { lag }) => sum + lag, 0), scheduled }
}

test('a purge discards waiting, retrying and due jobs, and leaves other groups and delayed jobs alone', async () => {
  await send('mail', ['done', 'short', 'long', 'long'])
  for (const group of ['a', 'b']) await work('mail', group, 4)
  const [due] = await admin.scheduled.list('mail.a.retry')
  await admin.scheduled.deliverNow(due?.scheduleId ?? '')
  await send('mail', ['waiting'])
  await send('mail', ['delayed'], hourMs)
  await cluster.waitUntil(async () => (await unfinishedOf('a')).lag === 3)
  const before = [await unfinishedOf('a'), await unfinishedOf('b')]
  const counts = { jobCount: 2, retryCount: 2, scheduledCount: 1, otherTopics: [] }
  expect(await admin.queues.purge('mail', { group: 'a', dryRun: true })).toMatchObject(counts)
  expect([await unfinishedOf('a'), await unfinishedOf('b')]).toEqual(before)

  expect(await admin.queues.purge('mail', { group: 'a' })).toMatchObject(counts)
  expect(await unfinishedOf('a')).toEqual({ lag: 0, scheduled: [{ topic: 'mail', count: 1 }] })
  expect(await unfinishedOf('b')).toEqual(before[1])
  await send('mail', ['new'])
  expect(await work('mail', 'a', 1)).toEqual(['new'])
  expect(await work('mail', 'b', 2)).toEqual(['new', 'waiting'])
})

test('with the snapshot of a dry run, later jobs are kept, across pages of scheduled records', async () => {
  await send('paged', ['done'])
  await work('paged', 'paged', 1)
  await send('paged', ['old'])
  await send('paged', numbers(1100), 2 * hourMs)
  const selection = { group: 'paged', scheduled: true }
  const { snapshot } = await admin.queues.purge('paged', { ...selection, dryRun: true })
  await send('paged', ['new'])
  await send('paged', numbers(1050), hourMs)
  expect(await admin.queues.purge('paged', { ...selection, snapshot })).toMatchObject({
    jobCount: 1,
    scheduledCount: 1100,
  })
  expect(await unfinishedOf('paged')).toEqual({
    lag: 1,
    scheduled: [{ topic: 'paged', count: 1050 }],
  })
  expect(await work('paged', 'paged', 1)).toEqual(['new'])
})

test('a retry topic with another name is reported, and purged once it is named', async () => {
  await send('named', ['long'])
  await work('named', 'named', 1, { retry: { topic: 'again' } })
  expect(await admin.queues.purge('named', { group: 'named' })).toMatchObject({
    retryCount: 0,
    otherTopics: ['again'],
  })
  expect(await admin.queues.purge('named', { group: 'named', retryTopic: 'again' })).toMatchObject({
    retryCount: 1,
    otherTopics: [],
  })
})

test('a purge that could discard other jobs than those meant is rejected, and changes nothing', async () => {
  for (const name of ['one', 'two']) {
    await send(name, ['long'])
    await work(name, name, 1, { retry: { topic: 'common' } })
  }
  await send('busy', ['long'])
  await work('busy', 'busy', 1)
  await admin.groups.resetOffsets('plain', 'earliest', { topic: 'one' })
  for (const name of ['one', 'busy']) await send(name, ['waiting'])
  const state = async () => Promise.all(['one', 'two', 'busy', 'plain'].map(unfinishedOf))
  const before = await state()
  const { snapshot } = await admin.queues.purge('busy', { group: 'busy', dryRun: true })
  for (const [topic, options, message] of [
    ['one', { group: 'one', retryTopic: 'common' }, 'jobs of topic two and group two'],
    ['one', { group: 'one', retryTopic: 'busy.busy.retry' }, 'does not read busy.busy.retry'],
    ['one', { group: 'one', retryTopic: 'one' }, "the queue's own topic"],
    ['one', { group: 'one', snapshot }, 'on the same topic'],
    ['one', { group: 'two' }, 'group two does not read one'],
    ['one', { group: 'plain' }, 'not a share group'],
    ['one', { group: 'typo' }, 'typo'],
    ['typo', { group: 'one' }, 'no topic typo'],
  ] as const)
    await expect(admin.queues.purge(topic, options)).rejects.toThrow(message)
  expect(await state()).toEqual(before)
})

test.each([
  ['a retry topic of their choice', 'g1', 'g1.again'],
  ["the first queue's default retry topic", 'g2', 'g2-a.g2.retry'],
])(
  'a purge is rejected while another queue of the group has retries in %s',
  async (_, group, retryTopic) => {
    const [own, other] = [`${group}-a`, `${group}-b`]
    for (const name of [own, other]) {
      await send(name, ['long'])
      await work(name, group, 1, { retry: { topic: retryTopic } })
    }
    const expectRejected = async (): Promise<void> => {
      const before = await unfinishedOf(group)
      for (const dryRun of [true, false])
        await expect(admin.queues.purge(own, { group, retryTopic, dryRun })).rejects.toThrow(
          `jobs of topic ${other} and group ${group}`,
        )
      expect(await unfinishedOf(group)).toEqual(before)
    }
    await expectRejected()
    for (const { scheduleId } of await admin.scheduled.list(retryTopic))
      await admin.scheduled.deliverNow(scheduleId)
    await cluster.waitUntil(async () => (await unfinishedOf(group)).lag === 2)
    await expectRejected()

    // The error message recommends this for discarding the retries of both queues.
    await admin.queues.purge(retryTopic, { group, scheduled: true })
    await send(own, ['long'])
    await work(own, group, 1, { retry: { topic: retryTopic } })
    expect(await admin.queues.purge(own, { group, retryTopic })).toMatchObject({ retryCount: 1 })
  },
)

test.each([undefined, hourMs])(
  "another queue's topic is not purged as a retry topic (delayMs: %s)",
  async (delayMs) => {
    const group = `mistaken-${delayMs}`
    const [own, other] = [`${group}-a`, `${group}-b`]
    for (const name of [own, other]) {
      await send(name, ['done'])
      await work(name, group, 1)
    }
    await send(other, ['waiting'], delayMs)
    await expect(admin.queues.purge(own, { group, retryTopic: other })).rejects.toThrow(
      'records that are not retries',
    )
  },
)

test('if a broker does not name the queue of a retry, a purge is rejected unless no other queue can have written it', async () => {
  await using older = interceptedClient(cluster, async (api, forward) => {
    const outcome = await forward()
    if (api !== 'list-scheduled' || !outcome.ok) return outcome
    const { topics, entries } = outcome.value as ListScheduledResponse
    const unnamed = entries.map((entry) => ({ ...entry, retryQueue: undefined }))
    return { ok: true, value: { topics, entries: unnamed } }
  })
  const fail = async (topic: string, group: string): Promise<void> => {
    await send(topic, ['long'])
    await work(topic, group, 1, { retry: { topic: 'old.again' } })
  }
  const purge = async () =>
    older.admin.queues.purge('old-a', { group: 'old', retryTopic: 'old.again' })
  await fail('old-a', 'old')
  expect(await purge()).toMatchObject({ retryCount: 1 })
  await fail('old-c', 'second')
  await expect(purge()).rejects.toThrow('group second also reads the retry topic old.again')
  await fail('old-b', 'old')
  await expect(purge()).rejects.toThrow('group old also reads old-b')
})
