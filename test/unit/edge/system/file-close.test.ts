/** A file's descriptor stays open while reads and writes use it. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { systemFileStore } from '../../../../src/edge/system/files/system-file-store.ts'
import { writeAt } from '../../../../src/engine/ports/file-store.ts'

test('closing a file waits for its writes in flight', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'sluice-close-'))
  onTestFinished(async () => rm(directory, { recursive: true }))
  const files = systemFileStore({ hasDurableOpen: true })
  const file = await files.open(join(directory, 'a'), { mode: 'create', durable: true })
  const bytes = new Uint8Array(256 * 1024)
  let writtenCount = 0
  const writes = Array.from({ length: 16 }, async (_, index) => {
    await writeAt(file, index * bytes.length, [bytes])
    writtenCount += 1
  })
  await file.close()
  expect(writtenCount).toBe(16)
  await Promise.all(writes)
})

test('closing a file waits for its reads in flight', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'sluice-close-'))
  onTestFinished(async () => rm(directory, { recursive: true }))
  const file = await systemFileStore().open(join(directory, 'a'), { mode: 'create' })
  await file.allocate(4_000_000)
  let readCount = 0
  const reads = Array.from({ length: 64 }, async () => {
    expect(await file.read(0, 4_000_000)).toHaveLength(4_000_000)
    readCount += 1
  })
  await file.close()
  expect(readCount).toBe(64)
  await Promise.all(reads)
})
