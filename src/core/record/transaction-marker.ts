/**
 * The marker that ends a transaction in a partition: a control batch of one record, in Kafka's own
 * encoding. It carries the producer and its epoch; under transaction version 2 (KIP-890) that is the
 * epoch of the next transaction, so that a late write of the ended one is refused.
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
  /** Leader epoch of the coordinator's partition: a marker of an earlier coordinator is refused. */
  readonly coordinatorEpoch: number
}

/** The marker as a batch, to be stamped by the partition's leader. */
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

/** Whether the sound batch at `at` is a marker, and of which kind; undefined for any other batch. */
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

/** The coordinator epoch in the sound marker at `at`; 0 if the marker has none. */
export function markerCoordinatorEpoch(bytes: Uint8Array, at: number): number {
  const cursor = new RecordCursor().open(bytes, at)
  if (!cursor.next() || cursor.valueBytes < 6) return 0
  return new ByteReader(cursor.bytes, cursor.valueAt + 2).int32()
}
