/** Truncates a log, or advances its start, while a slow compaction is reading extents whose files are being deleted. */
import { expect, test } from 'vitest'
import { offset } from '../../src/base/id.ts'
import { Throttle } from '../../src/runtime/throttle.ts'
import { type PartitionLog } from '../../src/log/storage/partition-log.ts'
import { compactionTask, keyedBatch, readKeyed } from './scenarios/storage/keyed-log.ts'
import { createLog } from './scenarios/storage/storage-fixture.ts'
import { withFixture } from './crash-matrix.ts'

const kib = 1024
const settings = { tailCacheBytes: 0, checkpointBytes: kib, directBytesMin: 64 * kib }

async function write(log: PartitionLog, count: number): Promise<void> {
  for (let left = count; left > 0; left--) {
    const base = log.endOffset()
    await log.append(keyedBatch(base, [[`${base % 7}`, 'value '.repeat(50)]], 1))
  }
}

async function truncateAndRewrite(log: PartitionLog): Promise<void> {
  await log.truncateTo(offset(2))
  await write(log, 70)
}

for (const { name, afterMs, change } of [
  { name: 'cut and written again', afterMs: 1700, change: truncateAndRewrite },
  {
    name: 'begun later',
    afterMs: 500,
    change: async (log: PartitionLog) => log.startAt(offset(55)),
  },
])
  test(`a log that is ${name} during a slow compaction is not reported as corrupt`, async () => {
    await withFixture(
      name,
      async (world) => {
        const log = await createLog(await world.open(), 0, 'ack', 4 * kib)
        await write(log, 60)
        await world.sleep(500)
        const throttle = new Throttle(world.clock, () => 4 * kib)
        const compacting = log
          .compact(compactionTask(log, world.clock, { throttle }))
          .catch((cause: unknown) => cause)
        await world.sleep(afterMs)
        await change(log)
        expect(await compacting).toMatchObject({ code: 'closed' })
        expect(log.corruptFrom()).toBeUndefined()
        const found = await readKeyed(log)
        expect(found.map((record): number => record.offset)).toEqual(
          Array.from(
            { length: log.endOffset() - log.startOffset() },
            (_, at) => log.startOffset() + at,
          ),
        )
      },
      { settings },
    )
  })
