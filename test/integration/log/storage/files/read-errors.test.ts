/** Tests read errors on segment files: a persistent error is corruption, and a transient one is not. */
import { expect, test } from 'vitest'
import { offset } from '../../../../../src/base/id.ts'
import { openSimHost } from '../../../../../src/host/system/sim-host.ts'
import { type LogDirectory } from '../../../../../src/log/storage/log-directory.ts'
import { type PartitionLog } from '../../../../../src/log/storage/partition-log.ts'
import {
  appendTo,
  createLog,
  StorageFixture,
} from '../../../../sim/scenarios/storage/storage-fixture.ts'

const host = openSimHost()

/** Runs `work` with a log whose records are only on disk. */
async function withLog(
  work: (world: StorageFixture, directory: LogDirectory, log: PartitionLog) => Promise<void>,
): Promise<void> {
  const settings = { tailCacheBytes: 0, checkpointBytes: 1 }
  const world = new StorageFixture({ seed: 1, host, settings })
  await world.scheduler.run(async () => {
    await world.format()
    const directory = await world.open()
    const log = await createLog(directory, 0)
    for (let count = 0; count < 10; count++) await appendTo(log, 'a', { bytes: 3000 })
    await world.sleep(300)
    await work(world, directory, log)
  })
}

test('an unreadable segment is corruption, which the next open still knows', async () => {
  await withLog(async (world, directory, log) => {
    const { faults } = world.machine.disk
    const pathPrefix = `${world.path}/segments`
    faults.inject({ on: 'read', code: 'io', afterCount: 0, isPersistent: true, pathPrefix })
    const read = async (): Promise<unknown> => log.read({ from: offset(0), bytesMax: 1e6 })
    await expect(read()).rejects.toMatchObject({ code: 'corrupt' })
    await directory.close()
    world.kill()
    expect((await createLog(await world.open(), 0)).corruptFrom()).toBe(0)
  })
})

test('a read that fails once is not corruption', async () => {
  await withLog(async (world, directory, log) => {
    const { faults } = world.machine.disk
    const pathPrefix = `${world.path}/segments`
    faults.inject({ on: 'read', code: 'io', afterCount: 0, pathPrefix })
    const read = async (): Promise<unknown> => log.read({ from: offset(0), bytesMax: 1e6 })
    await expect(read()).rejects.toMatchObject({ code: 'io' })
    expect(await read()).toMatchObject({ slices: [expect.anything()] })
    await directory.close()
    world.kill()
    const { report } = await world.open()
    expect(report.uncleanLogs).toEqual([])
  })
})
