/** Tests, in virtual time, that the coordinator expires the offsets of empty groups. */
import { expect, test } from 'vitest'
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
