/** Tests the encoding, decoding and header validation of record batches. */
import { expect, test } from 'vitest'
import { MalformedBytesError, utf8 } from '../../../../../src/base/bytes.ts'
import { epoch, offset } from '../../../../../src/base/id.ts'
import * as header from '../../../../../src/protocol/core/record/batch-header.ts'
import { readRecords, RecordCursor } from '../../../../../src/protocol/core/record/batch-reader.ts'
import {
  BatchWriter,
  encodeBatch,
  recordBytesMax,
} from '../../../../../src/protocol/core/record/batch-writer.ts'
import {
  parseProduced,
  validateBatches,
} from '../../../../../src/protocol/core/record/batch-validator.ts'
import { verifyBatch } from '../../../../../src/protocol/core/record/verify-batch.ts'

const nowMs = 1_700_000_000_000

function batchOf(values: readonly string[], from = 7): Uint8Array {
  const records = values.map((value) => ({ value: utf8(value), timestampMs: nowMs }))
  return encodeBatch({ baseOffset: offset(from), leaderEpoch: epoch(3), records })
}

test('a sealed batch has the expected header fields', () => {
  const batch = batchOf(['a', 'b', 'c'])
  expect(header.batchBytes(batch, 0)).toBe(batch.length)
  expect(header.baseOffset(batch, 0)).toBe(7)
  expect(header.lastOffset(batch, 0)).toBe(9)
  expect(header.nextOffset(batch, 0)).toBe(10)
  expect(header.leaderEpoch(batch, 0)).toBe(3)
  expect(header.recordCount(batch, 0)).toBe(3)
  expect(header.maxTimestampMs(batch, 0)).toBe(nowMs)
  expect(header.compression(batch, 0)).toBe('none')
  expect(header.isControl(batch, 0)).toBe(false)
  expect(header.producerId(batch, 0)).toBe(-1)
  expect(verifyBatch(batch, 0)).toBeUndefined()
})

test('stamping sets the offset and epoch without invalidating the CRC', () => {
  const batch = batchOf(['a'])
  header.stampBatch(batch, 0, { baseOffset: offset(2 ** 52), leaderEpoch: epoch(9) })
  expect(header.baseOffset(batch, 0)).toBe(2 ** 52)
  expect(header.leaderEpoch(batch, 0)).toBe(9)
  expect(verifyBatch(batch, 0)).toBeUndefined()
  expect(readRecords(batch, 0)[0]?.offset).toBe(2 ** 52)
})

test('any flipped bit in the range that the CRC covers is detected', () => {
  const batch = batchOf(['hello'])
  for (let bit = header.crcFrom * 8; bit < batch.length * 8; bit++) {
    const broken = batch.slice()
    broken[bit >> 3] = (broken[bit >> 3] ?? 0) ^ (1 << (bit & 7))
    expect(verifyBatch(broken, 0)).toBeDefined()
  }
})

test('a truncated batch is detected at every length', () => {
  const batch = batchOf(['hello', 'you'])
  for (let length = 0; length < batch.length; length++) {
    expect(verifyBatch(batch.slice(0, length), 0)).toBeDefined()
    expect(header.completeBatchBytes(batch.slice(0, length), 0)).toBeUndefined()
  }
})

test('forEachBatch visits consecutive batches in order', () => {
  const run = new Uint8Array([...batchOf(['a'], 0), ...batchOf(['b', 'c'], 1)])
  const seen: number[] = []
  header.forEachBatch(run, (at) => seen.push(header.nextOffset(run, at)))
  expect(seen).toEqual([1, 3])
})

test('a writer never writes outside its region', () => {
  const bytes = new Uint8Array(300).fill(0xaa)
  const writer = new BatchWriter(bytes, 50, 250)
  const value = new Uint8Array(40)
  while (writer.fits(recordBytesMax(undefined, value))) writer.append(undefined, value, nowMs)
  const length = writer.seal()
  expect(verifyBatch(bytes.subarray(50, 50 + length), 0)).toBeUndefined()
  expect(bytes.subarray(0, 50).every((byte) => byte === 0xaa)).toBe(true)
  expect(bytes.subarray(250).every((byte) => byte === 0xaa)).toBe(true)
})

test('appending a record that does not fit fails an assertion instead of overrunning', () => {
  const writer = new BatchWriter(new Uint8Array(100), 0, 100)
  expect(() => writer.append(undefined, new Uint8Array(100), nowMs)).toThrow('does not fit')
})

test('timestamps may decrease within a batch', () => {
  const records = [{ timestampMs: 1000 }, { timestampMs: 10 }, { timestampMs: 2 ** 43 }]
  const batch = encodeBatch({ baseOffset: offset(0), leaderEpoch: epoch(0), records })
  expect(readRecords(batch, 0).map((record) => record.timestampMs)).toEqual([1000, 10, 2 ** 43])
  expect(header.maxTimestampMs(batch, 0)).toBe(2 ** 43)
})

test('null keys and values are distinct from empty ones', () => {
  const records = [{ timestampMs: 0 }, { key: utf8(''), value: utf8(''), timestampMs: 0 }]
  const batch = encodeBatch({ baseOffset: offset(0), leaderEpoch: epoch(0), records })
  const [absent, empty] = readRecords(batch, 0)
  expect([absent?.key(), absent?.value()]).toEqual([undefined, undefined])
  expect([empty?.key()?.length, empty?.value()?.length]).toEqual([0, 0])
})

test('a cursor rejects trailing bytes after the last record', () => {
  const batch = batchOf(['a', 'b'])
  batch[60] = 1 // The header declares one record too few.
  const cursor = new RecordCursor().open(batch, 0)
  expect(cursor.next()).toBe(true)
  expect(() => cursor.next()).toThrow(MalformedBytesError)
})

test('each kind of invalid produced batch is rejected with its error code', () => {
  const valid = batchOf(['a', 'b'], 0)
  expect(validateBatches(parseProduced(valid), 1000)).toBeUndefined()
  expect(validateBatches(parseProduced(new Uint8Array(0)), 1000)).toMatchObject({
    code: 'INVALID_RECORD',
  })
  expect(validateBatches(parseProduced(valid), valid.length - 1)).toMatchObject({
    code: 'MESSAGE_TOO_LARGE',
  })
  expect(validateBatches(parseProduced(valid.slice(0, -1)), 1000)).toMatchObject({
    code: 'CORRUPT_MESSAGE',
  })
  const unknown = valid.slice()
  unknown[22] = 7
  expect(validateBatches(parseProduced(unknown), 1000)).toMatchObject({
    code: 'UNSUPPORTED_COMPRESSION_TYPE',
  })
  const control = encodeBatch({
    baseOffset: offset(0),
    leaderEpoch: epoch(0),
    isControl: true,
    records: [{ timestampMs: 0 }],
  })
  expect(validateBatches(parseProduced(control), 1000)).toMatchObject({ code: 'INVALID_RECORD' })
})

test('batches after the first are validated too', () => {
  const second = batchOf(['b'])
  second[second.length - 1] = 1
  const run = new Uint8Array([...batchOf(['a']), ...second])
  expect(validateBatches(parseProduced(run), 1000)).toMatchObject({
    code: 'CORRUPT_MESSAGE',
    message: expect.stringMatching(/^batch 2 \(at byte \d+\) .*wrong CRC; /) as unknown,
  })
})
