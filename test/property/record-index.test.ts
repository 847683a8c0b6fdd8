/** Compares the cache of committed offsets with an array, under budgets so small that it evicts all the time. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { IndexBudget, RecordIndex } from '../../src/features/queues/core/partition/record-index.ts'

const query = fc.record({
  from: fc.nat(79),
  length: fc.nat(79),
  readLength: fc.integer({ min: 1, max: 20 }),
  bytes: fc.constantFrom(1, 7_000_000),
})
const limits = fc.record({ chunks: fc.integer({ min: 1, max: 12 }), runs: fc.nat(30) })
const log = fc.array(fc.boolean(), { minLength: 160, maxLength: 160 })

test('a count is exact after any reads and evictions, and each read advances it', async () => {
  await fc.assert(
    fc.property(log, limits, fc.array(query, { minLength: 20 }), (isRecord, given, queries) => {
      const index = new RecordIndex(new IndexBudget(given))
      const runs = isRecord.flatMap((holds, at) => (holds ? { from: at, to: at + 1 } : []))
      for (const { from, length, readLength, bytes } of queries) {
        const to = from + length
        let { count, next } = index.count({ from, to })
        while (next < to) {
          index.add({ from: next, to: next + readLength, runs, bytes, open: [] })
          const more = index.count({ from: next, to })
          expect(more.next).toBeGreaterThan(next)
          count += more.count
          next = more.next
        }
        expect(count).toBe(isRecord.slice(from, to).filter(Boolean).length)
      }
    }),
  )
})

test('the budget evicts runs before counts, and a log without gaps takes one chunk', () => {
  const budget = new IndexBudget({ chunks: 3, runs: 2 })
  const [dense, sparse] = [new RecordIndex(budget), new RecordIndex(budget)]
  const add = (index: RecordIndex, from: number, offsets: readonly number[]): void => {
    const runs = offsets.map((at) => ({ from: from + at, to: from + at + 1 }))
    index.add({ from, to: from + 3, runs, bytes: 2 ** 30, open: [] })
  }
  for (let from = 0; from < 300; from += 3) add(dense, from, [0, 1, 2])
  for (const from of [0, 3]) add(sparse, from, [0, 2])
  expect(dense.count({ from: 1, to: 299 })).toEqual({ count: 298, next: 299 })
  expect(sparse.count({ from: 0, to: 6 })).toEqual({ count: 4, next: 6 })
  expect(sparse.count({ from: 1, to: 6 })).toEqual({ count: 0, next: 1 })
  expect(sparse.unreadCount({ from: 1, to: 10 })).toBe(4)
  add(sparse, 6, [0, 2])
  expect(dense.count({ from: 1, to: 299 })).toEqual({ count: 0, next: 1 })
})
