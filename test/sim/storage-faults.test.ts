/**
 * The fault rows of the storage engine's crash matrix, one test per row: failing disks, bit rot, and power loss with
 * flush=interval.
 */
import { expect, test } from 'vitest'
import { directoryId, epoch, nodeId, offset } from '../../src/base/id.ts'
import { openSimHost } from '../../src/host/system/sim-host.ts'
import { ElectionStore } from '../../src/log/storage/election-store.ts'
import { extentKey, idKey } from '../../src/log/storage/table/keys.ts'
import { type LogRead } from '../../src/log/storage/log-query.ts'
import { createLog, StorageFixture, topicOf } from './scenarios/storage/storage-fixture.ts'
import { expectIntact, withFixture, noCheckpoint, expectPrefix, Writer } from './crash-matrix.ts'
import { sample } from '../sample.ts'

const faults = [
  { on: 'write', code: 'no-space' },
  { on: 'write', code: 'io' },
  { on: 'sync', code: 'io' },
] as const

test.each(sample(faults))(
  'after $code on any k-th $on, reads continue and acknowledged records survive',
  async (fault) => {
    for (let k = 0; k < 60; k++) {
      await withFixture(`${fault.on} ${fault.code} ${k}`, async (world) => {
        const directory = await world.open()
        const writers = await Promise.all(
          [0, 1].map(async (index) => new Writer(await createLog(directory, index))),
        )
        world.machine.disk.faults.inject({ ...fault, afterCount: k })
        await Promise.allSettled(
          writers.map(async (writer, index) => writer.append(40, index === 0 ? 5000 : 700)),
        )
        if (directory.state() === 'offline') {
          for (const writer of writers) {
            expect(writer.log.endOffset()).toBe(writer.log.durableOffset())
            expect(await expectPrefix(writer.log, writer.batches)).toBeGreaterThanOrEqual(
              writer.ackedCount,
            )
            await expect(writer.append(1, 100)).rejects.toThrow()
          }
        }
        if (directory.state() === 'full') {
          while (directory.state() !== 'online') await directory.stateChanged.wait()
          for (const writer of writers)
            expect(await expectPrefix(writer.log, writer.batches)).toBeGreaterThanOrEqual(
              writer.ackedCount,
            )
        }
        world.powerOff()
        await expectIntact(world, writers)
      })
    }
  },
)

test('a directory becomes full when the disk does, and recovers automatically when space returns', async () => {
  await withFixture(12, async (world) => {
    const { disk } = world.machine
    const directory = await world.open()
    const writer = new Writer(await createLog(directory, 0))
    await writer.append(10, 5000)
    disk.capacityBytes = disk.usedBytes() + 8000
    await expect(writer.append(100, 5000)).rejects.toMatchObject({ code: 'no-space' })
    expect(directory.state()).toBe('full')
    expect(await expectPrefix(writer.log, writer.batches)).toBe(writer.ackedCount)
    disk.capacityBytes = disk.usedBytes() + 8000 // A journal file may have been deleted just then.
    await world.sleep(5000)
    expect(directory.state()).toBe('full')
    disk.capacityBytes = Infinity
    while (directory.state() !== 'online') await directory.stateChanged.wait()
    writer.batches.length = await expectPrefix(writer.log, writer.batches)
    await writer.append(5, 5000, 2)
    expect(await expectPrefix(writer.log, writer.batches)).toBe(writer.batches.length)
  })
})

test('an unclean log is reported until the report is acknowledged', async () => {
  await withFixture(13, async (world) => {
    await new Writer(await createLog(await world.open(), 0, 'interval')).append(10, 300)
    world.powerOff()
    expect((await world.open()).report.uncleanLogs).toHaveLength(1)
    world.kill()
    const third = await world.open()
    expect(third.report.uncleanLogs).toHaveLength(1)
    await third.acknowledgeReport()
    world.kill()
    expect((await world.open()).report.uncleanLogs).toHaveLength(0)
  })
})

