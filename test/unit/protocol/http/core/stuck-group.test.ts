/** Tests the diagnosis of stuck consumer groups. */
import { expect, test } from 'vitest'
import {
  type PartitionProgress,
  diagnoseStuckGroup,
  nextStuckMs,
  stuckAfterMs,
} from '../../../../../src/protocol/http/core/stuck-group.ts'

const stuck: PartitionProgress = {
  topic: 'orders',
  partition: 0,
  offset: 5,
  end: 9,
  lastStableOffset: 9,
  owner: 'app',
  stuckMs: stuckAfterMs,
}

test.each([
  ['Stable', 1, {}, 'record'],
  ['Stable', 1, { stuckMs: 5000 }, undefined],
  ['Stable', 1, { awaitsWatermark: true }, 'watermark'],
  ['Stable', 1, { offset: 9 }, undefined],
  ['Stable', 1, { lastStableOffset: 5 }, 'transaction'],
  ['Stable', 1, { owner: undefined }, 'no-owner'],
  ['Stable', 1, { end: undefined, stuckMs: 0 }, 'no-leader'],
  ['PreparingRebalance', 2, {}, 'rebalance'],
  ['Empty', 0, { stuckMs: 0 }, 'no-members'],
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
    { ...stuck, partition: 2, offset: 0, stuckMs: 0 },
  ]
  expect(diagnoseStuckGroup({ state: 'Stable', memberCount: 1 }, partitions)).toMatchObject({
    partition: 1,
    offset: 2,
  })
})

test.each([
  ['runs while records wait', [true, true], 5, 21_000],
  ['pauses when a failover begins', [true, undefined], 5, 20_000],
  ['pauses until a failover has ended', [undefined, true], 5, 20_000],
  ['restarts after a commit', [undefined, true], 6, 0],
  ['restarts without lag', [true, false], 5, 0],
  ['starts when records arrive', [false, true], 5, 0],
])('the time without progress %s', (_, [hadBacklog, hasBacklog], committed, stuckMs) => {
  const before = { committed: 5, hasBacklog: hadBacklog, stuckMs: 20_000 }
  expect(nextStuckMs(before, { committed, hasBacklog }, 1000)).toBe(stuckMs)
})
