/** Tests a table's writer: commits, failover, store faults, pauses and the operator's commands. */
import { expect, test } from 'vitest'
import { diagnoseTables } from '../../../../src/features/tables/cli/check-tables.ts'
import { textOf, utf8 } from '../../../../src/base/bytes.ts'
import {
  filePath,
  pointerPath,
  pointerTextOf,
  versionOfPath,
} from '../../../../src/features/tables/core/table/layout.ts'
import {
  type StoreRequest,
  storeFaultKinds,
} from '../../../../src/features/tiered-storage/sim/sim-object-store.ts'
import { numbers, type TableFixture, withTables } from './table-fixture.ts'

const everySecond = { 'sluice.iceberg.commit.interval.ms': '1000' }
const notUtf8 = Uint8Array.of(0xff)

test('a cluster without tables sends its warehouse no request', async () => {
  const settings = {
    'remote.log.storage.url': '',
    'iceberg.warehouse.url': 's3://bucket',
    'log.cleaner.backoff.ms': '200',
  }
  await withTables(
    1,
    async (fixture) => {
      const requests: StoreRequest[] = []
      fixture.store.faults = (request) => void requests.push(request)
      await fixture.admin.createTopic('t', { config: { 'retention.ms': '1', 'segment.ms': '100' } })
      await fixture.send(0, 3)
      await fixture.on.sleep(5000)
      expect((await fixture.admin.describeHealth(1)).duties).toEqual([])
      expect([requests, fixture.store.objects.size]).toEqual([[], 0])
      await fixture.alter({ 'sluice.iceberg.mode': 'bytes' })
      await fixture.act('flush')
      expect(requests).not.toEqual([])
    },
    settings,
  )
})

test('enabling a table is rejected without a warehouse, and on an internal topic', async () => {
  await withTables(
    1,
    async (fixture) => {
      await expect(fixture.createTable([[1]])).rejects.toThrow(
        'Set iceberg.warehouse.url on all nodes',
      )
      expect(await fixture.request('describe-tables', {})).toEqual({ tables: [] })
    },
    { 'remote.log.storage.url': '' },
  )
  await withTables(1, async (fixture) => {
    await fixture.createTable([[1]])
    await expect(fixture.createTable([[1]], {}, '__consumer_offsets')).rejects.toThrow('internal')
  })
})

test('existing records and a few new ones reach the table within the commit interval, and an idle topic commits nothing', async () => {
  await withTables(3, async (fixture) => {
    await fixture.admin.createTopic('t', {
      assignments: [
        [1, 2],
        [2, 3],
      ],
    })
    await fixture.send(0, 5)
    await fixture.alter({ 'sluice.iceberg.mode': 'string', ...everySecond })
    await fixture.on.sleep(1000)
    await using producer = fixture.client.producer()
    await producer.send('t', { value: '5', partition: 1 })
    await fixture.on.sleep(1200)
    expect(await fixture.stored()).toEqual(numbers(0, 6))
    const { path, metadata } = fixture.table()
    await fixture.on.sleep(10_000)
    expect(fixture.table().path).toBe(path)
    expect(await fixture.describe()).toMatchObject({
      state: 'running',
      writer: 1,
      lag: 0,
      lagMs: 0,
      contents: { rowCount: 6, fileCount: 2, metadataLocation: `${metadata.location}/${path}` },
    })
    const loaded = await fixture.request('load-table', { name: 't' })
    expect(JSON.parse(loaded.metadata)).toMatchObject({
      'format-version': 2,
      location: metadata.location,
    })
  })
})

test.each(storeFaultKinds)('a commit that is %s adds its rows exactly once', async (kind) => {
  await withTables(1, async (fixture) => {
    await fixture.createTable([[1]])
    for (const [round, operation] of (['put', 'swap', 'get'] as const).entries()) {
      await fixture.send(5 * round, 5 * round + 5)
      let faultCount = 2
      fixture.store.faults = (request) =>
        request.operation === operation && faultCount-- > 0 ? kind : undefined
      expect(await fixture.flushed()).toEqual(numbers(0, 5 * round + 5))
    }
    await fixture.alter(everySecond)
    await fixture.on.sleep(10_000)
    expect(await fixture.stored()).toEqual(numbers(0, 15))
    expect(fixture.table().unreferenced()).toEqual([])
  })
})

