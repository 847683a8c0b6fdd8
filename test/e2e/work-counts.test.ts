/**
 * Guards the cost of the most frequent operations by counts of work, which hardly depend on the host. After a change
 * that lowers a count, or raises it for a good reason, update the table from `npm run bench -- work`.
 */
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { operations } from '../bench/counts/operations.ts'
import { WorkCounter, workKinds } from '../bench/counts/work-counter.ts'

const expected: Record<keyof typeof operations, Readonly<Record<string, number>>> = {
  produce: { callCount: 2460, promiseCount: 4, heapKiB: 48 },
  'produce and tail fetch': { callCount: 3070, promiseCount: 5, heapKiB: 68 },
  'offset commit': { callCount: 2700, promiseCount: 12, heapKiB: 60 },
  // This is for a coordinator on another broker than the partition's leader, which adds a request.
  transaction: { callCount: 9500, promiseCount: 100, heapKiB: 220 },
  'queue job': { callCount: 11_000, promiseCount: 165, heapKiB: 310 },
}
const growthMax = 1.2
/** Checkpoints and other periodic work add up to this many promises to each request on a slow host. */
const periodicPromiseCount = 7

describe.each(['calls', 'heap'] as const)('%s', (kind) => {
  let counter: WorkCounter

  beforeAll(async () => {
    counter = await WorkCounter.start(kind)
  })

  afterAll(async () => {
    await counter[Symbol.asyncDispose]()
  })

  test.each(Object.keys(operations) as (keyof typeof operations)[])(
    'no count of work for "%s" has grown by a fifth',
    async (name) => {
      const work = await operations[name](counter)
      for (const key of workKinds[kind]) {
        const count = expected[name][key]
        const counted = work[key]
        const margin = key === 'promiseCount' ? periodicPromiseCount : 0
        expect.soft(counted, key).toBeLessThan(growthMax * count + margin)
        // A count that far below the table means that the counter is broken, or that the table no longer guards anything.
        expect.soft(counted, key).toBeGreaterThan(count / 2)
      }
    },
  )
})
