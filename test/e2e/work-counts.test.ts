/**
 * Guards the cost of the most frequent operations by counts of work, which hardly depend on the host. After a change
 * that lowers a count, or raises it for a good reason, update the table from the failure's figures.
 * The heap is an upper bound here, because warming up the optimizer takes minutes. `npm run bench -- work` does that.
 */
import { afterAll, beforeAll, expect, test } from 'vitest'
import { operations } from '../bench/counts/operations.ts'
import { WorkCounter } from '../bench/counts/work-counter.ts'
import { sample } from '../sample.ts'

const expected: Record<keyof typeof operations, Readonly<Record<string, number>>> = {
  produce: { callCount: 2700, promiseCount: 4, heapKiB: 74 },
  'produce and tail fetch': { callCount: 3250, promiseCount: 4, heapKiB: 90 },
  'offset commit': { callCount: 3000, promiseCount: 12, heapKiB: 82 },
  // This is for a coordinator on another broker than the partition's leader, which adds a request.
  transaction: { callCount: 10_400, promiseCount: 100, heapKiB: 305 },
  'queue job': { callCount: 11_700, promiseCount: 165, heapKiB: 370 },
}
const growthMax = 1.2
/** On a slow host, a few call sites of periodic work are frequent enough to be counted. */
const periodicPromiseCount = 4

let counter: WorkCounter

beforeAll(async () => {
  counter = await WorkCounter.start('calls')
})

afterAll(async () => {
  await counter[Symbol.asyncDispose]()
})

test.each(sample(Object.keys(operations) as (keyof typeof operations)[], 2))(
  'no count of work for "%s" has grown by a fifth',
  async (name) => {
    const work = await operations[name](counter)
    for (const [key, count] of Object.entries(expected[name])) {
      const counted = work[key as 'callCount']
      const margin = key === 'promiseCount' ? periodicPromiseCount : 0
      expect.soft(counted, key).toBeLessThan(growthMax * count + margin)
      // A count that far below the table means that the counter is broken, or that the table no longer guards anything.
      expect.soft(counted, key).toBeGreaterThan(count / 2)
    }
  },
)