test('a new leader fences the table before it reads, so the late commit of its predecessor fails', async () => {
  await withTables(3, async (fixture) => {
    await fixture.createTable([[1, 2, 3]])
    await fixture.send(0, 3)
    await fixture.act('flush')
    const { store } = fixture
    const pointer = fixture.table().prefix + pointerPath
    const before = store.objects.get(pointer)
    await fixture.failOver(1, 2)
    await fixture.on.until(() => store.objects.get(pointer) !== before)
    expect(fixture.table().metadata).toMatchObject({ epoch: 1, snapshots: { length: 1 } })
    await fixture.send(3, 6)
    expect(await fixture.flushed()).toEqual(numbers(0, 6))
  })
})

test.each([
  [
    'is reassigned',
    async ({ admin }: TableFixture) =>
      admin.reassignments.start([{ topic: 't', partition: 0, replicas: [2, 3] }]),
  ],
  ['is killed', async (fixture: TableFixture) => fixture.failOver(1, 2)],
])('a flush whose writer %s continues on the next one', async (_, move) => {
  await withTables(3, async (fixture) => {
    await fixture.createTable([[1, 2, 3]])
    await fixture.send(0, 3)
    fixture.store.faults = ({ key }) => (key.includes('/iceberg/') ? 'refused' : undefined)
    const flushing = fixture.admin.tables.flush('t', { timeoutMs: 300_000 })
    await fixture.on.sleep(1000)
    await move(fixture)
    await fixture.on.until(() => fixture.replica(2)?.state.leader() !== undefined)
    fixture.store.faults = () => undefined
    const startMs = fixture.on.nowMs()
    await flushing
    expect(fixture.on.nowMs() - startMs).toBeLessThan(15_000)
    expect(await fixture.stored()).toEqual(numbers(0, 3))
  })
})

test('an invalid record becomes a row, or pauses its partition until a resume', async () => {
  await withTables(1, async (fixture) => {
    await fixture.createTable([[1], [1]], { 'sluice.iceberg.invalid.records': 'pause' })
    await using producer = fixture.client.producer({ lingerMs: 0 })
    for (const value of ['a', notUtf8, 'b', notUtf8, 'c'])
      await producer.send('t', { value, partition: 0 })
    await producer.send('t', { value: 'other', partition: 1 })
    await expect(fixture.act('flush')).rejects.toThrow(/offset 1 is invalid.*sluice table resume t/)
    await fixture.on.sleep(500)
    expect(await fixture.stored()).toEqual(['a', 'other'])
    expect(await fixture.describe()).toMatchObject({
      state: 'paused',
      lag: 4,
      partitions: [{ pause: 'invalid' }, {}],
    })
    expect(await fixture.act('resume')).toBe(true)
    await expect(fixture.act('flush')).rejects.toThrow('offset 3 is invalid')
    await fixture.alter({ 'sluice.iceberg.invalid.records': 'keep' })
    await fixture.on.sleep(500)
    expect(await fixture.flushed()).toEqual(['a', undefined, 'b', undefined, 'c', 'other'])
    expect((await fixture.rows())[1]?.['_kafka_raw_value']).toEqual(notUtf8)
    expect(await fixture.describe()).toMatchObject({
      state: 'running',
      contents: { invalidRowCount: 2 },
    })
    expect(await fixture.act('resume')).toBe(false)
  })
})

