/** Tests tables together with the features that remove, move, copy or delay a topic's records. */
import { expect, test } from 'vitest'
import { utf8 } from '../../../../src/base/bytes.ts'
import { partitionIndex } from '../../../../src/base/id.ts'
import { planConfigs } from '../../../../src/features/mirrors/core/configs.ts'
import { withCompressedRecords } from '../../../../src/protocol/core/record/batch-header.ts'
import { deadlineOf } from '../../../../src/client/cluster/deadline.ts'
import { requestAnyBroker } from '../../../../src/client/cluster/request-any-broker.ts'
import { serde } from '../../../../src/client/serde.ts'
import { restoreTopic } from '../../../../src/features/tiered-storage/restore/restore.ts'
import { simCompressor } from '../../../../src/testkit/sim/runtime/sim-compressor.ts'
import { batchOf, recordsWithDeltas } from '../../../property/tables/encoded-table.ts'
import { afterDisaster } from '../tiered-storage/backup/after-disaster.ts'
import { withKafkaSource } from '../mirrors/mirror-fixture.ts'
import { tiered } from '../tiered-storage/tiered/tiered-fixture.ts'
import { numbers, tableFixture, withTables } from './table-fixture.ts'

const everySecond = { 'sluice.iceberg.commit.interval.ms': '1000' }
const smallSegments = { 'segment.bytes': '16384', 'segment.ms': '100' }

test('aborted records add no rows, and a flush waits for an open transaction', async () => {
  await withTables(3, async (fixture) => {
    await fixture.createTable([[1, 2, 3]])
    await using producer = fixture.client.producer({ transactionalId: 'tx' })
    const aborting = producer.transaction(async (tx) => {
      await tx.send('t', { value: 'aborted' })
      throw new Error('abort')
    })
    await expect(aborting).rejects.toThrow('abort')
    await producer.transaction(async (tx) => {
      await tx.send('t', { value: 'committed' })
      await fixture.send(0, 1)
      await expect(fixture.act('flush', 't', 2000)).rejects.toThrow('an open transaction')
      expect(await fixture.stored()).toEqual([])
    })
    expect(await fixture.flushed()).toEqual(['committed', '0'])
  })
})

