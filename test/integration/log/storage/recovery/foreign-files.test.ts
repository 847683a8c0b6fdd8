/** Operators and tools leave copies and other files in a log directory. */
import { assert, expect, test } from 'vitest'
import {
  createLog,
  type StorageFixture,
} from '../../../../sim/scenarios/storage/storage-fixture.ts'
import {
  expectIntact,
  expectPrefix,
  noCheckpoint,
  withFixture,
  Writer,
} from '../../../../sim/crash-matrix.ts'

const renames: Record<string, (name: string) => string> = {
  'NAME.bak': (name) => `${name}.bak`,
  '._NAME': (name) => `._${name}`,
  'STEM copy.EXT': (name) => name.replace('.', ' copy.'),
  'old for the number': (name) => name.replace(/[\da-f]+\./, 'old.'),
  'a shorter number': (name) => name.replace('00', '7'),
}
const cases = ['journal', 'segments'].flatMap((part) =>
  Object.keys(renames).map((pattern) => [part, pattern]),
)

/** Copies each file of a subdirectory, and returns the paths of the copies. */
function copyFiles({ machine: { disk }, path }: StorageFixture, part: string, pattern: string) {
  const directory = `${path}/${part}`
  const paths = disk.list(directory).map((name) => {
    const copy = `${directory}/${renames[pattern](name)}`
    const entry = disk.find(`${directory}/${name}`)
    assert(entry?.type === 'file')
    const inode = entry.inode.copyTo(disk.newInode())
    disk.change([directory], (names) => names.set(copy, { type: 'file', inode }))
    return copy
  })
  expect(paths).not.toEqual([])
  return paths
}

test.each(cases)('copies in %s (%s) can be added and removed again', async (part, pattern) => {
  const run = async (world: StorageFixture): Promise<void> => {
    const directory = await world.open()
    const first = new Writer(await createLog(directory, 0))
    await first.append(20, 5000)
    await directory.close()
    world.kill()
    const copies = copyFiles(world, part, pattern)

    const second = new Writer(await createLog(await world.open(), 1))
    await second.append(60, 300, 2)
    world.kill()
    const { disk } = world.machine
    expect(copies.filter((path) => disk.find(path) === undefined)).toEqual([])
    for (const path of copies) disk.change([`${world.path}/${part}`], (names) => names.delete(path))
    const { report } = await expectIntact(world, [first, second])
    expect(report.uncleanLogs).toEqual([])
  }
  await withFixture(1, run, { settings: { ...noCheckpoint, journalKeptCount: 6 } })
})

test.each(cases)('older copies in %s (%s) do not affect a recovery', async (part, pattern) => {
  const run = async (world: StorageFixture): Promise<void> => {
    const writer = new Writer(await createLog(await world.open(), 0))
    await writer.append(20, 5000)
    await writer.append(3, 300)
    copyFiles(world, part, pattern)
    await writer.append(3, 300)
    world.kill()
    const { report } = await expectIntact(world, [writer])
    expect(report.uncleanLogs).toEqual([])
  }
  await withFixture(1, run, { settings: noCheckpoint })
})

test.each(['ack', 'interval'] as const)(
  'a foreign file that an earlier release wrote to is replayed, and then retired (%s)',
  async (mode) => {
    const run = async (world: StorageFixture): Promise<void> => {
      const writer = new Writer(await createLog(await world.open(), 0, mode))
      await writer.append(30, 300)
      world.kill()
      const { disk } = world.machine
      const journal = `${world.path}/journal`
      for (const copy of copyFiles(world, 'journal', 'NAME.bak'))
        disk.change([journal], (names) => names.delete(copy.replace('.bak', '')))
      disk.change([journal], (names) => names.set(`${journal}/ack-copies`, { type: 'directory' }))
      const directory = await world.open()
      expect(await expectPrefix(await createLog(directory, 0, mode), writer.batches)).toBe(30)
      await directory.close()
      expect(disk.list(journal)).not.toContain(`${mode}-000001.journal.bak`)
    }
    await withFixture(1, run, { settings: noCheckpoint })
  },
)
