/** A copy that is taken while the node writes can have a commit mark that is older than its other parts. */
import { expect, test } from 'vitest'
import { DirectoryCopy } from '../../../../sim/scenarios/disk/directory-copy.ts'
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

const subsets = ['table', 'journal', 'segments'].reduce<string[][]>(
  (found, part) => found.flatMap((subset) => [subset, [...subset, part]]),
  [[]],
)

function copyOf({ machine, path }: StorageFixture, parts: readonly string[]): DirectoryCopy {
  return new DirectoryCopy(
    machine.disk,
    parts.map((part) => `${path}/${part}`),
  )
}

test.each(subsets.map((subset) => ['mark', ...subset].join(', ')))(
  'no ID is reused if a copy has the older %s',
  async (older) => {
    await withFixture(older, async (world) => {
      let count = 0
      /** Each run reserves new blocks of IDs. The epoch makes the batches of its log unique. */
      const writeNewLog = async (): Promise<Writer> => {
        const writer = new Writer(await createLog(await world.open(), count))
        count += 1
        await writer.append(20, 5000, count)
        await world.sleep(500)
        await writer.append(8 - 2 * count, 300, count)
        world.kill()
        return writer
      }
      await writeNewLog()
      const copy = copyOf(world, older.split(', '))
      const copied = await writeNewLog()
      copy.restore()
      const added = await writeNewLog()

      const directory = await world.open()
      expect(await expectPrefix(await createLog(directory, 2), added.batches)).toBe(22)
      // Newer rows refer to files that older segments lack, so that reads are rejected.
      if (!older.includes('segments'))
        await expectPrefix(await createLog(directory, 1), copied.batches)
    })
  },
)

test('the journal of a running node is void in a copy that has the marker of a stopped one', async () => {
  const run = async (world: StorageFixture, older: readonly string[]): Promise<void> => {
    const stopped = await world.open()
    await createLog(stopped, 0)
    await stopped.close()
    world.kill()
    const copy = copyOf(world, ['sluice.properties', ...older])
    await new Writer(await createLog(await world.open(), 0)).append(30, 300, 1)
    await world.sleep(500)
    world.kill()
    copy.restore()

    const writer = new Writer(await createLog(await world.open(), 0))
    await writer.append(3, 300, 2)
    world.kill()
    const { report } = await expectIntact(world, [writer])
    expect(report.uncleanLogs).toEqual([])
  }
  const settings = { ...noCheckpoint, journalKeptCount: 6 }
  for (const older of [[], ['table', 'mark', 'segments']])
    await withFixture(1, async (world) => run(world, older), { settings })
})

test('no group number is reused if a copy has the rows of an interval log but not its journal', async () => {
  await withFixture(1, async (world) => {
    const directory = await world.open()
    const copy = copyOf(world, ['journal', 'mark'])
    const copied = new Writer(await createLog(directory, 0, 'interval'))
    await copied.append(20, 5000)
    await world.sleep(500)
    world.kill()
    copy.restore()

    const writer = new Writer(await createLog(await world.open(), 0, 'interval'))
    writer.batches.push(...copied.batches.slice(0, writer.log.endOffset()))
    await writer.append(2, 300, 2)
    world.kill()
    const log = await createLog(await world.open(), 0, 'interval')
    expect(await expectPrefix(log, writer.batches)).toBe(writer.ackedCount)
  })
})

test('a stray file with an implausible ID does not affect new files', async () => {
  await withFixture(1, async (world) => {
    const { disk } = world.machine
    const segments = `${world.path}/segments`
    const writer = new Writer(await createLog(await world.open(), 0))
    await writer.append(20, 5000)
    world.kill()
    const stray = { type: 'file', inode: disk.newInode() } as const
    disk.change([segments], (names) => names.set(`${segments}/ffffffff.segment`, stray))

    const added = new Writer(await createLog(await world.open(), 1))
    await added.append(20, 5000, 2)
    world.kill()
    await expectIntact(world, [writer, added])
  })
})
