/** Tests durability and backpressure for logs with `flush=interval`. */
import { expect, test } from 'vitest'
import { openSimHost } from '../../../../../src/edge/system/sim-host.ts'
import {
  appendTo,
  createLog,
  partition,
  StorageFixture,
  topicOf,
} from '../../../../../src/sim/storage/storage-fixture.ts'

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
