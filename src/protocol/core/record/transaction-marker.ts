/**
 * Encodes and decodes transaction markers: control batches of one record, in Kafka's format, that end a transaction in
 * a partition. Under transaction version 2 (KIP-890) a marker carries the producer epoch of the next transaction, which
 * fences late writes of the transaction that it ends.
 */
import { int16At, int32At, setInt32 } from '../../../base/big-endian.ts'
import { MalformedBytesError } from '../../../base/bytes.ts'
import { epoch, offset } from '../../../base/id.ts'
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

interface MarkerRecord {
  readonly kind: 'commit' | 'abort'
  /** 0 if the marker has none. */
  readonly coordinatorEpoch: number
}

/** Encodes the marker as a batch. The partition leader stamps it. */
export function encodeMarker(marker: TransactionMarker, timestampMs: number): Uint8Array {
  const { producerId, producerEpoch, isCommit, coordinatorEpoch } = marker
  const type = isCommit ? typeNumbers.commit : typeNumbers.abort
  const key = Uint8Array.of(0, version, 0, type)
  const value = Uint8Array.of(0, version, 0, 0, 0, 0)
  setInt32(value, 2, coordinatorEpoch)
  return encodeBatch({
    records: [{ key, value, timestampMs }],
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
  return readMarker(new RecordCursor().open(bytes, at))?.kind
}

/** Reads the marker of a transactional control batch, whose cursor was just opened. Undefined for any other record. */
export function readMarker(cursor: RecordCursor): MarkerRecord | undefined {
  if (!cursor.next()) return undefined
  const { bytes, keyAt, keyBytes, valueAt, valueBytes } = cursor
  if (keyBytes < 4) throw new MalformedBytesError('a transaction marker without a type')
  const type = int16At(bytes, keyAt + 2)
  if (type !== typeNumbers.commit && type !== typeNumbers.abort) return undefined
  const kind = type === typeNumbers.commit ? 'commit' : 'abort'
  return { kind, coordinatorEpoch: valueBytes < 6 ? 0 : int32At(bytes, valueAt + 2) }
}
