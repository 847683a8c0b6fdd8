/**
 * Encodes two special batches for a log that continues another cluster's log: a producer reset, which clears the
 * producer state, and an empty batch that only advances the log end offset. Clients skip both.
 *
 * Every cluster allocates producer IDs from 0. Without the reset, a new producer could receive an ID that the source
 * cluster had used, and its records would be acknowledged as duplicates without being written.
 */
import { ByteWriter } from '../../../base/bytes.ts'
import { int16At } from '../../../base/big-endian.ts'
import { epoch, offset, type Offset } from '../../../base/id.ts'
import { batchHeaderBytes, isControl, stampBatch, writeBatchHeader } from './batch-header.ts'
import { RecordCursor } from './batch-reader.ts'
import { encodeBatch } from './batch-writer.ts'

/** The control record type. It is far from Kafka's types, which count up from 0. */
const typeNumber = 1120

/** Encodes the control batch at which every replica clears its producer state. The partition leader stamps it. */
export function encodeProducerReset(timestampMs: number): Uint8Array {
  const key = new ByteWriter(4).int16(0).int16(typeNumber).finish()
  const value = new ByteWriter(2).int16(0).finish()
  return encodeBatch({
    records: [{ key, value, timestampMs }],
    baseOffset: offset(0),
    leaderEpoch: epoch(0),
    isControl: true,
  })
}

/** Whether the verified batch at `at` is a producer reset. */
export function isProducerReset(bytes: Uint8Array, at: number): boolean {
  if (!isControl(bytes, at)) return false
  const cursor = new RecordCursor().open(bytes, at)
  if (!cursor.next() || cursor.keyBytes < 4) return false
  return int16At(cursor.bytes, cursor.keyAt + 2) === typeNumber
}

/** Encodes an empty batch, like those that compaction leaves, that advances the log end offset to `endOffset`. */
export function encodeGap(endOffset: Offset): Uint8Array {
  const bytes = new Uint8Array(batchHeaderBytes)
  writeBatchHeader(bytes, 0, {
    batchBytes: batchHeaderBytes,
    lastOffsetDelta: 0,
    recordCount: 0,
    baseTimestampMs: -1,
    maxTimestampMs: -1,
  })
  stampBatch(bytes, 0, { baseOffset: offset(endOffset - 1), leaderEpoch: epoch(0) })
  return bytes
}
