/** Tests, in virtual time, that compaction keeps the tombstones that a group has yet to read. */
import { expect, test } from 'vitest'
import {
  serde,
  StreamsApp,
  StreamsBuilder,
  topic,
} from '../../../../src/features/streams/sdk/index.ts'
import { startCluster } from '../start-cluster.ts'

type Cluster = Awaited<ReturnType<typeof startCluster>>
type Client = ReturnType<Cluster['client']>

const dayMs = 86_400_000
const users = topic('users', { key: serde.string, value: serde.nullable(serde.string) })

/** Writes `ann` and `bob`. The group `cache` reads them and the deletion of `ann`, and stops before that of `bob`. */
async function stopBeforeTombstone(
  cluster: Cluster,
  client: Client,
  config: Readonly<Record<string, string>> = {},
): Promise<void> {
  await client.admin.createTopic(users, {
    partitions: 1,
    config: { 'cleanup.policy': 'compact', ...config },
  })
  await using producer = client.producer()
  for (const key of ['ann', 'bob']) await producer.send(users, { key, value: 'data' })
  await producer.send(users, { key: 'ann', value: undefined })
  await resume(cluster, client)
  await producer.send(users, { key: 'bob', value: undefined })
}

async function resume(cluster: Cluster, client: Client): Promise<readonly string[]> {
  const seen: string[] = []
  const consumer = client.consumer({ group: 'cache' })
  const running = consumer.run(users, ({ key, value }) => seen.push(`${key}=${value}`))
  await cluster.advance(5000)
  await consumer.close()
  await running
  return seen
}

async function compact(client: Client, brokerIds: readonly number[]): Promise<void> {
  for (const id of brokerIds) await client.admin.eraseDeletedRecords(id)
}

async function stored(client: Client): Promise<readonly string[]> {
  await using consumer = client.consumer({ from: 'earliest' })
  const records = consumer.subscribe(users, { until: 'end' })
  const found: string[] = []
  for await (const { key, value } of records) found.push(`${key}=${value}`)
  return found
}

test('a group that stops for a month gets its tombstones from any replica, and then they expire', async () => {
  await using cluster = await startCluster(3)
  await using client = cluster.client()
  await stopBeforeTombstone(cluster, client)
  await compact(client, [1, 2, 3])
  await cluster.advance(30 * dayMs)
  await compact(client, [1, 2, 3])
  for (const id of [1, 2, 3]) {
    await cluster.kill(id)
    expect(await stored(client)).toEqual(['bob=undefined'])
    await cluster.start(id)
    await cluster.advance(60_000)
  }
  expect(await resume(cluster, client)).toEqual(['bob=undefined'])
  await compact(client, [1, 2, 3])
  expect(await stored(client)).toEqual([])
})

test('a Streams table and a queue that stop for a month each get their tombstones', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await client.admin.createTopic(users, { partitions: 1, config: { 'cleanup.policy': 'compact' } })
  const producer = client.producer()
  const rowOf = async (key: string): Promise<string | undefined> => {
    const builder = new StreamsBuilder()
    builder.table(users, { store: 'rows' })
    await using app = new StreamsApp(client, builder.build(), { applicationId: 'app' })
    await app.start()
    await cluster.advance(10_000)
    return await app.store<string, string>('rows').get(key)
  }
  const deleteAndWait = async (key: string): Promise<void> => {
    await producer.send(users, { key, value: undefined })
    await compact(client, [1])
    await cluster.advance(30 * dayMs)
    await compact(client, [1])
  }
  await producer.send(users, { key: 'ann', value: 'data' })
  expect(await rowOf('ann')).toBe('data')
  await deleteAndWait('ann')
  expect(await rowOf('ann')).toBeUndefined()

  const queue = client.queue(users, { group: 'workers' })
  const running = queue.run(() => undefined)
  await cluster.advance(10_000)
  await queue.close()
  await running
  await client.admin.groups.delete('app')
  await deleteAndWait('bob')
  expect(await stored(client)).toEqual(['bob=undefined'])
})

test('tombstones stay while a group coordinator is down', async () => {
  const settings = { 'offsets.topic.replication.factor': 1, 'offsets.topic.num.partitions': 8 }
  await using cluster = await startCluster(4, { settings })
  await using client = cluster.client()
  await stopBeforeTombstone(cluster, client)
  const { replicas = [] } = (await client.admin.describeTopic('users')).partitions[0] ?? {}
  await compact(client, replicas)
  await cluster.advance(2 * dayMs)
  for (const id of [1, 2, 3, 4]) if (!replicas.some((one) => one === id)) await cluster.kill(id)
  await compact(client, replicas)
  expect(await stored(client)).toEqual(['ann=undefined', 'bob=undefined'])
})

test.for([
  { retentionMs: 7 * dayMs, kept: ['bob=undefined'] },
  { retentionMs: dayMs - 1, kept: [] },
])(
  'with delete.retention.ms=$retentionMs on the topic, a stopped group keeps $kept until it is deleted',
  async ({ retentionMs, kept }) => {
    await using cluster = await startCluster(1)
    await using client = cluster.client()
    await stopBeforeTombstone(cluster, client, { 'delete.retention.ms': String(retentionMs) })
    await compact(client, [1])
    await cluster.advance(8 * dayMs)
    await compact(client, [1])
    expect(await stored(client)).toEqual(kept)
    await client.admin.groups.delete('cache')
    await compact(client, [1])
    expect(await stored(client)).toEqual([])
  },
)
