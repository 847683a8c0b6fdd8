/** Checks that records age from the later of their timestamp and their append, whatever happens to their replicas. */
import { expect, test } from 'vitest'
import { TestCluster } from '../../../../src/testkit/test-cluster.ts'
import { type Client } from '../../../../src/app/sdk/client.ts'
import { RecordCounter } from '../../../../src/app/operations/record-loss.ts'
import { CheckpointFile } from '../../../../src/log/storage/checkpoint-file.ts'
import {
  type TieredFixture,
  withTieredCluster,
} from '../../features/tiered-storage/tiered/tiered-fixture.ts'
import { sample } from '../../../sample.ts'

const hourMs = 3_600_000
const dayMs = 24 * hourMs

async function offsetsIn(client: Client, topic = 't'): Promise<readonly number[]> {
  await using consumer = client.consumer({ from: 'earliest' })
  const offsets: number[] = []
  for await (const { offset } of consumer.subscribe(topic, { until: 'end' })) offsets.push(offset)
  return offsets
}

async function send(client: Client, timestampMs: number, key = 'k'): Promise<void> {
  await using producer = client.producer()
  await producer.send('t', { key, value: 'v', timestampMs })
}

/** Skips in steps, so that the brokers' periodic tasks run in between. */
async function pass(cluster: TestCluster, days: number): Promise<void> {
  for (let step = 0; step < 2 * days; step++) await cluster.advance(dayMs / 2)
}

async function restartAll(cluster: TestCluster, ids: readonly number[]): Promise<void> {
  await cluster.advance(15_000)
  for (const id of ids) await cluster.kill(id)
  await Promise.all(ids.map(async (id) => cluster.start(id)))
}

test.each(
  sample([
    { policy: 'delete', aheadMs: -30 * dayMs },
    { policy: 'compact,delete', aheadMs: -30 * dayMs },
    { policy: 'delete', aheadMs: 3650 * dayMs },
  ]),
)(
  'with $policy, a record dated $aheadMs ms ahead stays for one retention period, also through restarts',
  async ({ policy, aheadMs }) => {
    await using cluster = await TestCluster.start({ brokers: 3, seed: 1, fullSpeed: true })
    const client = cluster.client()
    const config = {
      'cleanup.policy': policy,
      'message.timestamp.after.max.ms': String(4000 * dayMs),
    }
    await client.admin.createTopic('t', { partitions: 1, config })
    await send(client, cluster.nowMs() + aheadMs)
    for (let restart = 0; restart < 2; restart++) {
      await pass(cluster, 3)
      await restartAll(cluster, [1, 2, 3])
    }
    await pass(cluster, 0.5)
    expect(await offsetsIn(client)).toEqual([0])
    await pass(cluster, 1)
    expect(await offsetsIn(client)).toEqual([])
  },
)

test('a reassignment to a new replica neither shortens nor restarts retention', async () => {
  await using cluster = await TestCluster.start({ brokers: 3, seed: 1, fullSpeed: true })
  const client = cluster.client()
  await client.admin.createTopic('t', { assignments: [[1]] })
  await send(client, 1000)
  for (const id of [2, 3]) {
    await pass(cluster, 3)
    await client.admin.reassignments.start([{ topic: 't', partition: 0, replicas: [id] }])
    await cluster.waitUntil(async () => (await cluster.leaderOf('t', 0)) === id)
  }
  await pass(cluster, 0.5)
  expect(await offsetsIn(client)).toEqual([0])
  await pass(cluster, 1)
  expect(await offsetsIn(client)).toEqual([])
})

test('segments roll by append time if timestamps do not advance and the broker keeps restarting', async () => {
  await using cluster = await TestCluster.start({ brokers: 1, seed: 1, fullSpeed: true })
  const client = cluster.client()
  const config = { 'retention.ms': String(4 * dayMs), 'segment.ms': String(2 * dayMs) }
  await client.admin.createTopic('t', { partitions: 1, config })
  for (let day = 0; day < 10; day++) {
    await send(client, 1000)
    await pass(cluster, 1)
    await restartAll(cluster, [1])
  }
  // Record N is 10 - N days old.
  const offsets = await offsetsIn(client)
  expect(offsets).toEqual(expect.arrayContaining([7, 8, 9]))
  expect(offsets[0]).toBeGreaterThanOrEqual(3)
})