test('with flush=interval, a process kill loses nothing, and a power loss loses a suffix and makes the log unclean', async () => {
  for (let seed = 0; seed < 20; seed++) {
    await withFixture(`interval ${seed}`, async (world) => {
      const directory = await world.open()
      const writer = new Writer(await createLog(directory, 0, 'interval'))
      await writer.append(30, seed % 2 === 0 ? 5000 : 500)
      world.kill()
      const killed = await expectIntact(world, [writer])
      expect(killed.report.uncleanLogs).toEqual([])
      const log = await createLog(killed, 0)
      const synced: number = log.endOffset()
      await world.sleep(200)
      const more = new Writer(log)
      more.batches.push(...writer.batches)
      await more.append(10, 500)
      world.powerOff()
      const again = await world.open()
      expect(again.report.uncleanLogs).toMatchObject([{ reason: 'interval' }])
      const count = await expectPrefix(await createLog(again, 0), more.batches)
      expect(count).toBeGreaterThanOrEqual(synced)
      expect(again.report.uncleanLogs[0]?.endOffset).toBe(count)
    })
  }
})

test('two flipped bits in any row are corrected, and more are detected', async () => {
  for (let byteAt = 0; byteAt < 60; byteAt++) {
    const bitCount = [1, 2, 3, 3, 5][byteAt % 5]
    await withFixture(`row ${byteAt}`, async (world) => {
      const directory = await world.open()
      const writers = await Promise.all(
        [0, 1].map(async (index) => new Writer(await createLog(directory, index))),
      )
      for (const writer of writers) await writer.append(30, 1500)
      await directory.close()
      world.kill()
      const table = world.machine.disk.find(`${world.path}/table`)
      if (table?.type !== 'database') throw new Error('no table')
      const keys = table.database.rows
        .map(({ entry }) => entry.key)
        .filter((key) =>
          [idKey('tail', 1), idKey('log', 1), extentKey('extent', 1, 0)].some(
            (like) => like[0] === key[0] && key[4] === 1,
          ),
        )
      const key = keys[byteAt % keys.length]
      if (key === undefined) throw new Error('no row')
      for (let count = 0; count < bitCount; count++) table.database.flipBit(key, byteAt * 7 + count)
      const isLogRow = key[0] === idKey('log', 1)[0]
      if (isLogRow && bitCount > 2) {
        await expect(world.open()).rejects.toMatchObject({ code: 'corrupt' })
        return
      }
      const again = await world.open()
      const log = await createLog(again, 0)
      const { uncleanLogs } = again.report
      if (bitCount <= 2) {
        expect([uncleanLogs, await expectPrefix(log, writers[0].batches)]).toEqual([[], 30])
      } else if (log.corruptFrom() === undefined) {
        expect(uncleanLogs).toMatchObject([{ topicId: topicOf(0), reason: 'corrupt' }])
        await expectPrefix(log, writers[0].batches)
      } else {
        expect([uncleanLogs, log.endOffset()]).toEqual([[], 30])
        await expect(expectPrefix(log, writers[0].batches)).rejects.toMatchObject({
          code: 'corrupt',
        })
      }
      expect(await expectPrefix(await createLog(again, 1), writers[1]?.batches ?? [])).toBe(30)
    })
  }
})

test('a table batch that LevelDB lost makes every log of the directory unclean', async () => {
  await withFixture(16, async (world) => {
    const directory = await world.open()
    const writer = new Writer(await createLog(directory, 0))
    await writer.append(30, 1500)
    await directory.close()
    world.kill()
    const table = world.machine.disk.find(`${world.path}/table`)
    if (table?.type !== 'database') throw new Error('no table')
    const numbers = table.database.rows.filter(({ entry }) => entry.key[0] === 'b'.charCodeAt(0))
    table.database.flipBit(numbers.at(-2)?.entry.key ?? new Uint8Array(0), 3)
    const again = await world.open()
    expect(again.report.uncleanLogs).toMatchObject([{ reason: 'corrupt' }])
    expect(await expectPrefix(await createLog(again, 0), writer.batches)).toBe(30)
  })
})

