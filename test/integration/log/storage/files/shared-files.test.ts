/**
 * Checks that logs with small writes share segment files, and that the space of deleted records in those files is
 * reclaimed.
 */
import { expect, test } from 'vitest'
import {
  createLog,
  type StorageFixture,
  topicOf,
  partition,
} from '../../../../sim/scenarios/storage/storage-fixture.ts'
import { SharedSpace } from '../../../../../src/log/storage/files/shared-space.ts'
import { SharedTally } from '../../../../../src/log/storage/files/shared-tally.ts'
import { checkSharedRows } from '../../../../sim/scenarios/storage/shared-rows.ts'
import { expectIntact, withFixture, segmentBytes, Writer } from '../../../../sim/crash-matrix.ts'

const kib = 1024
const settings = { directBytesMin: 1e9, checkpointBytes: kib, sharedFileBytes: 16 * kib }

function segmentFileCount(world: StorageFixture): number {
  return world.machine.disk.filePaths().filter((path) => path.endsWith('.segment')).length
}

test('a hundred small logs share a few files', async () => {
  await withFixture(
    'shared',
    async (world) => {
      const directory = await world.open()
      const logs = Array.from({ length: 100 }, async (_, index) => createLog(directory, index))
      const writers = (await Promise.all(logs)).map((log) => new Writer(log))
      await Promise.all(writers.map(async (writer) => writer.append(3, 100)))
      await directory.close()
      expect(segmentFileCount(world)).toBeLessThan(6)
      world.kill()
      await expectIntact(world, writers)
    },
    { settings },
  )
})

test('a single mostly dead file is not evacuated yet, unless the disk is full', () => {
  const space = new SharedSpace(new Map([[7, { live: 10, written: 100 }]]), 1000)
  expect(space.filesToEvacuate(true)).toEqual(new Set()) // the journal may still refer to more of the file
  space.endReplay()
  expect(space.filesToEvacuate(false)).toEqual(new Set())
  expect(space.filesToEvacuate(true)).toEqual(new Set([7]))
})

// Found by seeds 179831010248222 and 179831010128099 of the `cluster` scenario: the node retried the evacuation
// endlessly, and did nothing else.
test('even on a full disk, an evacuated file is selected again only after a change', () => {
  const space = new SharedSpace(new Map([[7, { live: 10, written: 100 }]]), 1000)
  space.endReplay()
  const evacuate = (): readonly number[] => {
    const fileIds = space.filesToEvacuate(true)
    space.recordEvacuation(fileIds, new Map())
    return [...fileIds]
  }
  expect([evacuate(), evacuate()]).toEqual([[7], []])
  space.plan(new SharedTally())
  expect([evacuate(), evacuate()]).toEqual([[7], []])
  space.open(7)
  space.close(7)
  expect([evacuate(), evacuate()]).toEqual([[7], []])
})

test('a restarted process continues in the last shared file, unless that is mostly dead', () => {
  const spaceOf = (live: number): SharedSpace =>
    new SharedSpace(new Map([[7, { live, written: 100 }]]), 1000)
  expect(spaceOf(90).resumableFile()).toBe(7)
  expect(spaceOf(10).resumableFile()).toBeUndefined() // its live data would be moved into the same file
})

test('live data in mostly dead files is moved, and their space is reclaimed', async () => {
  await withFixture(
    'evacuated',
    async (world) => {
      const directory = await world.open()
      const kept = new Writer(await createLog(directory, 0))
      for (let round = 1; round <= 20; round++) {
        const dropped = new Writer(await createLog(directory, round))
        await Promise.all([kept.append(4, 200), dropped.append(40, 200)])
      }
      await world.sleep(200)
      const before = segmentBytes(world)
      expect(before).toBeGreaterThan(20 * 40 * 200)
      for (let round = 1; round <= 20; round++) await directory.dropLog(topicOf(round), partition)
      await world.sleep(5000)
      const liveBytes = kept.batches.reduce((sum, { length }) => sum + length, 0)
      expect(segmentBytes(world)).toBeLessThan(2 * liveBytes + 2 * settings.sharedFileBytes)
      expect(checkSharedRows(world.rawContents().rows)).toBeUndefined()
      world.powerOff()
      await expectIntact(world, [kept])
    },
    { settings },
  )
})

test('a segment does not roll before its configured size, even while files are being prepared', async () => {
  const large = { directBytesMin: 4 * kib, ownFileBytesMin: 256 * kib, checkpointBytes: 64 * kib }
  const journal = { journalBytes: 1024 * kib, journalFirstBytes: 1024 * kib }
  await withFixture(
    'roll',
    async (world) => {
      const directory = await world.open()
      const writer = new Writer(await createLog(directory, 0, 'ack', 1024 * kib))
      await writer.append(195, 5 * kib)
      await world.sleep(500)
      expect(writer.log.segments()).toHaveLength(1)
    },
    {
      settings: {
        ...large,
        ...journal,
        uncheckpointedBytesMax: 8192 * kib,
        sharedFileBytes: 1024 * kib,
      },
    },
  )
})
