/**
 * Validates produced batches before the leader assigns their offsets, like Kafka's LogValidator. It checks only headers
 * and CRCs. `record-validator.ts` validates the records, including their timestamps.
 */
import {
  baseTimestampMs,
  batchBytes,
  batchHeaderBytes,
  compression,
  deleteHorizonMs,
  hasLogAppendTime,
  isControl,
  isTransactional,
  lastOffsetDelta,
  producerId,
  recordCount,
  unknownCodec,
  verifyBatch,
} from './batch-header.ts'
import { inflatedBytesMax } from './compression.ts'

/** Why produced batches are rejected. Nothing was appended. */
export interface BatchRejection {
  readonly ok: false
  readonly code:
    | 'CORRUPT_MESSAGE'
    | 'INVALID_RECORD'
    | 'MESSAGE_TOO_LARGE'
    | 'INVALID_TIMESTAMP'
    | 'UNSUPPORTED_COMPRESSION_TYPE'
  /** Names the batch, the problem and the remedy. The caller prepends the partition. */
  readonly message: string
  /** The indexes of the invalid records in the batch, if its other records are valid. */
  readonly wrongRecords?: readonly number[]
}

/** The most batches for one partition in one request. Kafka's clients send one, and the SDK up to 1 MiB of them. */
export const batchCountMax = 100_000

/** Length, attributes, timestamp, offset, key, value and header count take at least one byte each. */
const recordBytesMin = 7

/** Validates one or more consecutive complete batches. Returns undefined if all are valid. */
export function validateBatches(
  bytes: Uint8Array,
  batchBytesMax: number,
): BatchRejection | undefined {
  if (bytes.length === 0)
    return rejectBatch('INVALID_RECORD', 'no batch was sent: send at least one')
  let batches = 0
  for (let at = 0; at < bytes.length; at += batchBytes(bytes, at)) {
    batches += 1
    if (batches > batchCountMax) {
      const message = `more than ${batchCountMax} batches were sent for one partition: send fewer in one request`
      return rejectBatch('INVALID_RECORD', message)
    }
    const rejected = validateOne(bytes, at, batchBytesMax)
    if (rejected !== undefined) {
      return rejectBatch(rejected.code, `${batchName(batches, at)} ${rejected.message}`)
    }
  }
  return undefined
}

/** Identifies a batch in an error message. `number` starts at 1. */
export function batchName(number: number, at: number): string {
  return `batch ${number} (at byte ${at})`
}

export function rejectBatch(code: BatchRejection['code'], message: string): BatchRejection {
  return { ok: false, code, message }
}

function validateOne(
  bytes: Uint8Array,
  at: number,
  batchBytesMax: number,
): BatchRejection | undefined {
  const problem = verifyBatch(bytes, at)
  if (problem === unknownCodec) {
    const known = 'use none, gzip, snappy, lz4 or zstd'
    return rejectBatch('UNSUPPORTED_COMPRESSION_TYPE', `has an unknown codec; ${known}`)
  }
  if (problem !== undefined) {
    const advice = 're-encode it; if that also fails, check for corruption in transit'
    return rejectBatch('CORRUPT_MESSAGE', `is not a valid record batch: ${problem}; ${advice}`)
  }
  const length = batchBytes(bytes, at)
  if (length > batchBytesMax) {
    return rejectBatch(
      'MESSAGE_TOO_LARGE',
      `has ${length} bytes, but max.message.bytes is ${batchBytesMax}: send smaller batches or raise the limit`,
    )
  }
  const count = recordCount(bytes, at)
  const span = lastOffsetDelta(bytes, at) + 1
  if (count < 1 || span !== count) {
    return rejectBatch(
      'INVALID_RECORD',
      `holds ${count} records over ${span} offsets: number its records from 0 without a gap`,
    )
  }
  const countMax = compression(bytes, at) === 'none' ? length - batchHeaderBytes : inflatedBytesMax
  if (count * recordBytesMin > countMax) {
    const message = `claims ${count} records in ${length} bytes: correct the record count`
    return rejectBatch('INVALID_RECORD', message)
  }
  return validateAttributes(bytes, at)
}

/** Rejects attributes that only brokers may set, and values that no producer can have. */
function validateAttributes(bytes: Uint8Array, at: number): BatchRejection | undefined {
  if (isControl(bytes, at)) {
    const advice = 'which only brokers can write: clear that bit'
    return rejectBatch('INVALID_RECORD', `is marked as a control batch, ${advice}`)
  }
  if (isTransactional(bytes, at) && producerId(bytes, at) < 0) {
    const advice = 'call InitProducerId first'
    return rejectBatch('INVALID_RECORD', `is transactional but has no producer ID: ${advice}`)
  }
  if (deleteHorizonMs(bytes, at) !== undefined) {
    const advice = 'which only compaction sets: clear that bit'
    return rejectBatch('INVALID_RECORD', `has a delete horizon, ${advice}`)
  }
  if (!Number.isSafeInteger(producerId(bytes, at))) {
    const advice = 'request one with InitProducerId'
    return rejectBatch('INVALID_RECORD', `has a producer ID that was never allocated: ${advice}`)
  }
  if (hasLogAppendTime(bytes, at) || !Number.isSafeInteger(baseTimestampMs(bytes, at))) {
    const advice = 'send CreateTime in ms since the Unix epoch, or -1'
    return rejectBatch('INVALID_TIMESTAMP', `has an invalid timestamp or timestamp type: ${advice}`)
  }
  return undefined
}
