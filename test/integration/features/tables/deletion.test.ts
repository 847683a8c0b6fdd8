/** Tests that an erasure and the table's retention remove their rows from the store, in every state of a table. */
import { describe, expect, test } from 'vitest'
import { numbers, type TableFixture, withTables } from './table-fixture.ts'

const config = {
  'sluice.iceberg.commit.interval.ms': '1000',
  'sluice.iceberg.partitioning': 'none',
}

const states: Readonly<Record<string, (fixture: TableFixture) => Promise<unknown>>> = {
  running: async (fixture) => fixture.act('flush'),
  paused: async (fixture) => fixture.alter({ 'sluice.iceberg.key': 'string' }),
  disabled: async (fixture) => fixture.alter({ 'sluice.iceberg.mode': 'disabled' }),
  'without its topic': async ({ admin }) => admin.deleteTopic('t'),
  'in a rebuild': async (fixture) => {
    await fixture.alter({ 'sluice.iceberg.invalid.records': 'pause' })
    await fixture.act('rebuild')
    await fixture.on.until(() => fixture.table().metadata.rebuild?.snapshots.length === 1)
  },
  failing: async (fixture) => {
    await fixture.admin.schemas.undoTakeOver()
    await fixture.alter({ 'sluice.iceberg.mode': 'schema' })
    await using producer = fixture.client.producer()
    await producer.send('t', { value: Uint8Array.of(0, 0, 0, 0, 1) })
    await fixture.on.sleep(8000)
  },
}

/** Small pages are not compressed, so their values can be found. */
function storeHas({ store }: TableFixture, text: string): boolean {
  return [...store.objects.values()].some((bytes) => Buffer.from(bytes).includes(text))
}

/** Commits the values 0 to 5, of which the odd ones have the key `zz-secret`, and then an invalid record. */
async function fill(fixture: TableFixture): Promise<void> {
  await using producer = fixture.client.producer()
  for (const value of numbers(0, 6)) {
    await producer.send('t', { key: Number(value) % 2 === 1 ? 'zz-secret' : 'other', value })
    if (Number(value) > 1) await fixture.act('flush')
  }
  await producer.send('t', { value: Uint8Array.of(0xff) })
  await fixture.act('flush')
  expect(storeHas(fixture, 'zz-secret')).toBe(true)
}

describe.each(Object.entries(states))('a table that is %s', (_, enter) => {
  test('erases a key from every object, and keeps the rows whose records are gone', async () => {
    await withTables(
      1,
      async (fixture) => {
        const { tables } = fixture.admin
        await fixture.createTable([[1]], config)
        await fill(fixture)
        await fixture.admin.deleteRecords('t', [{ partition: 0, before: 3 }])
        await enter(fixture)
        await fixture.on.sleep(100)
        const name = (await tables.list()).at(0)?.name ?? ''
        expect(await tables.erase(name, { keys: ['zz-secret'] })).toBe(3)
        expect(storeHas(fixture, 'zz-secret')).toBe(false)
        expect(await tables.erase(name, { offsets: { partition: 0, first: 4, last: 6 } })).toBe(2)
        expect(await fixture.stored()).toEqual(['0', '2'])
      },
      { 'iceberg.file.delete.delay.ms': '3600000' },
    )
  })

  test('expires its rows, also after a restart', async () => {
    await withTables(1, async (fixture) => {
      await fixture.createTable([[1]], { ...config, 'sluice.iceberg.retention.ms': '12000' })
      await fill(fixture)
      await enter(fixture)
      fixture.restart([1])
      expect(await fixture.stored()).toHaveLength(7)
      await fixture.on.sleep(120_000)
      expect(storeHas(fixture, 'zz-secret')).toBe(false)
    })
  })
})

test.each([
  ['12000', '3600000', 7],
  ['12000', '-1', 7],
  ['3600000', '12000', 0],
  ['-1', '12000', 0],
])(
  'a retention that changes from %s to %s right before the topic is deleted applies',
  async (before, after, rowCount) => {
    const key = 'sluice.iceberg.retention.ms'
    await withTables(1, async (fixture) => {
      await fixture.createTable([[1]], { ...config, [key]: before })
      await fill(fixture)
      await fixture.alter({ [key]: after })
      await fixture.admin.deleteTopic('t')
      await fixture.on.sleep(60_000)
      expect(await fixture.stored()).toHaveLength(rowCount)
    })
  },
)