test.each([
  ['retention', { 'retention.ms': '1' }],
  ['retention of tiered records', { ...tiered, 'retention.ms': '1', 'local.retention.ms': '1' }],
  ['compaction', { 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': '0' }],
])(
  '%s waits while the warehouse is down, also on a follower that then leads',
  async (_, config) => {
    await withTables(
      3,
      async (fixture) => {
        fixture.store.faults = ({ key }) => (key.includes('/iceberg/') ? 'refused' : undefined)
        await fixture.createTable([[1, 2, 3]], { ...everySecond, ...smallSegments, ...config })
        await using producer = fixture.client.producer({ lingerMs: 0 })
        for (const value of numbers(0, 12)) {
          await producer.send('t', { key: 'same', value: value.padEnd(6000) })
          await fixture.on.sleep(150)
        }
        await fixture.on.sleep(12_000)
        expect(await fixture.describe()).toMatchObject({
          state: 'failing',
          reason: expect.stringContaining('refused') as unknown,
        })
        await fixture.failOver(1, 2)
        fixture.store.faults = () => undefined
        expect(await fixture.flushed()).toEqual(numbers(0, 12))
        const replica = fixture.replica(2)
        await fixture.on.until(
          () => (replica?.firstOffset() ?? 0) + (replica?.log.cleanedTo() ?? 0) > 0,
        )
      },
      { 'log.cleaner.backoff.ms': '200' },
    )
  },
)

test.each([
  ['retention', { 'retention.ms': '1' }],
  [
    'compaction',
    { 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': '0', 'delete.retention.ms': '0' },
  ],
])(
  'a table continues after %s removed records that arrived while it was disabled',
  async (_, config) => {
    await withTables(
      1,
      async (fixture) => {
        await fixture.createTable([[1]], { ...smallSegments, ...config })
        await using producer = fixture.client.producer({ transactionalId: 'tx' })
        const send = async (key: string, value: string): Promise<unknown> =>
          producer.transaction(async (tx) => tx.send('t', { key, value: value.padEnd(16_000) }))
        await send('first', 'first')
        await fixture.act('flush')
        await fixture.alter({ 'sluice.iceberg.mode': 'disabled' })
        for (const value of ['removed', 'newer', 'newest']) {
          await send('same', value)
          await fixture.on.sleep(500)
        }
        const replica = fixture.replica(1)
        await fixture.on.until(
          () => Math.max(replica?.firstOffset() ?? 0, replica?.log.cleanedTo() ?? 0) > 4,
        )
        await fixture.alter({ 'sluice.iceberg.mode': 'string' })
        await fixture.act('flush')
        await send('last', 'last')
        const values = await fixture.flushed()
        expect([values[0], values.at(-1)]).toEqual(['first', 'last'])
        expect(values).not.toContain('removed')
      },
      { 'log.cleaner.backoff.ms': '200' },
    )
  },
)

test('topics whose names differ only in case or punctuation have separate tables', async () => {
  await withTables(1, async (fixture) => {
    const names = ['Shop.orders', 'shop-orders', 'shop.orders']
    for (const [at, name] of names.entries()) {
      await fixture.createTable([[1]], {}, name)
      await fixture.send(at, at + 1, name)
      expect(await fixture.flushed(name)).toEqual([String(at)])
    }
    expect((await fixture.request('list-tables', {})).tables).toMatchObject(
      names.map((name) => ({ name })),
    )
  })
})

test('a backfill reads the records that only tiered storage has', async () => {
  await withTables(3, async (fixture) => {
    await fixture.create([1, 2])
    await fixture.send(0, 40)
    await fixture.awaitLocalStart([1, 2], 40)
    await fixture.alter({ 'sluice.iceberg.mode': 'string' })
    expect(await fixture.flushed()).toEqual(numbers(0, 40))
  })
})

test('deleted records keep their rows, and those that the table had not read are reported', async () => {
  await withTables(1, async (fixture) => {
    await fixture.admin.createTopic('t')
    await fixture.send(0, 4)
    await fixture.admin.deleteRecords('t', [{ partition: 0, before: 2 }])
    await fixture.alter({ 'sluice.iceberg.mode': 'string' })
    await fixture.act('flush')
    await fixture.send(4, 10)
    await fixture.admin.deleteRecords('t', [{ partition: 0, before: 7 }])
    expect(await fixture.flushed()).toEqual(['2', '3', '7', '8', '9'])
    expect((await fixture.describe()).contents).toMatchObject({ skippedOffsetCount: 3 })
  })
})

test('a backfill that takes several commits reports no gap for records that were deleted before it began', async () => {
  await withTables(
    1,
    async (fixture) => {
      await fixture.admin.createTopic('t', { partitions: 3 })
      await using producer = fixture.client.producer({ lingerMs: 0 })
      for (const value of numbers(0, 9))
        await producer.send('t', { value: value.padEnd(2000), partition: Number(value) % 3 })
      await fixture.admin.deleteRecords(
        't',
        [0, 1, 2].map((partition) => ({ partition, before: 1 })),
      )
      await fixture.alter({ 'sluice.iceberg.mode': 'string' })
      expect((await fixture.flushed()).toSorted()).toEqual(numbers(3, 9))
      expect((await fixture.describe()).contents).toMatchObject({ skippedOffsetCount: 0 })
    },
    { 'iceberg.file.bytes': '1024' },
  )
})

test('a recreated topic gets a new table, and the old one keeps its rows under another name until it is deleted', async () => {
  await withTables(
    1,
    async (fixture) => {
      await fixture.createTable([[1]], tiered)
      await fixture.send(0, 5)
      await fixture.act('flush')
      const { topicId } = await fixture.describe()
      await expect(fixture.request('load-table', { name: `t@${topicId}` })).rejects.toThrow(
        'There is no table',
      )
      await fixture.admin.deleteTopic('t')
      await fixture.createTable([[1]])
      await fixture.send(10, 12)
      expect(await fixture.flushed()).toEqual(['10', '11'])
      await fixture.on.sleep(5000)
      expect((await fixture.request('describe-tables', {})).tables).toMatchObject([
        { name: 't', contents: { rowCount: 2 } },
        { name: `t@${topicId}`, state: 'topic-deleted', contents: { rowCount: 5 } },
      ])
      // ACLs are checked for the name, so another topic's name must not reach the table.
      for (const call of [
        async () => fixture.request('load-table', { name: `mine@${topicId}` }),
        async () => fixture.describe(`mine@${topicId}`),
        async () => fixture.act('delete', `mine@${topicId}`),
      ])
        await expect(call()).rejects.toMatchObject({ code: 'RESOURCE_NOT_FOUND' })
      await fixture.act('delete', `t@${topicId}`)
      expect(fixture.keys('').filter((key) => key.includes(`iceberg/${topicId}`))).toEqual([])
      expect(await fixture.stored()).toEqual(['10', '11'])
    },
    { 'remote.log.keep.after.delete.ms': '1000' },
  )
})

test('the table follows added partitions, a reassignment of its writer, and scheduled records', async () => {
  await withTables(3, async (fixture) => {
    await fixture.createTable([[1]])
    await fixture.send(0, 2)
    await fixture.act('flush')
    await fixture.admin.createPartitions('t', 2)
    await fixture.admin.reassignments.start([{ topic: 't', partition: 0, replicas: [3] }])
    await fixture.on.until(() => fixture.replica(3)?.state.leader() !== undefined)
    await using producer = fixture.client.producer()
    await producer.send('t', { value: 'added', partition: 1 })
    await producer.send('t', { value: 'delayed', partition: 1, delayMs: 5000 })
    expect(await fixture.flushed()).toEqual(['0', '1', 'added'])
    await fixture.on.sleep(6000)
    expect(await fixture.flushed()).toEqual(['0', '1', 'added', 'delayed'])
    expect((await fixture.describe()).writer).toBe(3)
  })
})

test('a partition without a leader does not stop the others', async () => {
  await withTables(3, async (fixture) => {
    await fixture.createTable([[1], [2]], everySecond)
    await fixture.act('flush')
    fixture.on.cluster.stop(fixture.node(2), 'kill')
    await fixture.send(0, 3)
    await fixture.on.sleep(15_000)
    expect(await fixture.stored()).toEqual(numbers(0, 3))
    const described = await fixture.describe()
    expect(described).toMatchObject({
      state: 'failing',
      reason: 'Partition 1 cannot be read: it has no leader',
    })
    expect(described.lag).toBeUndefined()
  })
})

test('a schema table waits for the registry, and takes alternating versions of any subject in one commit', async () => {
  await withTables(1, async (fixture) => {
    const { schemas } = fixture.admin
    const framed = (id: number, ...body: number[]): Uint8Array =>
      Uint8Array.of(0, 0, 0, 0, id, ...body)
    const record = (...names: string[]): { text: string } => ({
      text: JSON.stringify({
        type: 'record',
        name: 'R',
        fields: names.map((name) => ({ name, type: 'int', default: 0 })),
      }),
    })
    await fixture.createTable([[1]], { 'sluice.iceberg.mode': 'schema' })
    await schemas.register('t-value', record('a'))
    await schemas.register('t-value', record('a', 'b'))
    await schemas.register('shop.Other', record('other'))
    await schemas.delete('t-value', { version: 1 })
    await schemas.undoTakeOver()
    await using producer = fixture.client.producer()
    const topic = fixture.client.topic('t', { value: serde.bytes })
    for (const value of [framed(1, 2), framed(2, 4, 6), framed(1, 8), framed(3, 2), framed(9, 2)])
      await producer.send(topic, { value })
    await expect(fixture.act('flush', 't', 3000)).rejects.toThrow('The schemas of t cannot be read')
    await schemas.takeOver()
    await fixture.act('flush')
    const rows = await fixture.rows()
    expect(rows.map(({ a, b, _kafka_error }) => [a, b, _kafka_error !== null])).toEqual([
      [1, null, false],
      [2, 3, false],
      [4, null, false],
      [null, null, false],
      [null, null, true],
    ])
    expect(rows[3]).toHaveProperty('other', 1)
  })
})

test('a compressed batch that repeats an offset is invalid, and does not stop the broker', async () => {
  await withTables(1, async (fixture) => {
    await fixture.createTable([[1]], {
      'sluice.iceberg.invalid.records': 'pause',
      'sluice.record.validation': 'uncompressed',
    })
    const { topicId } = await fixture.describe()
    const cluster = fixture.client.connection()
    const { clock } = cluster.ports
    const plain = recordsWithDeltas([
      [0, utf8('a')],
      [0, Uint8Array.of(0xff)],
    ])
    const timed = { timestampMs: Math.floor(clock.wallMs()) }
    const records = withCompressedRecords(batchOf([timed, timed]), 0, {
      codec: 'gzip',
      records: await simCompressor().compress('gzip', plain),
    })
    await fixture.send(0, 1)
    const { partitions } = await requestAnyBroker(
      cluster,
      'produce',
      { acks: 'all', partitions: [{ topicId, partition: partitionIndex(0), records }] },
      { deadline: deadlineOf(clock, {}, 5000) },
    )
    expect(partitions).toMatchObject([{ baseOffset: 1 }])
    await fixture.send(3, 4)
    await expect(fixture.act('flush')).rejects.toThrow('the offsets 2 to 2 cannot be read')
    await fixture.act('resume')
    expect(await fixture.flushed()).toEqual(['0', 'a', undefined, '3'])
  })
})

test('an invalid record’s contents reach only a caller with the read ACL', async () => {
  await withTables(1, async (fixture) => {
    const { schemas, tables } = fixture.admin
    await fixture.createTable([[1]], {
      'sluice.iceberg.mode': 'schema',
      'sluice.iceberg.invalid.records': 'pause',
    })
    await schemas.register('t-value', { type: 'JSON', text: '{"type":"integer"}' })
    await using producer = fixture.client.producer()
    await producer.send('t', { value: Uint8Array.of(0, 0, 0, 0, 1, ...utf8('"secret"')) })
    await expect(tables.flush('t')).rejects.toThrow('secret')
    // The health report has the same reason, and both need only the describe ACL.
    const { reason } = await tables.describe('t')
    expect(reason).toContain('offset 0 is invalid')
    expect(reason).not.toContain('secret')
    expect(fixture.table().metadata.positions.get(0)?.pause).toMatchObject({
      error: expect.stringContaining('secret') as unknown,
    })
    await tables.resume('t')
    const logged = JSON.stringify(fixture.on.cluster.telemetry.lines())
    expect(logged).toContain('table-records-invalid')
    expect(logged).not.toContain('secret')
  })
})

test('a restored topic fills a new table, and leaves the old one alone', async () => {
  await afterDisaster(
    async (fixture) => {
      await fixture.create([1], { 'sluice.iceberg.mode': 'string', ...everySecond })
      await fixture.send(0, 12)
      await fixture.admin.deleteRecords('t', [{ partition: 0, before: 4 }])
      await fixture.awaitLocalStart([1], 12)
      await fixture.on.sleep(2000)
    },
    async (restored) => {
      const fixture = tableFixture(restored)
      await restoreTopic(fixture.client, await fixture.openBackup(), { timeoutMs: 30_000 })
      await fixture.send(12, 14)
      await fixture.act('flush')
      expect((await fixture.request('describe-tables', {})).tables).toMatchObject([
        { name: 't', state: 'running', contents: { rowCount: 10, skippedOffsetCount: 0 } },
      ])
    },
  )
})

test('a mirror topic does not inherit its source’s table, and can have its own', async () => {
  const source = [{ name: 'sluice.iceberg.mode', value: 'string', configSource: 1 }]
  expect(planConfigs('orders', source)).toMatchObject({
    configs: [],
    sourceOnlyKeys: ['sluice.iceberg.mode'],
  })
  await withKafkaSource(
    1,
    async (fixture) => {
      const { admin } = fixture.client
      fixture.fill(fixture.log(), 5)
      await fixture.start()
      await fixture.eventually(async () => (await admin.listTopics()).length > 0)
      await admin.alterConfig(
        { type: 'topic', name: 'orders' },
        { 'sluice.iceberg.mode': 'string', ...everySecond },
      )
      await fixture.brokers.sleep(2000)
      fixture.fill(fixture.log(), 5)
      await fixture.eventually(
        async () => (await admin.tables.describe('orders')).contents?.rowCount === 10,
      )
    },
    { 'iceberg.warehouse.url': 's3://bucket' },
  )
})
