/**
 * Tests reopening a log directory, mostly after a full disk: reads during the outage, and what is preserved or reported
 * afterwards.
 */
import { expect, test } from 'vitest'
import { present } from '../../../../../src/base/assert.ts'
import { concatBytes, equalBytes } from '../../../../../src/base/bytes.ts'
import { offset } from '../../../../../src/base/id.ts'
import { openSimHost } from '../../../../../src/host/system/sim-host.ts'
import { type StorageFault } from '../../../../../src/ports/fault.ts'
import { sizeOnlyPolicy } from '../../../../../src/log/storage/log-policy.ts'
import {
  appendTo,
  createBatch,
  createLog,
  partition,
  readAll,
  StorageFixture,
  topicOf,
} from '../../../../sim/scenarios/storage/storage-fixture.ts'

const host = openSimHost()

for (const writeCount of [0, 1, 2, 3, 4])
  test(`reads wait while a reopen runs out of space again at write ${writeCount}`, async () => {
    const world = new StorageFixture({ seed: writeCount, host, settings: { tailCacheBytes: 0 } })
    await world.scheduler.run(async () => {
      await world.format()
      const directory = await world.open()
      const log = await createLog(directory, 0)
      for (let count = 0; count < 20; count++) await appendTo(log, 'a', { bytes: 3000 })
      await world.sleep(300)
      const before = concatBytes(await readAll(log))
      const { faults } = world.machine.disk
      faults.inject({ on: 'write', code: 'no-space', afterCount: 0 })
      await expect(appendTo(log, 'b', { bytes: 3000 })).rejects.toMatchObject({ code: 'no-space' })
      expect(directory.state()).toBe('full')
      faults.inject({ on: 'write', code: 'no-space', afterCount: writeCount })
      for (let passed = 0; passed < 4000; passed += 50) {
        await world.sleep(50)
        // The failed append may or may not be present.
        const bytes = concatBytes(await readAll(log)).subarray(0, before.length)
        expect(equalBytes(bytes, before)).toBe(true)
        const query = { timestampMs: 0, from: offset(0), upTo: log.endOffset() }
        expect(await log.batchAtTime(query)).toBeDefined()
      }
      expect(directory.state()).toBe('online')
      const end = log.endOffset()
      expect(await appendTo(log, 'c')).toBe(end + 1)
    })
  })

// This code tells a leader that its log still has everything that it acknowledged. Found by seed 179828146186907 of the
// `cluster` scenario.
test('an append that waits behind another change of its log fails with no-space when the disk is full', async () => {
  const codes = new Set<unknown>()
  for (const afterCount of [0, 1, 2, 3]) {
    const world = new StorageFixture({ seed: afterCount, host })
    await world.scheduler.run(async () => {
      await world.format()
      const log = await createLog(await world.open(), 0)
      await appendTo(log, 'a')
      await world.sleep(3000)
      world.machine.disk.faults.inject({ on: 'write', code: 'no-space', afterCount })
      const calls = [log.startAt(log.endOffset()), appendTo(log, 'b')]
      for (const call of await Promise.allSettled(calls))
        if (call.status === 'rejected') codes.add((call.reason as StorageFault).code)
    })
  }
  expect([...codes]).toEqual(['no-space'])
})

test('reads do not wait indefinitely for a directory that stays full', async () => {
  const world = new StorageFixture({ seed: 9, host, settings: { tailCacheBytes: 0 } })
  await world.scheduler.run(async () => {
    await world.format()
    const directory = await world.open()
    const log = await createLog(directory, 0)
    for (let count = 0; count < 20; count++) await appendTo(log, 'a', { bytes: 3000 })
    await world.sleep(300)
    const { faults } = world.machine.disk
    faults.inject({ on: 'write', code: 'no-space', afterCount: 0, isPersistent: true })
    await expect(appendTo(log, 'b')).rejects.toMatchObject({ code: 'no-space' })
    await world.sleep(1500)
    const read = async (): Promise<unknown> => log.read({ from: offset(0), bytesMax: 1 })
    await expect(read()).rejects.toMatchObject({ name: 'StorageFault' })
    faults.clear()
    await world.sleep(1500)
    expect(await readAll(log)).not.toHaveLength(0)
    expect(directory.state()).toBe('online')
    await directory.close()
  })
})

