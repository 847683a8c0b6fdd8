/**
 * Parses the headers of consecutive batches, so that several stages of an append can share the result.
 * `batch-header.ts` documents the layout, and reads single fields. A parsed header does not follow later changes to its
 * bytes.
 */
import { assert } from '../../../base/assert.ts'
import { viewInt64At, setViewInt64 } from '../../../base/big-endian.ts'
import { type Epoch, type Offset } from '../../../base/id.ts'
import { attributeBits, batchHeaderBytes, lengthFrom } from './batch-header.ts'
import { compressionNames, type CompressionName } from './compression.ts'

/** The fields as they are stored, without validation. */
export interface ParsedHeader {
  /** The position of the batch in its buffer. */
  readonly at: number
  /** The size of the batch, including its header. */
  readonly length: number
  readonly baseOffset: number
  /** The offset after the last record. */
  readonly nextOffset: number
  readonly lastOffsetDelta: number
  readonly leaderEpoch: number
  readonly magic: number
  /** As a signed integer. */
  readonly crc: number
  /** Undefined for an unknown codec ID. */
  readonly compression: CompressionName | undefined
  readonly hasLogAppendTime: boolean
  readonly isTransactional: boolean
  readonly isControl: boolean
  readonly hasDeleteHorizon: boolean
  readonly baseTimestampMs: number
  readonly maxTimestampMs: number
  readonly producerId: number
  readonly producerEpoch: number
  readonly baseSequence: number
  readonly recordCount: number
}

export interface ParsedBatches {
  readonly bytes: Uint8Array
  /** The headers of the complete batches at the start of `bytes`. */
  readonly headers: readonly ParsedHeader[]
  /** The position after those batches. */
  readonly end: number
}

/** Stops after `countMax` batches, or at the first one that is partial or has an invalid length. */
export function parseBatches(bytes: Uint8Array, countMax = Infinity): ParsedBatches {
  const headers: ParsedHeader[] = []
  let view: DataView | undefined
  let end = 0
  for (let count = 0; count < countMax && bytes.length - end >= batchHeaderBytes; count++) {
    view ??= new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
    const header = parseHeader(view, end)
    if (header.length < batchHeaderBytes || header.length > bytes.length - end) break
    headers.push(header)
    end += header.length
  }
  return { bytes, headers, end }
}

/**
 * Assigns consecutive offsets and a leader epoch to complete batches, in place. The CRC does not cover those fields.
 * Returns the batches with their new headers.
 */
export function stampBatches(
  bytes: Uint8Array,
  baseOffset: Offset,
  leaderEpoch: Epoch,
): ParsedBatches {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  const headers: ParsedHeader[] = []
  let end = 0
  for (let next: number = baseOffset; end < bytes.length;) {
    setViewInt64(view, end, next)
    view.setInt32(end + 12, leaderEpoch)
    const header = parseHeader(view, end)
    end += header.length
    assert(header.length >= batchHeaderBytes && end <= bytes.length, 'a partial batch was stamped')
    headers.push(header)
    next = header.nextOffset
  }
  return { bytes, headers, end }
}

/** The view must have a whole header at `at`. */
export function parseHeader(view: DataView, at: number): ParsedHeader {
  const baseOffset = viewInt64At(view, at)
  const attributes = view.getInt16(at + 21)
  const lastOffsetDelta = view.getInt32(at + 23)
  return {
    at,
    length: lengthFrom + view.getInt32(at + 8),
    baseOffset,
    nextOffset: baseOffset + lastOffsetDelta + 1,
    lastOffsetDelta,
    leaderEpoch: view.getInt32(at + 12),
    magic: view.getUint8(at + 16),
    crc: view.getInt32(at + 17),
    compression: compressionNames[attributes & attributeBits.codec],
    hasLogAppendTime: (attributes & attributeBits.logAppendTime) !== 0,
    isTransactional: (attributes & attributeBits.transactional) !== 0,
    isControl: (attributes & attributeBits.control) !== 0,
    hasDeleteHorizon: (attributes & attributeBits.deleteHorizon) !== 0,
    baseTimestampMs: viewInt64At(view, at + 27),
    maxTimestampMs: viewInt64At(view, at + 35),
    producerId: viewInt64At(view, at + 43),
    producerEpoch: view.getInt16(at + 51),
    baseSequence: view.getInt32(at + 53),
    recordCount: view.getInt32(at + 57),
  }
}
