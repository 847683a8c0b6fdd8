/**
 * The codec that consumer and follower fetch responses share: a list of partitions, each with a topic ID, an index, an
 * error and records. Each response type writes its own fields through `SpecificFields`, and reads its own entries.
 */
import { type ItemError } from '../../../core/api/error-code.ts'
import { type PartitionIndex, type TopicId } from '../../../base/id.ts'
import { rejectionMessage } from './error-codec.ts'
import {
  bytesSize,
  intSize,
  messageSize,
  referencedBytesOf,
  SizedMessage,
  sizeOfSlices,
  type WireMessage,
  ProtobufReader,
  type ProtobufWriter,
} from './protobuf.ts'

/** The partition fields that both response types have. */
export interface Fetched {
  readonly topicId: TopicId
  readonly partition: PartitionIndex
  readonly error?: ItemError
  readonly records: readonly Uint8Array[]
}

/** The fields of one response type. `write` writes fields 4 to 6, and `writeLast` writes fields 8 and above. */
export interface SpecificFields<F> {
  readonly size: (fetched: F) => number
  readonly write: (writer: ProtobufWriter, fetched: F) => void
  readonly writeLast?: (writer: ProtobufWriter, fetched: F) => void
}

/** Encodes a response lazily: the records are read when the message is written, and their buffers are released then. */
export function fetchedMessage<F extends Fetched>(
  partitions: readonly F[],
  specific: SpecificFields<F>,
): WireMessage {
  const parts = partitions.map((fetched) => {
    const error = fetched.error && rejectionMessage(fetched.error)
    const recordBytes = sizeOfSlices(fetched.records)
    const length =
      bytesSize(fetched.topicId.length) +
      intSize(fetched.partition) +
      (error === undefined ? 0 : messageSize(error.length)) +
      specific.size(fetched) +
      bytesSize(recordBytes)
    return { fetched, error, recordBytes, length }
  })
  let length = 0
  let referencedBytes = 0
  for (const part of parts) {
    length += messageSize(part.length)
    referencedBytes += referencedBytesOf(part.fetched.records)
  }
  const write = (writer: ProtobufWriter): void => {
    for (const { fetched, error, recordBytes, length: partLength } of parts) {
      writer.fieldHeader(1, partLength)
      writer.ascii(1, fetched.topicId)
      writer.int(2, fetched.partition)
      if (error !== undefined) writer.message(3, error)
      specific.write(writer, fetched)
      writer.storedRecords(7, recordBytes, fetched.records)
      specific.writeLast?.(writer, fetched)
    }
  }
  return new SizedMessage(length, write, referencedBytes)
}

/** Decodes the partitions of a response, each with `readEntry`. */
export function readFetchedList<F>(bytes: Buffer, readEntry: (reader: ProtobufReader) => F): F[] {
  const reader = new ProtobufReader(bytes)
  const partitions: F[] = []
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    if (tag === 10) partitions.push(readEntry(reader.message()))
    else reader.skip(tag)
  }
  return partitions
}
