/** Tests that readers see a rebuild only once it is complete, and with the same columns. */
import { expect, test } from 'vitest'
import { pointerPath } from '../../../../src/features/tables/core/table/layout.ts'
import {
  currentSchema,
  totalsOf,
} from '../../../../src/features/tables/core/table/table-metadata.ts'
import { storeFaultKinds } from '../../../../src/features/tiered-storage/sim/sim-object-store.ts'
import { numbers, withTables } from './table-fixture.ts'
import { sample } from '../../../sample.ts'

test.each(sample(storeFaultKinds, 2))(
  'every commit shows the old or the new table, through a failover and requests that are %s',
  async (kind) => {
    await withTables(
      3,
      async (fixture) => {
        await fixture.createTable(
          [
            [1, 2, 3],
            [2, 3, 1],
          ],
          { 'sluice.iceberg.commit.interval.ms': '1000' },
        )
        await using producer = fixture.client.producer({ lingerMs: 0 })
        for (const value of numbers(10, 34))
          await producer.send('t', { value: value.padEnd(2000), partition: Number(value) % 2 })
        await fixture.act('flush')
        await fixture.admin.deleteRecords('t', [{ partition: 0, before: 1 }])
        const { uuid } = fixture.table().metadata
        const seen = new Set<string>()
        fixture.store.onChange = (key, bytes) => {
          if (bytes !== undefined && !key.endsWith(pointerPath)) return
          const table = fixture.table()
          for (const path of table.referenced()) table.bytesOf(path)
          const rowCount = table.files().reduce((sum, file) => sum + file.rowCount, 0)
          seen.add(`${table.metadata.uuid} ${rowCount} ${totalsOf(table.metadata).rowCount}`)
        }
        const isHalfway = (): boolean =>
          (fixture.table().metadata.rebuild?.positions.get(1)?.next ?? 0) > 3
        fixture.store.faults = ({ key }) =>
          key.endsWith('.parquet') && isHalfway() ? 'refused' : undefined
        await fixture.act('rebuild')
        await fixture.on.until(isHalfway)
        expect(await fixture.describe()).toMatchObject({
          isRebuilding: true,
          contents: { rowCount: 24 },
        })
        await fixture.failOver(1, 2)
        let swapCount = 0
        fixture.store.faults = ({ operation }) =>
          operation === 'swap' && ++swapCount % 4 === 0 ? kind : undefined
        await fixture.act('flush', 't', 300_000)
        expect((await fixture.stored()).toSorted()).toEqual(numbers(11, 34))
        expect([...seen]).toEqual([`${uuid} 24 24`, `${uuid} 23 23`])
      },
      { 'iceberg.file.bytes': '1024' },
    )
  },
)

test('a rebuild keeps the columns although it reads the records in another order, unless it resets them', async () => {
  await withTables(1, async (fixture) => {
    const { schemas, tables } = fixture.admin
    await fixture.createTable([[1], [1]], { 'sluice.iceberg.mode': 'schema' })
    const text =
      'syntax = "proto3"; message Placed { int32 id = 1; } message Shipped { int32 id = 1; }'
    await schemas.register('events', { type: 'PROTOBUF', text })
    await using producer = fixture.client.producer()
    for (const [partition, body] of [
      [1, [0, 8, 1]],
      [0, [2, 2, 8, 2]],
    ] as const) {
      await producer.send('t', { partition, value: Uint8Array.of(0, 0, 0, 0, 1, ...body) })
      await tables.flush('t')
    }
    const contents = async (): Promise<unknown> => [
      currentSchema(fixture.table().metadata),
      await fixture.rows(),
    ]
    const before = await contents()
    for (let count = 0; count < 4; count++) {
      await tables.rebuild('t')
      await tables.flush('t')
      expect(await contents()).toEqual(before)
    }
    expect((await tables.describe('t')).warnings).toEqual([expect.stringContaining('id_2')])
    await fixture.admin.deleteRecords('t', [{ partition: 1, before: 1 }])
    await tables.rebuild('t', { resetColumns: true })
    await tables.flush('t')
    expect(await fixture.rows()).toMatchObject([{ id: 2 }])
    expect(await tables.describe('t')).not.toHaveProperty('warnings')
  })
})
