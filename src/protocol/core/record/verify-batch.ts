/**
 * Checks the header and CRC of a batch, without parsing its records. The `verify` functions return a description of the
 * problem, or undefined if the batch is valid.
 */
import { crc32c } from '../../../base/crc32c.ts'
import { type Epoch, type Offset } from '../../../base/id.ts'
import { batchHeaderBytes, crcFrom } from './batch-header.ts'
import { type ParsedHeader, parseHeader } from './parsed-batches.ts'

/** The problem of a batch whose header is valid except for the codec ID. */
export const unknownCodec = 'unknown codec'

/** A header whose offsets and leader epoch are in range. */
interface StampedHeader extends ParsedHeader {
  readonly baseOffset: Offset
  readonly nextOffset: Offset
  readonly leaderEpoch: Epoch
}

export function verifyBatch(bytes: Uint8Array, at: number): string | undefined {
  const header = completeHeaderAt(bytes, at)
  return typeof header === 'string' ? header : verifyParsed(bytes, header)
}

/** Like `verifyBatch`, for a header from `parseBatches`. */
export function verifyParsed(bytes: Uint8Array, header: ParsedHeader): string | undefined {
  const problem = verifyFields(header)
  if (problem !== undefined) return problem
  const covered = bytes.subarray(header.at + crcFrom, header.at + header.length)
  return (crc32c(covered) | 0) === header.crc ? undefined : 'wrong CRC'
}

/** Like `verifyBatch`, but skips the CRC. */
export function verifyHeader(bytes: Uint8Array, at: number): string | undefined {
  const header = completeHeaderAt(bytes, at)
  return typeof header === 'string' ? header : verifyFields(header)
}

/** Sanity-checks the base offset and leader epoch. The CRC does not cover them, so it cannot detect their corruption. */
export function hasValidOffsetAndEpoch(header: ParsedHeader): header is StampedHeader {
  return hasValidOffsets(header) && header.leaderEpoch >= 0
}

/** Whether a complete batch that passes `hasValidOffsetAndEpoch` starts at `at`. */
export function isStampedBatchAt(bytes: Uint8Array, at: number): boolean {
  const header = completeHeaderAt(bytes, at)
  return typeof header !== 'string' && hasValidOffsetAndEpoch(header)
}

function completeHeaderAt(bytes: Uint8Array, at: number): ParsedHeader | string {
  const remaining = bytes.length - at
  if (remaining < batchHeaderBytes)
    return `${remaining} bytes left, a batch header has ${batchHeaderBytes}`
  const header = parseHeader(new DataView(bytes.buffer, bytes.byteOffset, bytes.length), at)
  const isComplete = header.length >= batchHeaderBytes && header.length <= remaining
  return isComplete ? header : `length ${header.length} with ${remaining} bytes left`
}

function verifyFields(header: ParsedHeader): string | undefined {
  const { magic, baseOffset, lastOffsetDelta: delta, recordCount: count } = header
  if (magic !== 2) return `magic ${magic}, but only 2 is supported`
  if (!hasValidOffsets(header))
    return `base offset ${baseOffset} with a last offset delta of ${delta}`
  if (count < 0 || count > delta + 1) return `${count} records with a last offset delta of ${delta}`
  return header.compression === undefined ? unknownCodec : undefined
}

function hasValidOffsets({ baseOffset, lastOffsetDelta, nextOffset }: ParsedHeader): boolean {
  return baseOffset >= 0 && lastOffsetDelta >= 0 && Number.isSafeInteger(nextOffset)
}
