/**
 * Tests the coordinators' internal topics as a cluster grows: their partition count is fixed, and they gain replicas,
 * so that groups survive the loss of the first broker.
 */
import { expect, test } from 'vitest'
import { startCluster } from '../start-cluster.ts'

const offsets = '__consumer_offsets'

test('adding partitions to a coordinator topic is rejected, so groups keep their offsets', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  const { admin } = client
  await admin.createTopic('orders', { partitions: 1 })
  await client.producer({ transactionalId: 'transfers' }).transaction(async (transaction) => {
    await transaction.send('orders', { value: 'one' })
  })
  const groups = ['billing', 'search', 'mail', 'audit']
  for (const group of groups)
    await admin.groups.resetOffsets(group, 'earliest', { topic: 'orders' })
  for (const topic of [offsets, '__transaction_state']) {
    const { partitions } = await admin.describeTopic(topic)
    await expect(admin.createPartitions(topic, partitions.length + 1)).rejects.toMatchObject({
      code: 'INVALID_TOPIC_EXCEPTION',
    })
  }
  for (const group of groups)
    expect(await admin.groups.describe(group)).toMatchObject({ partitions: [{ committed: 0 }] })
})

test('a group created on a single-broker cluster survives that broker once the cluster has grown', async () => {
  await using cluster = await startCluster(3)
  await using client = cluster.client()
  const { admin } = client
  // Create the topic as the first broker would while it is alone.
  const config = { 'cleanup.policy': 'compact' }
  await admin.createTopic(offsets, { assignments: [[1], [1]], config })
  await admin.createTopic('orders', { partitions: 1, replicationFactor: 3 })
  await admin.groups.resetOffsets('billing', 'earliest', { topic: 'orders' })
  const inSync = async (): Promise<readonly number[]> =>
    (await admin.describeTopic(offsets)).partitions.map(({ isr }) => isr.length)
  for (let seconds = 0; (await inSync()).some((count) => count < 3); seconds++) {
    expect(seconds).toBeLessThan(60)
    await cluster.advance(1000)
  }
  await cluster.kill(1)
  expect(await admin.groups.list()).toMatchObject([{ groupId: 'billing' }])
  expect(await admin.groups.describe('billing')).toMatchObject({ partitions: [{ committed: 0 }] })
})
