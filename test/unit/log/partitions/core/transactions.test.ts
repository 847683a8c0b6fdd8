/** Tests the transaction state of a partition: markers, the last stable offset and aborted ranges. */
import { expect, test } from 'vitest'
import { concatBytes } from '../../../../../src/base/bytes.ts'
import { epoch, offset } from '../../../../../src/base/id.ts'
import { encodeBatch } from '../../../../../src/protocol/core/record/batch-writer.ts'
import {
  baseOffset,
  forEachBatch,
  recordCount,
  stampBatch,
} from '../../../../../src/protocol/core/record/batch-header.ts'
import { encodeProducerReset } from '../../../../../src/protocol/core/record/producer-reset.ts'
import {
  encodeMarker,
  markerKind,
} from '../../../../../src/protocol/core/record/transaction-marker.ts'
import { hideAborted } from '../../../../../src/log/partitions/core/producers/hide-aborted.ts'
import {
  decodeProducers,
  encodeProducers,
} from '../../../../../src/log/partitions/core/producers/producer-snapshot.ts'
import { ProducerState } from '../../../../../src/log/partitions/core/producers/producer-state.ts'

/** Replays single-offset batches into a producer state. */
class Log {
  readonly state = new ProducerState(offset(0))

  write(producerId: number, sequence: number, producerEpoch = 0): this {
    const baseOffset = this.state.endOffset()
    const producer = { id: producerId, epoch: producerEpoch, baseSequence: sequence }
    const records = [{ timestampMs: 1 }]
    const batch = { records, baseOffset, leaderEpoch: epoch(1), isTransactional: true, producer }
    this.state.replayBatches(encodeBatch(batch), 0)
    return this
  }

  mark(producerId: number, isCommit: boolean, producerEpoch = 0): this {
    const marker = encodeMarker({ producerId, producerEpoch, isCommit, coordinatorEpoch: 3 }, 1)
    stampBatch(marker, 0, { baseOffset: this.state.endOffset(), leaderEpoch: epoch(1) })
    this.state.replayBatches(marker, 0)
    return this
  }
}

test('a marker records whether its transaction committed or aborted', () => {
  const marker = { producerId: 7, producerEpoch: 1, coordinatorEpoch: 3 }
  expect(markerKind(encodeMarker({ ...marker, isCommit: true }, 1), 0)).toBe('commit')
  expect(markerKind(encodeMarker({ ...marker, isCommit: false }, 1), 0)).toBe('abort')
})

test('a marker of any earlier transaction is recognized as stale', () => {
  const { transactions } = new Log().write(7, 0, 5).state
  const isLate = (endedEpoch: number): boolean =>
    transactions.isStaleMarker({ producerId: 7, producerEpoch: endedEpoch + 1, hasNewEpoch: true })
  expect([3, 4, 5].map(isLate)).toEqual([true, true, false])
  expect(transactions.isStaleMarker({ producerId: 7, producerEpoch: 5 })).toBe(false)
  expect(transactions.isStaleMarker({ producerId: 8, producerEpoch: 1 })).toBe(false)
})

test('the last stable offset waits for the oldest open transaction', () => {
  const { transactions } = new Log().write(7, 0).write(8, 0).write(7, 1).mark(7, false).state
  expect(transactions.lastStableOffset(offset(4))).toBe(1)
  expect(transactions.open()).toEqual([{ producerId: 8, producerEpoch: 0, first: 1 }])
})

test('a transaction holds back the last stable offset until its marker is committed', () => {
  const { transactions } = new Log().write(7, 0).mark(7, true).state
  expect(transactions.lastStableOffset(offset(1))).toBe(0)
  expect(transactions.lastStableOffset(offset(2))).toBe(2)
})

test('aborted ranges are found by overlap, until the log start offset passes them', () => {
  const { transactions } = new Log()
    .write(7, 0)
    .write(8, 0)
    .mark(7, false)
    .mark(8, false)
    .write(7, 1)
    .mark(7, true).state
  const [first, second] = [
    { producerId: 7, first: 0, last: 2 },
    { producerId: 8, first: 1, last: 3 },
  ]
  expect(transactions.abortedIn(offset(0), offset(9))).toEqual([first, second])
  expect(transactions.abortedIn(offset(0), offset(1))).toEqual([first])
  expect(transactions.abortedIn(offset(3), offset(9))).toEqual([second])
  transactions.startMoved(offset(3))
  expect(transactions.abortedIn(offset(0), offset(9))).toEqual([second])
})

