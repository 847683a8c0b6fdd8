/** Tests sequence checks, expiry and snapshots of the producer state. */
import { expect, test } from 'vitest'
import { epoch, offset } from '../../../../../src/base/id.ts'
import { concatBytes } from '../../../../../src/base/bytes.ts'
import { stampBatch } from '../../../../../src/protocol/core/record/batch-header.ts'
import { BatchWriter } from '../../../../../src/protocol/core/record/batch-writer.ts'
import { parseBatches } from '../../../../../src/protocol/core/record/parsed-batches.ts'
import {
  decodeProducers,
  encodeProducers,
} from '../../../../../src/log/partitions/core/producers/producer-snapshot.ts'
import {
  producerAppendOf,
  ProducerState,
} from '../../../../../src/log/partitions/core/producers/producer-state.ts'

const lastSequence = 0x7fffffff

/** A stamped batch of `count` records. */
function batch(
  producer:
    | { readonly id: number; readonly epoch: number; readonly baseSequence: number }
    | undefined,
  count: number,
  at = 0,
): Uint8Array {
  const writer = new BatchWriter(new Uint8Array(61 + count * 40), 0, 61 + count * 40)
  for (let index = 0; index < count; index++) writer.append(undefined, undefined, 1000)
  const length = writer.seal(producer === undefined ? {} : { producer })
  stampBatch(writer.bytes, 0, { baseOffset: offset(at), leaderEpoch: epoch(1) })
  return writer.bytes.slice(0, length)
}

function appendOf(firstSequence: number, recordCount = 1, producerEpoch = 0, producerId = 7) {
  return { producerId, producerEpoch, firstSequence, recordCount }
}

/**
 * A state that has replayed these batches of producer 7, each given as `[base offset, first sequence, count, epoch]`.
 */
function stateOf(
  ...batches: readonly (readonly [number, number, number, number?])[]
): ProducerState {
  const state = new ProducerState(offset(0))
  for (const [at, baseSequence, count, producerEpoch = 0] of batches)
    state.replayBatches(batch({ id: 7, epoch: producerEpoch, baseSequence }, count, at), 0)
  return state
}

test('an unknown producer must start at sequence 0', () => {
  const state = new ProducerState(offset(0))
  expect(state.check(appendOf(0))).toEqual({ type: 'accept' })
  expect(state.check(appendOf(3))).toMatchObject({ code: 'OUT_OF_ORDER_SEQUENCE_NUMBER' })
})

test('an expired producer may resume at any sequence number', () => {
  const state = stateOf([0, 0, 4])
  state.expire(1000, 1000)
  expect(state.producerCount()).toBe(0)
  expect(state.check(appendOf(4))).toEqual({ type: 'accept' })
})

test('a producer that wrote within the expiration time is kept', () => {
  const state = stateOf([0, 0, 4])
  state.expire(999, 1000)
  expect(state.producerCount()).toBe(1)
  expect(state.mayHaveForgotten()).toBe(false)
})

test('the next sequence is accepted, a gap is not', () => {
  const state = stateOf([0, 0, 4])
  expect(state.check(appendOf(4, 2))).toEqual({ type: 'accept' })
  expect(state.check(appendOf(5, 2))).toMatchObject({ code: 'OUT_OF_ORDER_SEQUENCE_NUMBER' })
})

test('a retry is a duplicate with its original offset', () => {
  const state = stateOf([10, 0, 4], [20, 4, 2])
  expect(state.check(appendOf(0, 4))).toMatchObject({ type: 'duplicate', baseOffset: 10 })
  expect(state.check(appendOf(4, 2))).toMatchObject({ type: 'duplicate', baseOffset: 20 })
})

test('a retry of part of a sequence range is a duplicate', () => {
  const state = stateOf([10, 0, 4], [14, 4, 4])
  expect(state.check(appendOf(2, 5))).toMatchObject({ type: 'duplicate', baseOffset: 12 })
})

