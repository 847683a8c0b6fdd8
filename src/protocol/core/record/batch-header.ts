/**
 * Reads and patches the 61-byte header of a record batch v2 (KIP-98) in place. Each function takes a buffer and the
 * index of the batch in it, and reads single bytes so that no call allocates a view. The accessors trust the header, so
 * untrusted bytes must pass `verifyBatch` first.
 *
 *      0 base offset       8   21 attributes           2   43 producer ID     8
 *      8 length after this 4   23 last offset delta    4   51 producer epoch  2
 *     12 leader epoch      4   27 base timestamp       8   53 base sequence   4
 *     16 magic = 2         1   35 max timestamp        8   57 record count    4
 *     17 CRC32C from 21 on 4
 */
import { assert } from '../../../base/assert.ts'
import { crc32c } from '../../../base/crc32c.ts'
import {
  int16At,
  int32At,
  int64At,
  setInt16,
  setInt32,
  setInt64,
} from '../../../base/big-endian.ts'
import { epoch, offset, type Epoch, type Offset } from '../../../base/id.ts'
import { compressionNames, type CompressionName } from './compression.ts'

export const batchHeaderBytes = 61

/** The index of the first byte of a batch that its CRC covers. */
export const crcFrom = 21

/** The index of the first byte of a batch that its length field counts. */
export const lengthFrom = 12

export const attributeBits = {
  codec: 7,
  logAppendTime: 8,
  transactional: 16,
  control: 32,
  deleteHorizon: 64,
} as const

function byteAt(bytes: Uint8Array, at: number): number {
  return bytes[at] ?? 0
}

/** The size of the batch at `at`, including its header. */
export function batchBytes(bytes: Uint8Array, at: number): number {
  return lengthFrom + int32At(bytes, at + 8)
}

export function baseOffset(bytes: Uint8Array, at: number): Offset {
  return offset(int64At(bytes, at))
}

/** The distance from the base offset to the last offset. */
export function lastOffsetDelta(bytes: Uint8Array, at: number): number {
  return int32At(bytes, at + 23)
}

/** The offset of the last record. Compaction preserves it even if it removes that record. */
export function lastOffset(bytes: Uint8Array, at: number): Offset {
  return offset(int64At(bytes, at) + int32At(bytes, at + 23))
}

/** The offset after the last record. */
export function nextOffset(bytes: Uint8Array, at: number): Offset {
  return offset(int64At(bytes, at) + int32At(bytes, at + 23) + 1)
}

/** The leader epoch in which the batch was appended. */
export function leaderEpoch(bytes: Uint8Array, at: number): Epoch {
  return epoch(int32At(bytes, at + 12))
}

export function recordCount(bytes: Uint8Array, at: number): number {
  return int32At(bytes, at + 57)
}

/**
 * The base of the records' timestamp deltas, in ms since the Unix epoch, or -1. It is the delete horizon if the batch
 * has one, and otherwise the timestamp of the first record.
 */
export function baseTimestampMs(bytes: Uint8Array, at: number): number {
  return int64At(bytes, at + 27)
}

/** The largest record timestamp, in ms since the Unix epoch, or -1. */
export function maxTimestampMs(bytes: Uint8Array, at: number): number {
  return int64At(bytes, at + 35)
}

/** True if the timestamp type is LogAppendTime rather than CreateTime. */
export function hasLogAppendTime(bytes: Uint8Array, at: number): boolean {
  return (byteAt(bytes, at + 22) & attributeBits.logAppendTime) !== 0
}

export function isTransactional(bytes: Uint8Array, at: number): boolean {
  return (byteAt(bytes, at + 22) & attributeBits.transactional) !== 0
}

/** True for a control batch, such as a leader change, a voter set or a transaction marker. */
export function isControl(bytes: Uint8Array, at: number): boolean {
  return (byteAt(bytes, at + 22) & attributeBits.control) !== 0
}

/**
 * When compaction may remove the batch's tombstones, in ms since the Unix epoch. Undefined if not set yet (KIP-534).
 */
export function deleteHorizonMs(bytes: Uint8Array, at: number): number | undefined {
  return (byteAt(bytes, at + 22) & attributeBits.deleteHorizon) === 0
    ? undefined
    : int64At(bytes, at + 27)
}

/** The codec that the attributes declare, or undefined for an unknown codec ID. */
export function declaredCompression(bytes: Uint8Array, at: number): CompressionName | undefined {
  return compressionNames[byteAt(bytes, at + 22) & attributeBits.codec]
}

/** The codec of a verified batch. */
export function compression(bytes: Uint8Array, at: number): CompressionName {
  const name = declaredCompression(bytes, at)
  assert(name !== undefined, 'a batch with an unknown codec was not rejected')
  return name
}

/** -1 if the producer is not idempotent. */
export function producerId(bytes: Uint8Array, at: number): number {
  return int64At(bytes, at + 43)
}

/** -1 if the producer is not idempotent. */
export function producerEpoch(bytes: Uint8Array, at: number): number {
  return int16At(bytes, at + 51)
}

/** The sequence number of the first record, or -1 if the producer is not idempotent. */
export function baseSequence(bytes: Uint8Array, at: number): number {
  return int32At(bytes, at + 53)
}

/** Sets the base offset and leader epoch. The CRC does not cover them, so it stays valid. */
export function stampBatch(
  bytes: Uint8Array,
  at: number,
  stamp: { readonly baseOffset: Offset; readonly leaderEpoch: Epoch },
): void {
  setInt64(bytes, at, stamp.baseOffset)
  setInt32(bytes, at + 12, stamp.leaderEpoch)
}

