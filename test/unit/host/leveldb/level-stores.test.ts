/** Tests what the contract suite cannot observe: which syncs the LevelDB adapter adds. */
import { mkdtemp, open, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { levelStores } from '../../../../src/host/leveldb/level-stores.ts'

test.each([
  ['darwin', 2],
  ['linux', 0],
] as const)('on %s, two synced batches add %d full syncs', async (platform, count) => {
  const directory = await mkdtemp(join(tmpdir(), 'sluice-level-'))
  const store = await levelStores().open(join(directory, 'db'), { create: true })
  const handle = await open(directory)
  await handle.close()
  onTestFinished(async () => {
    vi.restoreAllMocks()
    await store.close()
    await rm(directory, { recursive: true })
  })
  const sync = vi.spyOn(Object.getPrototypeOf(handle) as typeof handle, 'sync')
  vi.spyOn(process, 'platform', 'get').mockReturnValue(platform)
  const put = { type: 'put', key: Uint8Array.of(1), value: Uint8Array.of(2) } as const
  await store.batch([put], { sync: false })
  await store.batch([put], { sync: true })
  await store.batch(
    Array.from({ length: 2000 }, () => put),
    { sync: true },
  )
  expect(sync).toHaveBeenCalledTimes(count)
})