test('a flipped bit in the journal below the commit mark is corrected or quarantined, never served', async () => {
  for (let at = 0; at < 40; at++) {
    await withFixture(
      `journal ${at}`,
      async (world) => {
        const directory = await world.open()
        const writer = new Writer(await createLog(directory, 0))
        await writer.append(20, 900)
        await world.sleep(100)
        world.kill()
        // After the initial group, each group is one batch of 900 bytes at a 4 KiB boundary.
        const position = 4096 * (1 + (at % 6)) + ((at * 53) % 1000)
        world.machine.disk.flipBit(`${world.path}/journal/ack-000001.journal`, position, at % 8)
        const again = await world.open()
        const log = await createLog(again, 0)
        expect(again.report.uncleanLogs).toEqual([])
        expect(log.endOffset()).toBe(20)
        if (log.corruptFrom() === undefined) {
          await expectPrefix(log, writer.batches)
          return
        }
        expect(log.corruptRanges()).toEqual([{ first: at % 6, next: (at % 6) + 1 }])
        for (const [from, batch] of writer.batches.entries()) {
          const read = async (): Promise<LogRead> => log.read({ from: offset(from), bytesMax: 1 })
          if (from === at % 6) await expect(read()).rejects.toMatchObject({ code: 'corrupt' })
          else expect(Buffer.concat((await read()).slices).equals(batch)).toBe(true)
        }
      },
      { settings: noCheckpoint },
    )
  }
})

test('a flipped bit in a segment file fails reads of that range as corrupt, and the rest is served', async () => {
  await withFixture(
    18,
    async (world) => {
      const directory = await world.open()
      const log = await createLog(directory, 0)
      const writer = new Writer(log)
      for (let left = 6; left > 0; left--) {
        await writer.append(1, 5000)
        await world.sleep(100)
      }
      const path = world.machine.disk.filePaths().find((each) => each.endsWith('.segment')) ?? ''
      // Corrupts the header of the third batch.
      world.machine.disk.flipBit(path, 64 + 2 * (writer.batches[0]?.length ?? 0) + 30)
      const from = async (at: number): Promise<LogRead> =>
        log.read({ from: offset(at), bytesMax: 1 })
      await expect(from(2)).rejects.toMatchObject({ code: 'corrupt' })
      expect((await from(0)).nextOffset).toBe(1)
      expect((await from(4)).nextOffset).toBe(5)
      await directory.close()
      world.kill()
      // The corruption is remembered and affects nothing else: every acknowledged record keeps its offset.
      const again = await world.open()
      expect(again.report.uncleanLogs).toEqual([])
      const same = await createLog(again, 0)
      expect(same.corruptFrom()).toBe(2)
      await expect(same.read({ from: offset(2), bytesMax: 1 })).rejects.toMatchObject({
        code: 'corrupt',
      })
      expect((await same.read({ from: offset(0), bytesMax: 1e6 })).nextOffset).toBe(2)
      expect((await same.read({ from: offset(3), bytesMax: 1e6 })).nextOffset).toBe(6)
      // Rebuilds the log by truncating and rewriting it.
      await same.truncateTo(offset(2))
      const rebuilt = new Writer(same)
      rebuilt.batches.push(...writer.batches.slice(0, 2))
      await rebuilt.append(6, 5000, 2)
      await again.acknowledgeReport()
      world.powerOff()
      expect((await expectIntact(world, [rebuilt])).report.uncleanLogs).toEqual([])
    },
    { settings: { tailCacheBytes: 0 } },
  )
})

test('after a flipped bit in one slot of the commit mark, the other slot is safe to use', async () => {
  for (let slot = 0; slot < 2; slot++) {
    await withFixture(
      `mark ${slot}`,
      async (world) => {
        const directory = await world.open()
        const writer = new Writer(await createLog(directory, 0))
        await writer.append(120, 1500)
        await world.sleep(100)
        world.powerOff()
        world.machine.disk.flipBit(`${world.path}/mark`, slot * 4096 + 20)
        const again = await expectIntact(world, [writer])
        expect(again.report.uncleanLogs).toEqual([])
      },
      { settings: { journalBytes: 32 * 1024 } },
    )
  }
})

