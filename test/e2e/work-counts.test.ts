/**
 * Guards the cost of the most frequent operations by counts of work, which hardly depend on the host. After a change
 * that lowers a count, or raises it for a good reason, update the table from `npm run bench -- work`.
 */
import { afterAll, beforeAll, expect, test } from 'vitest'
import { operations } from '../bench/counts/operations.ts'
import { WorkCounter } from '../bench/counts/work-counter.ts'

const expected: Record<keyof typeof operations, Readonly<Record<string, number>>> = {
  produce: { callCount: 4260, functionCount: 787, promiseCount: 40, heapKiB: 108 },
  'produce and tail fetch': { callCount: 5000, functionCount: 894, promiseCount: 43, heapKiB: 136 },
  'offset commit': { callCount: 4090, functionCount: 844, promiseCount: 90, heapKiB: 128 },
  'queue job': { callCount: 14_750, functionCount: 1192, promiseCount: 300, heapKiB: 412 },
}
const growthMax = 1.2

let counter: WorkCounter

beforeAll(async () => {
  counter = await WorkCounter.start()
})

afterAll(async () => {
  await counter[Symbol.asyncDispose]()
})

test.each(Object.keys(operations) as (keyof typeof operations)[])(
  'no count of work for "%s" has grown by a fifth',
  async (name) => {
    const work = await operations[name](counter)
    for (const [key, count] of Object.entries(expected[name])) {
      const counted = work[key as 'callCount']
      expect.soft(counted, key).toBeLessThan(growthMax * count)
      // A count that far below the table means that the counter is broken, or that the table no longer guards anything.
      expect.soft(counted, key).toBeGreaterThan(count / 2)
    }
  },
)
