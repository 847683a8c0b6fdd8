/** Tests that a range is replaced, and a hole is appended, atomically under a power loss at any time. */
import { expect, test } from 'vitest'
import { present } from '../../../../../src/base/assert.ts'
import { concatBytes, equalBytes } from '../../../../../src/base/bytes.ts'
import { epoch, offset } from '../../../../../src/base/id.ts'
import { fillPart } from '../../../../../src/log/partitions/core/repair/range-parts.ts'
import { type FlushMode } from '../../../../../src/log/storage/log-policy.ts'
import { type PartitionLog } from '../../../../../src/log/storage/partition-log.ts'
import { extentKey } from '../../../../../src/log/storage/table/keys.ts'
import {
  createBatch,
  createLog,
  type StorageFixture,
} from '../../../../sim/scenarios/storage/storage-fixture.ts'
import { segmentBytes, sleepOutside, withFixture } from '../../../../sim/crash-matrix.ts'

const options = { settings: { tailCacheBytes: 0 } }
const batchAt = (base: number): Uint8Array => createBatch({ base, tag: `<${base}>`, bytes: 300 })
const batches = Array.from({ length: 12 }, (_, base) => batchAt(base))

async function filledLog(world: StorageFixture, flush: FlushMode = 'ack'): Promise<PartitionLog> {
  const log = await createLog(await world.open(), 0, flush)
  for (const batch of batches) await log.append(batch.slice())
  await log.checkpoint()
  return log
}

function flip({ machine: { disk } }: StorageFixture, base: number, position: number): void {
  for (const path of disk.filePaths().filter((each) => each.endsWith('.segment'))) {
    const entry = disk.find(path)
    const bytes = entry?.type === 'file' ? entry.inode.read(0, entry.inode.size) : []
    const at = Buffer.from(bytes).indexOf(batchAt(base))
    if (at >= 0) disk.flipBit(path, at + position)
  }
}

/** One character per offset: `.` if its batch is right, `x` if the read fails, and `!` if it returns anything else. */
async function contentsOf(log: PartitionLog): Promise<string> {
  let contents = ''
  for (let from = 0; from < log.endOffset(); from++)
    try {
      const { slices } = await log.read({ from: offset(from), bytesMax: 1, verifiesBodies: true })
      contents += equalBytes(concatBytes(slices), batchAt(from)) ? '.' : '!'
    } catch {
      contents += 'x'
    }
  return contents
}

/** Replaces the stored range at an offset, with the intact batches from `first` up to `next`. */
async function repair(
  log: PartitionLog,
  at: number,
  first: number,
  next: number,
): Promise<boolean> {
  const stored = present(await log.inspect(offset(at)), 'a stored range')
  const supplied = [
    { first: offset(first), next: offset(next), batches: batches.slice(first, next) },
  ]
  const parts = stored.parts.flatMap((part) => (part.batches ? part : fillPart(part, supplied)))
  return log.replace(stored, { parts })
}

async function reopen(world: StorageFixture, flush: FlushMode = 'ack'): Promise<PartitionLog> {
  world.powerOff()
  return createLog(await world.open(), 0, flush)
}

const crashTimesMs = Array.from({ length: 30 }, (_, step) => step * 0.4).concat(1000)

test('a power loss during a repair leaves the old or the new range', async () => {
  const seen = new Set<string>()
  for (const crashMs of crashTimesMs)
    await withFixture(
      `repair ${crashMs}`,
      async (world) => {
        const log = await filledLog(world)
        for (const base of [4, 5]) flip(world, base, 100)
        expect(await contentsOf(log)).toBe('xxxxxxxxxxxx')
        await Promise.race([repair(log, 4, 5, 6), sleepOutside(world, crashMs)])
        const again = await reopen(world)
        seen.add(await contentsOf(again))
        expect(await repair(again, 4, 4, 6)).toBe(true)
        const last = await reopen(world)
        expect([await contentsOf(last), last.corruptRanges()]).toEqual(['............', []])
        await last.restartAt(offset(12))
        await world.sleep(120_000)
        expect(segmentBytes(world), 'every replaced byte is reclaimed').toBeLessThan(200)
      },
      options,
    )
  expect([...seen].sort()).toEqual(['....x.......', 'xxxxxxxxxxxx'])
})

test('a batch that stays corrupt keeps its bytes, and is served again if they turn out to be intact', async () => {
  await withFixture(
    1,
    async (world) => {
      const log = await filledLog(world)
      flip(world, 4, 100)
      await contentsOf(log)
      await repair(log, 4, 0, 0)
      expect(await contentsOf(log)).toBe('....x.......')
      const { extent } = present(await log.inspect(offset(4)), 'a stored range')
      const path = world.machine.disk
        .filePaths()
        .find((each) => Number.parseInt(each.split('/').at(-1), 16) === extent.fileId)
      world.machine.disk.flipBit(path, extent.position + 100)
      expect(await contentsOf(await reopen(world))).toBe('............')
    },
    options,
  )
})

test('a lost row is repaired, and the log is clean at the next startup', async () => {
  await withFixture(
    1,
    async (world) => {
      await filledLog(world)
      const log = await reopen(world)
      const table = world.machine.disk.find(`${world.path}/table`)
      if (table?.type !== 'database') throw new Error('no table')
      table.database.flipBit(extentKey('extent', 1, 11), 77)
      await expect(log.read({ from: offset(5), bytesMax: 1 })).rejects.toMatchObject({
        code: 'corrupt',
      })
      expect(await repair(log, 5, 0, 12)).toBe(true)
      world.powerOff()
      const directory = await world.open()
      expect(directory.report.uncleanLogs).toEqual([])
      expect(await contentsOf(await createLog(directory, 0))).toBe('............')
    },
    options,
  )
})

test('a truncation inside a corrupt extent leaves the offsets before it to a repair', async () => {
  await withFixture(
    1,
    async (world) => {
      const log = await filledLog(world)
      flip(world, 9, 10)
      await log.truncateTo(offset(6))
      await log.append(batchAt(6))
      const again = await reopen(world)
      expect(await contentsOf(again)).toBe('xxxxxx.')
      await repair(again, 0, 0, 6)
      expect(await contentsOf(again)).toBe('.......')
    },
    options,
  )
})

test.each(['ack', 'interval'] as const)(
  'after a power loss, a hole is absent or fails reads, with flush=%s',
  async (flush) => {
    const seen = new Set<string>()
    for (const crashMs of crashTimesMs)
      await withFixture(
        `hole ${crashMs}`,
        async (world) => {
          const log = await filledLog(world, flush)
          // Replay must not apply this truncation to the hole.
          await log.append(batchAt(12))
          await log.truncateTo(offset(12))
          const append = async (): Promise<void> => {
            await log.appendHole({ first: offset(12), next: offset(15), epoch: epoch(1) })
            await log.append(batchAt(15))
            await world.sleep(30)
          }
          await Promise.race([append(), sleepOutside(world, crashMs)])
          seen.add((await contentsOf(await reopen(world, flush))).slice(12))
        },
        options,
      )
    expect(['', '.', 'xxx', 'xxx.']).toEqual(expect.arrayContaining([...seen]))
    expect([...seen]).toEqual(expect.arrayContaining(['', 'xxx.']))
  },
)
