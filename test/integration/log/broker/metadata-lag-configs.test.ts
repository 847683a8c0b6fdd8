/** A config change that was acknowledged is not undone or ignored, although a broker applies it late. */
import { assert, expect, test } from 'vitest'
import { reject } from '../../../../src/protocol/core/api/error-code.ts'
import { BatchWriter } from '../../../../src/protocol/core/record/batch-writer.ts'
import { incrementalAlterConfigs } from '../../../../src/protocol/kafka/core/apis/admin/configs.ts'
import { runPlan } from '../../../unit/protocol/kafka/core/run-plan.ts'
import { enableBackups } from '../../features/tiered-storage/backup/point-fixture.ts'
import { type ClusterFixture, onCluster } from '../../client/cluster-fixture.ts'
import { numbers, withTables } from '../../features/tables/table-fixture.ts'
import {
  storeSettings,
  TieredFixture,
} from '../../features/tiered-storage/tiered/tiered-fixture.ts'
import { alter, type BrokerFixture, withBrokers } from './broker-fixture.ts'
import { delayMetadata } from './delay-metadata.ts'
import { sample } from '../../../sample.ts'

const topic = { type: 'topic', name: 't' } as const
const limits = { timeoutMs: 30_000 }
const settings = { ...storeSettings, 'log.retention.check.interval.ms': '1000' }
const longSession = { ...settings, 'broker.session.timeout.ms': '60000' }

test.each(
  sample([
    ['false', 1900],
    ['false', 6000],
    ['true', 1900],
    ['true', 6000],
  ]),
)('raised retention keeps the records (tiered: %s, lag: %i ms)', async (isTiered, lagMs) => {
  const run = async (fixture: ClusterFixture): Promise<void> => {
    await using client = fixture.newClient()
    const starts = async () =>
      (await client.admin.listOffsets('t', { type: 'earliest' })).map(({ offset }) => offset)
    const config = { 'retention.ms': '10000', 'remote.storage.enable': isTiered }
    await client.admin.createTopic('t', { assignments: [[1], [1]], config })
    const dueAtMs = fixture.nowMs() + 10_000
    for (const partition of [0, 1]) await client.producer().send('t', { partition, value: '1' })
    await fixture.sleep(dueAtMs - 200 - fixture.nowMs())
    delayMetadata(fixture, 1, lagMs)
    await client.admin.alterConfig(topic, { 'retention.ms': '-1' })
    delayMetadata(fixture, 1, 0)
    await fixture.sleep(15_000)
    expect(await starts()).toEqual([0, 0])
    await client.admin.alterConfig(topic, { 'retention.ms': '10000' })
    await fixture.sleep(5000)
    expect(await starts()).toEqual([1, 1])
  }
  await onCluster(3, run, { isSplit: true, settings, wallSkewMsMax: 0 })
})

test.each([
  ['waits', Infinity, 0],
  ['frees a disk that is almost full', 2 ** 29, 1],
])('without a controller, retention %s', async (_, freeBytes, start) => {
  const run = async ({ cluster, newClient, leaderOf, sleep }: ClusterFixture): Promise<void> => {
    await using client = newClient()
    await client.admin.createTopic('t', { partitions: 1, config: { 'retention.ms': '3000' } })
    await client.producer().send('t', { value: '1' })
    const { disk } = (await leaderOf(client, 't', 0)).machine
    disk.capacityBytes = disk.usedBytes() + freeBytes
    for (const { machine } of cluster.nodes.slice(1)) machine.process()?.pause()
    await sleep(20_000)
    const listed = await client.admin.listOffsets('t', { type: 'earliest' })
    expect(listed).toMatchObject([{ offset: start }])
  }
  await onCluster(1, run, { isSplit: true, settings: longSession, wallSkewMsMax: 0 })
})

