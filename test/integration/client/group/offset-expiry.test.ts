/** Tests, in virtual time, that the coordinator keeps offsets by default, and expires them if configured. */
import { expect, test } from 'vitest'
import { offset, partitionIndex } from '../../../../src/base/id.ts'
import { CoordinatorClient } from '../../../../src/client/cluster/coordinator-client.ts'
import { startCluster } from '../start-cluster.ts'

const settings = {
  'offsets.retention.minutes': '1',
  'offsets.retention.check.interval.ms': '5000',
}

test('offsets expire some time after the last member leaves, and never while the group has members', async () => {
  await using cluster = await startCluster(1, { settings })
  await using client = cluster.client()
  const { admin } = client
  await admin.createTopic('orders', { partitions: 1 })
  for (const group of ['away', 'busy'])
    await admin.groups.resetOffsets(group, 'earliest', { topic: 'orders' })
  const consumer = client.consumer({ group: 'busy' })
  const reading = consumer.subscribe(client.topic('orders')).next()
  await cluster.waitUntil(() => consumer.assignment().length === 1)
  const groupsNow = async (): Promise<readonly string[]> =>
    (await admin.groups.list()).map(({ groupId }) => groupId)
  await cluster.advance(40_000)
  expect(await groupsNow()).toEqual(['away', 'busy'])
  await cluster.advance(60_000)
  expect(await groupsNow()).toEqual(['busy'])
  expect((await admin.groups.describe('busy')).partitions).toMatchObject([{ committed: 0 }])
  await consumer.close()
  await reading.catch(() => undefined)
  await cluster.advance(40_000)
  expect(await groupsNow()).toEqual(['busy'])
  await cluster.advance(60_000)
  expect(await groupsNow()).toEqual([])
})

test('by default, offsets outlast a stop of two months, also those of an empty or unsubscribed topic', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  const { admin } = client
  await admin.createTopic('kept', { partitions: 1, config: { 'retention.ms': '-1' } })
  for (const topic of ['empty', 'deleted']) await admin.createTopic(topic, { partitions: 1 })
  const producer = client.producer()
  const read = async (group: string, topics: readonly string[]): Promise<readonly string[]> => {
    const seen: string[] = []
    const consumer = client.consumer({ group, from: 'latest' })
    const running = consumer.run(topics, (one) => seen.push(`${one.topic}@${one.offset}`))
    await cluster.advance(3000)
    await consumer.close()
    await running
    return seen.toSorted()
  }
  await producer.send('kept', { value: 'before' })
  await read('billing', ['kept', 'empty'])
  await read('billing', ['kept'])
  await read('gone', ['deleted'])
  await admin.deleteTopic('deleted')
  await producer.send('kept', { value: 'waiting' })
  await cluster.advance(60 * 86_400_000)
  await producer.send('empty', { value: 'waiting' })

  expect((await admin.groups.list()).map(({ groupId }) => groupId)).toEqual(['billing'])
  expect(await read('billing', ['kept', 'empty'])).toEqual(['empty@0', 'kept@1'])
})

test('abandoned groups with generated IDs leave room for others across restarts, and none loses its offsets', async () => {
  await using cluster = await startCluster(1, {
    settings: { 'coordinator.state.max.bytes': 1_048_576, 'offsets.topic.num.partitions': 2 },
  })
  await using client = cluster.client()
  const { admin } = client
  await admin.createTopic('orders', { partitions: 1 })
  const { id: topicId } = await admin.describeTopic('orders')
  const partitions = [{ topicId, partition: partitionIndex(0), offset: offset(0), metadata: '' }]
  const padding = 'x'.repeat(20_000)
  const create = async (name: string): Promise<string> => {
    const groupId = `${name}-${padding}`
    const coordinator = new CoordinatorClient(client.connection(), { type: 'group', key: groupId })
    const deadline = { atMs: client.connection().ports.clock.nowMs() + 10_000 }
    const outcome = await coordinator.request('commit-offsets', { groupId, partitions }, deadline)
    return outcome.ok ? 'ok' : outcome.message
  }
  let count = 0
  for (let restart = 0; restart < 8; restart++) {
    while ((await create(`pod-${10 + count}`)) === 'ok') count += 1
    await cluster.kill(1)
    await cluster.start(1)
    await cluster.advance(5000)
    expect(await admin.groups.list()).toHaveLength(count)
  }
  // The budget holds 48 such groups, and the last one starts below three quarters.
  expect(count).toBe(37)
  expect(await create(`pod-${10 + count}`)).toContain('sluice group delete')
  for (const name of ['billing', 'mail', 'shipping']) expect(await create(name)).toBe('ok')
  await cluster.advance(30 * 86_400_000)
  expect(await admin.groups.list()).toHaveLength(count + 3)

  for (let index = 0; index < 10; index++) await admin.groups.delete(`pod-${10 + index}-${padding}`)
  expect(await create(`pod-${10 + count}`)).toBe('ok')
})