test('a retry that only partly overlaps the log is out of order', () => {
  const state = stateOf([10, 0, 4])
  expect(state.check(appendOf(2, 5))).toMatchObject({ code: 'OUT_OF_ORDER_SEQUENCE_NUMBER' })
})

test('five sequence ranges are kept, and a sixth evicts the oldest', () => {
  const state = stateOf([0, 0, 1], [2, 1, 1], [4, 2, 1], [6, 3, 1], [8, 4, 1])
  expect(state.check(appendOf(0))).toMatchObject({ type: 'duplicate', baseOffset: 0 })
  state.replayBatches(batch({ id: 7, epoch: 0, baseSequence: 5 }, 1, 10), 0)
  expect(state.check(appendOf(0))).toMatchObject({ code: 'OUT_OF_ORDER_SEQUENCE_NUMBER' })
  expect(state.check(appendOf(1))).toMatchObject({ type: 'duplicate', baseOffset: 2 })
})

test('a higher epoch starts at sequence 0 and fences the previous epoch', () => {
  const state = stateOf([0, 0, 4])
  expect(state.check(appendOf(4, 1, 1))).toMatchObject({ code: 'OUT_OF_ORDER_SEQUENCE_NUMBER' })
  expect(state.check(appendOf(0, 1, 1))).toEqual({ type: 'accept' })
  state.replayBatches(batch({ id: 7, epoch: 1, baseSequence: 0 }, 1, 4), 0)
  expect(state.check(appendOf(4, 1, 0))).toMatchObject({ code: 'INVALID_PRODUCER_EPOCH' })
  expect(state.check(appendOf(0, 4, 0))).toMatchObject({ code: 'INVALID_PRODUCER_EPOCH' })
  expect(state.check(appendOf(0, 1, 1))).toMatchObject({ type: 'duplicate', baseOffset: 4 })
})

test('sequence numbers wrap around to 0', () => {
  const state = stateOf([0, lastSequence - 1, 2])
  expect(state.check(appendOf(0))).toEqual({ type: 'accept' })
  state.replayBatches(batch({ id: 7, epoch: 0, baseSequence: 0 }, 2, 2), 0)
  expect(state.check(appendOf(lastSequence, 2))).toMatchObject({ type: 'duplicate', baseOffset: 1 })
  expect(state.check(appendOf(2))).toEqual({ type: 'accept' })
})

test('batches without a producer ID only advance the end offset', () => {
  const state = stateOf([0, 0, 4])
  state.replayBatches(batch(undefined, 3, 4), 0)
  expect(state.endOffset()).toBe(7)
  expect(state.producerCount()).toBe(1)
})

test('consecutive batches of a producer form one append', () => {
  const run = concatBytes([
    batch({ id: 7, epoch: 2, baseSequence: lastSequence }, 2),
    batch({ id: 7, epoch: 2, baseSequence: 1 }, 3),
  ])
  expect(producerAppendOf(parseBatches(run).headers)).toEqual(appendOf(lastSequence, 5, 2))
  expect(
    producerAppendOf(parseBatches(concatBytes([batch(undefined, 1), batch(undefined, 2)])).headers),
  ).toBe('none')
})

test('batches with different producers or epochs, or with a sequence gap, do not form an append', () => {
  const first = batch({ id: 7, epoch: 0, baseSequence: 0 }, 2)
  for (const next of [
    batch({ id: 8, epoch: 0, baseSequence: 2 }, 1),
    batch({ id: 7, epoch: 1, baseSequence: 2 }, 1),
    batch({ id: 7, epoch: 0, baseSequence: 3 }, 1),
    batch(undefined, 1),
  ])
    expect(producerAppendOf(parseBatches(concatBytes([first, next])).headers)).toBeUndefined()
  expect(
    producerAppendOf(parseBatches(batch({ id: 7, epoch: -1, baseSequence: 0 }, 1)).headers),
  ).toBeUndefined()
})

test('epoch and sequence are ignored without a producer ID', () => {
  expect(
    producerAppendOf(parseBatches(batch({ id: -1, epoch: 0, baseSequence: 0 }, 1)).headers),
  ).toBe('none')
})

