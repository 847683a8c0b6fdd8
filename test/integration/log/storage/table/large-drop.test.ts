/** Tests the drop and the restart of a log that has more rows than one table batch should remove. */
import { expect, test, vi } from 'vitest'
import { present } from '../../../../../src/base/assert.ts'
import { type PartitionLog } from '../../../../../src/log/storage/partition-log.ts'
import { rangeOfKind } from '../../../../../src/log/storage/table/keys.ts'
import { appendTo, createLog } from '../../../../sim/scenarios/storage/storage-fixture.ts'
import { withFixture } from '../../../../sim/crash-matrix.ts'
import { offset } from '../../../../../src/base/id.ts'

const rowCount = 4500

async function fill(log: PartitionLog) {
  // An extent has one leader epoch.
  for (let at = 0; at < rowCount; at += 100)
    await Promise.all(
      Array.from({ length: 100 }, async (_, index) =>
        appendTo(log, 'x', { epoch: at + index + 1, bytes: 10 }),
      ),
    )
  await log.roll()
}

test.each([
  ['ack', 'power is lost'],
  ['interval', 'power is lost'],
  ['ack', 'the directory is closed'],
] as const)(
  'with flush=%s, a large log is dropped in small batches, and stays dropped if %s after the first',
  async (mode, event) => {
    await withFixture(mode, async (world) => {
      const directory = await world.open()
      const log = await createLog(directory, 0, mode, 16_384)
      await fill(log)
      const { store } = present(directory.copyOf(log), 'the log').deps.table
      const batch = store.batch.bind(store)
      const operationCount = await new Promise<number>((resolve, reject) => {
        const watched: typeof batch = async (operations, options) => {
          await batch(operations, options)
          if (operations.length > 1000) resolve(operations.length)
        }
        Object.assign(store, { batch: watched })
        directory.dropLog(log.topicId, log.partition).catch(reject)
      })
      if (event === 'the directory is closed') await directory.close()
      world.powerOff()
      expect(operationCount).toBeLessThan(rowCount / 2)
      const reopened = await world.open()
      expect(reopened.logs().map((each) => each.startOffset())).toEqual([])
      const { table } = present(reopened.copyOf(await createLog(reopened, 1)), 'a log').deps
      expect(await table.store.scan(rangeOfKind('extent'), 1)).toEqual([])
    })
  },
)

test.each(['ack', 'interval'] as const)(
  'with flush=%s, a large log restarts beyond its end in small batches',
  async (mode) => {
    await withFixture(mode, async (world) => {
      const directory = await world.open()
      const log = await createLog(directory, 0, mode, 16_384)
      await fill(log)
      const { table } = present(directory.copyOf(log), 'the log').deps
      await table.flush()
      const batch = vi.spyOn(table.store, 'batch')
      await log.restartAt(offset(10_000))
      await appendTo(log, 'after', { epoch: 10_000 })
      await table.flush()
      expect(Math.max(...batch.mock.calls.map(([operations]) => operations.length))).toBeLessThan(
        rowCount / 2,
      )
      await world.sleep(5000)
      world.powerOff()
      const reopened = await world.open()
      expect(reopened.logs().map((each) => [each.startOffset(), each.endOffset()])).toEqual([
        [10_000, 10_001],
      ])
    })
  },
)
