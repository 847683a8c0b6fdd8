/** Tests, in virtual time, that the coordinator expires the offsets of empty groups. */
import { expect, test } from 'vitest'
import { offset, partitionIndex } from '../../../../../src/base/id.ts'
import { CoordinatorClient } from '../../../../../src/engine/client/cluster/coordinator-client.ts'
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
