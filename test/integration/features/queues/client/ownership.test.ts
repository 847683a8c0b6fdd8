/**
 * Checks that a retry topic and a dead-letter topic belong to their queue: they take every job that the queue's topic
 * takes, every worker reads the retry topic, and no handler gets a job of another topic.
 */
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { type Client } from '../../../../../src/app/sdk/client.ts'
import { type TestCluster } from '../../../../../src/testkit/index.ts'
import { textOf, utf8 } from '../../../../../src/base/bytes.ts'
import {
  contentChecksum,
  sdkDeadLetterHeaders,
} from '../../../../../src/protocol/core/record/dead-letter-headers.ts'
import { startCluster } from '../../../client/start-cluster.ts'

const hour = { backoff: { initialMs: 3_600_000, maxMs: 3_600_000 } }
const small = { 'max.message.bytes': '4000' }
let cluster: TestCluster
let client: Client

beforeAll(async () => {
  const settings = {
    'scheduled.topic.num.partitions': 1,
    'share.coordinator.state.topic.num.partitions': 1,
  }
  cluster = await startCluster(1, { settings })
  client = cluster.client()
})

afterAll(async () => {
  await client.close()
  await cluster[Symbol.asyncDispose]()
})

function fail(): never {
  throw new Error('no good')
}

/** Bytes that no codec can shrink. */
function noise(length: number): Uint8Array {
  return new Uint8Array(createHash('shake256', { outputLength: length }).digest())
}

/** Creates a topic with one job, which is sent compressed, and the dead-letter topic `TOPIC.dead`. */
async function create(topic: string, value: string | Uint8Array, config = {}): Promise<void> {
  await client.admin.createTopic(topic, { partitions: 1, config })
  await client.admin.createTopic(`${topic}.dead`, { partitions: 1, config, ifNotExists: true })
  await using producer = client.producer({ compression: 'gzip' })
  await producer.send(topic, { key: 'k', value, headers: { own: 'x' } })
}

/** Starts a worker that records the values of its jobs, and stops it on disposal. */
function worker(topic: string, group: string, options = {}, handler: () => unknown = () => 0) {
  const queue = client.queue(topic, { group })
  const seen: string[] = []
  const running = queue.run(({ value }) => {
    seen.push(textOf(value ?? new Uint8Array(0)).slice(0, 20))
    return handler()
  }, options)
  return {
    seen,
    [Symbol.asyncDispose]: async () => {
      await Promise.all([queue.close(), running])
    },
  }
}

/** Fails the job of `topic` once, and returns the schedule ID of its retry. */
async function backOff(topic: string, group: string, retryTopic = `${topic}.${group}.retry`) {
  await using _ = worker(topic, group, { retry: { ...hour, topic: retryTopic } }, fail)
  let id: string | undefined
  await cluster.waitUntil(async () => {
    id = (await client.admin.scheduled.list(retryTopic).catch(() => []))[0]?.scheduleId
    return id !== undefined
  })
  return id ?? ''
}

async function deadLettered(topic: string): Promise<void> {
  await cluster.waitUntil(async () => (await client.admin.deadLetters.list(topic)).count === 1)
}

/** Waits until the group has acknowledged the first record of `topic`. */
async function acknowledged(topic: string, group: string): Promise<void> {
  await cluster.waitUntil(async () => {
    const described = await client.admin.groups.describe(group).catch(() => undefined)
    return described?.partitions.some((one) => one.topic === topic && one.committed === 1) === true
  })
}

async function contentsOf(topic: string) {
  await using consumer = client.consumer({ from: 'earliest' })
  const contents = []
  for await (const { key, value, headers } of consumer.subscribe(topic, { until: 'end' }))
    contents.push({ key, value, headers })
  return contents
}

