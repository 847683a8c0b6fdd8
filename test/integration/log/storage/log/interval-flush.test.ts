/** Tests durability and backpressure for logs with `flush=interval`. */
import { expect, test } from 'vitest'
import { openSimHost } from '../../../../../src/host/system/sim-host.ts'
import { type File } from '../../../../../src/ports/file-store.ts'
import {
  appendTo,
  createLog,
  partition,
  StorageFixture,
  topicOf,
} from '../../../../sim/scenarios/storage/storage-fixture.ts'
import { openWithSegments } from '../open-with-segments.ts'

const host = openSimHost()
const mib = 1024 * 1024

test('data written during a sync is durable after the next flush', async () => {
  const settings = {
    journalBytes: 64 * mib,
    journalFirstBytes: 64 * mib,
    directBytesMin: 1000,
    checkpointBytes: 1e9,
    uncheckpointedBytesMax: 1e9,
    flushIntervalMs: 2000,
  }
  const world = new StorageFixture({ seed: 1, host, settings })
  await world.scheduler.run(async () => {
    await world.format()
    const directory = await world.open()
    const log = await createLog(directory, 1, 'interval')
    // Writing 16 MiB starts a sync, and another 16 MiB arrives before it ends.
    for (let round = 0; round < 8; round++)
      await Promise.all([1, 2, 3, 4].map(async () => appendTo(log, 'a', { bytes: mib })))
    const end = log.endOffset()
    await world.sleep(3000)
    world.powerOff()
    const again = await world.open()
    const same = await createLog(again, 1, 'interval')
    expect(same.endOffset()).toBe(end)
    await again.close()
  })
})

test('an append is not blocked indefinitely by the uncheckpointed bytes of logs in the other flush mode', async () => {
  const settings = {
    uncheckpointedBytesMax: 16 * 1024,
    directBytesMin: 1e9,
    checkpointBytes: 64 * 1024,
  }
  const world = new StorageFixture({ seed: 2, host, settings })
  await world.scheduler.run(async () => {
    await world.format()
    const directory = await world.open()
    const quiet = await createLog(directory, 1, 'interval', mib)
    const waiting = await createLog(directory, 2, 'ack', mib)
    // Too little to trigger a checkpoint, but enough to hold back further appends.
    const appends = Array.from({ length: 6 }, async () => appendTo(quiet, 'a', { bytes: 3000 }))
    await Promise.all(appends)
    expect(await appendTo(waiting, 'b')).toBe(1)
    await directory.close()
  })
})

test('a dropped log stays deleted when the power fails right after the drop returns', async () => {
  // The seed decides how much unsynced data survives.
  for (let seed = 1; seed <= 8; seed++) {
    const world = new StorageFixture({ seed, host })
    await world.scheduler.run(async () => {
      await world.format()
      const directory = await world.open()
      await appendTo(await createLog(directory, 1, 'interval'), 'a')
      await directory.dropLog(topicOf(1), partition)
      world.powerOff()
      const again = await world.open()
      expect(again.find(topicOf(1), partition), `seed ${seed}`).toBeUndefined()
      await again.close()
    })
  }
})

/** Appends 40 MiB to a log with `flush=interval`, and returns the most bytes that one sync of a segment file wrote. */
async function largestSyncMiB({
  hasAckWrites,
}: {
  readonly hasAckWrites: boolean
}): Promise<number> {
  const settings = {
    journalBytes: 4 * mib,
    journalFirstBytes: 4 * mib,
    uncheckpointedBytesMax: 1e9,
    flushIntervalMs: 60_000,
  }
  const world = new StorageFixture({ seed: 3, host, settings })
  let largestBytes = 0
  const measured = (file: File): File => {
    const [submit, sync] = [file.submit.bind(file), file.sync.bind(file)]
    let dirtyBytes = 0
    return Object.assign(file, {
      submit: (...[write, listener]: Parameters<File['submit']>) => {
        submit(write, (failure) => {
          for (const { length } of write.slices) dirtyBytes += length
          listener(failure)
        })
      },
      sync: async () => {
        largestBytes = Math.max(largestBytes, dirtyBytes)
        dirtyBytes = 0
        await sync()
      },
    })
  }
  await world.scheduler.run(async () => {
    await world.format()
    const directory = await openWithSegments(world, measured)
    const bulk = await createLog(directory, 1, 'interval', 64 * mib)
    const offsets = await createLog(directory, 2, 'ack', 64 * mib)
    for (let round = 0; round < 80; round++) {
      await appendTo(bulk, 'a', { bytes: mib / 2 })
      if (hasAckWrites) await appendTo(offsets, 'b')
      await world.sleep(20)
    }
    await directory.close()
  })
  return largestBytes / mib
}

test('background syncs are small while logs with flush=ack write to the same directory', async () => {
  expect(await largestSyncMiB({ hasAckWrites: true })).toBeLessThan(3)
  expect(await largestSyncMiB({ hasAckWrites: false })).toBeCloseTo(16, 0)
})