test('a directory without a reserve that reopens with little space does not stay full permanently', async () => {
  const world = new StorageFixture({ seed: 11, host })
  await world.scheduler.run(async () => {
    await world.format()
    const directory = await world.open()
    const log = await createLog(directory, 0)
    await appendTo(log, 'a')
    const { disk } = world.machine
    disk.faults.inject({ on: 'write', code: 'no-space', afterCount: 0 })
    await expect(appendTo(log, 'b')).rejects.toMatchObject({ code: 'no-space' })
    disk.capacityBytes = disk.usedBytes() + 5 * world.settings.journalFirstBytes
    await world.sleep(5000)
    disk.capacityBytes = Infinity
    await world.sleep(5000)
    expect(directory.state()).toBe('online')
    await appendTo(log, 'c')
    await directory.close()
  })
})

test('a log keeps its policy when its directory is reopened', async () => {
  const world = new StorageFixture({ seed: 10, host })
  await world.scheduler.run(async () => {
    await world.format()
    const directory = await world.open()
    const policy = { ...sizeOnlyPolicy('ack', 1_000_000), segmentMs: 1000, fileDeleteDelayMs: 5000 }
    const log = await directory.createLog({ topicId: topicOf(0), partition, policy })
    await appendTo(log, 'a', { bytes: 9000 })
    world.machine.disk.faults.inject({ on: 'write', code: 'no-space', afterCount: 0 })
    await expect(appendTo(log, 'b')).rejects.toMatchObject({ code: 'no-space' })
    await world.sleep(5000)
    expect(directory.state()).toBe('online')
    for (const timestampMs of [10_000, 10_000, 20_000, 20_000, 30_000, 30_000]) {
      const base = log.endOffset()
      await log.append(createBatch({ base, tag: 'c', bytes: 9000, timestampMs }))
      await world.sleep(300)
    }
    expect(log.segments().length).toBeGreaterThan(2)
    await log.startAt(log.endOffset())
    await world.sleep(1000)
    const files = (): number =>
      world.machine.disk.filePaths().filter((path) => path.endsWith('.segment')).length
    expect(files()).toBeGreaterThan(2)
    await world.sleep(10_000)
    expect(files()).toBeLessThan(3) // the log's dedicated file and the shared one
    await directory.close()
  })
})

test('an open writes a group again if its sync failed during the previous open', async () => {
  const world = new StorageFixture({ seed: 3, host })
  await world.scheduler.run(async () => {
    await world.format()
    const log = await createLog(await world.open(), 0)
    await appendTo(log, 'durable')
    await world.sleep(200)
    void appendTo(log, 'cached').catch(() => undefined) // the process dies before the append completes
    await world.sleep(0.01)
    world.kill()
    const pathPrefix = `${world.path}/journal`
    world.machine.disk.faults.inject({ on: 'sync', code: 'io', afterCount: 0, pathPrefix })
    await expect(world.open()).rejects.toMatchObject({ code: 'io' })
    world.kill()
    const again = await world.open()
    const [durableOffset] = again.logs().map((each): number => each.durableOffset())
    expect(again.report.uncleanLogs).toEqual([])
    world.powerOff()
    const left = (await world.open()).logs().map((each): number => each.endOffset())
    expect(left).toEqual([durableOffset])
  })
})

