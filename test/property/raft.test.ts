/**
 * Compares Raft's arithmetic with naive models: majorities, the commit rule (Raft §5.4.2) and leader epoch end offsets.
 */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { epoch, offset } from '../../src/base/id.ts'
import { planHighWatermark } from '../../src/cluster/raft/core/roles/leader.ts'
import { EpochHistory } from '../../src/protocol/core/record/epoch-history.ts'
import { votersUpTo } from '../unit/cluster/raft/core/raft-fixture.ts'

const offsets = fc.nat({ max: 30 }).map(offset)

test('two majorities of a voter set always share a voter', async () => {
  await fc.assert(
    fc.property(fc.integer({ min: 1, max: 9 }), (count) => {
      const majority = votersUpTo(count).majorityCount()
      expect(2 * majority).toBeGreaterThan(count)
      expect(2 * (majority - 1)).toBeLessThanOrEqual(count)
    }),
  )
})

test('the high watermark is the greatest offset synced by a majority, once it covers a record of the current epoch', async () => {
  const inputs = fc.record({
    syncedEnds: fc.array(offsets, { minLength: 1, maxLength: 7 }),
    epochStartOffset: offsets,
    highWatermark: offsets,
  })
  await fc.assert(
    fc.property(inputs, (given) => {
      const majority = votersUpTo(given.syncedEnds.length).majorityCount()
      let naive = 0
      for (let end = 0; end <= 30; end++) {
        if (given.syncedEnds.filter((synced) => synced >= end).length >= majority) naive = end
      }
      const commits = naive > given.epochStartOffset ? naive : 0
      expect(planHighWatermark(given)).toBe(Math.max(commits, given.highWatermark))
    }),
  )
})

test('epoch end offsets match a list of the epoch of every record', async () => {
  const lengths = fc.array(
    fc.record({ epochStep: fc.integer({ min: 1, max: 3 }), count: fc.integer({ min: 1, max: 5 }) }),
    { maxLength: 6 },
  )
  await fc.assert(
    fc.property(
      lengths,
      fc.nat({ max: 20 }),
      fc.nat({ max: 30 }),
      (runs, queriedEpoch, truncateAt) => {
        const naive: number[] = []
        const history = new EpochHistory()
        let last = 0
        for (const { epochStep, count } of runs) {
          last += epochStep
          history.assign(epoch(last), offset(naive.length))
          for (let index = 0; index < count; index++) naive.push(last)
        }
        naive.length = Math.min(naive.length, truncateAt)
        history.truncateTo(offset(truncateAt))
        const below = naive.filter((one) => one <= queriedEpoch)
        const expected =
          below.length === 0 ? undefined : { epoch: below.at(-1), endOffset: below.length }
        expect(history.endOffsetFor(epoch(queriedEpoch), offset(naive.length))).toEqual(expected)
      },
    ),
  )
})