test.each([
  ['queue', 'compressed', 'a'.repeat(20_000)],
  ['queue', 'incompressible', noise(3900)],
  ['consumer', 'compressed', 'a'.repeat(20_000)],
  ['consumer', 'incompressible', noise(3900)],
])(
  'a record at the size limit can be retried after a %s dead-letters it (%s)',
  async (runner, kind, value) => {
    const topic = `${runner}-${kind}`
    const deadLetter = `${topic}.dead`
    await create(topic, value, small)
    const stop = new AbortController()
    const options = { deadLetter, retry: { attempts: 1 }, signal: stop.signal }
    const run = async (): Promise<void> => {
      if (runner === 'queue') return client.queue(topic, { group: topic }).run(fail, options)
      await using consumer = client.consumer({ group: topic, from: 'earliest' })
      await consumer.run(topic, fail, options)
    }
    const fits = kind === 'compressed'
    if (!fits) {
      // More stops than the broker's delivery limit.
      for (let count = 0; count < 7; count++)
        await expect(run()).rejects.toThrow(`raise max.message.bytes of ${deadLetter}`)
      expect(await client.admin.deadLetters.list(deadLetter)).toMatchObject({ count: 0 })
      const raised = { 'max.message.bytes': '9000' }
      await client.admin.alterConfig({ type: 'topic', name: deadLetter }, raised)
      await cluster.advance(200)
    }
    const running = run()
    await deadLettered(deadLetter)
    stop.abort()
    await running
    const { records } = await client.admin.deadLetters.list(deadLetter)
    expect(records).toMatchObject([{ valueBytes: value.length }])
    expect(await client.admin.deadLetters.retry(deadLetter)).toEqual({
      count: 1,
      incompleteCount: 0,
    })
    const [original, retried] = await contentsOf(topic)
    // A job keeps its ID through the retry.
    const added = runner === 'queue' && fits ? ['sluice-job-id'] : []
    if (fits) expect(retried.headers[0]?.name).toBe('sluice-retry-group')
    const headers = retried.headers.slice(fits ? 1 : 0)
    expect(headers.slice(original.headers.length).map(({ name }) => name)).toEqual(added)
    expect({ ...retried, headers: headers.slice(0, original.headers.length) }).toEqual(original)
  },
)

/** Writes the dead-letter record that release 0.5.0 wrote for a first record that was too large. */
async function deadLetterWithoutContent(topic: string, value: Uint8Array): Promise<void> {
  const headers = sdkDeadLetterHeaders(
    { reason: 'no good', topic, partition: 0, offset: 0, group: topic },
    { checksum: contentChecksum({ key: utf8('k'), value }), lacks: 'key, value, headers' },
  )
  await client.producer().send(`${topic}.dead`, { value: undefined, headers })
}

test('a dead-letter record without content is retried from its original', async () => {
  await create('located', noise(3900), small)
  await deadLetterWithoutContent('located', noise(3900))
  expect(await client.admin.deadLetters.retry('located.dead')).toMatchObject({ count: 1 })
  expect(await contentsOf('located')).toMatchObject([
    { value: noise(3900) },
    { value: noise(3900) },
  ])
})

test.each(['deleted', 'recreated', 'replaced', 'truncated'])(
  'a dead-letter record without content is kept, not retried, once its topic is %s',
  async (topic) => {
    const deadLetter = `${topic}.dead`
    await create(topic, noise(3900), small)
    await deadLetterWithoutContent(topic, noise(3900))
    if (topic === 'truncated') {
      await client.producer().send(topic, { key: 'k', value: noise(3900) })
      await client.admin.deleteRecords(topic, [{ partition: 0, before: 1 }])
    } else await client.admin.deleteTopic(topic)
    if (topic === 'recreated') await client.admin.createTopic(topic, { partitions: 1 })
    if (topic === 'replaced') await create(topic, 'another job')
    expect(await client.admin.deadLetters.retry(deadLetter)).toEqual({
      count: 0,
      incompleteCount: 1,
    })
    expect(await client.admin.deadLetters.list(deadLetter)).toMatchObject({ count: 1 })
  },
)

test('a job that exceeds the default size limit waits for its whole backoff', async () => {
  await create('large', 'a'.repeat(1_100_000))
  const id = await backOff('large', 'large')
  await using next = worker('large', 'large')
  await client.admin.scheduled.deliverNow(id)
  await cluster.waitUntil(() => next.seen.length === 1)
})