test('offsets that become due after a check expire without waiting for offsets.retention.minutes', async () => {
  await using cluster = await startCluster(1, {
    settings: { 'offsets.retention.check.interval.ms': '5000', 'offsets.topic.num.partitions': 1 },
  })
  await using client = cluster.client()
  const { admin } = client
  for (const topic of ['kept', 'deleted']) {
    await admin.createTopic(topic, { partitions: 1 })
    await admin.groups.resetOffsets(topic, 'earliest', { topic })
  }
  const groupsAfter = async (ms: number): Promise<readonly string[]> => {
    await cluster.advance(ms)
    return (await admin.groups.list()).map(({ groupId }) => groupId)
  }
  expect(await groupsAfter(20_000)).toEqual(['deleted', 'kept'])

  const { id: topicId } = await admin.describeTopic('kept')
  const partitions = [{ topicId, partition: partitionIndex(0), offset: offset(0), metadata: '' }]
  const coordinator = new CoordinatorClient(client.connection(), { type: 'group', key: 'brief' })
  const request = { groupId: 'brief', partitions, retentionMs: 60_000 }
  await coordinator.request('commit-offsets', request, { atMs: Infinity })
  expect(await groupsAfter(40_000)).toEqual(['brief', 'deleted', 'kept'])
  expect(await groupsAfter(40_000)).toEqual(['deleted', 'kept'])

  await admin.deleteTopic('deleted')
  expect(await groupsAfter(20_000)).toEqual(['deleted', 'kept'])
  expect(await groupsAfter(600_000)).toEqual(['kept'])
})

test('a new coordinator expires inherited offsets on time, counted from the departure of the last member', async () => {
  await using cluster = await startCluster(3, {
    settings: { ...settings, 'offsets.topic.num.partitions': 1 },
  })
  await using client = cluster.client()
  const { admin } = client
  await admin.createTopic('orders', { partitions: 1 })
  await admin.groups.resetOffsets('billing', 'earliest', { topic: 'orders' })
  const coordinator = new CoordinatorClient(client.connection(), { type: 'group', key: 'billing' })
  const heartbeat = async (fields: { readonly memberEpoch: number }): Promise<void> => {
    const request = { groupId: 'billing', memberId: 'ann', ...fields }
    const outcome = await coordinator.request('consumer-group-heartbeat', request, {
      atMs: Infinity,
    })
    expect(outcome.ok).toBe(true)
  }
  await cluster.advance(40_000)
  const join = { memberEpoch: 0, rebalanceTimeoutMs: 60_000, topicNames: ['orders'], owned: [] }
  await heartbeat(join)
  await heartbeat({ memberEpoch: -1 })
  const leftAtMs = cluster.nowMs()
  await cluster.advance(25_000)
  await cluster.kill(await cluster.leaderOf('__consumer_offsets', 0))

  await cluster.advance(leftAtMs + 58_000 - cluster.nowMs())
  expect((await admin.groups.describe('billing')).partitions).toHaveLength(1)
  await cluster.advance(10_000)
  expect(await admin.groups.list()).toEqual([])
})
