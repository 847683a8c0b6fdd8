/** Tests the validation of the individual records in a produced batch. */
import { expect, test } from 'vitest'
import { utf8 } from '../../../../../src/base/bytes.ts'
import { epoch, offset } from '../../../../../src/base/id.ts'
import * as header from '../../../../../src/protocol/core/record/batch-header.ts'
import {
  headerCountMax,
  readRecords,
} from '../../../../../src/protocol/core/record/batch-reader.ts'
import { encodeBatch } from '../../../../../src/protocol/core/record/batch-writer.ts'
import {
  RecordValidator,
  validateUncompressed,
} from '../../../../../src/protocol/core/record/record-validator.ts'
import { parseBatches } from '../../../../../src/protocol/core/record/parsed-batches.ts'
import { verifyBatch } from '../../../../../src/protocol/core/record/verify-batch.ts'

const batch = encodeBatch({
  records: [5, 7, 6].map((timestampMs) => ({
    key: utf8('k'),
    value: utf8('v'),
    timestampMs,
    headers: [{ name: 'h', value: utf8('x') }],
  })),
  baseOffset: offset(40),
  leaderEpoch: epoch(3),
})
const plain = batch.subarray(header.batchHeaderBytes)
const rules = { needsKeys: false, timestampMinMs: -Infinity, timestampMaxMs: Infinity }

/** Validates these records against the header of `bytes`. */
function verdictOn(records: Uint8Array, bytes = batch, perStep = 100): unknown {
  const check = new RecordValidator(bytes.slice(), parseBatches(bytes).headers[0], rules, records)
  let verdict = check.step(perStep)
  while (verdict === 'more') verdict = check.step(perStep)
  return verdict
}

test('valid records pass with any step size', () => {
  for (const perStep of [1, 2, 3, 4, 100]) expect(verdictOn(plain, batch, perStep)).toBe('sound')
})

test('a step validates no more records than its limit', () => {
  const check = new RecordValidator(batch, parseBatches(batch).headers[0], rules)
  expect([check.step(2), check.step(1), check.step(1)]).toEqual(['more', 'more', 'sound'])
})

test('a record count that differs from the header is rejected', () => {
  const recordBytes = plain.length / 3
  expect(verdictOn(plain.subarray(0, 2 * recordBytes))).toMatchObject({ code: 'INVALID_RECORD' })
  const twice = new Uint8Array([...plain, ...plain])
  expect(verdictOn(twice)).toMatchObject({ code: 'INVALID_RECORD' })
})

test('overlapping offsets within a batch are rejected', () => {
  const recordBytes = plain.length / 3
  const overlapping = plain.slice()
  overlapping.copyWithin(recordBytes, 0, recordBytes)
  expect(verdictOn(overlapping)).toMatchObject({
    code: 'INVALID_RECORD',
    message: expect.stringMatching(/record 1 has offset delta 0/) as unknown,
  })
})

test.each([-1, 6, 99])('a max timestamp of %d is replaced by that of the records', (declaredMs) => {
  const bytes = batch.slice()
  header.setMaxTimestamp(bytes, 0, declaredMs)
  expect(validateUncompressed(parseBatches(bytes), rules)).toBeUndefined()
  expect(bytes).toEqual(batch)
})

test('timestamps outside the topic’s range are rejected, and -1 is accepted', () => {
  const verdictAt = (times: readonly number[]): unknown => {
    const records = times.map((timestampMs) => ({ timestampMs }))
    const bytes = encodeBatch({ records, baseOffset: offset(0), leaderEpoch: epoch(0) })
    return validateUncompressed(parseBatches(bytes), {
      ...rules,
      timestampMinMs: 100,
      timestampMaxMs: 200,
    })
  }
  for (const times of [[200], [100, 150], [-1]]) expect(verdictAt(times)).toBeUndefined()
  for (const times of [[201], [150, 900], [99], [150, 50, 150]])
    expect(verdictAt(times)).toMatchObject({ code: 'INVALID_TIMESTAMP' })
})

test.each([
  [-(2 ** 52) - 1, 'INVALID_TIMESTAMP'],
  [-(2 ** 52), undefined],
  [2 ** 52 - 1, undefined],
  [2 ** 52, 'INVALID_TIMESTAMP'],
])('a timestamp delta of %d is accepted only if every version can read it', (deltaMs, code) => {
  for (const timestampMs of [1, -1]) {
    const records = [{ timestampMs: timestampMs - deltaMs }, { timestampMs }]
    const bytes = encodeBatch({ records, baseOffset: offset(0), leaderEpoch: epoch(0) })
    const unlimited = { ...rules, timestampMinMs: -Infinity, timestampMaxMs: Infinity }
    expect(validateUncompressed(parseBatches(bytes), unlimited)?.code).toBe(code)
  }
})

