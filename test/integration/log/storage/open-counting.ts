/** Opens a directory and counts the calls to its table. Each scan may read the disk, and each batch syncs it. */
import { type LogDirectory } from '../../../../src/log/storage/log-directory.ts'
import { type StorageFixture } from '../../../sim/scenarios/storage/storage-fixture.ts'

/** Opens the directory of a `StorageFixture`. The caller may reset the counters. */
export async function openCounting(world: StorageFixture): Promise<{
  readonly directory: LogDirectory
  readonly calls: { scanCount: number; batchCount: number }
}> {
  const calls = { scanCount: 0, batchCount: 0 }
  const directory = await world.open(undefined, (disk) => ({
    ...disk,
    stores: {
      open: async (path, requestOptions) => {
        const store = await disk.stores.open(path, requestOptions)
        return {
          get: async (key) => store.get(key),
          getNow: (key) => store.getNow(key),
          batch: async (operations, options) => {
            calls.batchCount += 1
            return store.batch(operations, options)
          },
          scan: async (range, countMax) => {
            calls.scanCount += 1
            return store.scan(range, countMax)
          },
          cursor: (range) => store.cursor(range),
          close: async () => store.close(),
        }
      },
    },
  }))
  return { directory, calls }
}
