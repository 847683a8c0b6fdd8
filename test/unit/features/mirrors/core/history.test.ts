/** Tests how a mirror stores the source's leader epochs and detects divergence from the source. */
import { expect, test } from 'vitest'
import { epoch, offset } from '../../../../../src/base/id.ts'
import { type MirrorPartitionState } from '../../../../../src/protocol/core/api/mirror-state.ts'
import {
  checkHistory,
  lastSourceEpoch,
  withEpochRanges,
} from '../../../../../src/features/mirrors/core/history.ts'

const begun: MirrorPartitionState = {
  version: 1,
  beginsAt: offset(0),
  stretches: [],
  isSealed: false,
}

/** Records ranges that a leader is about to append. Each is a source epoch, a start offset and an end offset. */
function withRanges(
  copy: MirrorPartitionState,
  leaderEpoch: number,
  ...ranges: readonly (readonly [number, number, number])[]
): MirrorPartitionState {
  const fetched = ranges.map(([at, start, end]) => ({
    epoch: at,
    startOffset: offset(start),
    endOffset: offset(end),
  }))
  return withEpochRanges(copy, fetched, epoch(leaderEpoch))
}

function end(endOffset: number, leaderEpoch: number): Parameters<typeof lastSourceEpoch>[1] {
  return { endOffset: offset(endOffset), leaderEpoch: epoch(leaderEpoch) }
}

const copy = withRanges(begun, 1, [4, 0, 100], [5, 100, 120])

test('more records of the same source epoch need no metadata update, even under a new leader', () => {
  expect(withRanges(copy, 2, [5, 120, 200])).toBe(copy)
})

test('an epoch range applies only to batches appended by its leader or a later one', () => {
  const later = withRanges(copy, 2, [4, 90, 95], [6, 95, 130])
  const epochs = [end(90, 1), end(120, 1), end(120, 2)].map((one) => lastSourceEpoch(later, one))
  expect(epochs).toEqual([4, 5, 6])
  expect(lastSourceEpoch(withRanges(copy, 2, [4, 90, 130]), end(130, 2))).toBe(4)
})

test('the number of stored ranges stays limited however often the source leader changes', () => {
  let many = begun
  for (let at = 0; at < 1000; at++) many = withRanges(many, 1, [at, at, at + 1])
  expect(many.stretches.length).toBeLessThan(200)
  expect(lastSourceEpoch(many, end(1000, 1))).toBe(999)
})

test.each([
  ['has advanced', { startOffset: 120, epoch: 5, epochEndOffset: 120 }, undefined],
  ['lost a tail', { startOffset: 0, epoch: 5, epochEndOffset: 119 }, /diverge at offset 119,/],
  [
    'has more records of the previous epoch instead',
    { startOffset: 0, epoch: 4, epochEndOffset: 130 },
    /diverge at offset 100,/,
  ],
  [
    'deleted one record too many',
    { startOffset: 121, epoch: 5, epochEndOffset: 130 },
    /offsets 120 to 120/,
  ],
])('checks the history against a source that %s', (_, source, why) => {
  expect(checkHistory(copy, end(120, 1), source)?.message).toEqual(
    why && expect.stringMatching(why),
  )
})
