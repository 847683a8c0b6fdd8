import { expect, test } from 'vitest'
import { DiskMap } from '../../../../../src/features/postgres/sdk/source/disk-map.ts'

test('a map that spills to disk has the entries of one that does not', () => {
  using map = new DiskMap()
  const model = new Map<string, number>()
  const keyOf = (id: number): string => `${id}é😀`.padEnd(2000, 'x')
  for (let step = 0; step < 10_000; step++) {
    const key = keyOf((step * 7919) % 7000)
    expect(map.get(key)).toBe(model.get(key) ?? 0)
    const value = step % 3 === 0 ? 0 : 2 ** 40 + step
    map.set(key, value)
    model.set(key, value)
  }
  const entries = [...map.pages()].flat()
  expect(entries).toHaveLength([...model.values()].filter((value) => value !== 0).length)
  expect(entries.filter(([key, value]) => model.get(key) !== value)).toEqual([])
})
