/** Tests that a retry in the source topic does not reach the groups that start after it. */
import { randomBytes } from 'node:crypto'
import { expect, test } from 'vitest'
import { StreamsApp, StreamsBuilder } from '../../../../../src/features/streams/sdk/index.ts'
import { jobs } from './jobs.ts'
import { type QueueFixture, startQueue } from './queue-fixture.ts'

/** The group `mail` fails on its first record, which is then retried. Returns what its handler has received. */
async function retryOnce(on: QueueFixture, { value = 'a', allGroups = false } = {}) {
  const seen: unknown[] = []
  const consumer = on.client.consumer({ group: 'mail' })
  const running = consumer.run(
    jobs,
    ({ value, headers }) => {
      if (seen.push({ value, headers }) === 1) throw new Error('down')
    },
    { deadLetter: 'jobs.dead' },
  )
  await on.producer.send(jobs, { key: 'k', value })
  await on.cluster.waitUntil(async () => (await on.admin.deadLetters.list('jobs.dead')).count === 1)
  expect(await on.admin.deadLetters.retry('jobs.dead', { allGroups })).toMatchObject({ count: 1 })
  await on.cluster.waitUntil(() => seen.length === 2)
  await Promise.all([consumer.close(), running])
  return seen
}

type Reader = (on: QueueFixture, note: (value: string) => unknown) => Promise<unknown>

const late = { group: 'late' }
const readers = {
  run: async ({ client }, note) => client.consumer(late).run(jobs, ({ value }) => note(value)),
  'a transactional run': async ({ client }, note) =>
    client.consumer(late).run(jobs, ({ value }) => note(value), {
      transaction: client.producer({ transactionalId: 'late' }),
    }),
  subscribe: async ({ client }, note) => {
    for await (const record of client.consumer(late).subscribe(jobs)) {
      note(record.value)
      record.done()
    }
  },
  batches: async ({ client }, note) => {
    for await (const batch of client.consumer(late).batches(jobs))
      for (const record of batch) {
        note(record.value)
        record.done()
      }
  },
  'a queue': async ({ client }, note) => client.queue(jobs, late).run(({ value }) => note(value)),
  'a Streams application': async ({ client }, note) => {
    const builder = new StreamsBuilder()
    builder.stream(jobs).peek(note)
    await new StreamsApp(client, builder.build(), { applicationId: 'late' }).start()
  },
} satisfies Record<string, Reader>

async function startReading(on: QueueFixture, read: Reader = readers.run) {
  const seen: string[] = []
  read(on, (value) => seen.push(value)).catch(expect.unreachable)
  await on.cluster.advance(20_000)
  return seen
}

test.each(Object.entries(readers))('%s of a later group skips the retry', async (_, read) => {
  await using on = await startQueue()
  const received = { value: 'a', headers: [] }
  expect(await retryOnce(on)).toEqual([received, received])
  const seen = await startReading(on, read)
  expect(seen).toEqual(['a'])
  expect((await on.admin.groups.describe('late')).partitions).toContainEqual(
    expect.objectContaining({ topic: 'jobs', committed: 2 }),
  )
  await on.producer.send(jobs, { key: 'k', value: 'b' })
  await on.cluster.advance(20_000)
  expect(seen).toEqual(['a', 'b'])
})

test('a later group receives a retry for all groups', async () => {
  await using on = await startQueue()
  await retryOnce(on, { allGroups: true })
  expect(await startReading(on)).toEqual(['a', 'a'])
})

test('a later group receives the retry in a compacted topic, where it replaces the original', async () => {
  await using on = await startQueue()
  await on.admin.deleteTopic(jobs)
  await on.admin.createTopic(jobs, { partitions: 1, config: { 'cleanup.policy': 'compact' } })
  await retryOnce(on)
  expect(await startReading(on)).toEqual(['a', 'a'])
})

test('a consumer without a group sees the header, which has no effect in another topic', async () => {
  await using on = await startQueue()
  await retryOnce(on)
  const seen: unknown[] = []
  for await (const { headers } of on.client.consumer().subscribe(jobs, { until: 'end' }))
    seen.push(headers)
  const mark = { name: 'sluice-retry-group', value: new TextEncoder().encode('jobs mail') }
  expect(seen).toEqual([[], [mark]])
  await on.admin.createTopic('job', { partitions: 1 })
  await on.producer.send('job', { value: 'a', headers: [mark] })
  expect((await on.client.consumer(late).subscribe('job').next()).done).toBe(false)
})

test('a record without space for the header is retried', async () => {
  await using on = await startQueue()
  await on.admin.createTopic('tight', { partitions: 1, config: { 'max.message.bytes': '2075' } })
  await on.producer.send('tight', { value: randomBytes(2000) })
  const sizes: unknown[] = []
  const handler = ({ value }: { value: Uint8Array | undefined }) => {
    if (sizes.push(value?.length) === 1) throw new Error('down')
  }
  on.client
    .consumer({ group: 'mail' })
    .run('tight', handler, { deadLetter: 'jobs.dead' })
    .catch(expect.unreachable)
  await on.cluster.advance(10_000)
  await on.admin.deadLetters.retry('jobs.dead')
  await on.cluster.advance(10_000)
  expect(sizes).toEqual([2000, 2000])
})

test.each([
  ['job.retry', {}],
  ['job.retry', { uniqueId: 'one' }],
  ['deadLetters.retry', {}],
  ['deadLetters.retry', { uniqueId: 'one' }],
])('a later group skips the %s of a job with %o', async (call, options) => {
  await using on = await startQueue()
  const queue = await on.client.jobs<string>('mails', { retry: { attempts: 1 } })
  const ids: string[] = []
  queue.work(({ id }) => {
    if (ids.push(id) === 1) throw new Error('down')
  })
  const job = await queue.add('a', options)
  await on.cluster.waitUntil(async () => (await job.state()) === 'dead')
  await (call === 'job.retry' ? job.retry() : on.admin.deadLetters.retry('mails.dead'))
  const read: Reader = async ({ client }, note) =>
    client.consumer(late).run('mails', ({ offset }) => note(`offset ${offset}`))
  expect(await startReading(on, read)).toEqual(['offset 0'])
  expect(ids).toEqual([job.id, job.id])
})
