/**
 * The two batches that a log needs which continues the log of another cluster: one after which the producers of that
 * cluster are forgotten, and one that only takes up offsets. Clients step over both.
 *
 * Producer ids of every cluster count from 0. Without the first, a new producer that got an id which the other cluster had
 * used would have its records taken for repeated ones: acknowledged, and not written.
 */
import { ByteWriter } from '../../base/bytes.ts'
import { int16At } from '../../base/fields.ts'
import { epoch, offset, type Offset } from '../../base/id.ts'
import { batchHeaderBytes, isControl, stampBatch, writeBatchHeader } from './batch-header.ts'
import { RecordCursor } from './batch-reader.ts'
import { encodeBatch } from './batch-writer.ts'

/** The type in the control record's key, far from Kafka's own, which count from 0. */
const typeNumber = 1120

/** The control batch at which every replica forgets all producers, to be stamped by the partition's leader. */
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

/** Whether the sound batch at `at` is that control batch. */
export function isProducerReset(bytes: Uint8Array, at: number): boolean {
  if (!isControl(bytes, at)) return false
  const cursor = new RecordCursor().open(bytes, at)
  if (!cursor.next() || cursor.keyBytes < 4) return false
  return int16At(cursor.bytes, cursor.keyAt + 2) === typeNumber
}

/** A batch without records after which a log ends at `endOffset`, as compaction leaves them. */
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
