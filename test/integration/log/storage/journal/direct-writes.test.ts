/** Tests which batches are written directly to a segment file, and which go through the journal. */
import { expect, test, vi } from 'vitest'
import { trackBuffer } from '../../../../../src/base/buffer-refcount.ts'
import { offset } from '../../../../../src/base/id.ts'
import { SimInode } from '../../../../../src/testkit/sim/disk/sim-inode.ts'
import { createBatch, createLog } from '../../../../sim/scenarios/storage/storage-fixture.ts'
import {
  withFixture,
  noCheckpoint,
  sleepOutside,
  segmentBytes,
} from '../../../../sim/crash-matrix.ts'

const kib = 1024
const settings = {
  ...noCheckpoint,
  directBytesMin: 4 * kib,
  directSyncBytesMin: 16 * kib,
  ownFileBytesMin: 1e9,
  journalBytes: 1024 * kib,
  journalFirstBytes: 1024 * kib,
  sharedFileBytes: 1024 * kib,
}

test('batches bypass the journal only when they are large enough to justify a separate sync', async () => {
  await withFixture(
    'direct',
    async (world) => {
      const directory = await world.open()
      const logs = await Promise.all([0, 1, 2].map(async (index) => createLog(directory, index)))
      const append = async (bytes: number): Promise<number> => {
        const before = segmentBytes(world)
        await Promise.all(
          logs.map(async (log) =>
            log.append(createBatch({ base: log.endOffset(), tag: 'x', bytes, epoch: 1 })),
          ),
        )
        return segmentBytes(world) - before
      }
      // The shared file is created on first use.
      while ((await append(8 * kib)) < 3 * 8 * kib) await sleepOutside(world, 1)
      expect(await append(5 * kib)).toBe(0)
      expect(await append(8 * kib)).toBeGreaterThan(3 * 8 * kib)
      expect(await append(100)).toBe(0)
    },
    { settings },
  )
})

test('the frame of a small append is freed when its journal write completes', async () => {
  await withFixture(
    'frame',
    async (world) => {
      const log = await createLog(await world.open(), 0)
      const batch = createBatch({ base: 0, tag: 'x', bytes: kib })
      const frame = batch.slice()
      trackBuffer(frame.buffer, [frame])
      await log.append(frame)
      expect(frame).toHaveLength(0)
      expect((await log.read({ from: offset(0), bytesMax: 2 * kib })).slices).toEqual([batch])
    },
    { settings },
  )
})

test('appends to many logs during an in-flight write share one write', async () => {
  await withFixture(
    'group',
    async (world) => {
      const directory = await world.open()
      const logs = await Promise.all(
        Array.from({ length: 200 }, async (_, index) => createLog(directory, index)),
      )
      const { faults } = world.machine.disk
      const before = faults.count('write')
      await Promise.all(
        logs.map(async (log) =>
          log.append(createBatch({ base: 0, tag: 'x', bytes: 100, epoch: 1 })),
        ),
      )
      // The first append is written at once. The others wait for it, and share the next write.
      expect(faults.count('write') - before).toBeLessThanOrEqual(2)
    },
    { settings },
  )
})

test('a small append is written as a whole page, so that the kernel need not read the page first', async () => {
  await withFixture(
    'padding',
    async (world) => {
      const log = await createLog(await world.open(), 0)
      using write = vi.spyOn(SimInode.prototype, 'write')
      await log.append(createBatch({ base: 0, tag: 'padded', bytes: 100, epoch: 1 }))
      const ranges = write.mock.calls
        .filter(([, slices]) => Buffer.concat(slices).includes('padded'))
        .map(([position, slices]) => [position % (4 * kib), Buffer.concat(slices).length])
      expect(ranges).toEqual([[0, 4 * kib]])
    },
    { settings },
  )
})

test('with flush=interval, a busy log bypasses the journal', async () => {
  await withFixture(
    'interval',
    async (world) => {
      const directory = await world.open()
      const log = await createLog(directory, 0, 'interval')
      let appendedCount = 0
      for (; segmentBytes(world) < 5 * kib && appendedCount < 10; appendedCount++) {
        await log.append(createBatch({ base: log.endOffset(), tag: 'x', bytes: 5 * kib, epoch: 1 }))
        await sleepOutside(world, 1)
      }
      expect(appendedCount).toBeLessThan(10)
    },
    { settings },
  )
})

/** The same values as in `dataStorageSettings`. */
const nodeSettings = {
  journalBytes: 32 * 1024 * kib,
  journalFirstBytes: 1024 * kib,
  checkpointBytes: 64 * kib,
  directBytesMin: 32 * kib,
  directSyncBytesMin: 256 * kib,
  ownFileBytesMin: 256 * kib,
  sharedFileBytes: 64 * 1024 * kib,
  uncheckpointedBytesMax: 64 * 1024 * kib,
  journalCountMax: 16,
}

test.each([false, true])(
  'an append too large for the journal is committed (a log start change follows it: %s)',
  async (moves) => {
    await withFixture(
      'stuck',
      async (world) => {
        const directory = await world.open()
        const log = await createLog(directory, 0)
        const append = async (bytes: number): Promise<unknown> =>
          log.append(createBatch({ base: log.endOffset(), tag: 'x', bytes, epoch: 1 }))
        await append(100)
        await append(100)
        const small = append(100)
        for (let turn = 0; turn < 3; turn++) await Promise.resolve() // its group is being written
        const large = append(500 * kib)
        const move = moves ? log.startAt(offset(1)) : Promise.resolve()
        const later = append(100)
        let doneCount = 0
        const done = (): void => {
          doneCount += 1
        }
        for (const each of [small, large, move, later]) each.then(done, () => undefined)
        for (let count = 0; count < 50; count++) await sleepOutside(world, 1000)
        expect(doneCount).toBe(4)
      },
      { settings: nodeSettings },
    )
  },
)