test("a share group's first fetch follows the latest share.auto.offset.reset", async () => {
  const run = async (fixture: ClusterFixture): Promise<void> => {
    await using client = fixture.newClient()
    const view = client.connection()
    const { id: topicId } = await client.admin.createTopic('t', { assignments: [[1]] })
    await client.producer().send('t', { value: '1' })
    await client.jobs('g', { partitions: 1 })
    delayMetadata(fixture, 1, 6000)
    await client.admin.alterConfig(
      { type: 'group', name: 'g' },
      { 'share.auto.offset.reset': 'earliest' },
    )
    delayMetadata(fixture, 1, 0)
    const partitions = [{ topicId, partition: 0, acknowledgements: [] }]
    const sizes = { waitMsMax: 500, bytesMax: 1e6, recordCountMax: 10 }
    const request = { groupId: 'g', memberId: 'ann', partitions, ...sizes } as never
    const acquired = []
    for (let attempt = 0; attempt < 5; attempt += 1) {
      const outcome = await view.requestAt(view.addressOfBroker(1), 'share-fetch', request, limits)
      if (outcome.ok) acquired.push(...outcome.value.partitions.flatMap((one) => one.acquired))
    }
    expect(acquired).toMatchObject([{ first: 0, last: 0 }])
  }
  await onCluster(3, run, { isSplit: true, settings, wallSkewMsMax: 0 })
})

test.each(['the log cleaner', 'an erasure pass'])(
  '%s does not compact records that follow a change of cleanup.policy',
  async (actor) => {
    const run = async (fixture: ClusterFixture): Promise<void> => {
      await using client = fixture.newClient()
      await using producer = client.producer()
      const config = {
        'cleanup.policy': 'compact',
        'segment.ms': '100',
        'min.cleanable.dirty.ratio': '0',
      }
      await client.admin.createTopic('t', { assignments: [[1]], config })
      await producer.send('t', { key: 'first', value: '1' })
      delayMetadata(fixture, 1, 25_000)
      await client.admin.alterConfig(topic, { 'cleanup.policy': 'delete' })
      delayMetadata(fixture, 1, 0)
      for (let count = 0; count < 4; count += 1) {
        await producer.send('t', { key: 'k', value: '1' })
        await fixture.sleep(500)
      }
      if (actor === 'an erasure pass')
        await expect(client.admin.eraseDeletedRecords(1)).rejects.toThrow('has not caught up')
      await fixture.sleep(30_000)
      const offsets = []
      const consumer = client.consumer({ from: 'earliest' })
      for await (const { offset } of consumer.subscribe('t', { until: 'end' })) offsets.push(offset)
      expect(offsets).toEqual([0, 1, 2, 3, 4])
    }
    await onCluster(3, run, {
      isSplit: true,
      settings: { ...longSession, 'log.cleaner.backoff.ms': '200' },
      wallSkewMsMax: 0,
    })
  },
)

test("a raised remote.log.keep.after.delete.ms keeps a deleted topic's objects", async () => {
  const key = 'remote.log.keep.after.delete.ms'
  const run = async (fixture: ClusterFixture): Promise<void> => {
    const tiered = new TieredFixture(fixture)
    await tiered.create([1])
    await tiered.send(0, 1)
    await fixture.until(() => tiered.keys('.records').length === 1)
    await tiered.admin.deleteTopic('t')
    delayMetadata(fixture, 1, 8000)
    await tiered.admin.alterConfig({ type: 'cluster', name: '' }, { [key]: '600000' })
    delayMetadata(fixture, 1, 0)
    await fixture.sleep(15_000)
    expect(tiered.keys('.records')).toHaveLength(1)
  }
  await onCluster(3, run, {
    isSplit: true,
    settings: { ...settings, [key]: '4000' },
    wallSkewMsMax: 0,
  })
})

const [deletes, appends, subtracts] = [1, 2, 3]

