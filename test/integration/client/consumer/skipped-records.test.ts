/** Checks that records are never skipped silently: each cause logs a warning with the reason. */
import { expect, test } from 'vitest'
import { type Client } from '../../../../src/app/sdk/client.ts'
import {
  serde,
  StreamsApp,
  StreamsBuilder,
  topic,
} from '../../../../src/features/streams/sdk/index.ts'
import { type TestCluster } from '../../../../src/testkit/index.ts'
import { type GroupConsumer } from '../../../../src/client/group/group-consumer.ts'
import { startCluster, warningsTo } from '../start-cluster.ts'

interface Fixture {
  readonly cluster: TestCluster
  readonly client: Client
  readonly consumer: GroupConsumer
}

async function fill(client: Client, count: number): Promise<void> {
  const producer = client.producer()
  await producer.sendMany(
    't',
    Array.from({ length: count }, () => ({ value: 'x' })),
  )
  await producer.close()
}

/** Each way to lose records after five were read, with the expected warning. */
const causes: Readonly<Record<string, readonly [(parts: Fixture) => Promise<unknown>, string]>> = {
  'records are deleted': [
    async ({ client }) => {
      await fill(client, 10)
      await client.admin.deleteRecords('t', [{ partition: 0, before: 15 }])
    },
    'Offsets 5 to 14 of t-0 were deleted before they were consumed. Resuming at 15.',
  ],
  'the topic is recreated': [
    async ({ client, cluster }) => {
      await client.admin.deleteTopic('t')
      await cluster.advance(100)
      await client.admin.createTopic('t', { partitions: 1 })
    },
    'Topic t was deleted and recreated: consuming from the beginning.',
  ],
}

test.each(Object.entries(causes))(
  '%s: with outOfRange earliest, the consumer warns about what it skipped',
  async (_, cause) => {
    const [skip, warning] = cause
    await using cluster = await startCluster(1)
    const reasons: unknown[] = []
    const logger = warningsTo((fields) => reasons.push(fields['reason']))
    await using client = cluster.client({ logger })
    await client.admin.createTopic('t', { partitions: 1 })
    await fill(client, 5)
    const consumer = client.consumer({ group: 'g', outOfRange: 'earliest' })
    let count = 0
    const running = consumer.run('t', () => (count += 1))
    await cluster.waitUntil(() => count === 5)
    consumer.pause()
    await cluster.advance(2000)
    await skip({ cluster, client, consumer })
    await fill(client, 1)
    consumer.resume()
    await cluster.waitUntil(() => count === 6)
    expect(reasons).toContain(warning)
    await consumer.close()
    await running
  },
)

test('records are deleted: the broker warns about what a share group missed', async () => {
  const reasons: unknown[] = []
  await using cluster = await startCluster(1, {
    logger: warningsTo((fields) => reasons.push(fields['reason'])),
  })
  await using client = cluster.client()
  await client.admin.createTopic('t', { partitions: 1 })
  const workOn = async (last: number): Promise<void> => {
    const queue = client.queue('t', { group: 'g' })
    await queue.run(async ({ offset }) => offset === last && queue.close())
  }
  await fill(client, 5)
  await workOn(4)
  await fill(client, 11)
  await client.admin.deleteRecords('t', [{ partition: 0, before: 15 }])
  await workOn(15)
  expect(reasons).toContain(
    'Records of t-0 from offset 5 to 14 were deleted before share group g had processed them.',
  )
})

test('a foreign-key join warns about a row without a foreign key, but not about its tombstone', async () => {
  await using cluster = await startCluster(1)
  const reasons: unknown[] = []
  await using client = cluster.client({
    logger: warningsTo((fields) => reasons.push(fields['reason'])),
  })
  for (const name of ['orders', 'customers'])
    await client.admin.createTopic(name, { partitions: 1 })
  const producer = client.producer()
  // Eighteen records, nine of them tombstones: a tenth dropped record would cause a second warning.
  for (let index = 0; index < 9; index++)
    for (const value of ['nobody', undefined]) await producer.send('orders', { key: 'o', value })
  const builder = new StreamsBuilder()
  const table = (name: string) =>
    builder.table(topic(name, { key: serde.string, value: serde.string }))
  const options = { store: 'billed', value: serde.int64, foreignKey: () => undefined }
  table('orders').join(table('customers'), () => 1, options)
  const app = new StreamsApp(client, builder.build(), { applicationId: 'billing' })
  await app.start()
  await cluster.waitUntil(() => app.metrics().some(({ recordCount }) => recordCount === 18))
  await app.close()
  expect(reasons).toEqual([
    'billed-subscribe is dropping records: they have no foreign key; 1 so far, first: orders-0 at offset 0',
  ])
})
