/**
 * Each file operation × each error × a restart or a reopening, for data and metadata directories. None of these faults
 * destroys synced data. The power is cut before the last comparison, so that the page cache hides nothing.
 */
import { expect, test } from 'vitest'
import { epoch, offset } from '../../src/base/id.ts'
import { CheckpointFile } from '../../src/log/storage/checkpoint-file.ts'
import { ElectionStore } from '../../src/log/storage/election-store.ts'
import { type LogDirectory } from '../../src/log/storage/log-directory.ts'
import {
  type DiskFault,
  diskFaultCodes,
  type DiskOperation,
} from '../../src/testkit/sim/disk/sim-disk-faults.ts'
import { createLog, readAll, type StorageFixture } from './scenarios/storage/storage-fixture.ts'
import { expectIntact, expectPrefix, withFixture, Writer } from './crash-matrix.ts'
import { sample } from '../sample.ts'

const step = process.env['KTH_FAULTS'] === 'all' ? 1 : 7
const settings = { tailCacheBytes: 0, openFilesMax: 2 }
/** No second journal file is needed, whose creation would receive the fault. */
const largeJournal = { journalFirstBytes: 256 * 1024, journalBytes: 256 * 1024 }
const cases = Object.entries(diskFaultCodes).flatMap(([on, codes]) =>
  codes.flatMap((code) =>
    ['kill', 'restart', ...(code === 'io' || code === 'denied' ? [] : ['reopening'])].map(
      (ending) => ({ on: on as DiskOperation, code, ending }),
    ),
  ),
)

/** Appends to the journal and to segment files, and reads from disk, until the fault has occurred. */
async function workUntilFault(
  world: StorageFixture,
  directory: LogDirectory,
  writers: readonly Writer[],
): Promise<void> {
  const { faults } = world.machine.disk
  for (let round = 0; faults.failedCount() === 0; round++) {
    expect(round).toBeLessThan(200)
    await Promise.allSettled([
      ...writers.map(async (writer, index) => {
        await writer.append(2, (round + index) % 2 === 0 ? 5000 : 700)
        await writer.log.read({ from: offset(round), bytesMax: 1, verifiesBodies: true })
      }),
      createAndDrop(directory),
    ])
  }
}

async function createAndDrop(directory: LogDirectory): Promise<void> {
  const log = await createLog(directory, 9)
  await new Writer(log).append(2, 5000)
  await directory.dropLog(log.topicId, log.partition)
}

/** Checks that a log has all acknowledged batches, and appends after them. */
async function resume(directory: LogDirectory, before: Writer, index: number): Promise<Writer> {
  const writer = new Writer(await createLog(directory, index))
  const count = await expectPrefix(writer.log, before.batches)
  expect(count).toBeGreaterThanOrEqual(before.ackedCount)
  writer.batches.push(...before.batches.slice(0, count))
  await writer.append(2, 5000, 2)
  return writer
}

test.each(sample(cases, 8))(
  'after $code on $on and a $ending, every log is complete and clean',
  async (each) => {
    const { on, code, ending } = each
    for (let k = cases.indexOf(each) % step; k < 28; k += step) {
      const run = async (world: StorageFixture): Promise<void> => {
        const { faults } = world.machine.disk
        let directory = await world.open()
        const modes = ['ack', 'ack', 'interval'] as const
        let writers = await Promise.all(
          modes.map(async (mode, index) => new Writer(await createLog(directory, index, mode))),
        )
        const afterCount = on === 'name' ? 0 : k
        faults.inject({ on, code, afterCount, isPersistent: k % 3 === 0 })
        await workUntilFault(world, directory, writers)
        if (ending !== 'kill') await world.sleep(2500)
        faults.clear()
        if (ending === 'reopening') await world.sleep(2500)
        else {
          if (ending === 'restart') await directory.close()
          world.kill()
          directory = await world.open()
        }
        expect(directory.state()).toBe('online')
        expect(directory.report.uncleanLogs).toEqual([])
        writers = await Promise.all(
          writers.map(async (writer, index) => resume(directory, writer, index)),
        )
        expect(await directory.close()).toBeUndefined()
        world.powerOff()
        expect((await expectIntact(world, writers)).report.uncleanLogs).toEqual([])
      }
      await withFixture(`${on} ${code} ${k}`, run, { settings, markEachGroup: k % 4 === 1 })
    }
  },
)

test.each(
  diskFaultCodes.sync.flatMap((code) => ['journal', 'segments'].map((part) => ({ code, part }))),
)(
  'what recovery keeps after a sync in $part/ failed with $code survives a power loss',
  async ({ code, part }) => {
    for (const mode of ['ack', 'interval'] as const)
      for (const ownFileBytesMin of [4096, Infinity])
        await withFixture(
          `${code} ${part} ${mode}`,
          async (world) => {
            const { faults } = world.machine.disk
            const writer = new Writer(await createLog(await world.open(), 0, mode))
            await writer.append(3, 5000)
            await world.sleep(500)
            faults.inject({ on: 'sync', code, afterCount: 0, pathPrefix: `${world.path}/${part}/` })
            await writer.append(1, part === 'journal' ? 300 : 5000).catch(() => undefined)
            await world.sleep(100)
            expect(faults.failedCount()).toBe(1)
            world.kill()
            await expectIntact(world, [writer])
            writer.ackedCount = writer.batches.length
            world.powerOff()
            await expectIntact(world, [writer])
          },
          { settings: { ...largeJournal, ownFileBytesMin } },
        )
  },
)

