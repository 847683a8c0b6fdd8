/** Tests that the leader rejects batches that have a valid CRC but would be harmful to store. */
import { expect, test } from 'vitest'
import { utf8 } from '../../../../../src/base/bytes.ts'
import { crc32c } from '../../../../../src/base/crc32c.ts'
import { setInt32 } from '../../../../../src/base/big-endian.ts'
import { epoch, offset } from '../../../../../src/base/id.ts'
import { writeBatchHeader } from '../../../../../src/protocol/core/record/batch-header.ts'
import { BatchWriter, encodeBatch } from '../../../../../src/protocol/core/record/batch-writer.ts'
import {
  batchCountMax,
  parseProduced,
  validateBatches,
} from '../../../../../src/protocol/core/record/batch-validator.ts'
import { ProducerState } from '../../../../../src/log/partitions/core/producers/producer-state.ts'

const batchBytesMax = 1000

function batchOfProducer(id: number): Uint8Array {
  const writer = new BatchWriter(new Uint8Array(1000), 0, 1000)
  writer.append(undefined, undefined, 1)
  return writer.bytes.slice(0, writer.seal({ producer: { id, epoch: 0, baseSequence: 0 } }))
}

test('a producer cannot set a delete horizon', () => {
  const records = [{ key: utf8('k'), timestampMs: 1 }]
  const bytes = encodeBatch({ records, baseOffset: offset(0), leaderEpoch: epoch(0) })
  expect(validateBatches(parseProduced(bytes), batchBytesMax)).toBeUndefined()
  bytes[22] = (bytes[22] ?? 0) | 64
  setInt32(bytes, 17, crc32c(bytes.subarray(21)))
  expect(validateBatches(parseProduced(bytes), batchBytesMax)).toMatchObject({
    ok: false,
    code: 'INVALID_RECORD',
  })
})

test('a producer ID above 2^53 is rejected on produce and ignored on replay', () => {
  expect(validateBatches(parseProduced(batchOfProducer(5)), batchBytesMax)).toBeUndefined()
  const bytes = batchOfProducer(2 ** 60)
  expect(validateBatches(parseProduced(bytes), batchBytesMax)).toMatchObject({
    ok: false,
    code: 'INVALID_RECORD',
  })
  const state = new ProducerState(offset(0))
  state.replayBatches(bytes, 0)
  expect(state.producerCount()).toBe(0)
  expect(state.endOffset()).toBe(1)
})

test.each(['none', 'zstd'] as const)(
  'a batch (%s) cannot declare more records than fit into its bytes',
  (compression) => {
    const bytes = new Uint8Array(100)
    const recordCount = 2 ** 31 - 1
    const times = { baseTimestampMs: 1, maxTimestampMs: 1 }
    writeBatchHeader(bytes, 0, {
      ...times,
      batchBytes: 100,
      lastOffsetDelta: recordCount - 1,
      recordCount,
      compression,
    })
    expect(validateBatches(parseProduced(bytes), batchBytesMax)).toMatchObject({
      ok: false,
      code: 'INVALID_RECORD',
    })
  },
)

test('a request may carry a limited number of batches for one partition', () => {
  const batch = batchOfProducer(5)
  const bytes = Buffer.alloc((batchCountMax + 1) * batch.length, batch)
  expect(
    validateBatches(parseProduced(bytes.subarray(batch.length)), batchBytesMax),
  ).toBeUndefined()
  expect(validateBatches(parseProduced(bytes), batchBytesMax)).toHaveProperty(
    'message',
    expect.stringContaining(`more than ${batchCountMax} batches`),
  )
})