test.each([
  ['SUBTRACT', subtracts, '1:1,2:1,3:1'],
  ['DELETE', deletes, '3:1'],
])('APPENDs and a concurrent %s of one list all take effect', async (_, operation, after) => {
  await onCluster(1, async ({ newClient }) => {
    await using client = newClient()
    const view = client.connection()
    const name = 'leader.replication.throttled.replicas'
    await client.admin.createTopic('t', { config: { [name]: '0:1,1:1' } })
    const send = async (api: 'describe-configs' | 'alter-configs', request: unknown) =>
      view.requestAt(view.addressOfBroker(1), api, request as never, limits)
    const prepare = async (configOperation: number, value: string): Promise<unknown> => {
      const configs = [{ name, value, configOperation }]
      const resources = [{ resourceType: 2, resourceName: 't', configs }]
      const body = { resources, validateOnly: false }
      const [first] = runPlan(incrementalAlterConfigs, body, reject('NOT_READY', 'unused'))
      if (configOperation === deletes) return first
      const [, write] = runPlan(
        incrementalAlterConfigs,
        body,
        await send('describe-configs', first),
      )
      return (write as { request: unknown }).request
    }
    const writes = await Promise.all([
      prepare(appends, '2:1'),
      prepare(operation, '9:1, 0:1'),
      prepare(appends, '3:1'),
    ])
    for (const write of writes) await send('alter-configs', write)
    const entries = await client.admin.describeConfig(topic)
    expect(entries.find(({ key }) => key === name)?.value).toBe(after)
  })
})

test('a raised remote.log.keep.after.delete.ms keeps a preserved manifest', async () => {
  const key = 'remote.log.keep.after.delete.ms'
  const run = async (fixture: ClusterFixture): Promise<void> => {
    const tiered = new TieredFixture(fixture)
    const config = { 'unclean.leader.election.enable': 'true', 'min.insync.replicas': '1' }
    await tiered.create([1, 2], config)
    fixture.cluster.stop(tiered.node(2), 'kill')
    await tiered.send(0, 20)
    await tiered.awaitLocalStart([1], 20)
    fixture.cluster.start(tiered.node(2))
    await tiered.failOver(1, 2)
    await fixture.until(() => tiered.manifest()?.setAside.length === 1)
    delayMetadata(fixture, 2, 8000)
    await tiered.admin.alterConfig({ type: 'cluster', name: '' }, { [key]: '600000' })
    delayMetadata(fixture, 2, 0)
    await fixture.sleep(15_000)
    expect(tiered.manifest()?.setAside).toHaveLength(1)
  }
  await onCluster(3, run, {
    isSplit: true,
    settings: { ...settings, [key]: '4000' },
    wallSkewMsMax: 0,
  })
})

/** Restarted controllers know no high watermark until they commit a record, which slow disks delay. */
function restartControllers({ cluster }: ClusterFixture): void {
  for (const [index, node] of cluster.nodes.slice(1).entries()) {
    cluster.stop(node, 'kill')
    delayMetadata({ cluster }, index + 2, 200)
    cluster.start(node)
  }
}

test("retention does not trust a new controller's high watermark", async () => {
  const run = async (fixture: ClusterFixture): Promise<void> => {
    await using client = fixture.newClient()
    const config = { 'retention.ms': '6000' }
    await client.admin.createTopic('t', { assignments: [[1]], config })
    await client.producer().send('t', { value: '1' })
    delayMetadata(fixture, 1, 30_000)
    await client.admin.alterConfig(topic, { 'retention.ms': '-1' })
    delayMetadata(fixture, 1, 0)
    await fixture.sleep(6000)
    restartControllers(fixture)
    await fixture.sleep(60_000)
    expect(await client.admin.listOffsets('t', { type: 'earliest' })).toMatchObject([{ offset: 0 }])
  }
  await onCluster(1, run, { isSplit: true, settings: longSession, wallSkewMsMax: 0 })
})

test("an erasure pass does not trust a new controller's high watermark", async () => {
  const run = async (fixture: ClusterFixture): Promise<void> => {
    await using client = fixture.newClient()
    await client.admin.createTopic('t', { assignments: [[1]] })
    await client.producer().send('t', { value: '1' })
    delayMetadata(fixture, 1, 50_000)
    await client.admin.deleteTopic('t', { timeoutMs: 5000 })
    delayMetadata(fixture, 1, 0)
    restartControllers(fixture)
    await expect(client.admin.eraseDeletedRecords(1)).rejects.toThrow('has not caught up')
  }
  await onCluster(1, run, { isSplit: true, settings: longSession, wallSkewMsMax: 0 })
})