test.each(diskFaultCodes.sync)(
  'if the pages of a sync that failed with %s are evicted, a flush=interval log reports its loss',
  async (code) => {
    for (const bytes of [300, 5000])
      await withFixture(
        code,
        async (world) => {
          const { disk } = world.machine
          const directory = await world.open()
          const writer = new Writer(await createLog(directory, 0, 'interval'))
          await writer.append(3, bytes)
          await world.sleep(500)
          await writer.append(1, bytes)
          const pathPrefix = `${world.path}/${bytes === 300 ? 'journal' : 'segments'}/`
          disk.faults.inject({ on: 'sync', code, afterCount: 0, pathPrefix })
          await world.sleep(100)
          expect(disk.evictCleanPages()).toBe(true)
          await world.sleep(2500)
          expect(directory.state()).toBe('offline')
          world.kill()
          const again = await world.open()
          expect(again.report.uncleanLogs).toMatchObject([{ reason: 'interval', endOffset: 3 }])
          await expectPrefix(await createLog(again, 0), writer.batches)
        },
        { settings: largeJournal },
      )
  },
)

test.each<DiskFault>([
  { on: 'open', code: 'no-descriptors', afterCount: 0 },
  { on: 'open', code: 'no-memory', afterCount: 0 },
  { on: 'read', code: 'no-memory', afterCount: 0 },
  { on: 'read', code: 'io', afterCount: 0 },
])('records that were unreadable because of $code on $on are served again', async (fault) => {
  await withFixture(fault.code, async (world) => {
    const { faults } = world.machine.disk
    const first = await world.open()
    const writer = new Writer(await createLog(first, 0))
    await writer.append(10, 5000)
    await first.close()
    world.kill()
    const log = await createLog(await world.open(), 0)
    faults.inject({ ...fault, isPersistent: true, pathPrefix: `${world.path}/segments` })
    const isQuarantined = fault.code === 'io'
    await expect(readAll(log)).rejects.toMatchObject({
      code: isQuarantined ? 'corrupt' : fault.code,
    })
    faults.clear()
    if (!isQuarantined) expect(await expectPrefix(log, writer.batches)).toBe(10)
    world.kill()
    expect((await expectIntact(world, [writer])).report.uncleanLogs).toEqual([])
  })
})

test('a directory closes idle files when the process is out of descriptors', async () => {
  await withFixture(
    'idle files',
    async (world) => {
      const open = new Set<unknown>()
      const directory = await world.open(undefined, ({ files, stores }) => ({
        stores,
        files: {
          ...files,
          open: async (path, options) => {
            if (open.size >= 16)
              world.machine.disk.faults.inject({
                on: 'open',
                code: 'no-descriptors',
                afterCount: 0,
                pathPrefix: path,
              })
            const file = await files.open(path, options)
            const close = file.close.bind(file)
            open.add(file)
            return Object.assign(file, {
              close: async () => {
                open.delete(file)
                await close()
              },
            })
          },
        },
      }))
      const writer = new Writer(await createLog(directory, 0, 'ack', 16_000))
      await writer.append(120, 5000)
      expect(await expectPrefix(writer.log, writer.batches)).toBe(120)
      expect(world.machine.disk.faults.failedCount()).toBeGreaterThan(0)
    },
    { settings: { openFilesMax: 2048 } },
  )
})

test.each(diskFaultCodes.sync)(
  'a vote that is loaded after its sync failed with %s survives a power loss',
  async (code) => {
    for (let seed = 0; seed < 6; seed++)
      await withFixture(seed, async (world) => {
        const open = async (): Promise<ElectionStore> =>
          ElectionStore.open({
            files: world.machine.start().ports.files,
            path: `${world.path}/election`,
          })
        const store = await open()
        await store.save({ epoch: epoch(4) })
        world.machine.disk.faults.inject({ on: 'sync', code, afterCount: seed % 2 })
        await expect(store.save({ epoch: epoch(5) })).rejects.toMatchObject({ code })
        world.kill()
        const found = (await open()).load()
        world.powerOff()
        expect((await open()).load()).toEqual(found)
      })
  },
)

test('a checkpoint file that is out of reach for lack of descriptors is not taken for missing', async () => {
  await withFixture('checkpoint', async ({ machine, path }) => {
    const file = new CheckpointFile<number>(machine.start().ports, `${path}/checkpoint`)
    await file.save(1)
    machine.disk.faults.inject({
      on: 'open',
      code: 'no-descriptors',
      afterCount: 0,
      isPersistent: true,
    })
    await expect(file.load()).rejects.toMatchObject({ code: 'no-descriptors' })
  })
})
