/** Tests deletion protection with dedicated controllers, feature levels and restores. */
import { expect, test } from 'vitest'
import { protectionKey } from '../../../../src/config/deletion-protection.ts'
import { startCluster } from '../start-cluster.ts'

const config = { [protectionKey]: 'true' }
const orders = { type: 'topic', name: 'orders' } as const

test('a dedicated controller assumes that a limit is shorter than the default in the brokers’ files', async () => {
  await using cluster = await startCluster(1, { controllers: 1 })
  const { admin } = cluster.client()
  await admin.createTopic('orders', { config })
  await expect(admin.alterConfig(orders, { 'retention.ms': '9000000000' })).rejects.toThrow(
    'is protected',
  )
  await admin.alterConfig(orders, { 'retention.ms': '-1', 'segment.ms': '60000' })
  await expect(admin.alterConfig(orders, { 'retention.ms': undefined })).rejects.toThrow(
    'is protected',
  )
})

test('a restore gives a protected topic the cleanup policy that it inherited, and keeps the protection', async () => {
  const settings = {
    'remote.log.storage.url': 's3://test',
    'backup.topics': '.*',
    'backup.interval.ms': 1000,
    'log.cleanup.policy': 'compact',
  }
  await using lost = await startCluster(1, { settings })
  await lost.client().admin.createTopic('orders', { partitions: 1, config })
  await lost.client().producer().send('orders', { key: 'k', value: 'v' })
  const backup = await lost.backup()
  await using cluster = await startCluster(1, { seed: 'new' })
  await cluster.restore(backup)
  const { admin } = cluster.client()
  expect((await admin.describeTopic('orders')).config).toMatchObject({
    'cleanup.policy': 'compact',
  })
  await expect(admin.deleteTopic('orders')).rejects.toThrow('is protected')
})

test('a protected topic cannot be deleted, truncated or given a shorter retention', async () => {
  await using cluster = await startCluster(1)
  const client = cluster.client()
  const { admin } = client
  await admin.createTopic('orders', { partitions: 3, config })
  for (const partition of [0, 1, 2])
    await client.producer().send('orders', { partition, value: 'v' })
  for (const request of [
    async () => admin.deleteRecords('orders', [{ partition: 2, before: 1 }]),
    async () => admin.alterConfig(orders, { 'retention.ms': '1', [protectionKey]: 'false' }),
    async () => admin.alterConfig(orders, { 'retention.bytes': '0' }),
    async () => admin.alterConfig(orders, { 'cleanup.policy': 'compact' }),
    async () => admin.alterConfig({ type: 'cluster', name: '' }, { 'log.retention.ms': '1' }),
    async () => admin.deleteTopic('orders'),
  ])
    await expect(request(), String(request)).rejects.toMatchObject({ code: 'POLICY_VIOLATION' })
})
