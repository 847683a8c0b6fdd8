/** Tests how compaction filters a single batch. */
import { assert, expect, test } from 'vitest'
import { epoch, offset } from '../../../../src/base/id.ts'
import { batchHeaderBytes } from '../../../../src/core/record/batch-header.ts'
import { encodeBatch } from '../../../../src/core/record/batch-writer.ts'
import { encodeMarker, markerKind } from '../../../../src/core/record/transaction-marker.ts'
import { KeyOffsets } from '../../../../src/core/replica/compaction-keys.ts'
import {
  sealThinned,
  thinBatch,
  type SurvivalRules,
  type Thinned,
} from '../../../../src/core/replica/compaction.ts'
import { TransactionCleaning } from '../../../../src/core/replica/transaction-cleaning.ts'
import { keyedBatch } from '../../../../src/sim/storage/keyed-log.ts'

test('a tombstone after the mapped range gets no delete horizon yet', () => {
  const batch = keyedBatch(10, [['k', undefined]])
  const keys = new KeyOffsets({ bytesMax: 1 << 20, seed: 1 })
  const transactions = new TransactionCleaning([])
  const times = { nowMs: 1_000_000, deleteRetentionMs: 1000 }
  expect(thinned(batch, { keys, upTo: offset(5), transactions, ...times })).toEqual({
    type: 'whole',
  })
})

test('aborted records are removed, and their marker follows after a delete horizon', () => {
  const keys = new KeyOffsets({ bytesMax: 1 << 20, seed: 1 })
  const aborted = [{ producerId: 7, first: offset(0), last: offset(2) }]
  const rulesAt = (nowMs: number): SurvivalRules => ({
    keys,
    upTo: offset(9),
    nowMs,
    deleteRetentionMs: 1000,
    transactions: new TransactionCleaning(aborted),
  })
  expect(thinned(transactional(7, 0), rulesAt(5000))).toEqual({ type: 'empty' })
  const kept = transactional(8, 1)
  const rules = rulesAt(5000)
  expect(thinned(kept, rules)).toEqual({ type: 'whole' })
  expect(thinned(marker(8, true), rules)).toEqual({ type: 'whole' })
  const dated = thinned(marker(7, false), rules)
  expect(dated).toMatchObject({ type: 'fewer', hasDeleteHorizon: true, baseTimestampMs: 6000 })
  assert(dated.type === 'fewer')
  const second = sealThinned(marker(7, false), dated, dated.records)
  expect(markerKind(second, 0)).toBe('abort')
  expect(thinned(second, rulesAt(5999))).toEqual({ type: 'whole' })
  expect(thinned(second, rulesAt(6000))).toEqual({ type: 'empty' })
})

test('a delete horizon that was set by a clock far ahead is reset', () => {
  const rulesAt = (nowMs: number): SurvivalRules => ({
    keys: new KeyOffsets({ bytesMax: 1 << 20, seed: 1 }),
    upTo: offset(20),
    nowMs,
    deleteRetentionMs: 1000,
    transactions: new TransactionCleaning([]),
  })
  const dated = (batch: Uint8Array, nowMs: number): Uint8Array => {
    const found = thinned(batch, rulesAt(nowMs))
    assert(found.type === 'fewer')
    expect(found).toMatchObject({ recordCount: 1, baseTimestampMs: nowMs + 1000 })
    return sealThinned(batch, found, found.records)
  }
  const ahead = dated(keyedBatch(10, [['k', undefined]]), 9_000_000)
  const near = dated(ahead, 5000)
  expect(thinned(near, rulesAt(5999))).toEqual({ type: 'whole' })
  expect(thinned(near, rulesAt(6000))).toEqual({ type: 'empty' })
})

function thinned(batch: Uint8Array, rules: SurvivalRules): Thinned {
  const walk = thinBatch({ batch, records: batch.subarray(batchHeaderBytes) }, rules)
  let step = walk.next()
  while (step.done !== true) step = walk.next()
  return step.value
}

function transactional(producerId: number, at: number): Uint8Array {
  return encodeBatch({
    records: [{ key: new Uint8Array([producerId]), value: new Uint8Array(3), timestampMs: 1 }],
    baseOffset: offset(at),
    leaderEpoch: epoch(1),
    isTransactional: true,
    producer: { id: producerId, epoch: 0, baseSequence: 0 },
  })
}

function marker(producerId: number, isCommit: boolean): Uint8Array {
  return encodeMarker({ producerId, producerEpoch: 0, isCommit, coordinatorEpoch: 1 }, 1)
}
