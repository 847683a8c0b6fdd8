/** The contract of the `FileStore` port, which both the host's file system and the simulated disk must satisfy. */
import { describe, expect, test } from 'vitest'
import { present } from '../../src/base/assert.ts'
import { writeAt } from '../../src/ports/file-store.ts'
import { hasCachedReads } from '../unit/host/system/cached-reads.ts'
import { bytes, storageImplementations, text } from './storage-implementations.ts'

describe.each(storageImplementations)('file store on $name', ({ name, use }) => {
  test('a vectored write stores its slices consecutively at its position', async () => {
    await use(async ({ files, root }) => {
      const file = await files.open(`${root}/a`, { mode: 'create' })
      await writeAt(file, 2, [bytes('one'), bytes(''), bytes('two')])
      expect(await file.size()).toBe(8)
      expect(Array.from(await file.read(0, 2))).toEqual([0, 0])
      expect(text(await file.read(2, 6))).toBe('onetwo')
      await file.close()
    })
  })

  test('a submitted write reports its result in a later turn, also if the file is closed', async () => {
    await use(async ({ files, root }) => {
      const file = await files.open(`${root}/a`, { mode: 'create', durable: true })
      const submit = async (): Promise<unknown> =>
        new Promise((resolve) => {
          let hasReturned = false
          file.submit({ position: 0, slices: [bytes('one')] }, (failure) => {
            resolve({ hasReturned, failure })
          })
          hasReturned = true
        })
      expect(await submit()).toEqual({ hasReturned: true, failure: undefined })
      expect(text(await file.read(0, 10))).toBe('one')
      await file.close()
      expect(await submit()).toMatchObject({ hasReturned: true, failure: { code: 'closed' } })
    })
  })

  test('a vectored write accepts thousands of slices', async () => {
    await use(async ({ files, root }) => {
      const file = await files.open(`${root}/a`, { mode: 'create', durable: true })
      await writeAt(
        file,
        0,
        Array.from({ length: 3000 }, (_, index) => bytes(`${index % 10}`)),
      )
      expect(text(await file.read(2995, 100))).toBe('56789')
      await file.close()
    })
  })

  test('a read across the end of the file is short, and a read past the end is empty', async () => {
    await use(async ({ files, root }) => {
      const file = await files.open(`${root}/a`, { mode: 'create' })
      await writeAt(file, 0, [bytes('abc')])
      expect(text(await file.read(1, 10))).toBe('bc')
      expect((await file.read(3, 10)).length).toBe(0)
      expect((await file.read(99, 10)).length).toBe(0)
      await file.close()
    })
  })

  test('a cached read returns all of its ranges in order, or nothing', async () => {
    const isSupported = name === 'the simulator' || (name === 'the host' && hasCachedReads)
    await use(async ({ files, root }) => {
      const file = await files.open(`${root}/a`, { mode: 'create', readsCached: true })
      const read = (...ranges: [number, number][]): Uint8Array | undefined =>
        file.readCached?.(ranges.map(([position, length]) => ({ position, length })))
      await writeAt(file, 0, [bytes(`abc${'-'.repeat(70_000)}xyz`)])
      const first = read([70_003, 3], [1, 2])
      await writeAt(file, 0, [bytes('ABC')])
      expect([first, read([0, 3])].map(text)).toEqual(
        isSupported ? ['xyzbc', 'ABC'] : ['(absent)', '(absent)'],
      )
      expect(read([0, 3], [70_003, 4])).toBeUndefined()
      expect(read([2 ** 40, 1])).toBeUndefined()
      await file.close()
      expect(read([0, 3])).toBeUndefined()
    })
  })

  test('a write inside the file replaces only its own bytes', async () => {
    await use(async ({ files, root }) => {
      const file = await files.open(`${root}/a`, { mode: 'create' })
      await writeAt(file, 0, [bytes('abcdef')])
      await file.sync()
      await writeAt(file, 2, [bytes('XY')])
      expect(text(await file.read(0, 10))).toBe('abXYef')
      await file.close()
    })
  })

  test('allocate extends the file with zeros and never shrinks it', async () => {
    await use(async ({ files, root }) => {
      const file = await files.open(`${root}/a`, { mode: 'create' })
      await writeAt(file, 0, [bytes('abc')])
      await file.allocate(3_000_000)
      await file.allocate(10)
      await file.sync()
      expect(await file.size()).toBe(3_000_000)
      expect(text(await file.read(0, 3))).toBe('abc')
      expect((await file.read(2_999_000, 2000)).every((byte) => byte === 0)).toBe(true)
      await file.close()
    })
  })

  test('a file can be truncated while it is open', async () => {
    await use(async ({ files, root }) => {
      const file = await files.open(`${root}/a`, { mode: 'create' })
      await writeAt(file, 0, [new Uint8Array(10_000).fill(7)])
      await files.truncate(`${root}/a`, 4096)
      expect(await file.size()).toBe(4096)
      expect((await file.read(4000, 200)).length).toBe(96)
      await file.close()
      await expect(files.truncate(`${root}/b`, 0)).rejects.toMatchObject({ code: 'not-found' })
    })
  })

  test('written data survives reopening the file', async () => {
    await use(async ({ files, root }) => {
      const file = await files.open(`${root}/a`, { mode: 'create' })
      await writeAt(file, 0, [bytes('kept')])
      await file.close()
      await file.close()
      const again = await files.open(`${root}/a`, { mode: 'read' })
      expect(text(await again.read(0, 10))).toBe('kept')
      for (const work of [writeAt(again, 0, [bytes('x')]), again.allocate(9)])
        await expect(work).rejects.toMatchObject({ name: 'StorageFault', code: 'denied' })
      await again.close()
    })
  })

  test('create fails if the file exists, and open fails if it does not', async () => {
    await use(async ({ files, root }) => {
      await (await files.open(`${root}/a`, { mode: 'create' })).close()
      await expect(files.open(`${root}/a`, { mode: 'create' })).rejects.toMatchObject({
        code: 'exists',
      })
      for (const mode of ['read', 'write'] as const)
        await expect(files.open(`${root}/b`, { mode })).rejects.toMatchObject({ code: 'not-found' })
      await expect(files.open(`${root}/none/b`, { mode: 'create' })).rejects.toMatchObject({
        code: 'not-found',
      })
    })
  })

  test('directories are created with their parents and listed in sorted order', async () => {
    await use(async ({ files, root }) => {
      await files.makeDirectory(`${root}/x/y`)
      await files.makeDirectory(`${root}/x/y`)
      for (const name of ['b', 'a', 'c'])
        await (await files.open(`${root}/x/${name}`, { mode: 'create' })).close()
      await files.syncDirectory(`${root}/x`)
      expect(await files.list(`${root}/x`)).toEqual(['a', 'b', 'c', 'y'])
      await expect(files.list(`${root}/z`)).rejects.toMatchObject({ code: 'not-found' })
      await expect(files.syncDirectory(`${root}/z`)).rejects.toMatchObject({ code: 'not-found' })
      await expect(files.makeDirectory(`${root}/x/a`)).rejects.toMatchObject({ code: 'denied' })
    })
  })

  test('rename replaces its target, and remove deletes a directory recursively', async () => {
    await use(async ({ files, root }) => {
      await files.makeDirectory(`${root}/x`)
      for (const name of ['old', 'new']) {
        const file = await files.open(`${root}/x/${name}`, { mode: 'create' })
        await writeAt(file, 0, [bytes(name)])
        await file.close()
      }
      await files.rename(`${root}/x/new`, `${root}/x/old`)
      const file = await files.open(`${root}/x/old`, { mode: 'read' })
      expect(text(await file.read(0, 10))).toBe('new')
      await file.close()
      expect(await files.exists(`${root}/x/new`)).toBe(false)
      await files.remove(`${root}/x`)
      await files.remove(`${root}/x`)
      expect(await files.exists(`${root}/x`)).toBe(false)
      expect(await files.exists(`${root}/x/old`)).toBe(false)
      await expect(files.rename(`${root}/p`, `${root}/q`)).rejects.toMatchObject({
        code: 'not-found',
      })
    })
  })

  test('an open file stays readable after it is removed', async () => {
    await use(async ({ files, root }) => {
      const file = await files.open(`${root}/a`, { mode: 'create' })
      await writeAt(file, 0, [bytes('abc')])
      await files.remove(`${root}/a`)
      expect(text(await file.read(0, 3))).toBe('abc')
      await file.close()
    })
  })

  test('a directory is locked by one holder at a time', async () => {
    await use(async ({ files, root }) => {
      await files.makeDirectory(`${root}/x`)
      const lock = await files.lock(`${root}/x`)
      await expect(files.lock(`${root}/x`)).rejects.toMatchObject({ code: 'locked' })
      await lock.release()
      await lock.release()
      await (await files.lock(`${root}/x`)).release()
      await expect(files.lock(`${root}/none`)).rejects.toMatchObject({ code: 'not-found' })
    })
  })

  test('the store reports disk space and a stable boot ID', async () => {
    await use(async ({ files, root }) => {
      const { freeBytes, totalBytes } = await files.space(root)
      expect(freeBytes).toBeGreaterThan(0)
      expect(totalBytes).toBeGreaterThanOrEqual(freeBytes)
      expect(await files.bootId()).toBe(await files.bootId())
    })
  })

  test('a closed file rejects every operation', async () => {
    await use(async ({ files, root }) => {
      const file = await files.open(`${root}/a`, { mode: 'create' })
      await file.close()
      for (const work of [
        async () => file.read(0, 1),
        async () => writeAt(file, 0, [bytes('x')]),
        async () => file.sync(),
        async () => file.size(),
        async () => file.allocate(1),
      ])
        await expect(work()).rejects.toMatchObject({ name: 'StorageFault', code: 'closed' })
    })
  })

  test('writes to disjoint ranges can run concurrently and are visible through other handles', async () => {
    await use(async ({ files, root }) => {
      const file = await files.open(`${root}/a`, { mode: 'create' })
      const other = await files.open(`${root}/a`, { mode: 'write', durable: true })
      const writers = [file, other]
      await Promise.all(
        Array.from({ length: 40 }, async (_, index) =>
          writeAt(present(writers[index % 2], 'a writer'), index * 3, [
            bytes(`${index}`.padStart(3, '.')),
          ]),
        ),
      )
      await Promise.all([file.sync(), other.sync(), file.sync()])
      const expected = Array.from({ length: 40 }, (_, index) => `${index}`.padStart(3, '.'))
      for (const each of writers) expect(text(await each.read(0, 1000))).toBe(expected.join(''))
      await file.close()
      expect(text(await other.read(3, 3))).toBe('..1')
      await other.close()
    })
  })

  test('a directory cannot be used as a file, nor a file as a directory', async () => {
    await use(async ({ files, root }) => {
      await files.makeDirectory(`${root}/x`)
      await (await files.open(`${root}/a`, { mode: 'create' })).close()
      await expect(files.open(`${root}/x`, { mode: 'write' })).rejects.toMatchObject({
        code: 'denied',
      })
      await expect(files.open(`${root}/x`, { mode: 'create' })).rejects.toMatchObject({
        code: 'exists',
      })
      await expect(files.list(`${root}/a`)).rejects.toMatchObject({ code: 'not-found' })
      await expect(files.makeDirectory(`${root}/a/b`)).rejects.toMatchObject({ code: 'denied' })
      expect(await files.exists(`${root}/x`)).toBe(true)
      expect(await files.exists(`${root}/a/b`)).toBe(false)
    })
  })

  test('renaming a directory moves its contents', async () => {
    await use(async ({ files, root }) => {
      await files.makeDirectory(`${root}/x/y`)
      const file = await files.open(`${root}/x/y/a`, { mode: 'create' })
      await writeAt(file, 0, [bytes('kept')])
      await files.rename(`${root}/x`, `${root}/z`)
      await files.syncDirectory(root)
      expect(await files.list(`${root}/z/y`)).toEqual(['a'])
      expect(await files.exists(`${root}/x`)).toBe(false)
      expect(text(await file.read(0, 9))).toBe('kept')
      await file.close()
    })
  })

  test('querying the space of a missing path fails with not-found', async () => {
    await use(async ({ files, root }) => {
      await expect(files.space(`${root}/none`)).rejects.toMatchObject({ code: 'not-found' })
    })
  })
})
