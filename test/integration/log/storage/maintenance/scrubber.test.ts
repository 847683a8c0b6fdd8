/** Tests the scrubber, which periodically reads all extents to detect bit rot and missing table rows. */
import { expect, test } from 'vitest'
import { present } from '../../../../../src/base/assert.ts'
import { equalBytes } from '../../../../../src/base/bytes.ts'
import { offset } from '../../../../../src/base/id.ts'
import { openSimHost } from '../../../../../src/host/system/sim-host.ts'
import { decodeExtent } from '../../../../../src/log/storage/table/extent.ts'
import { extentKey } from '../../../../../src/log/storage/table/keys.ts'
import { type LogDirectory } from '../../../../../src/log/storage/log-directory.ts'
import { sizeOnlyPolicy } from '../../../../../src/log/storage/log-policy.ts'
import { type PartitionLog } from '../../../../../src/log/storage/partition-log.ts'
import { segmentFileName } from '../../../../../src/log/storage/files/segment-files.ts'
import {
  appendTo,
  createLog,
  StorageFixture,
  topicOf,
} from '../../../../sim/scenarios/storage/storage-fixture.ts'

const host = openSimHost()
const intervalMs = 10_000
const batchCount = 40

/** Runs `work` with two logs that are only on disk, with one extent per batch. */
async function withLogs(
  work: (world: StorageFixture, directory: LogDirectory, logs: PartitionLog[]) => Promise<void>,
): Promise<void> {
  const settings = { tailCacheBytes: 0, checkpointBytes: 1, scrubIntervalMs: intervalMs }
  const world = new StorageFixture({ seed: 1, host, settings })
  await world.scheduler.run(async () => {
    await world.format()
    const directory = await world.open()
    const logs = [await createLog(directory, 0), await createLog(directory, 1, 'ack', 16 * 1024)]
    for (let count = 0; count < batchCount; count++)
      for (const log of logs) await appendTo(log, `${count} `, { bytes: 5000 })
    await world.sleep(intervalMs + 300) // the first pass found an empty directory
    await work(world, directory, logs)
  })
}

/** Flips a bit in the body of the first log's batch at offset `at`, in whichever file holds it. */
function flipBody(world: StorageFixture, at: number): void {
  const key = extentKey('extent', 1, at)
  const row = world.rawContents().rows.find((each) => equalBytes(each.key, key))
  const { fileId, position, length } = present(row && decodeExtent(row), 'the extent of a batch')
  const path = `${world.path}/segments/${segmentFileName(fileId)}`
  world.machine.disk.flipBit(path, position + length - 2000)
}

/** Corrupts the row of the first extent of the first log. */
function loseFirstRow(world: StorageFixture): void {
  const table = world.machine.disk.find(`${world.path}/table`)
  if (table?.type !== 'database') throw new Error('no table')
  const key = table.database.rows
    .map(({ entry }) => entry.key)
    .find((each) => each[0] === extentKey('extent', 1, 0)[0] && each[4] === 1)
  table.database.flipBit(key ?? new Uint8Array(0), 77)
}

function syncJournals({ machine: { disk } }: StorageFixture): void {
  for (const path of disk.filePaths()) {
    const entry = disk.find(path)
    if (entry?.type !== 'file' || !path.endsWith('.journal')) continue
    const { writes, size } = entry.inode.snapshot()
    entry.inode.markDurable(writes, size)
  }
}

test('the scrubber finds a flipped bit in a body within its period, and the batch is no longer served', async () => {
  await withLogs(async (world, directory, [log]) => {
    flipBody(world, 7)
    await world.sleep(intervalMs)
    const from = log?.corruptFrom() ?? -1
    expect(from).toBe(7)
    await expect(
      (async () => log?.read({ from: offset(from), bytesMax: 1 }))(),
    ).rejects.toMatchObject({ code: 'corrupt' })
    expect(directory.scrubCursor()?.lastEndedAtMs).toBeGreaterThan(0)
    world.powerOff()
    const again = await world.open()
    expect(again.report.uncleanLogs).toEqual([])
    expect((await createLog(again, 0)).corruptFrom()).toBe(from)
  })
})

test('after a power loss, a log with flush=interval still knows its corrupt range', async () => {
  await withLogs(async (world, directory, [log]) => {
    flipBody(world, 7)
    await world.sleep(intervalMs)
    await log.configure(sizeOnlyPolicy('interval', 2 ** 20))
    world.powerOff()
    const again = await world.open()
    expect(again.report.uncleanLogs).toMatchObject([{ topicId: topicOf(0), reason: 'interval' }])
    expect((await createLog(again, 0)).corruptFrom()).toBe(7)
  })
})

