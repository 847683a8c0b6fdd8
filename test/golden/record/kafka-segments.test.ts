/**
 * Checks compatibility with segments written by a Kafka 4.3.0 broker for its Java producer. They cover all codecs,
 * broker-side recompression, LogAppendTime, batches with and without producer IDs, and transactions. The expected
 * records come from Kafka's own reader. `kafka/make.ts` regenerates the fixture.
 */
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { epoch, offset } from '../../../src/base/id.ts'
import * as header from '../../../src/protocol/core/record/batch-header.ts'
import {
  readRecords,
  RecordCursor,
  type RecordView,
} from '../../../src/protocol/core/record/batch-reader.ts'
import { BatchWriter, recordBytesMax } from '../../../src/protocol/core/record/batch-writer.ts'
import { decodeControlRecord } from '../../../src/protocol/core/record/control-record.ts'
import { parseBatches } from '../../../src/protocol/core/record/parsed-batches.ts'
import { RecordValidator } from '../../../src/protocol/core/record/record-validator.ts'
import { verifyBatch } from '../../../src/protocol/core/record/verify-batch.ts'
import { stampAppendTime } from '../../../src/log/partitions/core/append-time.ts'
import { nativeCompressor } from '../../../src/host/compression/codecs.ts'

interface KafkaBatch {
  readonly baseOffset: number
  readonly lastOffset: number
  readonly leaderEpoch: number
  readonly compression: string
  readonly hasLogAppendTime: boolean
  readonly isTransactional: boolean
  readonly isControl: boolean
  readonly producerId: number
  readonly producerEpoch: number
  readonly baseSequence: number
  readonly maxTimestampMs: number
  readonly records: readonly {
    readonly offset: number
    readonly timestampMs: number
    readonly key: string | null
    readonly value: string | null
    readonly headers: readonly (readonly [string, string | null])[]
  }[]
}

interface KafkaSegment {
  readonly topic: string
  readonly segment: string
  readonly batches: readonly KafkaBatch[]
}

const file = new URL('kafka-segments.jsonl', import.meta.url)
const segments = readFileSync(file, 'utf8')
  .trimEnd()
  .split('\n')
  .map((line) => JSON.parse(line) as KafkaSegment)
const compressor = nativeCompressor()
const inflatedBytesMax = 100_000

/** Returns a copy of each batch of a segment, paired with Kafka's description of it. */
function batchesOf(segment: KafkaSegment): readonly (readonly [Uint8Array, KafkaBatch])[] {
  const bytes = new Uint8Array(Buffer.from(segment.segment, 'base64'))
  const batches: (readonly [Uint8Array, KafkaBatch])[] = []
  header.forEachBatch(bytes, (at, length) => {
    const expected = segment.batches[batches.length]
    if (expected !== undefined) batches.push([bytes.slice(at, at + length), expected])
  })
  expect(batches).toHaveLength(segment.batches.length)
  return batches
}

async function plainOf(batch: Uint8Array): Promise<Uint8Array> {
  const compressed = batch.subarray(header.batchHeaderBytes)
  const codec = header.compression(batch, 0)
  return new Uint8Array(await compressor.decompress(codec, compressed, inflatedBytesMax))
}

function toFixtureRecord(record: RecordView): KafkaBatch['records'][number] {
  return {
    offset: record.offset,
    timestampMs: record.timestampMs,
    key: base64(record.key()),
    value: base64(record.value()),
    headers: record.headers().map(({ name, value }) => [name, base64(value)]),
  }
}

function base64(bytes: Uint8Array | undefined): string | null {
  return bytes === undefined ? null : Buffer.from(bytes).toString('base64')
}

test('the fixture covers all codecs, transactions, LogAppendTime and non-idempotent batches', () => {
  const all = segments.flatMap(({ batches }) => batches)
  expect(new Set(all.map(({ compression }) => compression)).size).toBe(5)
  const isSome = (holds: (batch: KafkaBatch) => boolean): boolean => all.some(holds)
  expect(isSome((batch) => batch.isTransactional && !batch.isControl)).toBe(true)
  expect(isSome((batch) => batch.isControl)).toBe(true)
  expect(isSome((batch) => batch.hasLogAppendTime)).toBe(true)
  expect(isSome((batch) => batch.producerId === -1)).toBe(true)
})

