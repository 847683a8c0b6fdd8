/** Tests the diagnosis of stuck consumer groups. */
import { expect, test } from 'vitest'
import {
  type PartitionProgress,
  diagnoseStuckGroup,
  stuckAfterMs,
} from '../../../../src/core/web/stuck-group.ts'

const stuck: PartitionProgress = {
  topic: 'orders',
  partition: 0,
  offset: 5,
  end: 9,
  lastStableOffset: 9,
  owner: 'app',
  stillMs: stuckAfterMs,
}

test.each([
  ['Stable', 1, {}, 'record'],
  ['Stable', 1, { stillMs: 5000 }, undefined],
  ['Stable', 1, { offset: 9 }, undefined],
  ['Stable', 1, { lastStableOffset: 5 }, 'transaction'],
  ['Stable', 1, { owner: undefined }, 'no-owner'],
  ['Stable', 1, { end: undefined, stillMs: 0 }, 'no-leader'],
  ['PreparingRebalance', 2, {}, 'rebalance'],
  ['Empty', 0, { stillMs: 0 }, 'no-members'],
  ['Empty', 0, { offset: 9 }, undefined],
])('%s with %d members and %j: %s', (state, memberCount, overrides, cause) => {
  expect(diagnoseStuckGroup({ state, memberCount }, [{ ...stuck, ...overrides }])?.cause).toBe(
    cause,
  )
})

test('the stuck partition with the largest lag is reported', () => {
  const partitions = [
    stuck,
    { ...stuck, partition: 1, offset: 2 },
    { ...stuck, partition: 2, offset: 0, stillMs: 0 },
  ]
  expect(diagnoseStuckGroup({ state: 'Stable', memberCount: 1 }, partitions)).toMatchObject({
    partition: 1,
    offset: 2,
  })
})