/** The table has offsets 0 to 9, of which the log has lost 5 to 9, and then got `count` other records. */
async function diverge(fixture: TableFixture, count: number): Promise<void> {
  await fixture.createTable([[1, 2]], {
    'unclean.leader.election.enable': 'true',
    'min.insync.replicas': '1',
  })
  await fixture.send(0, 5)
  fixture.on.cluster.stop(fixture.node(2), 'kill')
  await fixture.send(5, 10)
  await fixture.act('flush')
  fixture.on.cluster.start(fixture.node(2))
  await fixture.failOver(1, 2)
  await fixture.send(105, 105 + count)
  await expect(fixture.act('flush')).rejects.toThrow('its log lost records before offset 10')
  expect(await fixture.stored()).toEqual(numbers(0, 10))
}

test.each([2, 8])(
  'a log that diverged and got %i other records pauses the table, and a resume repeats no offset',
  async (count) => {
    await withTables(3, async (fixture) => {
      await diverge(fixture, count)
      await fixture.act('resume')
      await fixture.send(105 + count, 115)
      expect(await fixture.flushed()).toEqual([...numbers(0, 10), ...numbers(110, 115)])
    })
  },
)

test('a rebuild makes a diverged table match the log, and its old files are deleted', async () => {
  await withTables(3, async (fixture) => {
    await diverge(fixture, 2)
    const { uuid } = fixture.table().metadata
    await fixture.act('rebuild')
    expect(await fixture.flushed()).toEqual(await fixture.values())
    expect(fixture.table().metadata.uuid).toBe(uuid)
    await fixture.alter(everySecond)
    await fixture.on.until(() => fixture.table().unreferenced().length === 0)
  })
})

async function expectFlushToNeedRebuild(fixture: TableFixture): Promise<void> {
  const startMs = fixture.on.nowMs()
  await expect(fixture.admin.tables.flush('t')).rejects.toThrow('sluice table rebuild t')
  expect(fixture.on.nowMs() - startMs).toBeLessThan(1000)
}

test.each([
  [
    'a location that is not the warehouse’s',
    (objects: Map<string, Uint8Array>, prefix: string, path: string) => {
      const bytes = utf8(
        textOf(objects.get(prefix + path)).replaceAll('/iceberg/', '/old/iceberg/'),
      )
      const moved = filePath('metadata', { version: versionOfPath(path), random: 0, bytes })
      objects.set(prefix + moved, bytes).set(prefix + pointerPath, utf8(pointerTextOf(moved)))
    },
  ],
  [
    'a missing pointer',
    (objects: Map<string, Uint8Array>, prefix: string) => objects.delete(prefix + pointerPath),
  ],
  [
    'a corrupt pointer',
    (objects: Map<string, Uint8Array>, prefix: string) =>
      objects.set(prefix + pointerPath, utf8('1')),
  ],
  [
    'corrupt metadata',
    (objects: Map<string, Uint8Array>, prefix: string, path: string) =>
      objects.set(prefix + path, utf8('{}')),
  ],
])('%s stops the table without deleting its files, until a rebuild', async (_, damage) => {
  await withTables(1, async (fixture) => {
    await fixture.createTable([[1]], everySecond)
    await fixture.send(0, 3)
    await fixture.act('flush')
    damage(fixture.store.objects, fixture.table().prefix, fixture.table().path)
    fixture.restart([1])
    await fixture.on.sleep(15_000)
    expect(await fixture.describe()).toMatchObject({
      state: 'failing',
      reason: expect.stringContaining('sluice table rebuild t') as unknown,
    })
    expect(fixture.keys('.parquet')).toHaveLength(1)
    await expectFlushToNeedRebuild(fixture)
    await fixture.act('rebuild')
    expect(await fixture.flushed()).toEqual(numbers(0, 3))
  })
})

