/**
 * Tests segment summaries. The row of an unsealed segment summarizes its first extents, so that the number of rows read
 * by an open does not grow with the log.
 */
import { expect, test } from 'vitest'
import { offset } from '../../../../../src/base/id.ts'
import { extentKey } from '../../../../../src/log/storage/table/keys.ts'
import {
  createLog,
  type StorageFixture,
} from '../../../../sim/scenarios/storage/storage-fixture.ts'
import { expectIntact, withFixture, expectPrefix, Writer } from '../../../../sim/crash-matrix.ts'

const oneSegment = { settings: { directBytesMin: 500, ownFileBytesMin: 500 } }
const segmentBytes = 2 ** 30

test('a segment with many extents is recovered after each crash, whether or not it was truncated below its summary', async () => {
  await withFixture(
    'summed',
    async (world) => {
      const log = await createLog(await world.open(), 0, 'ack', segmentBytes)
      const writer = new Writer(log)
      await writer.append(400, 600)
      await world.sleep(200)
      world.powerOff()
      await expectIntact(world, [writer])
      for (const end of [390, 200, 40]) {
        const again = new Writer(await createLog(await reopened(world), 0))
        await again.log.truncateTo(offset(end))
        again.batches.push(...writer.batches.slice(0, end))
        await again.append(150, 600, 500 - end)
        await world.sleep(200)
        world.powerOff()
        await expectIntact(world, [again])
        writer.batches.splice(0, writer.batches.length, ...again.batches)
      }
    },
    oneSegment,
  )
})

test('an open reads only the rows after the summary, so a corrupt earlier row fails when it is read', async () => {
  await withFixture(
    'summed and damaged',
    async (world) => {
      const directory = await world.open()
      const log = await createLog(directory, 0, 'ack', segmentBytes)
      const writer = new Writer(log)
      await writer.append(300, 600)
      await directory.close()
      world.kill()
      const table = world.machine.disk.find(`${world.path}/table`)
      if (table?.type !== 'database') throw new Error('no table')
      table.database.flipBit(extentKey('extent', 1, 20), 100)
      const again = await world.open()
      expect(again.report.uncleanLogs).toEqual([])
      const same = await createLog(again, 0)
      expect(same.endOffset()).toBe(300)
      await expect(expectPrefix(same, writer.batches)).rejects.toMatchObject({ code: 'corrupt' })
    },
    oneSegment,
  )
})

async function reopened(world: StorageFixture): ReturnType<StorageFixture['open']> {
  world.kill()
  return world.open()
}
