/**
 * Encodes and decodes transaction markers: control batches of one record, in Kafka's format, that end a transaction in
 * a partition. Under transaction version 2 (KIP-890) a marker carries the producer epoch of the next transaction, which
 * fences late writes of the transaction that it ends.
 */
import { ByteReader, ByteWriter, MalformedBytesError } from '../../base/bytes.ts'
import { epoch, offset } from '../../base/id.ts'
import { isControl, isTransactional } from './batch-header.ts'
import { RecordCursor } from './batch-reader.ts'
import { encodeBatch } from './batch-writer.ts'

const version = 0
const typeNumbers = { abort: 0, commit: 1 } as const

export interface TransactionMarker {
  readonly producerId: number
  readonly producerEpoch: number
  readonly isCommit: boolean
  /** The leader epoch of the coordinator's partition. It fences markers from an earlier coordinator. */
  readonly coordinatorEpoch: number
}

/** Encodes the marker as a batch. The partition leader stamps it. */
export function encodeMarker(marker: TransactionMarker, timestampMs: number): Uint8Array {
  const { producerId, producerEpoch, isCommit, coordinatorEpoch } = marker
  const type = isCommit ? typeNumbers.commit : typeNumbers.abort
  return encodeBatch({
    records: [
      {
        key: new ByteWriter(4).int16(version).int16(type).finish(),
        value: new ByteWriter(6).int16(version).int32(coordinatorEpoch).finish(),
        timestampMs,
      },
    ],
    baseOffset: offset(0),
    leaderEpoch: epoch(0),
    isControl: true,
    isTransactional: true,
    producer: { id: producerId, epoch: producerEpoch, baseSequence: -1 },
  })
}

/** The marker type of the verified batch at `at`, or undefined if it is not a marker. */
export function markerKind(bytes: Uint8Array, at: number): 'commit' | 'abort' | undefined {
  if (!isControl(bytes, at) || !isTransactional(bytes, at)) return undefined
  const cursor = new RecordCursor().open(bytes, at)
  if (!cursor.next()) return undefined
  const key = new ByteReader(cursor.bytes, cursor.keyAt)
  if (cursor.keyBytes < 4) throw new MalformedBytesError('a transaction marker without a type')
  key.int16()
  const type = key.int16()
  if (type === typeNumbers.commit) return 'commit'
  return type === typeNumbers.abort ? 'abort' : undefined
}

/** The coordinator epoch of the verified marker at `at`, or 0 if it has none. */
export function markerCoordinatorEpoch(bytes: Uint8Array, at: number): number {
  const cursor = new RecordCursor().open(bytes, at)
  if (!cursor.next() || cursor.valueBytes < 6) return 0
  return new ByteReader(cursor.bytes, cursor.valueAt + 2).int32()
}
