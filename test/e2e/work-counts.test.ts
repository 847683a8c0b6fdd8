/**
 * Guards the cost of the most frequent operations by counts of work, which hardly depend on the host. After a change
 * that lowers a count, or raises it for a good reason, update the table from `npm run bench -- work`. The promise counts
 * have a margin, because checkpoints and other periodic work add more of them to each request on a slower host.
 */
import { afterAll, beforeAll, expect, test } from 'vitest'
import { operations } from '../bench/counts/operations.ts'
import { WorkCounter } from '../bench/counts/work-counter.ts'

const expected: Record<keyof typeof operations, Readonly<Record<string, number>>> = {
  produce: { callCount: 2750, functionCount: 680, promiseCount: 10, heapKiB: 86 },
  'produce and tail fetch': { callCount: 3400, functionCount: 780, promiseCount: 11, heapKiB: 106 },
  'offset commit': { callCount: 2900, functionCount: 760, promiseCount: 19, heapKiB: 92 },
  transaction: { callCount: 10_200, functionCount: 1050, promiseCount: 160, heapKiB: 345 },
  'queue job': { callCount: 11_700, functionCount: 1160, promiseCount: 190, heapKiB: 380 },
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