test.each([1900, 8000])(
  'a raised backup.retention.ms keeps the restore points (lag: %i ms)',
  async (lagMs) => {
    const key = 'backup.retention.ms'
    const run = async (fixture: ClusterFixture): Promise<void> => {
      const tiered = new TieredFixture(fixture)
      await tiered.admin.createTopic('t')
      await enableBackups(tiered)
      await fixture.until(() => tiered.keys('.point').length > 0)
      const [first] = tiered.keys('.point')
      await fixture.sleep(3500)
      delayMetadata(fixture, 1, lagMs)
      await tiered.admin.alterConfig({ type: 'cluster', name: '' }, { [key]: '600000' })
      delayMetadata(fixture, 1, 0)
      await fixture.sleep(15_000)
      expect(tiered.keys('.point')).toContain(first)
    }
    await onCluster(1, run, {
      isSplit: true,
      settings: { ...settings, [key]: '4000' },
      wallSkewMsMax: 0,
    })
  },
)

test.each([1900, 8000])(
  "a raised sluice.iceberg.retention.ms keeps a table's rows (lag: %i ms)",
  async (lagMs) => {
    const key = 'sluice.iceberg.retention.ms'
    await withTables(3, async (fixture) => {
      const writer = ((await fixture.admin.describeQuorum()).leaderId % 3) + 1
      await fixture.createTable([[writer]], {
        'sluice.iceberg.commit.interval.ms': '1000',
        [key]: '4000',
      })
      const dueAtMs = fixture.on.nowMs() + 4000
      await fixture.send(0, 3)
      await fixture.flushed()
      await fixture.on.sleep(dueAtMs - 200 - fixture.on.nowMs())
      delayMetadata(fixture.on, writer, lagMs)
      await fixture.alter({ [key]: '-1' })
      delayMetadata(fixture.on, writer, 0)
      await fixture.on.sleep(15_000)
      expect(await fixture.flushed()).toEqual(numbers(0, 3))
    })
  },
)

test.each([1900, 8000])(
  "a raised sluice.iceberg.snapshots keeps a table's snapshots (lag: %i ms)",
  async (lagMs) => {
    const key = 'sluice.iceberg.snapshots'
    await withTables(3, async (fixture) => {
      const writer = ((await fixture.admin.describeQuorum()).leaderId % 3) + 1
      await fixture.createTable([[writer]], {
        'sluice.iceberg.commit.interval.ms': '1000',
        [key]: '1',
      })
      await fixture.send(0, 3)
      await fixture.flushed()
      const [first] = fixture.table().metadata.snapshots
      delayMetadata(fixture.on, writer, lagMs)
      const altered = fixture.alter({ [key]: '10' })
      await fixture.on.sleep(200)
      await fixture.send(3, 6)
      await altered
      delayMetadata(fixture.on, writer, 0)
      await fixture.on.sleep(15_000)
      expect(await fixture.flushed()).toEqual(numbers(0, 6))
      expect(fixture.table().metadata.snapshots).toContainEqual(first)
      await fixture.alter({ [key]: '1' })
      await fixture.on.sleep(5000)
      expect(fixture.table().metadata.snapshots).toHaveLength(1)
    })
  },
)

test('a raised producer.id.expiration.ms keeps a retry a duplicate', async () => {
  const key = 'producer.id.expiration.ms'
  const run = async (fixture: BrokerFixture): Promise<void> => {
    const quorum = await fixture.request(1, 'describe-quorum', {})
    assert(quorum.ok)
    const controller = quorum.value.leaderId
    const broker = (controller % 3) + 1
    const id = await fixture.topic('t', [broker])
    const writer = new BatchWriter(new Uint8Array(1000), 0, 1000)
    writer.append(undefined, undefined, 1)
    const length = writer.seal({ producer: { id: 5, epoch: 0, baseSequence: 0 } })
    const send = async () => fixture.produce(broker, id, { bytes: writer.bytes.slice(0, length) })
    expect(await send()).toMatchObject({ baseOffset: 0 })
    delayMetadata(fixture, broker, 18_000)
    await alter(fixture, controller, String(broker), { type: 'broker', key, value: '3600000' })
    delayMetadata(fixture, broker, 0)
    await fixture.sleep(30_000)
    expect(await send()).toMatchObject({ baseOffset: 0 })
  }
  await withBrokers(3, run, { 'broker.session.timeout.ms': '60000', [key]: '5000' })
})