/** Sets the max timestamp and recomputes the CRC. */
export function setMaxTimestamp(bytes: Uint8Array, at: number, timestampMs: number): void {
  setInt64(bytes, at + 35, timestampMs)
  setInt32(bytes, at + 17, crc32c(bytes.subarray(at + crcFrom, at + batchBytes(bytes, at))))
}

/**
 * The header fields other than offset and leader epoch. The default is an uncompressed data batch without a producer
 * ID.
 */
export interface BatchHeader {
  /** The size of the batch, including its header. */
  readonly batchBytes: number
  readonly lastOffsetDelta: number
  readonly recordCount: number
  readonly baseTimestampMs: number
  readonly maxTimestampMs: number
  readonly compression?: CompressionName
  readonly isControl?: boolean
  readonly isTransactional?: boolean
  readonly producer?: {
    readonly id: number
    readonly epoch: number
    readonly baseSequence: number
  }
}

/**
 * Writes the header and CRC of a batch whose records are already in the buffer. The base offset is 0 and the leader
 * epoch -1 until `stampBatch` sets them.
 */
export function writeBatchHeader(bytes: Uint8Array, at: number, header: BatchHeader): void {
  const attributes =
    compressionNames.indexOf(header.compression ?? 'none') |
    (header.isTransactional === true ? attributeBits.transactional : 0) |
    (header.isControl === true ? attributeBits.control : 0)
  setInt64(bytes, at, 0)
  setInt32(bytes, at + 8, header.batchBytes - lengthFrom)
  setInt32(bytes, at + 12, -1)
  bytes[at + 16] = 2
  setInt16(bytes, at + 21, attributes)
  setInt32(bytes, at + 23, header.lastOffsetDelta)
  setInt64(bytes, at + 27, header.baseTimestampMs)
  setInt64(bytes, at + 35, header.maxTimestampMs)
  setInt64(bytes, at + 43, header.producer?.id ?? -1)
  setInt16(bytes, at + 51, header.producer?.epoch ?? -1)
  setInt32(bytes, at + 53, header.producer?.baseSequence ?? -1)
  setInt32(bytes, at + 57, header.recordCount)
  setInt32(bytes, at + 17, crc32c(bytes.subarray(at + crcFrom, at + header.batchBytes)))
}

/** The header fields that compaction changes. */
export interface FilteredHeader {
  /** The size of the batch, including its header. */
  readonly batchBytes: number
  readonly recordCount: number
  readonly baseTimestampMs: number
  readonly maxTimestampMs: number
  readonly compression: CompressionName
  readonly hasDeleteHorizon: boolean
}

/**
 * Writes the header and CRC of a batch from which records were removed. Offsets, leader epoch, producer and sequence
 * numbers are copied from `source`, so that readers see no gap between batches.
 */
export function writeFilteredHeader(
  bytes: Uint8Array,
  source: Uint8Array,
  filtered: FilteredHeader,
): void {
  bytes.set(source.subarray(0, batchHeaderBytes))
  const kept = byteAt(source, 22) & ~(attributeBits.codec | attributeBits.deleteHorizon)
  setInt32(bytes, 8, filtered.batchBytes - lengthFrom)
  bytes[22] =
    kept |
    compressionNames.indexOf(filtered.compression) |
    (filtered.hasDeleteHorizon ? attributeBits.deleteHorizon : 0)
  setInt64(bytes, 27, filtered.baseTimestampMs)
  setInt64(bytes, 35, filtered.maxTimestampMs)
  setInt32(bytes, 57, filtered.recordCount)
  setInt32(bytes, 17, crc32c(bytes.subarray(crcFrom, filtered.batchBytes)))
}

/**
 * Returns a copy of the batch at `at` with its records section replaced by one in another codec. All other header
 * fields are preserved, including the base offset and leader epoch.
 */
export function withCompressedRecords(
  bytes: Uint8Array,
  at: number,
  compressed: { readonly codec: CompressionName; readonly records: Uint8Array },
): Uint8Array {
  const length = batchHeaderBytes + compressed.records.length
  const batch = new Uint8Array(length)
  batch.set(bytes.subarray(at, at + batchHeaderBytes))
  batch.set(compressed.records, batchHeaderBytes)
  setInt32(batch, 8, length - lengthFrom)
  batch[22] =
    (byteAt(batch, 22) & ~attributeBits.codec) | compressionNames.indexOf(compressed.codec)
  setInt32(batch, 17, crc32c(batch.subarray(crcFrom)))
  return batch
}

/**
 * Iterates over consecutive complete batches. The bytes must have been verified or written by this process, so a
 * partial batch is a bug.
 */
export function forEachBatch(
  bytes: Uint8Array,
  visit: (at: number, length: number) => void,
  from = 0,
): void {
  let at = from
  while (at < bytes.length) {
    const length = completeBatchBytes(bytes, at)
    assert(length !== undefined, 'the buffer ends with a partial batch')
    visit(at, length)
    at += length
  }
}

/** The size of the batch at `at`, or undefined if the batch is partial or its length field is invalid. */
export function completeBatchBytes(bytes: Uint8Array, at: number): number | undefined {
  if (bytes.length - at < batchHeaderBytes) return undefined
  const length = batchBytes(bytes, at)
  return length < batchHeaderBytes || at + length > bytes.length ? undefined : length
}