test.each(['disabled', 'without its topic'])(
  'the files that a rebuild replaced are deleted if the table is then %s',
  async (state) => {
    await withTables(
      1,
      async (fixture) => {
        await fixture.createTable([[1]], config)
        await fill(fixture)
        await fixture.admin.deleteRecords('t', [{ partition: 0, before: 6 }])
        await fixture.act('rebuild')
        await fixture.act('flush')
        expect(storeHas(fixture, 'zz-secret')).toBe(true)
        await states[state](fixture)
        fixture.restart([1])
        await fixture.on.sleep(40_000)
        expect(storeHas(fixture, 'zz-secret')).toBe(false)
        expect(await fixture.stored()).toHaveLength(1)
        const configs = await fixture.admin.describeConfig({ type: 'cluster', name: '' })
        const isMarked = configs.some(({ key }) => key.startsWith('remote.log.mark.table'))
        expect(isMarked).toBe(state === 'disabled')
      },
      { 'iceberg.file.delete.delay.ms': '10000' },
    )
  },
)

test('neither a rebuild nor a merge restarts the retention of rows with old timestamps', async () => {
  await withTables(1, async (fixture) => {
    await fixture.createTable([[1]], { ...config, 'sluice.iceberg.retention.ms': '60000' })
    await using producer = fixture.client.producer()
    await producer.send('t', { value: 'old', timestampMs: 1000 })
    await fixture.on.sleep(30_000)
    await fixture.act('rebuild')
    expect(await fixture.flushed()).toEqual(['old'])
    for (const value of numbers(0, 40)) {
      await producer.send('t', { value, timestampMs: 1000 })
      await fixture.on.sleep(1000)
      if (value === '20') expect(await fixture.stored()).toContain('old')
    }
    expect((await fixture.flushed()).toSorted()).toEqual(numbers(0, 40).toSorted())
  })
})

test('an erasure includes records that were not committed yet, and one that matches nothing keeps the snapshots', async () => {
  await withTables(1, async (fixture) => {
    const { tables } = fixture.admin
    await fixture.createTable([[1]], { 'sluice.iceberg.key': 'string' })
    await fill(fixture)
    const { snapshots } = fixture.table().metadata
    expect(await tables.erase('t', { keys: ['zz'] })).toBe(0)
    expect(fixture.table().metadata.snapshots).toEqual(snapshots)
    await using producer = fixture.client.producer()
    const keys = ['zz-secret', Uint8Array.of(0xff)]
    for (const key of keys) await producer.send('t', { key, value: 'late' })
    expect(await tables.erase('t', { keys })).toBe(5)
    await expect(tables.erase('t', {})).rejects.toThrow('needs a key')
  })
})

test('a row with an old timestamp expires by its append, and a row without a valid timestamp expires by its commit', async () => {
  await withTables(1, async (fixture) => {
    await fixture.createTable([[1]], {
      ...config,
      'sluice.iceberg.retention.ms': '20000',
      'message.timestamp.after.max.ms': '9223372036854775807',
    })
    await using producer = fixture.client.producer()
    const inMicros = { timestampMs: 1_800_000_000_000_000 }
    await Promise.all(
      [{ value: 'old', timestampMs: 1000 }, { value: 'new' }, { value: 'micros', ...inMicros }].map(
        async (record) => producer.send('t', record),
      ),
    )
    for (const value of numbers(0, 30)) {
      await fixture.on.sleep(1000)
      await producer.send('t', { value, ...inMicros })
      if (value === '15')
        expect((await fixture.stored()).slice(0, 3).toSorted()).toEqual(['micros', 'new', 'old'])
    }
    const left = await fixture.flushed()
    expect(left.slice(-18)).toEqual(numbers(12, 30))
    expect(left.length).toBeLessThan(26)
    expect(left).not.toContain('old')
  })
})
