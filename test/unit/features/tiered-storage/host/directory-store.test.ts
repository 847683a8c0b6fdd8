/** Tests writes to a directory that continue long after their caller or their lock has moved on. */
import { execFile, execFileSync } from 'node:child_process'
import fs from 'node:fs/promises'
import os from 'node:os'
import path from 'node:path'
import { promisify } from 'node:util'
import { expect, onTestFinished, test } from 'vitest'
import { freeBuffer } from '../../../../../src/base/buffer-refcount.ts'
import { textOf, utf8 } from '../../../../../src/base/bytes.ts'
import { DirectoryStore } from '../../../../../src/features/tiered-storage/host/directory-store.ts'

const source = new URL(
  '../../../../../src/features/tiered-storage/host/directory-store.ts',
  import.meta.url,
)
const { signal } = new AbortController()

async function newStore() {
  const root = await fs.mkdtemp(path.join(os.tmpdir(), 'sluice-store-'))
  onTestFinished(async () => fs.rm(root, { recursive: true, force: true }))
  const store = new DirectoryStore('store', root)
  const version = await store.swap('key', { bytes: utf8('first'), version: undefined }, signal)
  const [name = ''] = await fs.readdir(path.join(root, '.sluice/locks'))
  const lock = path.join(root, '.sluice/locks', name, 'LOCK')
  return { root, store, version, lock, read: async () => textOf((await store.get('key'))?.bytes) }
}

test('a process that stalls within a conditional write is fenced once its lock has expired', async () => {
  const { root, store, version, lock, read } = await newStore()
  // The other process stalls while it reads the object, which is a named pipe at that time.
  const object = path.join(root, 'key')
  await fs.rm(object)
  execFileSync('mkfifo', [object])
  const directory = path.dirname(lock)
  await fs.writeFile(path.join(directory, 'swap-earlier'), '')
  const program = `import { DirectoryStore } from '${source.href}'
    const next = { bytes: Buffer.from('stalled'), version: '${version}' }
    const swapping = new DirectoryStore('store', process.argv[1]).swap('key', next, new AbortController().signal)
    console.log(await swapping.catch(({ code, message }) => code + ': ' + message))`
  const stalled = promisify(execFile)(process.execPath, [
    '--input-type=module',
    '-e',
    program,
    root,
  ])
  onTestFinished(() => void stalled.child.kill())
  await using pipe = await fs.open(object, 'w')
  // Before it compares, it has created its own file and deleted the earlier one. In any other order, two could succeed.
  const swaps = (await fs.readdir(directory)).filter((name) => name.startsWith('swap-'))
  expect(swaps).toEqual([expect.not.stringContaining('earlier')])
  await store.put('key', [utf8('first')], signal)

  await fs.utimes(lock, 0, 0)
  await store.swap('key', { bytes: utf8('second'), version }, AbortSignal.abort())
  await fs.writeFile(lock, 'the next holder')
  await pipe.write('first')
  await pipe.close()
  expect((await stalled).stdout).toMatch(/^failed: .*its lock expired/)
  expect(await read()).toBe('second')
  expect(await fs.readFile(lock, 'utf8')).toBe('the next holder')
}, 60_000)

test('the lock of a running 0.3.3 process never expires', async () => {
  const { store, version, lock } = await newStore()
  await fs.writeFile(lock, `${process.ppid} ? 0\n`)
  await fs.utimes(lock, 0, 0)
  await expect(
    store.swap('key', { bytes: utf8('second'), version }, AbortSignal.abort()),
  ).rejects.toThrow(`in use by process ${process.ppid}`)
})

test('a cancelled write whose bytes were freed does not replace the object', async () => {
  const { store, read } = await newStore()
  const [bytes, abort] = [new Uint8Array(5), new AbortController()]
  const writing = store.put('key', [bytes], abort.signal)
  abort.abort()
  freeBuffer(bytes.buffer, 0)
  await writing.catch(() => undefined)
  expect(await read()).toBe('first')
})
