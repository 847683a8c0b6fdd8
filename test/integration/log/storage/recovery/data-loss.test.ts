/**
 * Checks that every loss of records is reported, either by the recovery report or by a directory that stays offline,
 * and that there are no false reports.
 */
import { expect, test } from 'vitest'
import { offset } from '../../../../../src/base/id.ts'
import { type KeyValueStore } from '../../../../../src/ports/key-value-store.ts'
import { sizeOnlyPolicy } from '../../../../../src/log/storage/log-policy.ts'
import { extentKey } from '../../../../../src/log/storage/table/keys.ts'
import {
  appendTo,
  createBatch,
  createLog,
  readAll,
  type StorageFixture,
} from '../../../../sim/scenarios/storage/storage-fixture.ts'
import { withFixture } from '../../../../sim/crash-matrix.ts'

const mib = 1024 * 1024
const inJournal = { settings: { checkpointBytes: mib, uncheckpointedBytesMax: mib } }
/** Only a metadata directory truncates a log at a corrupt record, because nothing repairs its ranges. */
const inMetadataJournal = { ...inJournal, markEachGroup: true }

/** Flips a bit in the journal record that contains this text, or two bits in the header of its group. */
function flipInJournal(world: StorageFixture, text: string, where = 'record'): void {
  for (const [name, bytes] of world.rawContents().journals) {
    const at = Buffer.from(bytes).indexOf(text)
    if (at < 0) continue
    const header = at - (at % 4096)
    for (const position of where === 'record' ? [at] : [header + 20, header + 21])
      world.machine.disk.flipBit(`${world.path}/journal/${name}`, position)
    return
  }
  throw new Error(`no journal has ${text}`)
}

/** Opens the directory, but crashes the process after at most `batchCount` table batches. */
async function openUpTo(world: StorageFixture, batchCount: number): Promise<void> {
  let left = batchCount
  const ending = (store: KeyValueStore): KeyValueStore => {
    const write = store.batch.bind(store)
    const batch: KeyValueStore['batch'] = async (...all) =>
      left-- > 0 ? write(...all) : Promise.reject(new Error('the process ends'))
    return Object.assign(store, { batch })
  }
  await world
    .open(undefined, ({ files, stores }) => ({
      files,
      stores: {
        ...stores,
        open: async (path, options) => ending(await stores.open(path, options)),
      },
    }))
    .catch(() => undefined)
  world.kill()
}

test.each([0, 1, 2, 3, 4, 5])(
  'logs with journal corruption are reported, even after a recovery that crashed at batch %i',
  async (batchCount) => {
    const work = async (world: StorageFixture): Promise<void> => {
      const directory = await world.open()
      const logs = [await createLog(directory, 0), await createLog(directory, 1)]
      for (let count = 0; count < 3; count++)
        for (const [index, log] of logs.entries()) await appendTo(log, `<${index}:${count}>`)
      await world.sleep(200)
      world.kill()
      flipInJournal(world, '<0:1>')
      flipInJournal(world, '<1:1>')
      await openUpTo(world, batchCount)
      const { uncleanLogs } = (await world.open()).report
      expect(uncleanLogs).toMatchObject([{ endOffset: 1 }, { endOffset: 1 }])
    }
    await withFixture('broken', work, inMetadataJournal)
  },
)

test.each(['ack', 'interval'] as const)(
  'a loss found after a full disk keeps the directory offline, whether or not the log was clean before: %s',
  async (flush) => {
    const work = async (world: StorageFixture): Promise<void> => {
      await createLog(await world.open(), 0, flush)
      world.powerOff()
      const directory = await world.open()
      const log = await createLog(directory, 0, flush)
      expect(directory.report.uncleanLogs).toHaveLength(flush === 'ack' ? 0 : 1)
      for (let count = 0; count < 5; count++) await appendTo(log, `<${count}>`)
      await world.sleep(200)
      flipInJournal(world, '<2>')
      world.machine.disk.faults.inject({ on: 'write', code: 'no-space', afterCount: 0 })
      await appendTo(log, 'x').catch(() => undefined)
      await world.sleep(5000)
      expect(directory.state()).toBe('offline')
      world.kill()
      expect((await world.open()).report.uncleanLogs).toHaveLength(1)
    }
    await withFixture('lost in place', work, inMetadataJournal)
  },
)