test('a warehouse that hangs is reported within the caller’s timeout, and does not delay producers', async () => {
  await withTables(
    1,
    async (fixture) => {
      fixture.store.faults = ({ key }) => (key.includes('/iceberg/') ? 'hung' : undefined)
      await fixture.createTable([[1]])
      const startMs = fixture.on.nowMs()
      await fixture.send(0, 3)
      expect(fixture.on.nowMs() - startMs).toBeLessThan(1000)
      const { tables } = await fixture.request('describe-tables', {})
      expect(tables).toMatchObject([
        { state: 'failing', reason: expect.stringContaining('timed out') as unknown },
      ])
      expect(await diagnoseTables(fixture.admin, 30_000)).toMatchObject({
        findings: [{ isOk: false, message: expect.stringContaining('timed out') as unknown }],
        doubtedCheck: 'tables',
      })
    },
    { 'remote.log.request.timeout.ms': '60000' },
  )
})

test('a corrupt data file fails maintenance, and rows are still added', async () => {
  await withTables(1, async (fixture) => {
    await fixture.createTable([[1]], everySecond)
    for (let count = 0; count < 24; count++) {
      await fixture.send(count, count + 1)
      await fixture.act('flush')
      if (count === 0) fixture.store.objects.get(fixture.keys('.parquet')[0] ?? '')?.reverse()
    }
    await fixture.on.sleep(10_000)
    const failing = {
      state: 'failing',
      reason: expect.stringContaining('checksum') as unknown,
      contents: { rowCount: 24 },
    }
    expect(await fixture.describe()).toMatchObject(failing)
  })
})

test('a changed mode or partitioning applies to new rows, and a changed key type needs a rebuild', async () => {
  await withTables(1, async (fixture) => {
    await fixture.createTable([[1]])
    await fixture.send(0, 1)
    await fixture.act('flush')
    await fixture.alter({ 'sluice.iceberg.mode': 'bytes', 'sluice.iceberg.partitioning': 'hour' })
    await fixture.send(1, 2)
    await fixture.act('flush')
    expect(
      fixture
        .table()
        .files()
        .map(({ partitioning }) => partitioning),
    ).toEqual(['day', 'hour'])
    expect((await fixture.rows()).map((row) => row['value_2'] === null)).toEqual([true, false])
    await fixture.alter({ 'sluice.iceberg.key': 'string' })
    await expect(fixture.act('flush')).rejects.toThrow('Set sluice.iceberg.key=bytes again')
    await fixture.act('rebuild')
    await fixture.act('flush')
    expect(fixture.table().metadata).toMatchObject({
      key: 'string',
      snapshots: [{ total: { rowCount: 2 } }],
    })
  })
})

test('files past the table’s retention leave it, and then the store, also while the topic is idle', async () => {
  await withTables(1, async (fixture) => {
    await fixture.createTable([[1]], { ...everySecond, 'sluice.iceberg.retention.ms': '5000' })
    await fixture.send(0, 3)
    expect(await fixture.flushed()).toEqual(numbers(0, 3))
    await fixture.on.until(() => fixture.keys('.parquet').length === 0)
    await fixture.send(3, 4)
    expect(await fixture.flushed()).toEqual(['3'])
  })
})

test('only a table without a writer is deleted, and enabling it again starts from the log', async () => {
  await withTables(1, async (fixture) => {
    await fixture.createTable([[1]])
    await fixture.send(0, 3)
    await fixture.act('flush')
    await expect(fixture.act('delete')).rejects.toThrow('sluice.iceberg.mode=disabled')
    await fixture.alter({ 'sluice.iceberg.mode': 'disabled' })
    await expect(fixture.act('flush')).rejects.toThrow('does not write a table')
    expect(await fixture.describe()).toMatchObject({ state: 'disabled', contents: { rowCount: 3 } })
    expect(await fixture.act('delete')).toBe(true)
    expect(fixture.keys('.parquet').concat(fixture.keys('.avro'))).toEqual([])
    expect(await fixture.request('list-tables', {})).toEqual({ tables: [] })
    await expect(fixture.act('delete')).rejects.toMatchObject({ code: 'RESOURCE_NOT_FOUND' })
    await fixture.alter({ 'sluice.iceberg.mode': 'string' })
    expect(await fixture.flushed()).toEqual(numbers(0, 3))
  })
})
