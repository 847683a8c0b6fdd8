/** Tests reads of batches that have left the tail, but are in the page cache. */
import { expect, test } from 'vitest'
import { releaseSlice } from '../../../../../src/base/buffer-refcount.ts'
import { concatBytes } from '../../../../../src/base/bytes.ts'
import { offset } from '../../../../../src/base/id.ts'
import { openSimHost } from '../../../../../src/host/system/sim-host.ts'
import { segmentHeaderBytes } from '../../../../../src/log/storage/files/segment-files.ts'
import { type PartitionLog } from '../../../../../src/log/storage/partition-log.ts'
import {
  createBatch,
  createLog,
  StorageFixture,
} from '../../../../sim/scenarios/storage/storage-fixture.ts'

const host = openSimHost()
const batches = Array.from({ length: 60 }, (_, base) =>
  createBatch({ base, tag: `${base} `, bytes: 300_000 }),
)

/** Runs `work` with a log of 18 MB in segment files, whose appends had two batches each. */
async function withLog(
  work: (log: PartitionLog, world: StorageFixture) => Promise<void>,
): Promise<void> {
  const world = new StorageFixture({ seed: 'cached', host, settings: { tailCacheBytes: 0 } })
  world.machine.disk.cachedFraction = 1
  await world.scheduler.run(async () => {
    await world.format()
    const directory = await world.open()
    const log = await createLog(directory, 0, 'ack', 1e9)
    for (let at = 0; at < batches.length; at += 2)
      await log.append(concatBytes(batches.slice(at, at + 2)))
    await world.sleep(300)
    await work(log, world)
    await directory.close()
  })
}

/** Reads three batches, compares them with those that were appended, and returns whether the read had to wait. */
async function hasWaited(log: PartitionLog, at: number): Promise<boolean> {
  const pending = log.read({ from: offset(at), bytesMax: 1_000_000, readsAhead: true })
  const { slices, nextOffset } = await pending
  expect(nextOffset).toBe(at + 3)
  expect(Buffer.concat(slices).equals(concatBytes(batches.slice(at, at + 3)))).toBe(true)
  slices.forEach(releaseSlice)
  return pending instanceof Promise
}

test('a scan never reads the disk, and waits only for its rows and after 16 MiB', async () => {
  await withLog(async (log, { machine }) => {
    const readCount = machine.disk.faults.count('read')
    const waitedAt: number[] = []
    for (let at = 0; at < batches.length; at += 3) if (await hasWaited(log, at)) waitedAt.push(at)
    expect(waitedAt).toEqual([0, 57])
    // The one read is the table seek.
    expect(machine.disk.faults.count('read') - readCount).toBeLessThanOrEqual(1)
  })
})

test('a reader stops prefetching when it reaches batches that are cached', async () => {
  await withLog(async (log, world) => {
    const { disk } = world.machine
    disk.cachedFraction = 0
    await log.read({ from: offset(0), bytesMax: 700_000, readsAhead: true })
    await world.sleep(10)
    disk.cachedFraction = 1
    const readCount = disk.faults.count('read')
    for (let from = offset(2); from < batches.length;) {
      from = (await log.read({ from, bytesMax: 1_000_000, readsAhead: true })).nextOffset
      await world.sleep(10)
    }
    expect(disk.faults.count('read')).toBe(readCount)
  })
})

test('a corrupt offset in a cached page is quarantined, and the batches before it are served', async () => {
  await withLog(async (log, { machine: { disk } }) => {
    await hasWaited(log, 0)
    for (const path of disk.filePaths().filter((each) => each.endsWith('.segment'))) {
      const entry = disk.find(path)
      const bytes = entry?.type === 'file' ? entry.inode.read(0, entry.inode.size) : []
      const at = Buffer.from(bytes).indexOf(batches[11].subarray(0, 61), segmentHeaderBytes)
      if (at >= 0) disk.flipBit(path, at + 7)
    }
    const query = { bytesMax: 1_000_000, readsAhead: true }
    expect((await log.read({ ...query, from: offset(8) })).nextOffset).toBe(10)
    await expect(log.read({ ...query, from: offset(10) })).rejects.toMatchObject({
      code: 'corrupt',
    })
    expect(log.corruptRanges()).toMatchObject([{ first: 10, next: 12 }])
    await hasWaited(log, 12)
  })
})
