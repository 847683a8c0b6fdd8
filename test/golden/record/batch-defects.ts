/**
 * The defects that a produced batch can have, and the topic settings that affect its validation. `kafka/make-defects.ts`
 * sends every combination to Apache Kafka, and `batch-defects.test.ts` to Sluice.
 */
import { setInt32, setInt64 } from '../../../src/base/big-endian.ts'
import { concatBytes, utf8 } from '../../../src/base/bytes.ts'
import { crc32c } from '../../../src/base/crc32c.ts'
import { epoch, offset } from '../../../src/base/id.ts'
import * as header from '../../../src/protocol/core/record/batch-header.ts'
import { encodeBatch } from '../../../src/protocol/core/record/batch-writer.ts'
import { type CompressionName } from '../../../src/protocol/core/record/compression.ts'
import { type Compressor } from '../../../src/ports/compressor.ts'

const dayMs = 86_400_000

/** Kafka always validates in full, so `shallow` has the settings of `default` there. */
export const topics: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  default: {},
  shallow: { 'sluice.record.validation': 'uncompressed' },
  compacted: { 'cleanup.policy': 'compact' },
  recompressed: { 'compression.type': 'gzip' },
  appendTime: { 'message.timestamp.type': 'LogAppendTime' },
  recent: { 'message.timestamp.before.max.ms': '3600000' },
}

export interface Defect {
  /** The timestamps of the three records, relative to now. */
  readonly timesMs?: readonly number[]
  readonly lacksKey?: true
  /** Changes the records before they are compressed. Each has `recordBytes` bytes. */
  readonly records?: (records: Uint8Array) => Uint8Array
  /** Changes the records section after it was compressed. */
  readonly body?: (body: Uint8Array) => Uint8Array
  /** Changes the header in place. The CRC is computed afterwards. */
  readonly header?: (batch: Uint8Array, nowMs: number) => void
  readonly hasWrongCrc?: true
}

/** Length, attributes, timestamp delta, offset delta, key, value, header count, header name and header value. */
const recordBytes = 13
const [maxTimestampAt, countAt, lastOffsetDeltaAt, attributesAt] = [35, 57, 23, 22]

const withByte =
  (at: number, byte: number) =>
  (bytes: Uint8Array): Uint8Array =>
    bytes.with(recordBytes + at, byte)
const withMax =
  (deltaMs: number) =>
  (batch: Uint8Array, nowMs: number): void => {
    setInt64(batch, maxTimestampAt, nowMs + deltaMs)
  }
const withCount =
  (count: number) =>
  (batch: Uint8Array): void => {
    setInt32(batch, countAt, count)
    setInt32(batch, lastOffsetDeltaAt, count - 1)
  }
const withAttribute =
  (bits: number) =>
  (batch: Uint8Array): void => {
    batch[attributesAt] = (batch[attributesAt] ?? 0) | bits
  }
const withInt64 =
  (at: number, value: number) =>
  (batch: Uint8Array): void => {
    setInt64(batch, at, value)
  }
const unsetMax = withInt64(maxTimestampAt, -1)

export const defects: Readonly<Record<string, Defect>> = {
  none: {},
  'wrong CRC': { hasWrongCrc: true },
  'max timestamp unset': { header: unsetMax },
  'max timestamp 0': { header: withInt64(maxTimestampAt, 0) },
  'max timestamp before the first record': { header: withMax(-5) },
  'max timestamp of the last record': { header: withMax(10) },
  'max timestamp after every record': { header: withMax(1000) },
  'max timestamp in the future': { header: withMax(dayMs) },
  'max timestamp unset, record in the future': { timesMs: [0, dayMs, 10], header: unsetMax },
  'record in the future': { timesMs: [0, dayMs, 10] },
  'record in the future, hidden by the header': { timesMs: [0, dayMs, 10], header: withMax(10) },
  'record in the past': { timesMs: [0, -dayMs, 10] },
  'record before 1970': { timesMs: [-100 * 365 * dayMs, 20, 10] },
  'record without a key': { lacksKey: true },
  'count too high': { header: withCount(4) },
  'count too low': { header: withCount(2) },
  'count 0': { header: withCount(0) },
  'last offset delta too high': {
    header: (batch) => {
      setInt32(batch, lastOffsetDeltaAt, 7)
    },
  },
  'control batch': { header: withAttribute(32) },
  'log append time': { header: withAttribute(8) },
  'delete horizon': { header: withAttribute(64) },
  'noise instead of records': { records: () => utf8('These bytes are not Kafka records at all.') },
  'truncated records': { records: (records) => records.subarray(0, -3) },
  'bytes after the last record': { records: (records) => concatBytes([records, utf8('more')]) },
  'record length too high': { records: withByte(0, 2 * recordBytes) },
  'record length negative': { records: withByte(0, 3) },
  'offset delta repeated': { records: withByte(3, 0) },
  'key length too high': { records: withByte(4, 100) },
  'value length too high': { records: withByte(6, 100) },
  'header count too high': { records: withByte(8, 4) },
  'header count too low': { records: withByte(8, 0) },
  'header count negative': { records: withByte(8, 1) },
  'header name null': { records: withByte(9, 1) },
  'header name not UTF-8': { records: withByte(10, 0xff) },
  'header value too long': { records: withByte(11, 100) },
  'truncated body': { body: (body) => body.subarray(0, -12) },
  'noise instead of a body': { body: () => utf8('No codec has written these bytes, nor will.') },
}

/** Builds a batch of three records with the defect. */
export async function defectiveBatch(
  defect: Defect,
  options: {
    readonly codec: CompressionName
    readonly compressor: Compressor
    readonly nowMs: number
  },
): Promise<Uint8Array> {
  const { codec, compressor, nowMs } = options
  const plain = encodeBatch({
    records: (defect.timesMs ?? [0, 20, 10]).map((deltaMs, index) => ({
      key: defect.lacksKey && index === 1 ? undefined : utf8('k'),
      value: utf8('v'),
      headers: [{ name: 'h', value: utf8('x') }],
      timestampMs: nowMs + deltaMs,
    })),
    baseOffset: offset(0),
    leaderEpoch: epoch(0),
  })
  const records = plain.slice(header.batchHeaderBytes)
  const body = await compressor.compress(codec, defect.records?.(records) ?? records)
  const batch = header.withCompressedRecords(plain, 0, {
    codec,
    records: defect.body?.(body) ?? body,
  })
  defect.header?.(batch, nowMs)
  setInt32(batch, 17, crc32c(batch.subarray(header.crcFrom)) + (defect.hasWrongCrc ? 1 : 0))
  return batch
}

/** Describes an acknowledged batch by the max timestamp that the broker stored. */
export function describeStored(batch: Uint8Array, nowMs: number): string {
  if (header.hasLogAppendTime(batch, 0)) return 'stored with the append time'
  return `stored with max timestamp ${header.maxTimestampMs(batch, 0) - nowMs}`
}
