/**
 * The crash rows of the storage engine's crash matrix, one test per row. Many tests sweep the time of the crash,
 * because the exact moment between two writes matters. Disk faults and bit rot are in `storage-faults.test.ts`.
 */
import { expect, test } from 'vitest'
import { offset } from '../../src/base/id.ts'
import {
  createBatch,
  createLog,
  partition,
  readAll,
  topicOf,
} from './scenarios/storage/storage-fixture.ts'
import {
  expectIntact,
  withFixture,
  noCheckpoint,
  sleepOutside,
  expectPrefix,
  segmentBytes,
  untilSyncs,
  Writer,
} from './crash-matrix.ts'

test('crash after the journal write, before the checkpoint: the journal is replayed', async () => {
  await withFixture(1, async (world) => {
    const writer = new Writer(await createLog(await world.open(), 0))
    await writer.append(20, 200)
    expect(segmentBytes(world)).toBe(0)
    world.powerOff()
    const directory = await expectIntact(world, [writer])
    expect(directory.report).toMatchObject({ wasClean: false, uncleanLogs: [] })
  })
})

test('crash after the run write, before its table batch: replay writes after the dead bytes', async () => {
  await withFixture(2, async (world) => {
    const writer = new Writer(await createLog(await world.open(), 0))
    await writer.append(45, 200)
    await world.sleep(200) // The table now references the file.
    const referenced = segmentBytes(world)
    await writer.append(45, 200)
    while (segmentBytes(world) < referenced + 8 * 1024) await world.sleep(0.2)
    const dead = segmentBytes(world)
    world.powerOff()
    const directory = await expectIntact(world, [writer])
    const again = new Writer(await createLog(directory, 0))
    again.batches.push(...writer.batches)
    await again.append(45, 200)
    await world.sleep(200)
    expect(segmentBytes(world)).toBeGreaterThan(dead + 8 * 1024)
    world.powerOff()
    await expectIntact(world, [again])
  })
})

test('crash after the table batch, before the journal is reused: its entries are ignored', async () => {
  await withFixture(3, async (world) => {
    const writer = new Writer(await createLog(await world.open(), 0))
    await writer.append(60, 200)
    await world.sleep(300)
    world.powerOff()
    await expectIntact(world, [writer])
  })
})

test('torn first write to a reused journal: the previous generation is below the floor', async () => {
  const settings = { journalBytes: 32 * 1024, checkpointBytes: 4 * 1024 }
  let reusedCount = 0
  for (let syncs = 60; syncs < 260; syncs += 4) {
    await withFixture(
      `reused ${syncs}`,
      async (world) => {
        const directory = await world.open()
        const writers = [
          new Writer(await createLog(directory, 0)),
          new Writer(await createLog(directory, 1)),
        ]
        const writing = Promise.race(writers.map(async (writer) => writer.append(400, 1500)))
        await Promise.race([writing, untilSyncs(world, syncs)])
        world.powerOff()
        const files = world.machine.disk.filePaths().filter((path) => path.includes('/ack-'))
        if (syncs * 2048 > files.length * 32 * 1024) reusedCount += 1
        await expectIntact(world, writers)
      },
      { settings },
    )
  }
  expect(reusedCount).toBeGreaterThan(20)
})

test('crash during a truncation: it is atomic, and durable once acknowledged', async () => {
  for (let step = 0; step < 24; step++) {
    await withFixture(`truncation ${step}`, async (world) => {
      const writer = new Writer(await createLog(await world.open(), 0))
      await writer.append(40, 400)
      await world.sleep(100)
      await writer.append(5, 400)
      const acknowledged = { is: false }
      const truncating = writer.log.truncateTo(offset(step % 2 === 0 ? 43 : 17)).then(() => {
        acknowledged.is = true
      })
      await Promise.race([truncating, sleepOutside(world, step * 0.3)])
      world.powerOff()
      const log = await createLog(await world.open(), 0)
      const count = await expectPrefix(log, writer.batches)
      expect(acknowledged.is ? [step % 2 === 0 ? 43 : 17] : [43, 17, 45]).toContain(count)
    })
  }
})