test('restored records stay for one retention period from the restore', async () => {
  const settings = { 'remote.log.storage.url': 's3://test', 'backup.topics': '.*' }
  await using source = await TestCluster.start({ settings, brokers: 1, seed: 1, fullSpeed: true })
  await source.client().admin.createTopic('t', { partitions: 1 })
  await send(source.client(), source.nowMs())
  const backup = await source.backup()
  await using cluster = await TestCluster.start({ brokers: 1, seed: 2, fullSpeed: true })
  await cluster.advance(30 * dayMs)
  await cluster.restore(backup)
  await pass(cluster, 6.5)
  expect(await offsetsIn(cluster.client())).toEqual([0])
  await pass(cluster, 1)
  expect(await offsetsIn(cluster.client())).toEqual([])
})

test.each([
  { dated: 'when it was sent', aheadMs: 0 },
  { dated: 'long before', aheadMs: -30 * dayMs },
  { dated: 'far ahead', aheadMs: 3650 * dayMs },
])(
  'the preview of a lower retention counts a record that is dated $dated by its age',
  async ({ aheadMs }) => {
    await using cluster = await TestCluster.start({ brokers: 1, seed: 1, fullSpeed: true })
    const client = cluster.client()
    const config = { 'message.timestamp.after.max.ms': String(4000 * dayMs) }
    await client.admin.createTopic('t', { partitions: 1, config })
    for (let count = 0; count < 3; count++) await send(client, cluster.nowMs() + aheadMs)
    await pass(cluster, 2)
    const countWith = async (ms: number) =>
      new RecordCounter(client).count('t', { type: 'age', ms })
    expect([await countWith(3 * dayMs), await countWith(dayMs)]).toEqual([0, 3])
  },
)

async function sendOld({ client }: TieredFixture): Promise<void> {
  await using producer = client.producer()
  await producer.send('t', { value: 'old', timestampMs: 1000 })
}

test('an object in the store ages from its append, also under a leader that never had its records', async () => {
  await withTieredCluster(
    2,
    async (fixture) => {
      const { on, admin } = fixture
      await fixture.create([1], { 'retention.ms': '300000' })
      await sendOld(fixture)
      const sentAtMs = on.nowMs()
      await fixture.awaitLocalStart([1], 1)
      await on.sleep(150_000)
      await admin.reassignments.start([{ topic: 't', partition: 0, replicas: [2] }])
      await on.until(() => fixture.replica(2)?.state.leader() !== undefined)
      // The simulated clocks differ by up to a minute.
      await on.sleep(sentAtMs + 230_000 - on.nowMs())
      expect(await fixture.values()).toEqual(['old'])
      await on.sleep(140_000)
      expect(await fixture.values()).toEqual([])
    },
    { 'remote.log.manager.task.interval.ms': '2000' },
  )
})

test('an upgrade does not restart the retention of records that an older release stored', async () => {
  await withTieredCluster(1, async (fixture) => {
    const { on, admin } = fixture
    await admin.createTopic('t', { partitions: 1, config: { 'retention.ms': '60000' } })
    await fixture.send(0, 1)
    await on.sleep(40_000)
    const node = fixture.node(1)
    on.cluster.stop(node, 'kill')
    const { ports } = node.machine.start()
    const checkpoint = new CheckpointFile<object>(ports, '/data/replica-checkpoint')
    await checkpoint.save({ ...(await checkpoint.load()), hasAppendTimes: undefined })
    await new CheckpointFile<object>(ports, '/data/append-times').save({})
    node.machine.kill()
    on.cluster.start(node)
    await on.sleep(10_000)
    expect(await fixture.values()).toEqual(['0'])
    await on.sleep(15_000)
    expect(await fixture.values()).toEqual([])
  })
})
