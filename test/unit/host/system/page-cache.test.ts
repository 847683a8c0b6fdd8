/** A cached read must start no I/O, because that would block the event loop on a slow or hung disk. */
import { execFileSync, spawnSync } from 'node:child_process'
import { mkdtemp, rm, stat, utimes, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { systemFileStore } from '../../../../src/host/system/files/system-file-store.ts'
import { allowsCachedReads } from '../../../../src/host/system/files/page-cache.ts'
import { hasCachedReads } from './cached-reads.ts'

const mib = 1_048_576

async function createFile(): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), 'sluice-page-cache-'))
  onTestFinished(async () => rm(directory, { recursive: true }))
  const path = join(directory, 'file')
  await writeFile(path, Buffer.alloc(8 * mib, 'x'), { flush: true })
  return path
}

async function openCold(path: string) {
  execFileSync('dd', [`if=${path}`, 'iflag=nocache', 'count=0', 'status=none'])
  const file = await systemFileStore().open(path, { mode: 'read', readsCached: true })
  onTestFinished(async () => file.close())
  return file
}

describe.runIf(hasCachedReads)('on Linux', () => {
  test('support is reported only for a file whose file system has it', async () => {
    const path = await createFile()
    const files = [path, `${path}.missing`, '/proc/self/status']
    expect(await Promise.all(files.map(allowsCachedReads))).toEqual([true, false, false])
  })

  test('neither a missed cached read nor an ordinary read brings other pages into the cache', async () => {
    const path = await createFile()
    const file = await openCold(path)
    expect(file.readCached?.([{ position: 4 * mib, length: mib }])).toBeUndefined()
    await file.read(0, mib)
    await file.read(mib, mib)
    expect(file.readCached?.([{ position: 0, length: 2 * mib + 1 }])).toBeUndefined()
    expect(file.readCached?.([{ position: 0, length: 2 * mib }])).toHaveLength(2 * mib)
    await file.read(7 * mib, mib) // Any I/O that began earlier has ended by now.
    for (const position of [2 * mib, 4 * mib])
      expect(file.readCached?.([{ position, length: 1 }])).toBeUndefined()
  })

  test('a cached read does not update the access time', async () => {
    const path = await createFile()
    const file = await openCold(path)
    await file.read(0, 1)
    await utimes(path, 1000, 2000)
    expect(file.readCached?.([{ position: 0, length: 1 }])).toHaveLength(1)
    expect((await stat(path)).atimeMs).toBe(1_000_000)
  })

  test.each([
    { flags: [], cached: 'x' },
    { flags: ['--no-experimental-ffi'], cached: 'undefined' },
    { flags: ['--permission', '--allow-fs-read=*'], cached: 'undefined' },
  ])('with the flags $flags, reads work and print no warning', async ({ flags, cached }) => {
    const store = new URL('../../../../src/host/system/files/system-file-store.ts', import.meta.url)
    const script = `import { systemFileStore } from ${JSON.stringify(store.href)}
      const file = await systemFileStore().open(process.argv[1], { mode: 'read', readsCached: true })
      console.log(\`\${await file.read(0, 1)} \${file.readCached([{ position: 0, length: 1 }])}\`)
      await file.close()
      process.emitWarning('Other warnings are kept.')`
    const args = [...flags, '--input-type=module', '--eval', script, await createFile()]
    const { stdout, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' })
    expect(stdout).toBe(`x ${cached}\n`)
    expect(stderr.match(/\w*Warning: .*/g)).toEqual(['Warning: Other warnings are kept.'])
  })
})
