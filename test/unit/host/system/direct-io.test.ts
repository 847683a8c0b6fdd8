/** Uncached writes bypass the page cache where the file system allows it, and store the same bytes in any case. */
import { randomBytes } from 'node:crypto'
import { constants, readdirSync, readFileSync } from 'node:fs'
import { mkdtemp, open, readlink, rename, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { AlignedBuffers, DirectIo } from '../../../../src/host/system/files/direct-io.ts'
import { SystemFile } from '../../../../src/host/system/files/system-file.ts'
import { systemFileStore } from '../../../../src/host/system/files/system-file-store.ts'
import { pageBytes, writeAt } from '../../../../src/ports/file-store.ts'

const page = new Uint8Array(pageBytes)

/** Opens a new file whose direct descriptor is ready, unless the host has no direct I/O. */
async function openFile(
  buffers: Pick<AlignedBuffers, 'take' | 'release'>,
  beforeFirstWrite: (path: string) => Promise<void> = async () => Promise.resolve(),
) {
  const directory = await mkdtemp(join(tmpdir(), 'sluice-direct-'))
  const path = join(directory, 'file')
  const handle = await open(path, 'w+')
  const directIo = new DirectIo({ path, handle, isDurable: false, buffers })
  const options = { canWrite: true, isDurable: false, syncsWrites: false, syncLatency: undefined }
  const file = new SystemFile(path, handle, { ...options, directIo })
  onTestFinished(async () => {
    await file.close()
    await rm(directory, { recursive: true })
  })
  await beforeFirstWrite(path)
  await directIo.open()
  return { path, file, prepare: vi.spyOn(directIo, 'prepare') }
}

async function hasDirectIo(): Promise<boolean> {
  if (process.platform !== 'linux') return false
  const directory = await mkdtemp(join(tmpdir(), 'sluice-direct-'))
  const flags = constants.O_WRONLY | constants.O_CREAT | constants.O_DIRECT
  const handle = await open(join(directory, 'probe'), flags).catch(() => undefined)
  await handle?.close()
  await rm(directory, { recursive: true })
  return handle !== undefined
}

const onDirectIo = test.runIf(await hasDirectIo())

onDirectIo(
  'whole pages are written directly, whatever the number and size of the slices',
  async () => {
    const { file, prepare } = await openFile(new AlignedBuffers())
    const sizes = [5_000_001, 0, 1, 1_048_576, ...Array<number>(2500).fill(7)]
    const total = sizes.reduce((sum, size) => sum + size)
    const slices = [...sizes, pageBytes - (total % pageBytes)].map((size) => randomBytes(size))
    const expected = Buffer.concat(slices)
    await writeAt(file, pageBytes, slices, 'uncached')
    expect(prepare.mock.results.map(({ value }) => value !== undefined)).toEqual([true, true])
    expect(expected.equals(await file.read(pageBytes, expected.length + 1))).toBe(true)
  },
)

onDirectIo('an uncached allocation bypasses the page cache, in steps of 1 MiB', async () => {
  const { path, file, prepare } = await openFile(new AlignedBuffers())
  await file.allocate(2 * 1_048_576 + pageBytes, 'uncached')
  expect(prepare.mock.calls.map(([, , bytes]) => bytes)).toEqual([1_048_576, 1_048_576, pageBytes])
  expect(prepare.mock.results.map(({ value }) => value !== undefined)).toEqual([true, true, true])
  expect(readFileSync(path).equals(Buffer.alloc(2 * 1_048_576 + pageBytes))).toBe(true)
})

onDirectIo('a file that is closed during an allocation opens no direct descriptor', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'sluice-direct-'))
  onTestFinished(async () => rm(directory, { recursive: true }))
  const path = join(directory, 'file')
  const file = await systemFileStore().open(path, { mode: 'create' })
  const allocation = expect(file.allocate(pageBytes, 'uncached')).rejects.toThrow('it is closed')
  await file.close()
  await allocation
  const targets = readdirSync('/proc/self/fd').map(async (fd) =>
    readlink(`/proc/self/fd/${fd}`).catch(() => ''),
  )
  expect(await Promise.all(targets)).not.toContain(path)
})

onDirectIo('a read after a direct write does not return stale cached pages', async () => {
  const { file } = await openFile(new AlignedBuffers())
  await file.allocate(4 * pageBytes)
  await file.read(0, 4 * pageBytes)
  const bytes = randomBytes(pageBytes)
  await writeAt(file, pageBytes, [bytes], 'uncached')
  expect(bytes.equals(await file.read(pageBytes, pageBytes))).toBe(true)
})

onDirectIo('writes beyond the number of aligned buffers use the page cache', async () => {
  const { path, file, prepare } = await openFile(new AlignedBuffers())
  const pages = Array.from({ length: 40 }, () => randomBytes(pageBytes))
  await Promise.all(
    pages.map(async (bytes, at) => writeAt(file, at * pageBytes, [bytes], 'uncached')),
  )
  expect(prepare.mock.results.filter(({ value }) => value !== undefined)).toHaveLength(8)
  expect(readFileSync(path).equals(Buffer.concat(pages))).toBe(true)
  await writeAt(file, 0, [page], 'uncached')
  expect(prepare.mock.results.at(-1)?.value).toBeDefined()
})

test.each([
  ['starts', 64, pageBytes],
  ['ends', 0, pageBytes + 64],
])('a write that %s inside a page uses the page cache', async (_, position, length) => {
  const { file, prepare } = await openFile(new AlignedBuffers())
  const bytes = randomBytes(length)
  await writeAt(file, position, [bytes], 'uncached')
  expect(prepare).toHaveLastReturnedWith(undefined)
  expect(bytes.equals(await file.read(position, length))).toBe(true)
})

test('a write that the file system rejects for its alignment is repeated through the page cache', async () => {
  const take = (): Uint8Array => Buffer.alloc(3_000_000).subarray(1)
  const { path, file } = await openFile({ take, release: () => undefined })
  const pages = [randomBytes(pageBytes), randomBytes(pageBytes)]
  for (const [at, bytes] of pages.entries())
    await writeAt(file, at * pageBytes, [bytes], 'uncached')
  expect(readFileSync(path).equals(Buffer.concat(pages))).toBe(true)
})

test('a write never reaches another file that has taken the path', async () => {
  const { path, file } = await openFile(new AlignedBuffers(), async (original) => {
    await rename(original, `${original}.old`)
    await writeFile(original, 'other')
  })
  await writeAt(file, 0, [page], 'uncached')
  expect(readFileSync(path, 'utf8')).toBe('other')
  expect(readFileSync(`${path}.old`)).toHaveLength(pageBytes)
})
