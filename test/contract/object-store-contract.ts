/**
 * The contract of the `ObjectStore` port. CI runs it on a local directory and on the simulator, and `npm run interop`
 * runs it on an S3-compatible server.
 */
import { expect, test } from 'vitest'
import { type ObjectStore } from '../../src/features/tiered-storage/ports.ts'
import { mapBounded } from '../../src/runtime/semaphore.ts'
import { bytes, text } from './storage-implementations.ts'

/** Runs one test on an empty store. */
export type UseStore = (work: (store: ObjectStore) => Promise<void>) => Promise<void>

const { signal } = new AbortController()

/** Declares the contract tests. `manyCount` is the number of keys in the long listing test. */
export function objectStoreContract(use: UseStore, manyCount: number): void {
  test('an object is the concatenation of its slices, read in full or by range', async () => {
    await use(async (store) => {
      await store.put('a/b', [bytes('old')], signal)
      await store.put('a/b', [bytes('one'), bytes(''), bytes('two')], signal)
      expect(text((await store.get('a/b', signal))?.bytes)).toBe('onetwo')
      expect(text(await store.read('a/b', { position: 2, length: 3 }, signal))).toBe('etw')
      expect(text(await store.read('a/b', { position: 5, length: 1 }, signal))).toBe('o')
    })
  })

  test('a range beyond the end of the object is a fault, never a short read', async () => {
    await use(async (store) => {
      await store.put('a', [bytes('one')], signal)
      for (const position of [1, 3, 9])
        await expect(store.read('a', { position, length: 3 }, signal)).rejects.toMatchObject({
          name: 'ObjectStoreFault',
          code: 'damaged',
        })
    })
  })

  test('a missing object is not a fault', async () => {
    await use(async (store) => {
      expect(await store.get('a/b', signal)).toBeUndefined()
      expect(await store.read('a/b', { position: 0, length: 1 }, signal)).toBeUndefined()
      expect(await store.list('a/', signal)).toEqual([])
      await store.remove('a/b', signal)
    })
  })

  test('a conditional write succeeds only if the version matches', async () => {
    await use(async (store) => {
      const swap = async (value: string, version?: string) =>
        store.swap('a/m', { bytes: bytes(value), version }, signal)
      const first = await swap('1')
      expect((await store.get('a/m', signal))?.version).toBe(first)
      expect(await swap('2')).toBeUndefined()
      const second = await swap('3', first)
      expect(second).toBeDefined()
      expect(await swap('4', first)).toBeUndefined()
      expect(text((await store.get('a/m', signal))?.bytes)).toBe('3')
      await store.remove('a/m', signal)
      expect(await swap('5', second)).toBeUndefined()
      expect(await store.get('a/m', signal)).toBeUndefined()
    })
  })

  test('exactly one of eight concurrent conditional writes wins', async () => {
    await use(async (store) => {
      let version: string | undefined
      for (const round of ['new', 'known']) {
        const before = version
        const values = Array.from({ length: 8 }, (_, index) => `${round} ${index}`)
        // S3 may respond to a losing write with 409, which is a fault.
        const outcomes = await Promise.allSettled(
          values.map(async (value) =>
            store.swap('m', { bytes: bytes(value), version: before }, signal),
          ),
        )
        const versions = outcomes.map((outcome) =>
          outcome.status === 'fulfilled' ? outcome.value : undefined,
        )
        const winners = values.filter((_, index) => versions[index] !== undefined)
        expect(winners).toEqual([text((await store.get('m', signal))?.bytes)])
        version = versions.find((one) => one !== undefined)
      }
    })
  })

  test('a listing has the direct children of its prefix, without removed keys', async () => {
    await use(async (store) => {
      for (const key of ['-c_1/b/x', '-c_1/b/y', '-c_1/a', '-c_10/z'])
        await store.put(key, [bytes('.')], signal)
      expect(await store.list('', signal)).toEqual(['-c_1/', '-c_10/'])
      expect(await store.list('-c_1/', signal)).toEqual(['a', 'b/'])
      await store.remove('-c_1/b/x', signal)
      expect(await store.list('-c_1/b/', signal)).toEqual(['y'])
    })
  })

  test('removing a listed prefix succeeds, and keeps the keys below it', async () => {
    await use(async (store) => {
      await store.put('parent/foreign/x', [bytes('.')], signal)
      await store.remove('parent/foreign/', signal)
      expect(await store.list('parent/foreign/', signal)).toEqual(['x'])
    })
  })

  test('a long listing is complete', async () => {
    await use(async (store) => {
      const names = Array.from({ length: manyCount }, (_, index) => String(index).padStart(4, '0'))
      await mapBounded(8, names, async (name) => store.put(`many/${name}`, [bytes('.')], signal))
      expect(await store.list('many/', signal)).toEqual(names)
    })
  })
}
