/** Tests that opening a job queue creates nothing, and that a queue takes over a topic only on request. */
import { expect, test } from 'vitest'
import { startQueue } from './queue-fixture.ts'

test('a name without options creates nothing and accepts no job, until a worker creates the queue', async () => {
  await using on = await startQueue({ brokers: 3 })
  const state = async () => [await on.admin.listTopics(), await on.admin.groups.list()]
  const before = await state()
  const queue = await on.client.jobs<number>('mials')
  const calls = [
    async () => queue.add(1),
    async () => queue.addMany([1]),
    async () => queue.get('0-0'),
    async () => queue.list('dead'),
    async () => queue.counts(),
    async () => queue.result('0-0'),
    async () => queue.retry('0-0'),
    async () => queue.cancel('0-0'),
    async () => queue.purge(),
  ]
  for (const call of calls) await expect(call()).rejects.toThrow('there is no queue mials')
  expect(await state()).toEqual(before)
  const seen: number[] = []
  const worker = queue.work(({ value }) => seen.push(value))
  worker.pause()
  await Promise.all([1, 2, 3].map(async (value) => queue.add(value)))
  await on.cluster.advance(2000)
  expect(seen).toEqual([])
  worker.resume()
  await on.cluster.waitUntil(() => seen.length === 3)
  expect(seen).toEqual([1, 2, 3])
})

test('a queue that is created after it was opened is used with its stored options', async () => {
  await using on = await startQueue()
  const early = await on.client.jobs('late')
  await on.client.jobs('late', { priorities: { high: 2, normal: 1 } })
  const { id } = await early.add(1, { priority: 'high' })
  expect(await early.get(id)).toMatchObject({ priority: 'high' })
})

test('a worker that is closed while its queue is being created ends without an error', async () => {
  await using on = await startQueue()
  const client = on.cluster.client()
  const [one, other] = [await on.client.jobs('one'), await client.jobs('other')]
  const [first, second] = [one.work(() => 0), other.work(() => 0)]
  await Promise.all([first.close(), first.done, client.close(), second.done])
})

test.each([
  ['without records', { topics: ['orders'] }],
  ['with records', { topics: ['orders'], hasRecords: true }],
  ['with a dead-letter topic', { topics: ['orders', 'orders.dead'], hasRecords: true }],
  ['with a consumer group', { topics: ['orders', 'orders.dead'], group: 'billing' }],
])('an event topic %s becomes a queue only with adopt', async (_, given) => {
  await using on = await startQueue()
  const { admin, client } = on
  for (const name of given.topics) await admin.createTopic(name)
  if ('hasRecords' in given) await on.producer.send('orders', { value: '1' })
  if ('group' in given) await admin.groups.resetOffsets(given.group, 'latest', { topic: 'orders' })
  const state = async () => [await admin.listTopics(), await admin.groups.list()]
  const before = await state()
  for (const options of [undefined, { results: true }, { partitions: 1 }])
    await expect(client.jobs('orders', options)).rejects.toThrow('is not a job queue')
  expect(await state()).toEqual(before)
  await client.jobs('orders', { adopt: true })
  const { waiting } = await (await client.jobs('orders')).counts()
  expect(waiting).toBe('hasRecords' in given ? 1 : 0)
})

test('prepared topics, and a queue that has neither a definition nor a group, open without adopt', async () => {
  await using on = await startQueue()
  await on.client.jobs('jobs', { results: true })
  await (await on.client.jobs('bare', { partitions: 1 })).add(1)
  await on.admin.groups.delete('bare')
  expect(await (await on.client.jobs('bare')).counts()).toMatchObject({ waiting: 1 })
})