test('a flipped bit in a slot of the election state cannot restore an older vote', async () => {
  for (let slot = 0; slot < 2; slot++) {
    const world = new StorageFixture({ seed: slot, host: openSimHost() })
    await world.scheduler.run(async () => {
      await world.format()
      const path = `${world.path}/election`
      const votedFor = { nodeId: nodeId(3), directoryId: directoryId('d'.repeat(22)) }
      const first = world.machine.start()
      const store = await ElectionStore.open({ files: first.ports.files, path })
      await store.save({ epoch: epoch(4), leaderId: nodeId(2) })
      await store.save({ epoch: epoch(5), votedFor })
      world.powerOff()
      world.machine.disk.flipBit(path, slot * 4096 + 17)
      const { ports } = world.machine.start()
      const again = await ElectionStore.open({ files: ports.files, path })
      expect(again.load()).toEqual({ epoch: 5, votedFor })
    })
  }
})

test('a vote that a process loaded at startup survives a power loss, even if its save was interrupted', async () => {
  for (let seed = 0; seed < 20; seed++) {
    const world = new StorageFixture({ seed, host: openSimHost() })
    await world.scheduler.run(async () => {
      await world.format()
      const path = `${world.path}/election`
      const open = async (): Promise<ElectionStore> =>
        ElectionStore.open({ files: world.machine.start().ports.files, path })
      const store = await open()
      await store.save({ epoch: epoch(4) })
      const votedFor = { nodeId: nodeId(3), directoryId: directoryId('d'.repeat(22)) }
      store.save({ epoch: epoch(5), votedFor }).catch(() => undefined)
      await new Promise<void>((resolve) => {
        world.scheduler.after(seed * 0.02, resolve)
      })
      world.kill()
      const found = (await open()).load()
      world.powerOff()
      expect((await open()).load()).toEqual(found)
    })
  }
})

test("the metadata log's commit mark follows each group, and is lowered before a truncation", async () => {
  await withFixture(
    21,
    async (world) => {
      const writer = new Writer(await createLog(await world.open(), 0))
      await writer.append(5, 200, 1)
      await writer.append(3, 200, 2)
      expect(writer.log.markedEnd()).toEqual({ epoch: 2, endOffset: 8 })
      await writer.log.truncateTo(offset(4))
      world.powerOff()
      const log = await createLog(await world.open(), 0)
      expect(log.endOffset()).toBe(4)
      expect(log.markedEnd()).toEqual({ epoch: 1, endOffset: 4 })
    },
    { markEachGroup: true },
  )
})

test('a metadata log that lost acknowledged groups stays behind its commit mark until it passes it', async () => {
  await withFixture(
    22,
    async (world) => {
      const writer = new Writer(await createLog(await world.open(), 0))
      await writer.append(8, 200, 2)
      world.kill()
      // Corrupts the last two groups.
      for (const group of [8, 7])
        for (const at of [5, 6])
          world.machine.disk.flipBit(`${world.path}/journal/ack-000001.journal`, group * 4096 + at)
      const again = await world.open()
      const log = await createLog(again, 0)
      expect(log.endOffset()).toBe(6)
      expect(log.markedEnd()).toEqual({ epoch: 2, endOffset: 8 })
      expect(again.report.uncleanLogs).toMatchObject([{ reason: 'corrupt' }])
      const next = new Writer(log)
      next.batches.push(...writer.batches.slice(0, 6))
      await next.append(1, 200, 2)
      expect(log.markedEnd()).toEqual({ epoch: 2, endOffset: 8 })
      await next.append(1, 200, 3)
      expect(log.markedEnd()).toEqual({ epoch: 3, endOffset: 8 })
    },
    { markEachGroup: true },
  )
})
