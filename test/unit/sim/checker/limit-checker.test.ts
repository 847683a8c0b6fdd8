/** The checker of order per key must distinguish a return from that of an earlier delivery with the same delivery count. */
import { expect, test } from 'vitest'
import { LimitChecker } from '../../../sim/scenarios/checker/limit-checker.ts'

test.each([
  { startedAtMs: 40, rules: ['L2'] },
  { startedAtMs: undefined, rules: [] },
])(
  'an earlier return ends a delivery only if that has not started: $rules',
  ({ startedAtMs, rules }) => {
    const checker = new LimitChecker({ keyConcurrency: 1 }, 1000)
    const job = { member: 'ann', recordName: 'jobs-0@0', deliveryCount: 1 }
    const delivery = { ...job, type: 'delivered', broker: '1', lockMs: 1000 } as const
    checker.observe({ ...delivery, sentAtMs: 0, atMs: 5 })
    checker.observe({ ...job, type: 'said', acknowledgeType: 'return', sentAtMs: 10 })
    checker.observe({ ...delivery, sentAtMs: 30, atMs: 35 })
    if (startedAtMs !== undefined)
      checker.observe({ ...job, type: 'started', attempt: 1, atMs: startedAtMs })
    checker.observe({ ...delivery, member: 'bob', sentAtMs: 50, atMs: 55 })
    const violations = checker.finish([{ name: job.recordName, key: 'a' }])
    expect(violations.map(({ rule }) => rule)).toEqual(rules)
  },
)
