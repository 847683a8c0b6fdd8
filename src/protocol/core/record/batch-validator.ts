/**
 * Validates produced batches before the leader assigns their offsets, like Kafka's LogValidator. It checks only headers
 * and CRCs. `record-validator.ts` validates the records, including their timestamps.
 */
import { batchHeaderBytes } from './batch-header.ts'
import { inflatedBytesMax } from './compression.ts'
import { parseBatches, type ParsedBatches, type ParsedHeader } from './parsed-batches.ts'
import { unknownCodec, verifyBatch, verifyParsed } from './verify-batch.ts'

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

/** Parses no more batches than a producer may send for one partition. */
export function parseProduced(bytes: Uint8Array): ParsedBatches {
  return parseBatches(bytes, batchCountMax)
}

/** Validates the result of `parseProduced`. Returns undefined if it is one or more complete, valid batches. */
export function validateBatches(
  { bytes, headers, end }: ParsedBatches,
  batchBytesMax: number,
): BatchRejection | undefined {
  if (bytes.length === 0)
    return rejectBatch('INVALID_RECORD', 'no batch was sent: send at least one')
  let number = 1
  for (const header of headers) {
    const problem = verifyParsed(bytes, header)
    const rejected =
      problem === undefined ? validateOne(header, batchBytesMax) : rejectMalformed(problem)
    if (rejected !== undefined) return withBatchName(rejected, number, header.at)
    number += 1
  }
  if (end === bytes.length) return undefined
  const problem = number > batchCountMax ? undefined : verifyBatch(bytes, end)
  if (problem !== undefined) return withBatchName(rejectMalformed(problem), number, end)
  const message = `more than ${batchCountMax} batches were sent for one partition: send fewer in one request`
  return rejectBatch('INVALID_RECORD', message)
}

/** Identifies a batch in an error message. `number` starts at 1. */
export function batchName(number: number, at: number): string {
  return `batch ${number} (at byte ${at})`
}

export function rejectBatch(code: BatchRejection['code'], message: string): BatchRejection {
  return { ok: false, code, message }
}

function withBatchName(
  { code, message }: BatchRejection,
  number: number,
  at: number,
): BatchRejection {
  return rejectBatch(code, `${batchName(number, at)} ${message}`)
}

function rejectMalformed(problem: string): BatchRejection {
  if (problem === unknownCodec) {
    const known = 'use none, gzip, snappy, lz4 or zstd'
    return rejectBatch('UNSUPPORTED_COMPRESSION_TYPE', `has an unknown codec; ${known}`)
  }
  const advice = 're-encode it; if that also fails, check for corruption in transit'
  return rejectBatch('CORRUPT_MESSAGE', `is not a valid record batch: ${problem}; ${advice}`)
}

function validateOne(header: ParsedHeader, batchBytesMax: number): BatchRejection | undefined {
  const { length, recordCount: count } = header
  if (length > batchBytesMax) {
    return rejectBatch(
      'MESSAGE_TOO_LARGE',
      `has ${length} bytes, but max.message.bytes is ${batchBytesMax}: send smaller batches or raise the limit`,
    )
  }
  const span = header.lastOffsetDelta + 1
  if (count < 1 || span !== count) {
    return rejectBatch(
      'INVALID_RECORD',
      `holds ${count} records over ${span} offsets: number its records from 0 without a gap`,
    )
  }
  const countMax = header.compression === 'none' ? length - batchHeaderBytes : inflatedBytesMax
  if (count * recordBytesMin > countMax) {
    const message = `claims ${count} records in ${length} bytes: correct the record count`
    return rejectBatch('INVALID_RECORD', message)
  }
  return validateAttributes(header)
}

/** Rejects attributes that only brokers may set, and values that no producer can have. */
function validateAttributes(header: ParsedHeader): BatchRejection | undefined {
  if (header.isControl) {
    const advice = 'which only brokers can write: clear that bit'
    return rejectBatch('INVALID_RECORD', `is marked as a control batch, ${advice}`)
  }
  if (header.isTransactional && header.producerId < 0) {
    const advice = 'call InitProducerId first'
    return rejectBatch('INVALID_RECORD', `is transactional but has no producer ID: ${advice}`)
  }
  if (header.hasDeleteHorizon) {
    const advice = 'which only compaction sets: clear that bit'
    return rejectBatch('INVALID_RECORD', `has a delete horizon, ${advice}`)
  }
  if (!Number.isSafeInteger(header.producerId)) {
    const advice = 'request one with InitProducerId'
    return rejectBatch('INVALID_RECORD', `has a producer ID that was never allocated: ${advice}`)
  }
  if (header.hasLogAppendTime || !Number.isSafeInteger(header.baseTimestampMs)) {
    const advice = 'send CreateTime in ms since the Unix epoch, or -1'
    return rejectBatch('INVALID_TIMESTAMP', `has an invalid timestamp or timestamp type: ${advice}`)
  }
  return undefined
}
