/**
 * Checks that files deleted by retention are truncated in steps, because freeing gigabytes at once stalls syncs on the
 * disk.
 */
import { expect, test } from 'vitest'
import { createLog, type StorageFixture } from '../../../../src/sim/storage/storage-world.ts'
import { withFixture, Writer } from '../../../sim/storage-matrix.ts'

const mib = 1024 * 1024

/**
 * Deletes 48 MiB that lie in one file. Returns the time taken to free them, and the most bytes freed in one
 * millisecond.
 */
async function dropped(
  world: StorageFixture,
  isAwaited: boolean,
): Promise<{ readonly lastMs: number; readonly greatestBytes: number }> {
  const { disk } = world.machine
  const directory = await world.open({
    ...world.settings,
    reserveBytes: isAwaited ? 2 ** 40 : 0,
  })
  const log = await createLog(directory, 0, 'ack', 1024 * mib)
  await new Writer(log).append(48, mib)
  const startedAtMs = world.clock.nowMs()
  await log.startAt(log.endOffset())
  let greatestBytes = 0
  for (let used = disk.usedBytes(); used > mib; used = disk.usedBytes()) {
    await world.sleep(1)
    greatestBytes = Math.max(greatestBytes, used - disk.usedBytes())
  }
  const lastMs = world.clock.nowMs() - startedAtMs
  await directory.close()
  return { lastMs, greatestBytes }
}

test('space is freed at 20 MB per second, in small steps', async () => {
  await withFixture('paced', async (world) => {
    const { lastMs, greatestBytes } = await dropped(world, false)
    expect(greatestBytes).toBeLessThan(17 * mib)
    expect(lastMs).toBeGreaterThan(1500)
    expect(lastMs).toBeLessThan(3000)
  })
})

test('space is freed at once while producers wait for it', async () => {
  await withFixture('awaited', async (world) => {
    expect((await dropped(world, true)).lastMs).toBeLessThan(100)
  })
})
