/** A file's descriptor stays open while reads and writes use it. */
import { spawnSync } from 'node:child_process'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { systemFileStore } from '../../../../src/host/system/files/system-file-store.ts'
import { writeAt } from '../../../../src/ports/file-store.ts'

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

test('a file that is dropped without `close` is closed with a warning, and the process survives', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'sluice-close-'))
  onTestFinished(async () => rm(directory, { recursive: true }))
  const store = new URL('../../../../src/host/system/files/system-file-store.ts', import.meta.url)
  const script = `import { systemFileStore } from ${JSON.stringify(store.href)}
    import { readdirSync } from 'node:fs'
    import { setTimeout as pause } from 'node:timers/promises'
    const files = systemFileStore()
    const create = async (name) => {
      const file = await files.open(name, { mode: 'create' })
      await file.allocate(4096, 'uncached')
      return file
    }
    await create('closed').then((file) => file.close())
    const openCount = () => readdirSync('/dev/fd').length
    const before = openCount()
    await create('dropped').then(() => undefined)
    while (openCount() > before) await pause(10, gc())
    console.log('closed')`
  const args = ['--expose-gc', '--input-type=module', '--eval', script]
  const options = { cwd: directory, encoding: 'utf8', timeout: 20_000 } as const
  const { status, stdout, stderr } = spawnSync(process.execPath, args, options)
  expect({ status, stdout }).toEqual({ status: 0, stdout: 'closed\n' })
  expect(stderr.match(/Warning: .*/g)).toEqual(['Warning: The file dropped was never closed.'])
})
