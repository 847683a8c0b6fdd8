/** Tests how compaction filters a single batch. */
import { assert, expect, test } from 'vitest'
import { epoch, offset } from '../../../../../src/base/id.ts'
import {
  batchHeaderBytes,
  deleteHorizonMs,
} from '../../../../../src/protocol/core/record/batch-header.ts'
import { readRecords } from '../../../../../src/protocol/core/record/batch-reader.ts'
import { encodeBatch } from '../../../../../src/protocol/core/record/batch-writer.ts'
import {
  encodeMarker,
  markerKind,
} from '../../../../../src/protocol/core/record/transaction-marker.ts'
import { OffsetMap } from '../../../../../src/log/partitions/core/offset-map.ts'
import {
  sealFiltered,
  filterBatch,
  type RetentionRules,
  type FilterResult,
  TransactionCleaning,
} from '../../../../../src/log/partitions/core/compaction.ts'
import { keyedBatch } from '../../../../sim/scenarios/storage/keyed-log.ts'

test('a tombstone after the mapped range gets no delete horizon yet', () => {
  const batch = keyedBatch(10, [['k', undefined]])
  const keys = new OffsetMap({ bytesMax: 1 << 20, seed: 1 })
  const transactions = new TransactionCleaning([])
  const times = { nowMs: 1_000_000, deleteRetentionMs: 1000 }
  expect(filter(batch, { keys, upTo: offset(5), transactions, ...times })).toEqual({
    type: 'whole',
  })
})

test('aborted records are removed, and their marker follows after a delete horizon', () => {
  const keys = new OffsetMap({ bytesMax: 1 << 20, seed: 1 })
  const aborted = [{ producerId: 7, first: offset(0), last: offset(2) }]
  const rulesAt = (nowMs: number): RetentionRules => ({
    keys,
    upTo: offset(9),
    nowMs,
    deleteRetentionMs: 1000,
    transactions: new TransactionCleaning(aborted),
  })
  expect(filter(transactional(7, 0), rulesAt(5000))).toEqual({ type: 'empty' })
  const kept = transactional(8, 1)
  const rules = rulesAt(5000)
  expect(filter(kept, rules)).toEqual({ type: 'whole' })
  expect(filter(marker(8, true), rules)).toEqual({ type: 'whole' })
  const withHorizon = filter(marker(7, false), rules)
  expect(withHorizon).toMatchObject({
    type: 'fewer',
    hasDeleteHorizon: true,
    baseTimestampMs: 6000,
  })
  assert(withHorizon.type === 'fewer')
  const second = sealFiltered(marker(7, false), withHorizon, withHorizon.records)
  expect(markerKind(second, 0)).toBe('abort')
  expect(filter(second, rulesAt(5999))).toEqual({ type: 'whole' })
  expect(filter(second, rulesAt(6000))).toEqual({ type: 'empty' })
})

test('a delete horizon that was set by a clock far ahead is reset', () => {
  const rulesAt = (nowMs: number): RetentionRules => ({
    keys: new OffsetMap({ bytesMax: 1 << 20, seed: 1 }),
    upTo: offset(20),
    nowMs,
    deleteRetentionMs: 1000,
    transactions: new TransactionCleaning([]),
  })
  const withHorizon = (batch: Uint8Array, nowMs: number): Uint8Array => {
    const found = filter(batch, rulesAt(nowMs))
    assert(found.type === 'fewer')
    expect(found).toMatchObject({ recordCount: 1, baseTimestampMs: nowMs + 1000 })
    return sealFiltered(batch, found, found.records)
  }
  const ahead = withHorizon(keyedBatch(10, [['k', undefined]]), 9_000_000)
  const near = withHorizon(ahead, 5000)
  expect(filter(near, rulesAt(5999))).toEqual({ type: 'whole' })
  expect(filter(near, rulesAt(6000))).toEqual({ type: 'empty' })
})

test.each([1000, Number.MAX_SAFE_INTEGER])(
  'a retention of %i ms keeps any timestamp',
  (retentionMs) => {
    for (const timestampMs of [Number.MIN_SAFE_INTEGER, -(2 ** 52), 1, Number.MAX_SAFE_INTEGER]) {
      const records = [{ key: Uint8Array.of(1), timestampMs }]
      const batch = encodeBatch({ records, baseOffset: offset(0), leaderEpoch: epoch(0) })
      expect(readRecords(compact(batch, retentionMs), 0)).toMatchObject([{ timestampMs }])
    }
  },
)

test('a batch whose delete horizon overflowed in an older version is read and repaired', () => {
  const stored = Buffer.from(
    'AAAAAAAAAAAAAABQAAAAAALSsXpSAEAAAAABACAAAAAAE4gAAAAAAAAD6v//////////////////AAAAAh4AwL6AgICAgCAAAmECMQAcALy+gICAgIAgAgJiAQA=',
    'base64',
  )
  const repaired = compact(stored, Number.MAX_SAFE_INTEGER)
  expect(deleteHorizonMs(repaired, 0)).toBe(2 ** 51)
  for (const batch of [stored, repaired])
    expect(
      readRecords(batch, 0).map((one) => [one.key()?.[0], one.value()?.[0], one.timestampMs]),
    ).toEqual([
      [97, 49, 1002],
      [98, undefined, 1002],
    ])
})

function compact(batch: Uint8Array, deleteRetentionMs: number): Uint8Array {
  const keys = new OffsetMap({ bytesMax: 1 << 20, seed: 1 })
  const transactions = new TransactionCleaning([])
  const found = filter(batch, {
    keys,
    upTo: offset(9),
    nowMs: 5000,
    deleteRetentionMs,
    transactions,
  })
  assert(found.type !== 'empty')
  return found.type === 'whole' ? batch : sealFiltered(batch, found, found.records)
}

function filter(batch: Uint8Array, rules: RetentionRules): FilterResult {
  const steps = filterBatch({ batch, records: batch.subarray(batchHeaderBytes) }, rules)
  let step = steps.next()
  while (step.done !== true) step = steps.next()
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
