/** Tests that a durable write is followed by a sync on macOS, where O_DSYNC stops at the drive's cache. */
import { mkdtemp, open, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { systemFileStore } from '../../../../src/host/system/files/system-file-store.ts'
import { writeAt } from '../../../../src/ports/file-store.ts'

test('on macOS, each durable write ends with a sync', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'sluice-durable-'))
  onTestFinished(async () => {
    vi.restoreAllMocks()
    await rm(directory, { recursive: true })
  })
  await using handle = await open(directory)
  // Node.js implements this call with F_FULLFSYNC there.
  const sync = vi.spyOn(Object.getPrototypeOf(handle) as typeof handle, 'datasync')
  vi.spyOn(process, 'platform', 'get').mockReturnValue('darwin')
  const file = await systemFileStore().open(join(directory, 'journal'), {
    mode: 'create',
    durable: true,
  })
  onTestFinished(async () => file.close())
  for (const position of [0, 1]) {
    await writeAt(file, position, [Uint8Array.of(1)])
    expect(sync).toHaveResolvedTimes(position + 1)
  }
})