test('crash during a log restart: the log is unchanged, or empty at the new start offset', async () => {
  for (let step = 0; step < 16; step++) {
    await withFixture(`restart ${step}`, async (world) => {
      const writer = new Writer(await createLog(await world.open(), 0))
      await writer.append(40, 400)
      const acknowledged = { is: false }
      const moving = writer.log.restartAt(offset(100)).then(() => {
        acknowledged.is = true
      })
      await Promise.race([moving, sleepOutside(world, step * 0.3)])
      world.powerOff()
      const log = await createLog(await world.open(), 0)
      if (!acknowledged.is && log.startOffset() === 0)
        expect(await expectPrefix(log, writer.batches)).toBe(40)
      else expect([log.startOffset(), log.endOffset()]).toEqual([100, 100])
    })
  }
})

test('crash during delete and recreate: the new log never shows bytes of the old one', async () => {
  for (let step = 0; step < 24; step++) {
    await withFixture(`drop ${step}`, async (world) => {
      const directory = await world.open()
      const old = new Writer(await createLog(directory, 0))
      await old.append(40, 400)
      let fresh: Writer | undefined
      const replacing = (async () => {
        await directory.dropLog(topicOf(0), partition)
        fresh = new Writer(await createLog(directory, 0))
        await fresh.append(3, 300, 2)
      })()
      await Promise.race([replacing, sleepOutside(world, step * 0.4)])
      world.powerOff()
      const log = (await world.open()).find(topicOf(0), partition)
      if (fresh === undefined && log !== undefined) expect([0, 40]).toContain(log.endOffset())
      if (fresh === undefined) return
      if (log === undefined) throw new Error('the new log is gone')
      expect(await expectPrefix(log, fresh.batches)).toBeGreaterThanOrEqual(fresh.ackedCount)
    })
  }
})

test('a journal group that is torn, or whose files are not all durable, is discarded entirely', async () => {
  let discardedCount = 0
  for (let step = 0; step < 40; step++) {
    await withFixture(
      `group ${step}`,
      async (world) => {
        const directory = await world.open()
        const sizes = [5000, 6000, 300, 200]
        const writers = await Promise.all(
          sizes.map(async (_, index) => new Writer(await createLog(directory, index))),
        )
        for (const [index, writer] of writers.entries()) await writer.append(3, sizes[index] ?? 1)
        await world.sleep(200)
        // Appends in one turn form one group. The power fails while its files are being written.
        const before = writers.map((writer) => writer.batches.length)
        const appended = writers.map(async (writer, index) => writer.append(1, sizes[index] ?? 1))
        await Promise.race([...appended, sleepOutside(world, 0.02 + step * 0.005)])
        const isAcknowledged = writers.some(
          (writer, index) => writer.ackedCount > (before[index] ?? 0),
        )
        world.powerOff()
        const again = await world.open()
        const counts = await Promise.all(
          writers.map(async (writer, index) =>
            expectPrefix(await createLog(again, index), writer.batches),
          ),
        )
        const gained = counts.map((count, index) => count - (before[index] ?? 0))
        expect(new Set(gained).size).toBe(1)
        if (isAcknowledged) expect(gained[0]).toBe(1)
        if (gained[0] === 0) discardedCount += 1
      },
      { settings: noCheckpoint },
    )
  }
  expect(discardedCount).toBeGreaterThan(3)
})

test('a second crash during recovery gives the same log, and discarded groups stay discarded', async () => {
  for (let step = 0; step < 30; step++) {
    await withFixture(`twice ${step}`, async (world) => {
      const directory = await world.open()
      const writer = new Writer(await createLog(directory, 0))
      await writer.append(5, 5000)
      const lost = createBatch({ base: writer.log.endOffset(), tag: 'lost ', bytes: 5000 })
      await Promise.race([writer.log.append(lost), sleepOutside(world, 0.05)])
      world.powerOff()
      const opening = world.open()
      await Promise.race([opening, sleepOutside(world, step * 0.3)])
      world.powerOff()
      const again = await world.open()
      const log = await createLog(again, 0)
      const end: number = log.endOffset()
      expect(await expectPrefix(log, [...writer.batches, lost])).toBe(end)
      const next = new Writer(log)
      next.batches.push(...[...writer.batches, lost].slice(0, end))
      await next.append(2, 300, 2)
      world.powerOff()
      await expectIntact(world, [next])
    })
  }
})