test.each(segments)('$topic: batch headers decode as in Kafka', (segment) => {
  for (const [batch, expected] of batchesOf(segment)) {
    expect(verifyBatch(batch, 0)).toBeUndefined()
    expect({
      baseOffset: header.baseOffset(batch, 0),
      lastOffset: header.lastOffset(batch, 0),
      leaderEpoch: header.leaderEpoch(batch, 0),
      compression: header.compression(batch, 0),
      hasLogAppendTime: header.hasLogAppendTime(batch, 0),
      isTransactional: header.isTransactional(batch, 0),
      isControl: header.isControl(batch, 0),
      producerId: header.producerId(batch, 0),
      producerEpoch: header.producerEpoch(batch, 0),
      baseSequence: header.baseSequence(batch, 0),
      maxTimestampMs: header.maxTimestampMs(batch, 0),
      records: expected.records,
    }).toEqual(expected)
    expect(header.recordCount(batch, 0)).toBe(expected.records.length)
  }
})

test.each(segments)('$topic: records decode as in Kafka', async (segment) => {
  for (const [batch, expected] of batchesOf(segment)) {
    const cursor = new RecordCursor().openInflated(batch, 0, await plainOf(batch))
    const records: KafkaBatch['records'][number][] = []
    while (cursor.next()) records.push(toFixtureRecord(cursor.view()))
    expect(records).toEqual(expected.records)
  }
})

test.each(segments)('$topic: re-encoding produces the same bytes', async (segment) => {
  for (const [batch, expected] of batchesOf(segment)) {
    const plain = await plainOf(batch)
    const inflated = header.withCompressedRecords(batch, 0, { codec: 'none', records: plain })
    expect(reencode(inflated, expected)).toEqual(inflated)
    if (expected.compression === 'none') expect(inflated).toEqual(batch)
  }
})

test.each(segments)(
  '$topic: recompression with any codec preserves the records',
  async (segment) => {
    for (const [batch] of batchesOf(segment)) {
      const plain = await plainOf(batch)
      for (const codec of ['gzip', 'snappy', 'lz4', 'zstd'] as const) {
        const records = await compressor.compress(codec, plain)
        const compressed = header.withCompressedRecords(batch, 0, { codec, records })
        expect(verifyBatch(compressed, 0)).toBeUndefined()
        expect(await plainOf(compressed)).toEqual(plain)
      }
      const rules = { needsKeys: false, timestampMinMs: 0, timestampMaxMs: Infinity }
      const validated = Uint8Array.from(batch)
      expect(
        new RecordValidator(validated, parseBatches(validated).headers[0], rules, plain).step(1000),
      ).toBe('sound')
      expect(validated).toEqual(Uint8Array.from(batch))
    }
  },
)

test('transaction markers are control records of type 0 (abort) and 1 (commit)', () => {
  const transactions = segments.find(({ topic }) => topic === 'transactions')
  const kinds = (transactions ? batchesOf(transactions) : [])
    .filter(([batch]) => header.isControl(batch, 0))
    .flatMap(([batch]) => readRecords(batch, 0).map(decodeControlRecord))
  expect(kinds).toEqual([1, 0, 1].map((typeNumber) => ({ type: 'unknown', typeNumber })))
})

/** Re-encodes the records of an uncompressed batch with `BatchWriter`, using Kafka's header fields. */
function reencode(inflated: Uint8Array, expected: KafkaBatch): Uint8Array {
  // With LogAppendTime the stored records keep the producer's timestamps. Clear the flag to read them.
  const withCreateTime = inflated.slice()
  withCreateTime[22] = (withCreateTime[22] ?? 0) & ~8
  const records = readRecords(withCreateTime, 0)
  const bytesMax = records.reduce(
    (sum, record) => sum + recordBytesMax(record.key(), record.value(), record.headers()),
    header.batchHeaderBytes,
  )
  const writer = new BatchWriter(new Uint8Array(bytesMax), 0, bytesMax)
  for (const record of records)
    writer.append(record.key(), record.value(), record.timestampMs, record.headers())
  const { producerId: id, producerEpoch, baseSequence } = expected
  const length = writer.seal({
    isControl: expected.isControl,
    isTransactional: expected.isTransactional,
    producer: { id, epoch: producerEpoch, baseSequence },
  })
  const batch = writer.bytes.slice(0, length)
  const stamp = {
    baseOffset: offset(expected.baseOffset),
    leaderEpoch: epoch(expected.leaderEpoch),
  }
  header.stampBatch(batch, 0, stamp)
  if (expected.hasLogAppendTime) stampAppendTime(batch, expected.maxTimestampMs)
  return batch
}
