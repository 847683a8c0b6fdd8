/**
 * Asserts that a decision changes a transactional ID only in a permitted way, like Kafka's `validPreviousStates`.
 * Replay is not checked, because compaction removes the records between two states.
 */
import { assert } from '../../../../base/assert.ts'
import { isEnding, isOpen, type Transaction } from './transaction.ts'

/** `after` is undefined for a tombstone. */
export function assertTransition(before: Transaction, after: Transaction | undefined): void {
  if (after === undefined || after.state === 'empty') {
    // A record of an empty ID may list partitions, which `decideNotBegun` clears without changing the state.
    const isKept = after?.state === before.state
    assert(isKept || !(isOpen(before) || isEnding(before)), 'a transaction ends without markers')
    if (after === undefined) return
  }
  assert(
    after.producerId === before.producerId
      ? after.producerEpoch >= before.producerEpoch ||
          after.previousProducerId === before.producerId
      : after.previousProducerId === before.producerId,
    'the epoch of a producer decreases, or its ID is replaced without a trace',
  )
  if (isEnding(after)) {
    assert(!isEnding(before), 'the outcome of a transaction is decided twice')
    assert(after.state === 'prepare-abort' || isOpen(before), 'a commit has no open transaction')
    assert(after.topics === before.topics, 'a partition of a transaction gets no marker')
  } else if (after.state === 'complete-commit' || after.state === 'complete-abort') {
    const prepared = after.state === 'complete-commit' ? 'prepare-commit' : 'prepare-abort'
    assert(
      before.state === prepared || before.state === after.state,
      'a transaction completes with another outcome than was decided',
    )
  }
}
