/**
 * Tests scheduled records for special targets: topics with schema validation, mirror topics and the schema registry's
 * log.
 */
import { expect, test } from 'vitest'
import { startCluster } from '../../../client/start-cluster.ts'
import { withKafkaSource } from '../../mirrors/mirror-fixture.ts'
import { recordOf, withId } from '../../schemas/fixture.ts'

const validating = { partitions: 1, config: { 'sluice.schema.validation': 'true' } }

test('a record with the wrong schema is dead-lettered alone, and the rest of its batch arrives once and in order', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  const { admin } = client
  await admin.createTopic('orders', validating)
  const { id } = await admin.schemas.register('orders-value', recordOf('a'))
  const keys = Array.from({ length: 40 }, (_, index) => String(index))
  const wrong = ['0', '17', '18', '39']
  const deliverAtMs = client.connection().ports.clock.wallMs() + 5000
  const producer = client.producer()
  await Promise.all(
    keys.map(async (key) =>
      producer.send('orders', { key, value: withId(wrong.includes(key) ? 99 : id), deliverAtMs }),
    ),
  )
  await cluster.advance(10_000)

  const { reasons, records } = await admin.deadLetters.list('orders')
  expect(records.map(({ key }) => new TextDecoder().decode(key))).toEqual(wrong)
  expect(reasons).toEqual([
    { reason: expect.stringContaining('schema ID 99') as unknown, count: 4 },
  ])
  const arrived: string[] = []
  const all = { from: 'earliest', until: 'end' } as const
  for await (const { key } of client.consumer().subscribe('orders', all))
    arrived.push(new TextDecoder().decode(key))
  expect(arrived).toEqual(keys.filter((key) => !wrong.includes(key)))
})

test('a record without a schema ID, or for the registry’s topic, is rejected on send', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await client.admin.createTopic('orders', validating)
  await client.admin.schemas.register('orders-value', recordOf('a'))
  const producer = client.producer()
  await expect(producer.send('orders', { value: 'plain', delayMs: 1000 })).rejects.toThrow(
    'without a schema ID',
  )
  await expect(producer.send('_schemas', { key: 'k', value: 'x', delayMs: 1000 })).rejects.toThrow(
    'only brokers can write',
  )
  await producer.send('orders', { key: 'no value', value: undefined, delayMs: 1000 })
})

test('a mirror topic rejects scheduled records, without affecting others in the same batch', async () => {
  await withKafkaSource(
    1,
    async (fixture) => {
      const { admin } = fixture.client
      fixture.fill(fixture.log(), 1)
      await fixture.start()
      await fixture.eventually(async () => (await fixture.mirrors.describe()).topics.length > 0)
      await admin.createTopic('jobs')
      const producer = fixture.client.producer()
      const record = { value: 'x', delayMs: 60_000 }
      await producer.send('jobs', record)
      const sent = [producer.send('orders', record), producer.send('jobs', record)]
      expect(await Promise.allSettled(sent)).toMatchObject([
        { reason: { message: expect.stringContaining('sluice mirror promote') as unknown } },
        { status: 'fulfilled' },
      ])
      expect(await admin.scheduled.counts()).toEqual([
        { topic: 'jobs', waitingCount: 2, deadCount: 0 },
      ])
    },
    { 'scheduled.topic.num.partitions': '1' },
  )
})