test('directly written bytes that no journal entry references are never reused', async () => {
  await withFixture(8, async (world) => {
    const writer = new Writer(await createLog(await world.open(), 0))
    await writer.append(3, 5000)
    const lost = createBatch({ base: writer.log.endOffset(), tag: 'lost ', bytes: 9000 })
    const rejected = expect(writer.log.append(lost)).rejects.toThrow()
    world.machine.disk.faults.inject({
      on: 'sync',
      code: 'io',
      afterCount: 0,
      pathPrefix: `${world.path}/journal`,
    })
    await rejected
    world.powerOff()
    const directory = await expectIntact(world, [writer])
    const next = new Writer(await createLog(directory, 0))
    next.batches.push(...writer.batches)
    await next.append(3, 5000, 2)
    world.powerOff()
    await expectIntact(world, [next])
  })
})

test("a new file's directory entry is durable once any of its data is acknowledged", async () => {
  for (let seed = 0; seed < 20; seed++) {
    await withFixture(`names ${seed}`, async (world) => {
      const directory = await world.open()
      const writers = await Promise.all(
        [0, 1, 2].map(async (index) => new Writer(await createLog(directory, index))),
      )
      await Promise.all(writers.map(async (writer) => writer.append(12, 6000)))
      world.powerOff()
      await expectIntact(world, writers)
    })
  }
})

test('records that recovery reports after kill -9 survive a later power loss', async () => {
  for (let step = 0; step < 30; step++) {
    await withFixture(`vouched ${step}`, async (world) => {
      const directory = await world.open()
      const writers = [
        new Writer(await createLog(directory, 0)),
        new Writer(await createLog(directory, 1)),
      ]
      for (const writer of writers) await writer.append(4, 5000)
      const writing = Promise.race(
        writers.map(async (writer, index) => writer.append(9, index === 0 ? 5000 : 300)),
      )
      await Promise.race([writing, sleepOutside(world, 0.02 + step * 0.02)])
      world.kill()
      const opened = await expectIntact(world, writers)
      const reported = writers.map((writer) => writer.batches.length)
      expect(opened.logs()).toHaveLength(2)
      world.powerOff()
      const again = await world.open()
      for (const [index, count] of reported.entries())
        expect((await createLog(again, index)).endOffset()).toBe(count)
    })
  }
})

test('discarded records stay discarded, even if the following close is interrupted', async () => {
  const states = new Set<string>()
  for (let step = 0; step < 40; step++) {
    await withFixture(`cut short ${step}`, async (world) => {
      const first = await world.open()
      const writer = new Writer(await createLog(first, 0, 'interval'))
      await writer.append(6, 300)
      world.kill()
      // The first unsynced group is unreadable, so all six are discarded.
      for (const at of [5, 6])
        world.machine.disk.flipBit(`${world.path}/journal/interval-000001.journal`, 4096 + at)

      const second = await world.open()
      await second.acknowledgeReport()
      const log = await createLog(second, 0)
      expect(log.endOffset()).toBe(0)
      const kept = createBatch({ base: 0, tag: 'kept ', bytes: 300, count: 2, epoch: 2 })
      await log.append(kept)
      await Promise.race([second.close(), sleepOutside(world, step * 0.2)])
      world.kill()

      const third = await world.open()
      states.add(String(third.report.wasClean))
      expect(third.report.uncleanLogs).toEqual([])
      const found = await createLog(third, 0)
      expect(await readAll(found)).toEqual([kept])
    })
  }
  expect([...states].sort()).toEqual(['false', 'true'])
})
