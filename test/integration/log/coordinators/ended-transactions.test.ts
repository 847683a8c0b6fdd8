/** Tests how the group coordinator recognizes offset commits of transactions that have already ended. */
import { expect, test } from 'vitest'
import { type TransactionEnd } from '../../../../src/log/coordinators/core/group/offsets.ts'
import { EndedTransactions } from '../../../../src/log/coordinators/group-shard-service.ts'

let nowMs = 0
const clock = {
  nowMs: () => nowMs,
  wallMs: () => nowMs,
  after: () => ({ cancel: () => undefined }),
}

/** The marker of a transaction that was written in the previous epoch. */
function endOf(producerEpoch: number): TransactionEnd {
  return { producerId: 7, producerEpoch, isCommit: true, hasNewEpoch: true }
}

test('a late offset of an ended transaction is distinguished from an offset of the next one', () => {
  const ended = new EndedTransactions(clock)
  expect(ended.hasEnded(7, 3)).toBe(false)
  ended.markEnded(endOf(4))
  expect([ended.hasEnded(7, 3), ended.hasEnded(7, 4), ended.hasEnded(8, 3)]).toEqual([
    true,
    false,
    false,
  ])
})

test('a producer that keeps its epoch can run further transactions in it', () => {
  const ended = new EndedTransactions(clock)
  ended.markEnded({ producerId: 7, producerEpoch: 4, isCommit: true })
  expect(ended.hasEnded(7, 4)).toBe(false)
})

test('ended transactions are eventually forgotten', () => {
  const ended = new EndedTransactions(clock)
  ended.markEnded(endOf(4))
  nowMs += 200_000
  ended.markEnded({ ...endOf(1), producerId: 8 })
  expect([ended.hasEnded(7, 3), ended.hasEnded(8, 0)]).toEqual([false, true])
})
