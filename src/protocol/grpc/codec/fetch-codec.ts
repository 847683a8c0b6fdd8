/**
 * Hand-written protobuf codec for `FetchRequest` and `FetchResponse`, which avoids an extra copy of the record bytes.
 */
import { type TopicId } from '../../../base/id.ts'
import { type Writable } from '../../../base/writable.ts'
import { type ItemError } from '../../core/api/error-code.ts'
import { readItemError, writeRejection } from './error-codec.ts'
import type {
  FetchRequest,
  Isolation,
  PartitionFetch,
  PartitionFetched,
} from '../../core/api/fetch.ts'
import { MalformedBytesError, utf8 } from '../../../base/bytes.ts'
import { fetchBytesMax } from '../limits.ts'
import {
  readEpoch,
  readNodeId,
  readOffset,
  readPartition,
  missingTopicId,
} from './branded-values.ts'
import { partitionListReader, partitionListWriter, slicesOf } from './partition-list-codec.ts'
import { intFieldsUpTo, ProtobufReader } from './protobuf-reader.ts'
import { type ProtobufWriter } from './protobuf-writer.ts'

const isolations: readonly Isolation[] = ['committed', 'uncommitted']

export function writeFetchRequest(writer: ProtobufWriter, request: FetchRequest): void {
  writer.int(1, request.waitMsMax)
  writer.int(2, request.bytesMin)
  writer.int(3, request.bytesMax)
  writer.int(4, isolations.indexOf(request.isolation))
  for (const entry of request.partitions) writer.message(5, writePartitionFetch, entry)
  if (request.rack !== undefined) writer.bytes(6, utf8(request.rack))
}

/** Decodes a request, and caps its `bytesMax` at the listener's response limit. */
export function readFetchRequest(bytes: Buffer): FetchRequest {
  const reader = new ProtobufReader(bytes)
  const ints = intFieldsUpTo(4)
  const partitions: PartitionFetch[] = []
  let rack: string | undefined
  for (let field; (field = reader.next(ints)) !== 0;) {
    if (field === 5) partitions.push(reader.message(readPartitionFetch))
    else if (field === 6) rack = reader.text()
  }
  const isolation = isolations[ints[4] ?? 0]
  if (isolation === undefined) throw new MalformedBytesError('an unknown isolation')
  const request: Writable<FetchRequest> = {
    waitMsMax: ints[1] ?? 0,
    bytesMin: ints[2] ?? 0,
    bytesMax: Math.min(ints[3] ?? 0, fetchBytesMax),
    isolation,
    partitions,
  }
  if (rack !== undefined) request.rack = rack
  return request
}

export const writeFetchResponse = partitionListWriter(writePartitionFetched)

/** Decodes a response. The records of each partition are one view into its bytes, or an empty list. */
export const readFetchResponse = partitionListReader(readPartitionFetched)

function writePartitionFetch(writer: ProtobufWriter, entry: PartitionFetch): void {
  writer.ascii(1, entry.topicId)
  writer.int(2, entry.partition)
  writer.int(3, entry.fetchOffset)
  writer.optionalInt(4, entry.leaderEpoch)
  writer.int(5, entry.bytesMax)
  if (entry.isSuspect === true) writer.int(6, 1)
  if (entry.isLeaderOnly === true) writer.int(7, 1)
  if (entry.hidesAborted === true) writer.int(8, 1)
}

function readPartitionFetch(reader: ProtobufReader): PartitionFetch {
  const ints = intFieldsUpTo(8)
  let id: TopicId | undefined
  for (let field; (field = reader.next(ints)) !== 0;) if (field === 1) id = reader.topicId()
  const entry: Writable<PartitionFetch> = {
    topicId: id ?? missingTopicId(),
    partition: readPartition(ints[2]),
    fetchOffset: readOffset(ints[3]),
    bytesMax: ints[5] ?? 0,
  }
  if (ints[4] !== undefined) entry.leaderEpoch = readEpoch(ints[4])
  if ((ints[6] ?? 0) !== 0) entry.isSuspect = true
  if ((ints[7] ?? 0) !== 0) entry.isLeaderOnly = true
  if ((ints[8] ?? 0) !== 0) entry.hidesAborted = true
  return entry
}

function writePartitionFetched(writer: ProtobufWriter, fetched: PartitionFetched): void {
  writer.ascii(1, fetched.topicId)
  writer.int(2, fetched.partition)
  if (fetched.error !== undefined) writer.message(3, writeRejection, fetched.error)
  writer.int(4, fetched.highWatermark)
  writer.int(5, fetched.lastStableOffset)
  writer.int(6, fetched.logStartOffset)
  writer.storedRecords(7, fetched.records)
  writer.optionalInt(8, fetched.preferredReadReplica)
}

function readPartitionFetched(reader: ProtobufReader): PartitionFetched {
  const ints = intFieldsUpTo(8)
  let id: TopicId | undefined
  let error: ItemError | undefined
  // The SDK's header values are views of this, and applications rely on their being Buffers.
  let records: Buffer | undefined
  for (let field; (field = reader.next(ints)) !== 0;) {
    if (field === 1) id = reader.topicId()
    else if (field === 3) error = reader.message(readItemError)
    else if (field === 7) records = reader.bytes()
  }
  const fetched: Writable<PartitionFetched> = {
    topicId: id ?? missingTopicId(),
    partition: readPartition(ints[2]),
    records: slicesOf(records),
    highWatermark: readOffset(ints[4]),
    lastStableOffset: readOffset(ints[5]),
    logStartOffset: readOffset(ints[6]),
  }
  if (error !== undefined) fetched.error = error
  if (ints[8] !== undefined) fetched.preferredReadReplica = readNodeId(ints[8])
  return fetched
}
