/**
 * Checks that files deleted by retention are truncated in steps, because freeing gigabytes at once stalls syncs on the
 * disk.
 */
import { expect, test } from 'vitest'
import {
  createLog,
  type StorageFixture,
} from '../../../../sim/scenarios/storage/storage-fixture.ts'
import { withFixture, Writer } from '../../../../sim/crash-matrix.ts'

const mib = 1024 * 1024

/**
 * Deletes 48 MiB that lie in one file. Returns the time taken to free them, and the most bytes freed in one
 * millisecond.
 */
async function measureRemoval(
  world: StorageFixture,
  isAwaited: boolean,
): Promise<{ readonly elapsedMs: number; readonly stepBytesMax: number }> {
  const { disk } = world.machine
  const directory = await world.open({
    ...world.settings,
    reserveBytes: isAwaited ? 2 ** 40 : 0,
  })
  const log = await createLog(directory, 0, 'ack', 1024 * mib)
  await new Writer(log).append(48, mib)
  const startedAtMs = world.clock.nowMs()
  await log.startAt(log.endOffset())
  let stepBytesMax = 0
  for (let used = disk.usedBytes(); used > mib; used = disk.usedBytes()) {
    await world.sleep(1)
    stepBytesMax = Math.max(stepBytesMax, used - disk.usedBytes())
  }
  const elapsedMs = world.clock.nowMs() - startedAtMs
  await directory.close()
  return { elapsedMs, stepBytesMax }
}

test('space is freed at 20 MB per second, in small steps', async () => {
  await withFixture('paced', async (world) => {
    const { elapsedMs, stepBytesMax } = await measureRemoval(world, false)
    expect(stepBytesMax).toBeLessThan(17 * mib)
    expect(elapsedMs).toBeGreaterThan(1500)
    expect(elapsedMs).toBeLessThan(3000)
  })
})

test('space is freed at once while producers wait for it', async () => {
  await withFixture('awaited', async (world) => {
    expect((await measureRemoval(world, true)).elapsedMs).toBeLessThan(100)
  })
})