test('a full directory serves reads while it lacks space for the journal files of a reopen', async () => {
  const journalFirstBytes = 128 * 1024
  const journal = { journalFirstBytes, journalBytes: 2 * journalFirstBytes }
  const settings = { ...journal, tailCacheBytes: 0, directBytesMin: 1e9 }
  const world = new StorageFixture({ seed: 4, host, settings })
  await world.scheduler.run(async () => {
    await world.format()
    const directory = await world.open()
    const logs = [await createLog(directory, 0), await createLog(directory, 1, 'interval')]
    for (const log of [...logs, ...logs, ...logs]) await appendTo(log, 'a', { bytes: 9000 })
    await world.sleep(300)
    const { disk } = world.machine
    disk.faults.inject({ on: 'write', code: 'no-space', afterCount: 0 })
    for (const log of logs)
      await expect(appendTo(log, 'lost')).rejects.toThrow('does not accept writes')
    disk.capacityBytes = disk.usedBytes() + 1.5 * journalFirstBytes
    await world.sleep(20_000)
    expect(directory.state()).toBe('full')
    for (const log of logs) expect(await readAll(log)).not.toHaveLength(0)
    disk.capacityBytes = Infinity
    await world.sleep(3000)
    expect(directory.state()).toBe('online')
    await directory.close()
  })
})

test('a directory that lost acknowledged records does not come back online after a full disk', async () => {
  const world = new StorageFixture({ seed: 14, host })
  await world.scheduler.run(async () => {
    await world.format()
    const directory = await world.open()
    const log = await createLog(directory, 0)
    for (const tag of ['first', 'precious', 'last']) await appendTo(log, tag)
    await world.sleep(200)
    const { disk } = world.machine
    const path = `${world.path}/journal/ack-000001.journal`
    const journal = present(world.rawContents().journals.get('ack-000001.journal'), 'the journal')
    const at = Buffer.from(journal).indexOf('precious')
    for (const inHeader of [20, 21]) disk.flipBit(path, at - (at % 4096) + inHeader)
    disk.faults.inject({ on: 'write', code: 'no-space', afterCount: 0 })
    await expect(appendTo(log, 'lost')).rejects.toMatchObject({ code: 'no-space' })
    await world.sleep(5000)
    expect(directory.state()).toBe('offline')
    await directory.close()
    world.kill()
    const { uncleanLogs } = (await world.open()).report
    expect(uncleanLogs).toMatchObject([{ topicId: topicOf(0), reason: 'corrupt', endOffset: 1 }])
  })
})

// Found by seed 3305460177 of the `groups` scenario.
test('a log whose creation failed on a full disk does not exist once space returns', async () => {
  for (let afterCount = 0; afterCount < 4; afterCount++) {
    const world = new StorageFixture({ seed: afterCount, host })
    await world.scheduler.run(async () => {
      await world.format()
      const directory = await world.open()
      await appendTo(await createLog(directory, 0), 'a record')
      world.machine.disk.faults.inject({ on: 'write', code: 'no-space', afterCount })
      const isCreated = await createLog(directory, 1).then(
        () => true,
        () => false,
      )
      world.machine.disk.faults.clear()
      await world.sleep(5000)
      expect(directory.state()).toBe('online')
      const known = directory.copies().map(({ state }) => state.topicId)
      expect(known).toEqual(isCreated ? [topicOf(0), topicOf(1)] : [topicOf(0)])
      await directory.close()
    })
  }
})

// Found by seed 179830719844999 of the `cluster` scenario: only the older records were checkpointed, and replay started
// in the middle.
test('truncated records are not corruption at the next startup, however far apart they were appended', async () => {
  const world = new StorageFixture({ seed: 11, host })
  await world.scheduler.run(async () => {
    await world.format()
    const policy = { ...sizeOnlyPolicy('ack', 1_000_000), segmentMs: 20 }
    const log = await (await world.open()).createLog({ topicId: topicOf(0), partition, policy })
    for (const tag of ['kept', 'old']) await appendTo(log, tag)
    await world.sleep(21)
    await appendTo(log, 'young')
    await log.truncateTo(offset(1))
    await appendTo(log, 'next')
    await world.sleep(2000)
    const before = concatBytes(await readAll(log))
    world.kill()
    const again = present((await world.open()).logs()[0], 'the log')
    expect(equalBytes(concatBytes(await readAll(again)), before)).toBe(true)
  })
})
