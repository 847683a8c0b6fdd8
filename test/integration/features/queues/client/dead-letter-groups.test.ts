/** Tests that the retry of a dead letter reaches only the group that failed. */
import { expect, test } from 'vitest'
import { entryRecord } from '../../../../../src/features/postgres/sdk/state-topic.ts'
import { connectorTopic } from '../../../../../src/cluster/ownership/core/names.ts'
import { secured } from '../schedule/schedule-fixture.ts'
import { jobs } from './jobs.ts'
import { type QueueFixture, startQueue } from './queue-fixture.ts'

const from = 'earliest'

/** Starts the group `mail`, which fails once on the record `a`. Returns the values that it receives. */
async function failOnce(on: QueueFixture, topics = [jobs]): Promise<readonly string[]> {
  const seen: string[] = []
  const handler = ({ value }: { value: string }) => {
    if (seen.push(value) === 1) throw new Error('down')
  }
  on.cluster
    .client()
    .consumer({ group: 'mail', from })
    .run(topics, handler, { deadLetter: 'jobs.dead' })
    .catch(expect.unreachable)
  await on.producer.send(jobs, { value: 'a' })
  await on.cluster.waitUntil(async () => (await on.admin.deadLetters.list('jobs.dead')).count === 1)
  return seen
}

async function addSink({ admin, producer }: QueueFixture, name: string, topic?: string) {
  await admin.createTopic(connectorTopic(name, 'sink'), { partitions: 1 })
  await producer.send(connectorTopic(name, 'sink'), entryRecord('status', { topic, name }))
}

const readers: Record<string, (on: QueueFixture) => Promise<unknown>> = {
  'group stopped': async ({ admin }) =>
    admin.groups.resetOffsets('stopped', 'latest', { topic: jobs }),
  'group uncommitted': async ({ client }) =>
    client.consumer({ group: 'uncommitted', from }).subscribe(jobs).next(),
  'group g': async (on) => (on.work(), on.untilSeen(1)),
  'sink copy': async (on) => addSink(on, 'copy', 'jobs'),
  'sink older': async (on) => addSink(on, 'older'),
}

test.each(Object.entries(readers))(
  'a retry that would reach %s needs allGroups',
  async (name, read) => {
    await using on = await startQueue({ brokers: 3, partitions: 3 })
    const { deadLetters } = on.admin
    const seen = await failOnce(on)
    await read(on)
    await addSink(on, 'unrelated', 'jobs.priority.high')
    await on.admin.groups.resetOffsets('unrelated', 'latest', { topic: 'jobs.priority.high' })
    await expect(deadLetters.retry('jobs.dead')).rejects.toThrow(`repeated for ${name}. For that`)
    expect((await deadLetters.list('jobs.dead')).count).toBe(1)
    expect(await deadLetters.retry('jobs.dead', { allGroups: true })).toMatchObject({ count: 1 })
    await on.cluster.waitUntil(() => seen.length >= 2)
    expect(seen).toEqual(['a', 'a'])
  },
)

test('a consumer group that reads its retry topic gets the retry alone', async () => {
  await using on = await startQueue()
  await on.admin.createTopic('jobs.mail.retry', { partitions: 1 })
  on.work()
  const seen = await failOnce(on, [jobs, { ...jobs, name: 'jobs.mail.retry' }])
  await on.untilSeen(1)
  expect(await on.admin.deadLetters.retry('jobs.dead')).toMatchObject({ count: 1 })
  await on.cluster.advance(5000)
  expect([seen, on.seen]).toEqual([['a', 'a'], ['a']])
})

test('a dead job of a shared topic runs again in its own group, with its ID, attempts and status', async () => {
  await using on = await startQueue()
  const queue = await on.client.jobs<string>('mails', { retry: { attempts: 2 }, results: true })
  const [audited, runs]: [unknown[], unknown[]] = [[], []]
  on.client
    .consumer({ group: 'audit', from })
    .run('mails', ({ offset }) => audited.push(offset))
    .catch(expect.unreachable)
  queue.work(({ id }, { attempt }) => {
    if (runs.push([id, attempt]) <= 4) throw new Error('down')
    return 'sent'
  })
  const job = await queue.add('a')
  await expect(job.result()).rejects.toThrow('down')
  await on.cluster.waitUntil(() => audited.length === 1)
  await expect(job.retry()).rejects.toThrow('group audit')
  await expect(on.admin.deadLetters.retry('mails.dead')).rejects.toThrow('mails.mails.retry')
  await on.admin.createTopic('mails.mails.retry', { partitions: 1 })
  await on.cluster.advance(35_000)
  for (const state of ['dead', 'completed']) {
    expect(await on.admin.deadLetters.retry('mails.dead', { ids: [job.id] })).toMatchObject({
      count: 1,
    })
    await on.cluster.advance(5000)
    expect(await job.state()).toBe(state)
  }
  expect(await job.result()).toBe('sent')
  expect(runs).toEqual([1, 2, 1, 2, 1].map((attempt) => [job.id, attempt]))
  expect(audited).toEqual([0])
  expect(await queue.counts()).toMatchObject({ completed: 1, dead: 0 })
})

test('a principal that cannot see all groups needs allGroups', async () => {
  await using on = await startQueue({ settings: secured })
  await failOnce(on)
  const acl = { principal: 'User:ann', resourceType: 'topic', patternType: 'prefixed' } as const
  await on.admin.acls.add([{ ...acl, name: 'jobs', operation: 'all' }])
  const { deadLetters } = on.cluster.client({ clientId: 'User:ann' }).admin
  await expect(deadLetters.retry('jobs.dead')).rejects.toThrow('cannot see which groups')
  expect(await deadLetters.retry('jobs.dead', { allGroups: true })).toMatchObject({ count: 1 })
})
