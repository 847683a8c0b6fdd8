/** Tests that retention spares the jobs of a queue that was created after the broker's last retention check. */
import { expect, test } from 'vitest'
import { type TestCluster } from '../../../../../src/testkit/index.ts'
import { storeSettings } from '../../tiered-storage/tiered/tiered-fixture.ts'
import { startCluster } from '../../../client/start-cluster.ts'

const checkMs = 20_000
const settings = {
  ...storeSettings,
  'log.retention.check.interval.ms': checkMs,
  'share.coordinator.state.topic.num.partitions': 1,
  'share.coordinator.state.topic.replication.factor': 1,
}

/** Creates another queue, and returns shortly after the second retention check. */
async function passChecks(cluster: TestCluster, startMs: number): Promise<void> {
  await cluster.client().jobs('other', { partitions: 1 })
  await cluster.advance(startMs + 2 * checkMs + 1000 - cluster.nowMs())
}

async function startOffsets(cluster: TestCluster): Promise<readonly unknown[]> {
  const listed = await cluster.client().admin.listOffsets('mails', { type: 'earliest' })
  return listed.map(({ offset }) => offset)
}

async function declareAndFill(cluster: TestCluster): Promise<void> {
  const client = cluster.client()
  await client.jobs('mails', { partitions: 3, adopt: true })
  for (const partition of [0, 1, 2])
    await client.producer().send('mails', { partition, value: '1' })
}

async function expectExpiryWithoutQueue(cluster: TestCluster): Promise<void> {
  await cluster.client().admin.groups.delete('mails')
  await cluster.advance(2 * checkMs)
  expect(await startOffsets(cluster)).toEqual([1, 1, 1])
}

test('retention.ms spares the jobs of a new queue whose share coordinator fails', async () => {
  await using cluster = await startCluster(3, { settings })
  await passChecks(cluster, cluster.nowMs())
  const coordinator = await cluster.leaderOf('__share_group_state')
  const others = [1, 2, 3].filter((id) => id !== coordinator)
  const assignments = [others, others.toReversed(), others]
  await cluster
    .client()
    .admin.createTopic('mails', { assignments, config: { 'retention.ms': '1000' } })
  await declareAndFill(cluster)
  await cluster.kill(coordinator)
  await cluster.advance(2 * checkMs)
  expect(await startOffsets(cluster)).toEqual([0, 0, 0])
  await cluster.start(coordinator)
  await expectExpiryWithoutQueue(cluster)
})

test('retention.ms spares the jobs of a new queue on a tiered topic', async () => {
  await using cluster = await startCluster(1, { settings })
  const startMs = cluster.nowMs()
  // A tiered partition has its own retention checks, which now fall between those of its broker.
  await cluster.advance(checkMs / 2)
  const config = { 'retention.ms': '1000', 'remote.storage.enable': 'true' }
  await cluster.client().admin.createTopic('mails', { partitions: 3, config })
  await passChecks(cluster, startMs)
  await declareAndFill(cluster)
  await cluster.advance(checkMs)
  expect(await startOffsets(cluster)).toEqual([0, 0, 0])
  await expectExpiryWithoutQueue(cluster)
})
