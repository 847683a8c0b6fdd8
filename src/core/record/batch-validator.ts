/**
 * Validates produced batches before the leader assigns their offsets, like Kafka's LogValidator. It checks only headers
 * and CRCs. `record-validator.ts` validates the records when a batch has to be decoded.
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
  lastOffset,
  baseOffset,
  maxTimestampMs,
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

export interface ValidatedBatches {
  readonly ok: true
  readonly batchCount: number
  readonly recordCount: number
}

/** The topic's limits for a batch. */
export interface BatchLimits {
  readonly batchBytesMax: number
  /** The range of valid timestamps, in ms since the Unix epoch. -1 is always accepted. */
  readonly timestampMinMs: number
  readonly timestampMaxMs: number
}

/** The most batches for one partition in one request. Kafka's clients send one, and the SDK up to 1 MiB of them. */
export const batchCountMax = 100_000

/** Length, attributes, timestamp, offset, key, value and header count take at least one byte each. */
const recordBytesMin = 7

/** The remedy in the error message for a timestamp that is too old. */
export const tooOldAdvice = 'correct the producer’s clock or raise message.timestamp.before.max.ms'

/** Validates one or more consecutive complete batches. */
export function validateBatches(
  bytes: Uint8Array,
  limits: BatchLimits,
): ValidatedBatches | BatchRejection {
  if (bytes.length === 0)
    return rejectBatch('INVALID_RECORD', 'no batch was sent: send at least one')
  let records = 0
  let batches = 0
  for (let at = 0; at < bytes.length; at += batchBytes(bytes, at)) {
    batches += 1
    if (batches > batchCountMax) {
      const message = `more than ${batchCountMax} batches were sent for one partition: send fewer in one request`
      return rejectBatch('INVALID_RECORD', message)
    }
    const rejected = validateOne(bytes, at, limits)
    if (rejected !== undefined) {
      return rejectBatch(rejected.code, `${batchName(batches, at)} ${rejected.message}`)
    }
    records += recordCount(bytes, at)
  }
  return { ok: true, batchCount: batches, recordCount: records }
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
  limits: BatchLimits,
): BatchRejection | undefined {
  const { batchBytesMax } = limits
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
  if (count < 1 || lastOffset(bytes, at) - baseOffset(bytes, at) !== count - 1) {
    const span = lastOffset(bytes, at) - baseOffset(bytes, at) + 1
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
  return validateAttributes(bytes, at) ?? validateTimestamps(bytes, at, limits)
}

/** Rejects attributes that only brokers may set, and producer IDs that no cluster allocates. */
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
  return undefined
}

function validateTimestamps(
  bytes: Uint8Array,
  at: number,
  { timestampMinMs, timestampMaxMs }: BatchLimits,
): BatchRejection | undefined {
  const first = baseTimestampMs(bytes, at)
  const max = maxTimestampMs(bytes, at)
  if (hasLogAppendTime(bytes, at) || !isTimestamp(first) || !isTimestamp(max)) {
    const advice = 'send CreateTime in ms since the Unix epoch, or -1'
    return rejectBatch('INVALID_TIMESTAMP', `has an invalid timestamp or timestamp type: ${advice}`)
  }
  const latest = Math.max(first, max)
  if (latest > timestampMaxMs) {
    const advice = 'correct the producer’s clock or raise message.timestamp.after.max.ms'
    return rejectBatch(
      'INVALID_TIMESTAMP',
      `has timestamp ${latest}, too far in the future: ${advice}`,
    )
  }
  const earliest = Math.min(first, max)
  if (earliest !== -1 && earliest < timestampMinMs) {
    const found = `has timestamp ${earliest}, too far in the past`
    return rejectBatch('INVALID_TIMESTAMP', `${found}: ${tooOldAdvice}`)
  }
  return undefined
}

function isTimestamp(timestampMs: number): boolean {
  return timestampMs >= -1 && Number.isSafeInteger(timestampMs)
}