test('corrupt records are either rejected or readable', () => {
  for (let at = 0; at < plain.length; at++) {
    for (const byte of [0, 1, 2, 127, 128, 255]) {
      const broken = plain.slice()
      broken[at] = byte
      const verdict = verdictOn(broken)
      const bytes = header.withCompressedRecords(batch, 0, { codec: 'none', records: broken })
      const read = (): unknown => readRecords(bytes, 0).map((record) => record.headers())
      if (verdict === 'sound') expect(read()).toHaveLength(3)
      else expect(verdict).toMatchObject({ ok: false })
    }
  }
})

test('recompression changes only the codec, length and CRC of the header', () => {
  const records = utf8('packed')
  const recompressed = header.withCompressedRecords(batch, 0, { codec: 'lz4', records })
  expect(verifyBatch(recompressed, 0)).toBeUndefined()
  expect(header.compression(recompressed, 0)).toBe('lz4')
  expect(recompressed.subarray(header.batchHeaderBytes)).toEqual(records)
  expect(header.withCompressedRecords(recompressed, 0, { codec: 'none', records: plain })).toEqual(
    batch,
  )
})

test('a record with too many headers is rejected', () => {
  const verdictWith = (length: number): unknown => {
    const headers = Array.from({ length }, () => ({ name: '', value: undefined }))
    const records = [{ timestampMs: 1, headers }]
    const bytes = encodeBatch({ records, baseOffset: offset(0), leaderEpoch: epoch(0) })
    return verdictOn(bytes.subarray(header.batchHeaderBytes), bytes)
  }
  expect(verdictWith(headerCountMax)).toBe('sound')
  expect(verdictWith(headerCountMax + 1)).toHaveProperty(
    'message',
    expect.stringContaining(`more than ${headerCountMax} headers`),
  )
})

/** A batch of one record with these fields after its length, which has `lengthBytes` bytes. */
function batchWith(fields: readonly number[], lengthBytes = 1): Uint8Array {
  const one = encodeBatch({
    records: [{ timestampMs: 1 }],
    baseOffset: offset(0),
    leaderEpoch: epoch(0),
  })
  const records = Uint8Array.of(...padded(2 * fields.length, lengthBytes), ...fields)
  return header.withCompressedRecords(one, 0, { codec: 'none', records })
}

/** A varint of one byte, extended with zeros to `length` bytes. */
function padded(byte: number, length: number): readonly number[] {
  return Array.from({ length }, (_, at) => (at === 0 ? byte : 0) | (at < length - 1 ? 128 : 0))
}

test('too many headers are rejected by their count, without walking them', () => {
  const count = [0x80, 0x80, 0x80, 0x20] // 2^25
  expect(
    validateUncompressed(parseBatches(batchWith([0, 0, 0, 1, 1, ...count])), rules)?.message,
  ).toContain(`more than ${headerCountMax} headers`)
})

test('an endless varint is not followed to the end of the batch', () => {
  let readCount = 0
  const endless = new Proxy(new Uint8Array(10_000).fill(255), {
    get: (bytes, key): unknown => {
      readCount += 1
      return Reflect.get(bytes, key)
    },
  })
  expect(verdictOn(endless)).toMatchObject({ code: 'INVALID_RECORD' })
  expect(readCount).toBeLessThan(100)
})

test.each([
  ['record length', -1],
  ['offset delta', 2],
  ['key length', 3],
  ['value length', 4],
  ['header count', 5],
  ['header name length', 6],
  ['header value length', 7],
])('the %s may have five bytes at most, because Java reads no more', (_, index) => {
  const withLength = (length: number): Uint8Array =>
    batchWith(
      [0, 0, 0, 1, 1, 2, 0, 1].flatMap((byte, at) => padded(byte, at === index ? length : 1)),
      index === -1 ? length : 1,
    )
  expect(validateUncompressed(parseBatches(withLength(5)), rules)).toBeUndefined()
  expect(validateUncompressed(parseBatches(withLength(6)), rules)).toMatchObject({
    code: 'INVALID_RECORD',
  })
  // Earlier releases stored such records.
  expect(readRecords(withLength(6), 0)[0]?.headers()).toHaveLength(1)
})