test('after a skipped range, an unknown producer may use any sequence number', () => {
  const state = stateOf([0, 0, 4])
  state.skipTo(offset(9))
  expect(state.endOffset()).toBe(9)
  expect(state.check(appendOf(5, 1, 0, 8))).toEqual({ type: 'accept' })
})

test('a snapshot stores idle durations rather than timestamps', () => {
  const bytes = encodeProducers(stateOf([0, 0, 4]), 600)
  const restored = decodeProducers(bytes, { endOffset: offset(4), nowMs: 100 })
  restored?.expire(499, 1000)
  expect(restored?.producerCount()).toBe(1)
  restored?.expire(500, 1000)
  expect(restored?.producerCount()).toBe(0)
})

test('a snapshot that is truncated or has an unknown format is ignored', () => {
  const bytes = encodeProducers(stateOf([0, 0, 4]), 0)
  const at = { endOffset: offset(4), nowMs: 0 }
  expect(decodeProducers(Uint8Array.of(9, ...bytes.subarray(1)), at)).toBeUndefined()
  expect(decodeProducers(bytes.subarray(0, bytes.length - 1), at)).toBeUndefined()
})

test('the snapshot format is stable, because later releases must read it', () => {
  const bytes = encodeProducers(stateOf([10, 0, 4, 2], [20, 4, 1, 2]), 5)
  const hex = Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('')
  expect(hex).toBe(
    [
      '01 00 02',
      '0000000000000007 0002 0000000000000005 02',
      '00000000 00000004 000000000000000a ffffffffffffffff',
      '00000004 00000001 0000000000000014 ffffffffffffffff',
    ]
      .join('')
      .replaceAll(' ', ''),
  )
  const again = decodeProducers(bytes, { endOffset: offset(21), nowMs: 5 })
  expect(again?.entries(5)).toEqual(stateOf([10, 0, 4, 2], [20, 4, 1, 2]).entries(5))
})

test('a compacted batch still covers its original sequence numbers', () => {
  const compacted = batch({ id: 7, epoch: 0, baseSequence: 0 }, 5)
  new DataView(compacted.buffer).setInt32(57, 2) // Two of the five records remain.
  const state = new ProducerState(offset(0))
  state.replayBatches(compacted, 0)
  expect(state.endOffset()).toBe(5)
  expect(state.check(appendOf(5))).toEqual({ type: 'accept' })
  expect(state.check(appendOf(0, 5))).toMatchObject({ type: 'duplicate', baseOffset: 0 })
})

test('a known producer may resume after a skipped range, also after a restore from a snapshot', () => {
  const state = stateOf([0, 0, 10])
  state.skipTo(offset(20)) // The range held sequences 10 to 19.
  expect(state.check(appendOf(3))).toMatchObject({ type: 'duplicate', baseOffset: 3 })
  expect(state.check(appendOf(20))).toEqual({ type: 'accept' })
  const restored = decodeProducers(encodeProducers(state, 0), { endOffset: offset(20), nowMs: 0 })
  expect(restored?.check(appendOf(20))).toEqual({ type: 'accept' })
  state.replayBatches(batch({ id: 7, epoch: 0, baseSequence: 20 }, 1, 20), 0)
  expect(state.check(appendOf(25))).toMatchObject({ code: 'OUT_OF_ORDER_SEQUENCE_NUMBER' })
})

test('a producer may resume in an epoch that began in a skipped range', () => {
  const state = stateOf([0, 0, 10])
  state.skipTo(offset(20)) // The range held sequences 0 to 9 of epoch 1.
  expect(state.check(appendOf(10, 1, 1))).toEqual({ type: 'accept' })
  state.replayBatches(batch({ id: 7, epoch: 1, baseSequence: 10 }, 1, 20), 0)
  expect(state.check(appendOf(12, 1, 1))).toMatchObject({ code: 'OUT_OF_ORDER_SEQUENCE_NUMBER' })
})
