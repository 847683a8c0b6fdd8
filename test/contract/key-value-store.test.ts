/** The contract of the `KeyValueStores` port, which both LevelDB and the simulated store must satisfy. */
import { describe, expect, test } from 'vitest'
import { type KeyValueOperation } from '../../src/ports/key-value-store.ts'
import { bytes, storageImplementations, text } from './storage-implementations.ts'

function put(key: string, value: string): KeyValueOperation {
  return { type: 'put', key: bytes(key), value: bytes(value) }
}

const everything = { from: new Uint8Array(), to: Uint8Array.of(255, 255) }

describe.each(storageImplementations)('key-value store on $name', ({ use }) => {
  test('the operations of a batch are applied in order', async () => {
    await use(async ({ stores, root }) => {
      const store = await stores.open(`${root}/db`, { create: true })
      await store.batch([put('a', '1'), put('b', '2'), put('a', '3')], { sync: true })
      await store.batch([{ type: 'delete', key: bytes('b') }, put('c', '4')], { sync: false })
      expect(text(await store.get(bytes('a')))).toBe('3')
      expect(text(await store.get(bytes('b')))).toBe('(absent)')
      expect(text(await store.get(bytes('c')))).toBe('4')
      expect([store.getNow(bytes('b')), text(store.getNow(bytes('c')))]).toEqual([undefined, '4'])
      await store.close()
    })
  })

  test('a scan returns a range in byte order, forwards or backwards', async () => {
    await use(async ({ stores, root }) => {
      const store = await stores.open(`${root}/db`, { create: true })
      const keys = [[0], [0, 0], [1], [127], [128], [200, 1], [255]]
      await store.batch(
        [...keys].reverse().map((key) => ({
          type: 'put' as const,
          key: Uint8Array.from(key),
          value: Uint8Array.from(key),
        })),
        { sync: false },
      )
      const all = await store.scan(everything, 100)
      expect(all.map(({ key }) => Array.from(key))).toEqual(keys)
      const range = { from: Uint8Array.of(1), to: Uint8Array.of(200, 1) }
      const forward = await store.scan(range, 2)
      expect(forward.map(({ key }) => Array.from(key))).toEqual([[1], [127]])
      const backward = await store.scan({ ...range, reverse: true }, 2)
      expect(backward.map(({ key }) => Array.from(key))).toEqual([[128], [127]])
      await store.close()
    })
  })

  test('a cursor iterates over the snapshot taken when it was opened', async () => {
    await use(async ({ stores, root }) => {
      const store = await stores.open(`${root}/db`, { create: true })
      const names = Array.from({ length: 500 }, (_, index) => String(index).padStart(3, '0'))
      const big = 'x'.repeat(10_000)
      await store.batch(
        names.map((name) => put(name, big)),
        { sync: false },
      )
      const cursor = store.cursor(everything)
      await store.batch([put('999', 'late')], { sync: false })
      const seen: string[] = []
      for (;;) {
        const entries = await cursor.next(64)
        if (entries.length === 0) break
        expect(entries.length).toBeLessThanOrEqual(64)
        for (const { key } of entries) seen.push(text(key))
      }
      await cursor.close()
      expect(seen).toEqual(names)
      await store.close()
    })
  })

  test('written data survives reopening the store', async () => {
    await use(async ({ stores, root }) => {
      const store = await stores.open(`${root}/db`, { create: true })
      await store.batch([put('a', '1')], { sync: true })
      await store.batch([put('b', '2')], { sync: false })
      await store.close()
      await store.close()
      const again = await stores.open(`${root}/db`, { create: false })
      expect(text(await again.get(bytes('a')))).toBe('1')
      expect(text(await again.get(bytes('b')))).toBe('2')
      await again.close()
    })
  })

  test('create fails if the store exists, and open fails if it does not', async () => {
    await use(async ({ files, stores, root }) => {
      await expect(stores.open(`${root}/db`, { create: false })).rejects.toMatchObject({
        code: 'not-found',
      })
      expect(await files.exists(`${root}/db`)).toBe(false)
      await (await stores.open(`${root}/db`, { create: true })).close()
      await expect(stores.open(`${root}/db`, { create: true })).rejects.toMatchObject({
        code: 'exists',
      })
      expect(await files.exists(`${root}/db`)).toBe(true)
    })
  })

  test('a store cannot be opened twice, and a closed store rejects operations', async () => {
    await use(async ({ stores, root }) => {
      const store = await stores.open(`${root}/db`, { create: true })
      await expect(stores.open(`${root}/db`, { create: false })).rejects.toMatchObject({
        code: 'locked',
      })
      await store.close()
      for (const work of [
        async () => store.get(bytes('a')),
        async () => store.batch([put('a', '1')], { sync: true }),
        async () => store.scan(everything, 1),
      ])
        await expect(work()).rejects.toMatchObject({ code: 'closed' })
    })
  })

  test('the caller may reuse its buffers as soon as a batch completes', async () => {
    await use(async ({ stores, root }) => {
      const store = await stores.open(`${root}/db`, { create: true })
      const value = bytes('before')
      await store.batch([{ type: 'put', key: bytes('a'), value }], { sync: true })
      value.fill(0)
      expect(text(await store.get(bytes('a')))).toBe('before')
      await store.close()
    })
  })

  test('a batch of thousands of operations is atomic for readers', async () => {
    await use(async ({ stores, root }) => {
      const store = await stores.open(`${root}/db`, { create: true })
      const keys = Array.from({ length: 5000 }, (_, index) => String(index).padStart(5, '0'))
      const writing = store.batch(
        keys.map((key) => put(key, 'x')),
        { sync: true },
      )
      const over = { is: false }
      const noted = writing.then(() => {
        over.is = true
      })
      while (!over.is) expect([0, 5000]).toContain((await store.scan(everything, 9999)).length)
      await noted
      await store.batch(
        [...keys.map((key) => ({ type: 'delete' as const, key: bytes(key) })), put('a', '')],
        { sync: false },
      )
      expect((await store.scan(everything, 9999)).map(({ key }) => text(key))).toEqual(['a'])
      await store.close()
    })
  })

  test('a batch may be empty, delete missing keys and write empty values', async () => {
    await use(async ({ stores, root }) => {
      const store = await stores.open(`${root}/db`, { create: true })
      await store.batch([], { sync: true })
      await store.batch([{ type: 'delete', key: bytes('a') }, put('b', '')], { sync: true })
      expect(await store.get(bytes('a'))).toBeUndefined()
      expect(text(await store.get(bytes('b')))).toBe('')
      await store.close()
    })
  })

  test('concurrent batches are each atomic, and all are applied', async () => {
    await use(async ({ stores, root }) => {
      const store = await stores.open(`${root}/db`, { create: true })
      const numbers = Array.from({ length: 30 }, (_, index) => String(index).padStart(2, '0'))
      const writing = numbers.map(async (number) =>
        store.batch([put('x', number), put(`n${number}`, ''), put('y', number)], {
          sync: number.endsWith('0'),
        }),
      )
      for (let count = 0; count < 20; count++) {
        const seen = await store.scan({ from: bytes('x'), to: bytes('z') }, 9)
        expect(text(seen[0]?.value)).toBe(text(seen[1]?.value))
      }
      await Promise.all(writing)
      const all = await store.scan({ from: bytes('n'), to: bytes('o') }, 100)
      expect(all.map(({ key }) => text(key))).toEqual(numbers.map((number) => `n${number}`))
      await store.close()
    })
  })

  test('a cursor sees neither later writes nor later deletes, in either direction', async () => {
    await use(async ({ stores, root }) => {
      const store = await stores.open(`${root}/db`, { create: true })
      await store.batch([put('a', '1'), put('b', '2'), put('c', '3')], { sync: false })
      const cursors = [
        store.cursor(everything),
        store.cursor({ ...everything, reverse: true }),
        store.cursor({ from: bytes('b'), to: bytes('b') }),
      ]
      await store.batch([put('a', 'late'), { type: 'delete', key: bytes('b') }], { sync: true })
      const seen: string[] = []
      for (const cursor of cursors) {
        const first = await cursor.next(2)
        const rest = [...(await cursor.next(2)), ...(await cursor.next(2))]
        seen.push([...first, ...rest].map(({ value }) => text(value)).join(''))
        await cursor.close()
        await cursor.close()
        await expect(cursor.next(1)).rejects.toMatchObject({ code: 'closed' })
      }
      expect(seen).toEqual(['123', '321', ''])
      expect(text(await store.get(bytes('a')))).toBe('late')
      await store.close()
    })
  })

  test('close waits for in-flight batches and invalidates cursors', async () => {
    await use(async ({ stores, root }) => {
      const store = await stores.open(`${root}/db`, { create: true })
      await store.batch([put('a', '1')], { sync: false })
      const cursor = store.cursor(everything)
      const batch = store.batch([put('b', '2')], { sync: true })
      await Promise.all([batch, store.close()])
      await expect(cursor.next(1)).rejects.toMatchObject({ name: 'StorageFault', code: 'closed' })
      const again = await stores.open(`${root}/db`, { create: false })
      expect(text(await again.get(bytes('b')))).toBe('2')
      await again.close()
    })
  })
})
