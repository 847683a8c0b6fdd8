/** Tests the admin client's topic, configuration, offset and cluster calls. */
import { expect, test } from 'vitest'
import { utf8 } from '../../../../src/base/bytes.ts'
import { SluiceError } from '../../../../src/client/errors.ts'
import { serde } from '../../../../src/client/serde.ts'
import { topic } from '../../../../src/client/topic-handle.ts'
import { startCluster } from '../start-cluster.ts'

async function codeOf(work: Promise<unknown>): Promise<string | undefined> {
  const outcome = await work.catch((cause: unknown) => cause)
  return outcome instanceof SluiceError ? outcome.code : undefined
}

test('a topic is created, listed, described, given more partitions and deleted', async () => {
  await using cluster = await startCluster(3)
  await using client = cluster.client()
  const { admin } = client
  const created = await admin.createTopic('orders', {
    partitions: 2,
    replicationFactor: 3,
    config: { 'retention.ms': '604800000' },
  })
  expect(created.isNew).toBe(true)
  await client.producer().send('orders', { value: utf8('x'), partition: 1 })
  const described = await admin.describeTopic('orders')
  expect(described).toMatchObject({ name: 'orders', id: created.id })
  expect(described.config).toEqual({ 'retention.ms': '604800000' })
  expect(described.partitions.map(({ highWatermark }) => highWatermark)).toEqual([0, 1])
  expect(described.partitions[0]?.isr).toHaveLength(3)
  await admin.createPartitions('orders', 4)
  // Any broker may respond, so each change must first reach all of them.
  await cluster.advance(100)
  const [summary] = await admin.listTopics()
  expect(summary).toMatchObject({ name: 'orders', partitionCount: 4, replicationFactor: 3 })
  await admin.deleteTopic('orders')
  await cluster.advance(100)
  expect(await admin.listTopics()).toEqual([])
})

test('a rejection carries the error code of the server', async () => {
  await using cluster = await startCluster(1)
  const { admin } = cluster.client()
  await admin.createTopic('taken')
  expect(await codeOf(admin.createTopic('taken'))).toBe('TOPIC_ALREADY_EXISTS')
  expect((await admin.createTopic('taken', { ifNotExists: true })).isNew).toBe(false)
  expect(await codeOf(admin.createTopic('bad name!'))).toBe('INVALID_TOPIC_EXCEPTION')
  expect(await codeOf(admin.createTopic('none', { partitions: 0 }))).toBe('INVALID_PARTITIONS')
  expect(await codeOf(admin.createTopic('many', { replicationFactor: 2 }))).toBe(
    'INVALID_REPLICATION_FACTOR',
  )
  expect(await codeOf(admin.describeTopic('missing'))).toBe('UNKNOWN_TOPIC_OR_PARTITION')
  expect(await codeOf(admin.deleteTopic('missing'))).toBe('UNKNOWN_TOPIC_OR_PARTITION')
})

test('configs are set, read with their source, and unset', async () => {
  await using cluster = await startCluster(1)
  const { admin } = cluster.client()
  await admin.createTopic('tuned')
  const topic = { type: 'topic', name: 'tuned' } as const
  const find = async (): Promise<readonly [string, string] | undefined> => {
    await cluster.advance(200) // the responding broker learns of the change by metadata replay
    const entry = (await admin.describeConfig(topic)).find(({ key }) => key === 'max.message.bytes')
    return entry && [entry.value, entry.source]
  }
  await admin.alterConfig(topic, { 'max.message.bytes': '4096' })
  expect(await find()).toEqual(['4096', 'topic'])
  await admin.alterConfig(topic, { 'max.message.bytes': undefined })
  expect((await find())?.[1]).not.toBe('topic')
  expect(await codeOf(admin.alterConfig(topic, { 'no.such.key': '1' }))).toBe('INVALID_CONFIG')
})

test('offsets are listed by earliest, latest and timestamp', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await client.admin.createTopic('timed', { partitions: 1 })
  const producer = client.producer()
  for (const timestampMs of [1000, 2000, 3000]) {
    await producer.send('timed', { value: utf8('x'), timestampMs })
  }
  const offsetFor = async (
    query: Parameters<typeof client.admin.listOffsets>[1],
  ): Promise<number | undefined> => (await client.admin.listOffsets('timed', query))[0]?.offset
  expect(await offsetFor({ type: 'earliest' })).toBe(0)
  expect(await offsetFor({ type: 'latest' })).toBe(3)
  expect(await offsetFor({ type: 'at-time', timestampMs: 1500 })).toBe(1)
  expect(await offsetFor({ type: 'at-time', timestampMs: 9000 })).toBeUndefined()
  expect(await client.admin.listOffsets('timed', { type: 'max-timestamp' })).toEqual([
    { partition: 0, offset: 2, timestampMs: 3000 },
  ])
})

test('the cluster and the quorum are described, even after a controller failover', async () => {
  await using cluster = await startCluster(3)
  const { admin } = cluster.client()
  const before = await admin.describeQuorum()
  expect(before.voters.map(({ nodeId }) => nodeId).toSorted()).toEqual([1, 2, 3])
  await cluster.kill(before.leaderId)
  const after = await admin.describeQuorum({ timeoutMs: 60_000 })
  expect(after.leaderId).not.toBe(before.leaderId)
  await cluster.advance(3000)
  const { brokers } = await admin.describeCluster()
  expect(brokers.filter(({ isFenced }) => isFenced).map(({ id }) => id)).toEqual([before.leaderId])
})

test('a client that first saw a single broker also queries brokers that it discovers later', async () => {
  await using cluster = await startCluster(2, { controllers: 3 })
  const servingCount = async (): Promise<number> =>
    (await admin.describeCluster()).brokers.filter(({ isFenced }) => !isFenced).length
  await cluster.kill(2)
  await cluster.advance(5000)
  const { admin } = cluster.client()
  expect(await servingCount()).toBe(1)
  await cluster.start(2)
  while ((await servingCount()) < 2) await cluster.advance(100)
  cluster.partition([1], [2, 3, 4, 5])
  // The isolated first broker keeps responding from stale metadata, in which it is not fenced.
  let seen = 2
  for (let attempts = 0; seen === 2 && attempts < 200; attempts += 1) {
    await cluster.advance(100)
    seen = await servingCount()
  }
  expect(seen).toBe(1)
})

test('a topic handle is accepted wherever a topic name is', async () => {
  await using cluster = await startCluster(1)
  const { admin } = cluster.client()
  const orders = topic('orders', { key: serde.string })
  expect(await admin.createTopic(orders, { partitions: 1 })).toMatchObject({ name: 'orders' })
  await admin.createPartitions(orders, 2)
  expect((await admin.describeTopic(orders)).partitions).toHaveLength(2)
  expect(await admin.listOffsets(orders, { type: 'latest' })).toHaveLength(2)
  await admin.deleteRecords(orders, [{ partition: 0, before: 'end' }])
  await admin.deleteTopic(orders)
})

test('a request that is being retried rejects when its client closes', async () => {
  await using cluster = await startCluster(1)
  const client = cluster.client()
  await client.admin.listTopics()
  await cluster.kill(1)
  const code = codeOf(client.admin.listTopics())
  await cluster.advance(500)
  await client.close()
  expect(await code).toBe('CLOSED')
})
