/** The directory lock across real processes, and the mapping of file system errors to storage faults. */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import fs from 'node:fs/promises'
import os from 'node:os'
import path from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { systemFileStore } from '../../../../src/host/system/files/system-file-store.ts'
import { writeAt } from '../../../../src/ports/file-store.ts'

let root = ''
const files = systemFileStore()

beforeAll(async () => {
  root = await fs.mkdtemp(path.join(os.tmpdir(), 'sluice-lock-'))
})

afterAll(async () => {
  await fs.rm(root, { recursive: true, force: true })
})

/** Spawns a process that locks the directory and then waits indefinitely. */
async function holderOf(directory: string): Promise<ChildProcess> {
  const store = new URL('../../../../src/host/system/files/system-file-store.ts', import.meta.url)
    .href
  const program = `
    import { systemFileStore } from ${JSON.stringify(store)}
    await systemFileStore().lock(${JSON.stringify(directory)})
    process.stdout.write('locked')
    setInterval(() => undefined, 1000)`
  const child = spawn(process.execPath, ['--input-type=module', '-e', program], {
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  await once(child.stdout, 'data')
  return child
}

test('a lock held by another process is respected, and is released when that process is killed', async () => {
  const directory = path.join(root, 'a')
  await fs.mkdir(directory)
  const child = await holderOf(directory)
  await expect(files.lock(directory)).rejects.toMatchObject({
    code: 'locked',
    message: expect.stringContaining(String(child.pid)) as string,
  })
  child.kill('SIGKILL')
  await once(child, 'exit')
  await (await files.lock(directory)).release()
})

test('a lock file whose PID was reused by another process is stale', async () => {
  const directory = path.join(root, 'b')
  await fs.mkdir(directory)
  await fs.writeFile(path.join(directory, 'LOCK'), `${process.ppid} 12345@an-earlier-boot x\n`)
  const lock = await files.lock(directory)
  await expect(files.lock(directory)).rejects.toMatchObject({ code: 'locked' })
  await lock.release()
  expect(await fs.readdir(directory)).toEqual([])
})

test('a corrupt lock file is stale', async () => {
  const directory = path.join(root, 'c')
  await fs.mkdir(directory)
  await fs.writeFile(path.join(directory, 'LOCK'), '')
  await (await files.lock(directory)).release()
})

test('exactly one of several concurrent attempts acquires a stale lock', async () => {
  const directory = path.join(root, 'd')
  await fs.mkdir(directory)
  await fs.writeFile(path.join(directory, 'LOCK'), '999999999 1@x y\n')
  const attempts = await Promise.allSettled(
    Array.from({ length: 5 }, async () => files.lock(directory)),
  )
  expect(attempts.filter(({ status }) => status === 'fulfilled')).toHaveLength(1)
})

test('a lock can be released on a disk that became read-only', async (context) => {
  const directory = path.join(root, 'e')
  await fs.mkdir(directory)
  const mount = (...args: readonly string[]): boolean => spawnSync('mount', args).status === 0
  if (!mount('-t', 'tmpfs', 'tmpfs', directory)) context.skip('only root may mount')
  try {
    const lock = await files.lock(directory)
    mount('-o', 'remount,ro', directory)
    await lock.release()
    await expect(files.lock(directory)).rejects.toMatchObject({ code: 'io' })
    mount('-o', 'remount,rw', directory)
    await (await files.lock(directory)).release()
  } finally {
    spawnSync('umount', ['-l', directory])
  }
})

test('a full file system fails with no-space, and opening a directory as a file fails with denied', async () => {
  const full = await files.open('/dev/full', { mode: 'write' })
  await expect(writeAt(full, 0, [Uint8Array.of(1)])).rejects.toMatchObject({ code: 'no-space' })
  await full.close()
  await expect(files.open(root, { mode: 'write' })).rejects.toMatchObject({
    code: 'denied',
  })
})