test('a full disk while old unclean markers are cleared is not a loss', async () => {
  await withFixture('marks', async (world) => {
    await createLog(await world.open(), 0, 'interval')
    world.powerOff()
    const directory = await world.open()
    await world.sleep(200)
    const pathPrefix = `${world.path}/table`
    world.machine.disk.faults.inject({ on: 'write', code: 'no-space', afterCount: 0, pathPrefix })
    await expect(directory.acknowledgeReport()).rejects.toMatchObject({ code: 'no-space' })
    await world.sleep(5000)
    expect(directory.state()).toBe('online')
  })
})

test.each([0, 2])(
  'a replayed truncation beyond a missing row does not extend the log, with %i appends after it',
  async (appendCount) => {
    const work = async (world: StorageFixture): Promise<void> => {
      const open = async () => {
        const directory = await world.open()
        return { directory, log: await createLog(directory, 0, 'ack', mib) }
      }
      const first = await open()
      for (let count = 0; count < 10; count++) {
        await appendTo(first.log, `${count} `, { bytes: 5000 })
        await world.sleep(100)
      }
      await first.directory.close()
      world.kill()
      const { log } = await open()
      const table = world.machine.disk.find(`${world.path}/table`)
      if (table?.type !== 'database') throw new Error('no table')
      for (const at of [7, 8, 9]) table.database.flipBit(extentKey('extent', 1, 3), at)
      await expect(readAll(log)).rejects.toMatchObject({ code: 'corrupt' })
      await log.truncateTo(offset(8))
      for (let count = 0; count < appendCount; count++) await appendTo(log, 'x')
      world.kill()
      // After the loss of a table batch, a log ends at its first gap.
      const batchRow = table.database.rows.find(({ entry }) => entry.key[0] === 'b'.charCodeAt(0))
      table.database.flipBit(batchRow?.entry.key ?? new Uint8Array(0), 3)
      const last = await open()
      expect(last.directory.report.uncleanLogs).toMatchObject([{ endOffset: 3 }])
      await appendTo(last.log, 'y', { bytes: 5000 })
      await readAll(last.log)
      expect(await last.directory.close()).toBeUndefined()
    }
    await withFixture('cut beyond', work, { settings: { tailCacheBytes: 0, checkpointBytes: 1 } })
  },
)

test('two truncations inside one append that is older than segment.ms are not a loss', async () => {
  const work = async (world: StorageFixture): Promise<void> => {
    const directory = await world.open()
    const [log, other] = [await createLog(directory, 0), await createLog(directory, 1)]
    await log.configure({ ...sizeOnlyPolicy('ack', mib), segmentMs: 1000 })
    await log.append(Buffer.concat([0, 1, 2, 3, 4].map((base) => createBatch({ base, tag: 'a' }))))
    for (const tag of ['x', 'y']) await appendTo(other, tag)
    await world.sleep(2000)
    await other.truncateTo(offset(1)) // keeps the checkpointer busy
    await log.truncateTo(offset(4))
    await log.truncateTo(offset(2))
    await appendTo(log, 'b')
    await world.sleep(300)
    world.kill()
    const again = await world.open()
    expect(again.report.uncleanLogs).toEqual([])
    expect((await createLog(again, 0)).endOffset()).toBe(3)
  }
  await withFixture('two cuts', work, inJournal)
})

test('a journal hole that recovery already reported is not a new loss after a full disk', async () => {
  const work = async (world: StorageFixture): Promise<void> => {
    const first = await world.open()
    const log = await createLog(first, 0)
    await appendTo(await createLog(first, 1), 'held')
    for (let count = 0; count < 3; count++) await appendTo(log, `<${count}>`)
    await world.sleep(200)
    world.kill()
    flipInJournal(world, '<1>', 'header')
    const directory = await world.open()
    expect(directory.report.uncleanLogs).toHaveLength(2)
    await world.sleep(2000)
    world.machine.disk.faults.inject({ on: 'write', code: 'no-space', afterCount: 0 })
    await expect(appendTo(await createLog(directory, 0), 'x')).rejects.toThrow(
      'does not accept writes',
    )
    await world.sleep(5000)
    expect(directory.state()).toBe('online')
  }
  await withFixture('old hole', work, inJournal)
})