test('a job of a deleted topic is dead-lettered, not run by the topic that takes its name', async () => {
  await create('purged', 'old')
  const id = await backOff('purged', 'purged')
  await client.admin.groups.delete('purged')
  await client.admin.deleteTopic('purged')
  await client.admin.createTopic('purged', { partitions: 1 })
  await using next = worker('purged', 'purged', { deadLetter: 'purged.dead' })
  await client.admin.scheduled.deliverNow(id)
  await acknowledged('purged.purged.retry', 'purged')
  expect(next.seen).toEqual([])
  expect((await client.admin.deadLetters.list('purged.dead')).records).toMatchObject([
    { topic: 'purged', valueBytes: 3, reason: expect.stringContaining('was deleted') as unknown },
  ])
})

test('two queues with the same default retry topic each get only their own jobs', async () => {
  await create('mail.eu', 'of mail.eu')
  await client.admin.createTopic('mail', { partitions: 1 })
  await client.admin.scheduled.deliverNow(await backOff('mail.eu', 'sender'))
  await using other = worker('mail', 'eu.sender')
  await acknowledged('mail.eu.sender.retry', 'eu.sender')
  expect(other.seen).toEqual([])
  await using owner = worker('mail.eu', 'sender')
  await cluster.waitUntil(() => owner.seen.length === 1)
})

test('a group that shares one retry topic between two topics loses no job', async () => {
  await create('first', 'of first')
  await client.admin.createTopic('second', { partitions: 1 })
  await client.admin.scheduled.deliverNow(await backOff('first', 'both', 'both.retry'))
  await using other = worker('second', 'both', { retry: { topic: 'both.retry' } })
  await cluster.waitUntil(() => other.seen.length === 1)
})

test.each([
  ['an older worker wrote', 'older', {}],
  [
    'was copied from another cluster',
    'copied',
    { 'sluice-retry-queue': `${'B'.repeat(22)} copied copied` },
  ],
])('a retry record that %s is processed, whatever its topic ID', async (_, topic, owner) => {
  const retryTopic = `${topic}.${topic}.retry`
  for (const name of [topic, retryTopic]) await client.admin.createTopic(name, { partitions: 1 })
  const headers = { 'sluice-retry': `${'A'.repeat(22)}:0:7 1 1700000000000`, ...owner }
  await client.producer().send(retryTopic, { value: 'job', headers })
  const queue = client.queue(topic, { group: topic })
  const seen: unknown[] = []
  await queue.run(async ({ offset, headers: own }, { attempt }) => {
    seen.push({ offset, own, attempt })
    await queue.close()
  })
  expect(seen).toEqual([{ offset: 7, own: [], attempt: 2 }])
})

test('a worker reads a retry topic that is created after its start', async () => {
  await create('canary', 'first')
  const gate = new AbortController()
  const opened = once(gate.signal, 'abort')
  await using old = worker('canary', 'canary', {}, async () => opened)
  await cluster.waitUntil(() => old.seen.length === 1)
  await client.producer().send('canary', { value: 'second' })
  const id = await backOff('canary', 'canary')
  gate.abort()
  await client.admin.scheduled.deliverNow(id)
  await cluster.advance(35_000)
  expect(old.seen).toEqual(['first', 'second'])
  const { members } = await client.admin.groups.describe('canary')
  expect(members[0]?.assignment.map(({ topic }) => topic)).toContain('canary.canary.retry')
})

test('a job in a long backoff is in the scheduled backlog of its group only', async () => {
  for (const topic of ['counted', 'unrelated']) {
    await create(topic, 'job')
    await backOff(topic, topic)
  }
  const group = await client.admin.groups.describe('counted')
  expect(group.scheduled).toEqual([{ topic: 'counted.counted.retry', count: 1 }])
})

test('the error for an invalid default retry topic name points to retry.topic', async () => {
  await client.admin.createTopic('named', { partitions: 1 })
  const running = client.queue('named', { group: 'a:b' }).run(fail, { retry: hour })
  await expect(running).rejects.toThrow('Set retry.topic to a valid topic name.')
})
