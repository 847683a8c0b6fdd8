/** Tests the leader epoch history of a log. */
import { expect, test } from 'vitest'
import { epoch, offset } from '../../../../../src/base/id.ts'
import { EpochHistory } from '../../../../../src/protocol/core/record/epoch-history.ts'

function history(): EpochHistory {
  return new EpochHistory([
    { epoch: epoch(1), startOffset: offset(0) },
    { epoch: epoch(3), startOffset: offset(10) },
    { epoch: epoch(7), startOffset: offset(25) },
  ])
}

test('an epoch ends where the next one starts', () => {
  expect(history().endOffsetFor(epoch(3), offset(40))).toEqual({ epoch: 3, endOffset: 25 })
})

test('a lookup of a missing epoch returns the closest smaller one', () => {
  expect(history().endOffsetFor(epoch(6), offset(40))).toEqual({ epoch: 3, endOffset: 25 })
})

test('the last epoch, and any later one, ends at the log end offset', () => {
  expect(history().endOffsetFor(epoch(9), offset(40))).toEqual({ epoch: 7, endOffset: 40 })
})

test('a lookup before the first epoch returns undefined', () => {
  expect(history().endOffsetFor(epoch(0), offset(40))).toBeUndefined()
})

test('truncation removes later epochs, and advancing the start keeps the epoch that covers it', () => {
  const truncated = history()
  truncated.truncateTo(offset(25))
  expect(truncated.lastEpoch()).toBe(3)
  const trimmed = history()
  trimmed.truncateStart(offset(12), offset(40))
  expect(trimmed.entries()).toEqual([
    { epoch: 3, startOffset: 12 },
    { epoch: 7, startOffset: 25 },
  ])
  expect(trimmed.epochAt(offset(11))).toBeUndefined()
  expect(trimmed.epochAt(offset(24))).toBe(3)
})

test('an empty log has no epochs', () => {
  const emptied = history()
  emptied.truncateStart(offset(40), offset(40))
  expect(emptied.lastEpoch()).toBeUndefined()
})

test('assigning the current epoch is a no-op, and an older epoch fails an assertion', () => {
  const grown = history()
  grown.assign(epoch(7), offset(30))
  expect(grown.entries()).toHaveLength(3)
  expect(() => {
    grown.assign(epoch(6), offset(31))
  }).toThrow('after epoch 7')
})
