/** Tests closing a log directory while its final writes fail. */
import { expect, test } from 'vitest'
import { clusterId, nodeId } from '../../../../../src/base/id.ts'
import { openSimHost } from '../../../../../src/host/system/sim-host.ts'
import { awaitFreeSpace } from '../../../../../src/log/storage/log-directories.ts'
import { LogDirectory } from '../../../../../src/log/storage/log-directory.ts'
import {
  appendTo,
  createLog,
  StorageFixture,
} from '../../../../sim/scenarios/storage/storage-fixture.ts'

const host = openSimHost()
const owner = { clusterId: clusterId('C'.repeat(22)), nodeId: nodeId(1) }

/**
 * Closes a directory while write number `afterCount` fails, and reopens it. Returns false if the close needed fewer
 * writes.
 */
async function closeWithFault(code: 'no-space' | 'io', afterCount: number): Promise<boolean> {
  const world = new StorageFixture({ seed: afterCount, host })
  return world.scheduler.run(async () => {
    await world.format()
    const { ports } = world.machine.start()
    const options = { ports, path: world.path, ...owner, settings: world.settings }
    const directory = await LogDirectory.open(options)
    await appendTo(await createLog(directory, 0), 'a')
    await new Promise<void>((resolve) => world.scheduler.after(200, resolve))
    world.machine.disk.faults.inject({ on: 'write', code, afterCount })
    const hasFailed = (await directory.close()) !== undefined
    world.machine.disk.faults.clear()
    const again = await LogDirectory.open(options)
    expect(again.report.wasClean).toBe(!hasFailed)
    expect(again.logs().map((log): number => log.endOffset())).toEqual([1])
    expect(await again.close()).toBeUndefined()
    return hasFailed
  })
}

for (const code of ['no-space', 'io'] as const)
  test(`a directory closes and can be reopened, whichever of its final writes fails with ${code}`, async () => {
    let writeCount = 0
    while (await closeWithFault(code, writeCount)) writeCount += 1
    expect(writeCount).toBeGreaterThan(3)
  })

test('the wait for free space continues if a directory has space to open but not to close', async () => {
  const world = new StorageFixture({ seed: 1, host })
  await world.scheduler.run(async () => {
    await world.format()
    const { ports } = world.machine.start()
    const { settings, path } = world
    const { faults } = world.machine.disk
    const options = { ports, ...owner, settings }
    const countWrites = async (): Promise<number> => {
      const before = faults.count('write')
      await (await LogDirectory.open({ ...options, path })).close()
      return faults.count('write') - before
    }
    await countWrites()
    const afterCount = (await countWrites()) - 1 // the last write records the clean shutdown
    faults.inject({ on: 'write', code: 'no-space', afterCount })
    const { signal } = new AbortController()
    const startMs = ports.clock.nowMs()
    expect(await awaitFreeSpace({ ...options, paths: [path] }, signal)).toBe(true)
    expect(ports.clock.nowMs() - startMs).toBeGreaterThan(2000)
  })
})