test('a marker with a higher epoch fences the producer’s old epoch', () => {
  const { state } = new Log().write(7, 0).mark(7, true, 1)
  const append = { producerId: 7, firstSequence: 1, recordCount: 1 }
  expect(state.check({ ...append, producerEpoch: 0 })).toMatchObject({
    code: 'INVALID_PRODUCER_EPOCH',
  })
  expect(state.check({ ...append, producerEpoch: 1, firstSequence: 0 })).toEqual({ type: 'accept' })
})

test('a snapshot keeps open, ended and aborted transactions', () => {
  const { state } = new Log().write(7, 0).mark(7, false, 1).write(8, 0).write(9, 0).mark(9, true)
  const bytes = encodeProducers(state, 0)
  const again = decodeProducers(bytes, { endOffset: state.endOffset(), nowMs: 0 })
  expect(again?.transactions.entries()).toEqual(state.transactions.entries())
  expect(again?.entries(0)).toEqual(state.entries(0))
})

test('a producer with an open transaction does not expire', () => {
  const { state } = new Log().write(7, 0).write(8, 0).mark(8, true)
  state.expire(10_000, 1000)
  expect(state.entries(10_000).map(({ producerId }) => producerId)).toEqual([7])
})

test('hideAborted replaces aborted batches with empty ones', () => {
  const batchOf = (producerId: number, at: number): Uint8Array =>
    encodeBatch({
      records: [{ timestampMs: 1, value: new Uint8Array(10) }],
      baseOffset: offset(at),
      leaderEpoch: epoch(1),
      isTransactional: true,
      producer: { id: producerId, epoch: 0, baseSequence: 0 },
    })
  const batches = [batchOf(7, 0), batchOf(8, 1), batchOf(7, 2), batchOf(7, 5)]
  const log = concatBytes(batches)
  const aborted = [{ producerId: 7, first: offset(0), last: offset(4) }]
  const seen: string[] = []
  for (const slice of hideAborted([log], aborted))
    forEachBatch(slice, (at) => {
      seen.push(`${baseOffset(slice, at)}: ${recordCount(slice, at)}`)
    })
  expect(seen).toEqual(['0: 0', '1: 1', '2: 0', '5: 1'])
  expect(hideAborted([log], [])).toEqual([log])
})

test('a producer reset clears the source cluster’s producers but keeps its aborted ranges', () => {
  const { state } = new Log().write(7, 0).mark(7, false).write(8, 0, 4).mark(8, true, 5)
  const verdicts = (of: ProducerState | undefined): readonly unknown[] =>
    [7, 8].map(
      (producerId) =>
        of?.check({ producerId, producerEpoch: 0, firstSequence: 0, recordCount: 1 }).type,
    )
  expect(verdicts(state)).toEqual(['duplicate', 'refuse'])
  const reset = encodeProducerReset(1)
  stampBatch(reset, 0, { baseOffset: state.endOffset(), leaderEpoch: epoch(1) })
  state.replayBatches(reset, 0)
  const restored = decodeProducers(encodeProducers(state, 0), { endOffset: offset(5), nowMs: 0 })
  expect([...verdicts(state), ...verdicts(restored)]).toEqual(Array(4).fill('accept'))
  expect(restored?.transactions.abortedIn(offset(0), offset(5))).toEqual([
    { producerId: 7, first: 0, last: 1 },
  ])
})

// Simulator seed 13614511899, scenario `mirror`.
test('a producer reset drops an open transaction that the leader did not know', () => {
  const { state } = new Log().write(7, 0)
  expect(state.transactions.lastStableOffset(offset(1))).toBe(0)
  const reset = encodeProducerReset(1)
  stampBatch(reset, 0, { baseOffset: state.endOffset(), leaderEpoch: epoch(1) })
  state.replayBatches(reset, 0)
  expect(state.transactions.lastStableOffset(offset(2))).toBe(2)
})
