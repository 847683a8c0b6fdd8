/**
 * Checks that a log directory combines the rows of many logs into few table batches. No caller waits for those rows,
 * and each batch syncs the disk.
 */
import { expect, test } from 'vitest'
import { openSimHost } from '../../../../../src/host/system/sim-host.ts'
import {
  appendTo,
  createLog,
  StorageFixture,
} from '../../../../sim/scenarios/storage/storage-fixture.ts'
import { openCounting } from '../open-counting.ts'

const host = openSimHost()

test('rows of logs that checkpoint constantly are batched, even while a batch is being written', async () => {
  const settings = {
    directBytesMin: 1e9,
    checkpointBytes: 1000,
    journalBytes: 1e6,
    sharedFileBytes: 1e9,
  }
  const world = new StorageFixture({ seed: 1, host, settings })
  await world.scheduler.run(async () => {
    await world.format()
    const { directory, calls } = await openCounting(world)
    const logs = await Promise.all([1, 2, 3, 4].map(async (index) => createLog(directory, index)))
    const { clock } = world
    calls.batchCount = 0
    const startedAtMs = clock.nowMs()
    let checkpointCount = 0
    await Promise.all(
      logs.map(async (log) => {
        while (clock.nowMs() < startedAtMs + 1000) {
          await appendTo(log, 'a', { bytes: 1100 })
          checkpointCount += 1
        }
      }),
    )
    expect(checkpointCount).toBeGreaterThan(200)
    expect(calls.batchCount).toBeLessThan(60) // 289 if only the first were batched
    await directory.close()
  })
})

test('when retention advances the start of many logs, they share table batches', async () => {
  const world = new StorageFixture({
    seed: 2,
    host,
    settings: { checkpointBytes: 1, sharedFileBytes: 1e9 },
  })
  await world.scheduler.run(async () => {
    await world.format()
    const { directory, calls } = await openCounting(world)
    const logs = await Promise.all(
      Array.from({ length: 100 }, async (_, index) => createLog(directory, index, 'ack', 1024)),
    )
    for (const log of logs)
      for (let count = 0; count < 3; count++) await appendTo(log, 'a', { bytes: 1100 })
    await world.sleep(300)
    calls.batchCount = 0
    await Promise.all(
      logs.map(async (log) => log.startAt(log.segments().at(-1)?.base ?? log.endOffset())),
    )
    await world.sleep(300)
    expect(logs.map((log) => log.segments().length)).toEqual(logs.map(() => 1))
    expect(calls.batchCount).toBeLessThan(10) // 100 with one batch per log
    await directory.close()
  })
})
