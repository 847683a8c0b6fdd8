/**
 * Checks that the space of deleted records in shared files is reclaimed, whichever log writes to those files and
 * whenever the records were deleted.
 */
import { expect, test } from 'vitest'
import { partitionIndex } from '../../../../../src/base/id.ts'
import { type LogDirectory } from '../../../../../src/log/storage/log-directory.ts'
import { sizeOnlyPolicy } from '../../../../../src/log/storage/log-policy.ts'
import { Throttle } from '../../../../../src/runtime/throttle.ts'
import { compactionTask, keyedBatch } from '../../../../sim/scenarios/storage/keyed-log.ts'
import {
  createLog,
  partition,
  type StorageFixture,
  topicOf,
} from '../../../../sim/scenarios/storage/storage-fixture.ts'
import { expectIntact, withFixture, segmentBytes, Writer } from '../../../../sim/crash-matrix.ts'

const kib = 1024
const mib = 1024 * kib
/** A broker's settings, but with smaller files. */
const settings = {
  journalBytes: 4 * mib,
  journalFirstBytes: 4 * mib,
  directBytesMin: 32 * kib,
  ownFileBytesMin: 256 * kib,
  checkpointBytes: 64 * kib,
  uncheckpointedBytesMax: 64 * mib,
  sharedFileBytes: 4 * mib,
  topicWriterCount: 64,
}
const neighbour = partitionIndex(1)

/** Returns the bytes in segment files once the directory is idle. Also verifies the records of `kept`. */
async function bytesOnDisk(world: StorageFixture, kept: readonly Writer[]): Promise<number> {
  await world.sleep(60_000)
  const bytes = segmentBytes(world)
  world.kill()
  await expectIntact(world, kept)
  return bytes
}

async function reopened(world: StorageFixture, directory: LogDirectory): Promise<LogDirectory> {
  await directory.close()
  world.kill()
  return world.open()
}

function bytesOf(writers: readonly Writer[]): number {
  return writers.flatMap(({ batches }) => batches).reduce((sum, { length }) => sum + length, 0)
}

test('a log larger than one write is evacuated completely', async () => {
  await withFixture(
    'large',
    async (world) => {
      const directory = await world.open()
      const kept = new Writer(await createLog(directory, 0, 'ack', 1e9))
      const dropped = new Writer(await createLog(directory, 1, 'ack', 1e9))
      for (let left = 160; left > 0; left--) {
        await kept.append(1, 100 * kib)
        await dropped.append(2, 100 * kib)
      }
      await world.sleep(500)
      await directory.dropLog(topicOf(1), partition)
      const bytes = await bytesOnDisk(world, [kept])
      expect(bytes).toBeLessThan(bytesOf([kept]) + 3 * settings.sharedFileBytes)
    },
    { settings: { ...settings, topicWriterCount: 1 } },
  )
})

for (const isReopened of [false, true])
  test(`mostly dead files of idle topics are evacuated (reopened: ${isReopened})`, async () => {
    await withFixture(
      'idle',
      async (world) => {
        let directory = await world.open()
        const kept: Writer[] = []
        for (let topic = 0; topic < 12; topic++) {
          const log = new Writer(await createLog(directory, topic, 'ack', 1e9))
          const policy = sizeOnlyPolicy('ack', 1e9)
          const beside = { topicId: topicOf(topic), partition: neighbour, policy }
          const dropped = new Writer(await directory.createLog(beside))
          await log.append(2, 40 * kib)
          await dropped.append(30, 100 * kib)
          await log.append(1, 40 * kib)
          kept.push(log)
        }
        await world.sleep(500)
        for (let topic = 0; topic < 12; topic++) await directory.dropLog(topicOf(topic), neighbour)
        if (isReopened) directory = await reopened(world, directory)
        const bytes = await bytesOnDisk(world, kept)
        expect(bytes).toBeLessThan(2 * bytesOf(kept) + 3 * settings.sharedFileBytes)
      },
      { settings },
    )
  })

test.each([false, true])(
  'dead space next to a log is reclaimed (during its compaction: %s)',
  async (isCompacted) => {
    await withFixture(
      'beside',
      async (world) => {
        const directory = await world.open()
        const kept = await createLog(directory, 0, 'ack', mib)
        const dropped = await createLog(directory, 1, 'ack', 1e9)
        for (let n = 0; n < 160; n++)
          for (const log of [kept, dropped, dropped])
            await log.append(
              keyedBatch(log.endOffset(), [[`${log.endOffset()}`, 'x'.repeat(100 * kib)]]),
            )
        await world.sleep(500)
        const throttle = new Throttle(world.clock, () => 4 * mib)
        const task = compactionTask(kept, world.clock, { throttle, segmentBytes: 1 })
        const compacting = isCompacted ? kept.compact(task) : undefined
        await world.sleep(100)
        await directory.dropLog(topicOf(1), partition)
        await compacting
        await world.sleep(600_000)
        expect(segmentBytes(world)).toBeLessThan(16 * mib + 3 * settings.sharedFileBytes)
      },
      { settings: { ...settings, topicWriterCount: 1 } },
    )
  },
)