test('without corruption, a pass reads everything once, spread over the period', async () => {
  await withLogs(async (world, directory, logs) => {
    const before = world.machine.disk.faults.count('read')
    await world.sleep(intervalMs / 2)
    const half = directory.scrubCursor()?.bytes ?? 0
    await world.sleep(intervalMs / 2)
    const totalBytes = 2 * batchCount * 5000
    expect(half).toBeGreaterThan(totalBytes / 4)
    expect(half).toBeLessThan((totalBytes * 3) / 4)
    await world.sleep(intervalMs)
    const reads = world.machine.disk.faults.count('read') - before
    expect(reads).toBeGreaterThan(3)
    expect(reads).toBeLessThan(6 * batchCount)
    expect(logs.map((log) => log.corruptFrom())).toEqual([undefined, undefined])
  })
})

test('a pass takes one period even if the clock was an hour ahead at its start, with or without a restart', async () => {
  await withLogs(async (world, directory) => {
    for (const restarts of [false, true]) {
      world.machine.wallSkewMs = 3_600_000
      const previous = directory.scrubCursor()?.startedAtMs
      while (directory.scrubCursor()?.startedAtMs === previous) await world.sleep(intervalMs / 100)
      if (restarts) {
        await directory.close()
        world.kill()
      }
      const present = restarts ? await world.open() : directory
      const before = present.scrubCursor()?.lastEndedAtMs
      world.machine.wallSkewMs = 0
      await world.sleep(intervalMs * 1.1)
      expect(present.scrubCursor()?.lastEndedAtMs).not.toBe(before)
    }
  })
})

test('the scrubber resumes from its cursor after a restart', async () => {
  await withLogs(async (world, directory) => {
    await world.sleep(intervalMs * 0.6)
    const before = directory.scrubCursor()
    await directory.close()
    world.kill()
    const again = await world.open()
    await world.sleep(1)
    expect(again.scrubCursor()).toEqual(before)
    expect(before?.bytes).toBeGreaterThan(batchCount * 4000)
  })
})

test('a missing row is detected, and the log is reported unclean at the next startup', async () => {
  await withLogs(async (world, _, [log]) => {
    loseFirstRow(world)
    await world.sleep(intervalMs)
    expect(log?.corruptFrom()).toBe(0)
    world.powerOff()
    expect((await world.open()).report.uncleanLogs).toMatchObject([
      { topicId: topicOf(0), reason: 'corrupt' },
    ])
  })
})

test('a log is clean again once its missing row is truncated away', async () => {
  await withLogs(async (world, directory) => {
    const log = await createLog(directory, 0)
    loseFirstRow(world)
    await world.sleep(intervalMs)
    expect(log.corruptFrom()).toBe(0)
    await log.truncateTo(offset(0))
    await directory.close()
    world.kill()
    expect((await world.open()).report.uncleanLogs).toEqual([])
  })
})

// Found by seed 179831077988877 of the `cluster` scenario: a replica stayed in the ELR without its last records.
test('a log that recovery finds unclean stays unclean, even if replay truncates its corruption', async () => {
  await withLogs(async (world, directory) => {
    const log = await createLog(directory, 0)
    await log.configure(sizeOnlyPolicy('interval', 1024 * 1024))
    flipBody(world, 7)
    await world.sleep(intervalMs)
    expect(log.corruptFrom()).toBe(7)
    await log.truncateTo(offset(7))
    syncJournals(world) // With `flush=interval`, a power loss may otherwise undo the truncation.
    world.powerOff()
    expect((await world.open()).report.uncleanLogs).toMatchObject([
      { topicId: topicOf(0), reason: 'interval', endOffset: 7 },
    ])
  })
})

test('a lookup that finds nothing quarantines no records that have a valid row', async () => {
  await withLogs(async (world, _, [log]) => {
    const from = log.endOffset()
    await appendTo(log, 'three ', { bytes: 5000, count: 3 })
    await appendTo(log, 'last ', { bytes: 5000 })
    await world.sleep(intervalMs)
    // A row that cannot be decoded ends the scan before the row of the batch.
    const table = world.machine.disk.find(`${world.path}/table`)
    if (table?.type !== 'database') throw new Error('no table')
    const { database } = table
    const junk = { type: 'put', key: extentKey('extent', 1, from), value: new Uint8Array(3) }
    database.finish(database.begin([junk]), { isSynced: true, outcome: 'good' })
    expect(await log.read({ from, bytesMax: 1 })).toMatchObject({ nextOffset: from + 3 })
    await world.sleep(intervalMs)
    expect(log.corruptFrom()).toBeUndefined()
  })
})
