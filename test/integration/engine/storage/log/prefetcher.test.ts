/**
 * Tests prefetching for sequential readers. A read that completes without simulated time passing was served from
 * memory.
 */
import { expect, test } from 'vitest'
import { concatBytes } from '../../../../../src/base/bytes.ts'
import { offset } from '../../../../../src/base/id.ts'
import { releaseSlice } from '../../../../../src/base/buffer-refcount.ts'
import { openSimHost } from '../../../../../src/edge/system/sim-host.ts'
import { type LogQuery } from '../../../../../src/engine/storage/log-query.ts'
import { type PartitionLog } from '../../../../../src/engine/storage/partition-log.ts'
import {
  createBatch,
  createLog,
  StorageFixture,
} from '../../../../../src/sim/storage/storage-fixture.ts'

const host = openSimHost()
/** Two batches exceed one extent, so each disk read returns one batch. */
const batches = [0, 1, 2].map((base) => createBatch({ base, tag: `${base} `, bytes: 600_000 }))

/** Runs `work` with a log on disk whose first batch was read, and whose second has since been prefetched. */
async function afterFirstRead(
  work: (log: PartitionLog, world: StorageFixture) => Promise<void>,
): Promise<void> {
  const world = new StorageFixture({ seed: 'ahead', host, settings: { tailCacheBytes: 0 } })
  await world.scheduler.run(async () => {
    await world.format()
    const directory = await world.open()
    const log = await createLog(directory, 0)
    for (const batch of batches) await log.append(batch.slice())
    await world.sleep(300)
    expect(await read(log, 0)).toEqual(textOf(batches[0]))
    await world.sleep(10)
    await work(log, world)
    await directory.close()
  })
}

async function read(log: PartitionLog, at: number, more?: Partial<LogQuery>): Promise<string> {
  const query = { from: offset(at), bytesMax: 1_000_000, readsAhead: true, ...more }
  const { slices } = await log.read(query)
  const text = textOf(concatBytes(slices))
  slices.forEach(releaseSlice)
  return text
}

/** Strings compare much faster than arrays. */
function textOf(bytes: Uint8Array = new Uint8Array(0)): string {
  return Buffer.from(bytes).toString('latin1')
}

test('a sequential reader does not wait for the disk', async () => {
  await afterFirstRead(async (log, world) => {
    for (const at of [1, 2]) {
      const requestedAtMs = world.clock.nowMs()
      expect(await read(log, at)).toBe(textOf(batches[at]))
      expect(world.clock.nowMs()).toBe(requestedAtMs)
      await world.sleep(10)
    }
  })
})

test('prefetched records that were since truncated are not returned', async () => {
  await afterFirstRead(async (log, world) => {
    await log.truncateTo(offset(1))
    const other = createBatch({ base: 1, tag: 'other', bytes: 600_000 })
    await log.append(other)
    await log.append(createBatch({ base: 2, tag: 'last', bytes: 600_000 }))
    await world.sleep(300)
    expect(await read(log, 1)).toBe(textOf(other))
  })
})

test("prefetched records beyond a reader's upper limit are not returned", async () => {
  await afterFirstRead(async (log) => {
    await log.append(createBatch({ base: 3, count: 2, tag: 'two', bytes: 600_000 }))
    await log.append(createBatch({ base: 5, tag: 'last', bytes: 600_000 }))
    await read(log, 2)
    expect(await read(log, 3, { upTo: offset(4) })).toBe('')
  })
})
