/** Tests corruption in segment files that compaction is about to replace. */
import { expect, test } from 'vitest'
import { Throttle } from '../../../../../src/runtime/throttle.ts'
import { compactionTask, keyedBatch } from '../../../../sim/scenarios/storage/keyed-log.ts'
import { createLog } from '../../../../sim/scenarios/storage/storage-fixture.ts'
import { withFixture } from '../../../../sim/crash-matrix.ts'

const kib = 1024

test('bit rot in a file that compaction replaces loses nothing', async () => {
  await withFixture(
    'rot',
    async (world) => {
      const log = await createLog(await world.open(), 0, 'ack', 4 * kib)
      for (let n = 0; n < 70; n++)
        await log.append(keyedBatch(log.endOffset(), [[`${n % 40}`, 'value '.repeat(50)]]))
      await world.sleep(500)
      const throttle = new Throttle(world.clock, () => 8 * kib)
      const compacting = log.compact(compactionTask(log, world.clock, { throttle }))
      await world.sleep(3500) // the first segments are copied, but not swapped in yet
      const { disk } = world.machine
      disk.flipBit(disk.filePaths().find((path) => path.endsWith('.segment')) ?? '', 64 + 300)
      const read = async () =>
        log.read({ from: log.startOffset(), bytesMax: 1, verifiesBodies: true })
      await expect(read()).rejects.toMatchObject({ code: 'corrupt' })
      expect((await compacting).cleanedTo).toBeGreaterThan(50)
      expect(log.corruptFrom()).toBeUndefined() // the new file is intact, so the log must not stay corrupt from 0
      await read()
    },
    { settings: { tailCacheBytes: 0, checkpointBytes: kib, directBytesMin: 64 * kib } },
  )
})
