/**
 * Hand-written protobuf codec for `FetchRequest` and `FetchResponse`, which avoids an extra copy of the record bytes.
 */
import { type TopicId } from '../../../base/id.ts'
import { type Writable } from '../../../base/writable.ts'
import { type ItemError } from '../../../core/api/error-code.ts'
import { readItemError } from './error-codec.ts'
import type {
  FetchRequest,
  FetchResponse,
  Isolation,
  PartitionFetch,
  PartitionFetched,
} from '../../../core/api/fetch.ts'
import { MalformedBytesError, utf8 } from '../../../base/bytes.ts'
import { fetchBytesMax } from '../limits.ts'
import { fetchedMessage, type SpecificFields, readFetchedList } from './fetch-response-codec.ts'
import {
  readEpoch,
  readNodeId,
  readOffset,
  readPartition,
  missingTopicId,
} from './branded-values.ts'
import {
  bytesSize,
  intSize,
  messageSize,
  optionalIntSize,
  SizedMessage,
  type WireMessage,
  ProtobufReader,
} from './protobuf.ts'

const isolations: readonly Isolation[] = ['committed', 'uncommitted']

export function fetchRequestMessage(request: FetchRequest): WireMessage {
  const isolation = isolations.indexOf(request.isolation)
  const rack = request.rack === undefined ? undefined : utf8(request.rack)
  let length =
    intSize(request.waitMsMax) +
    intSize(request.bytesMin) +
    intSize(request.bytesMax) +
    intSize(isolation) +
    (rack === undefined ? 0 : messageSize(rack.length))
  for (const entry of request.partitions) length += messageSize(partitionFetchSize(entry))
  return new SizedMessage(length, (writer) => {
    writer.int(1, request.waitMsMax)
    writer.int(2, request.bytesMin)
    writer.int(3, request.bytesMax)
    writer.int(4, isolation)
    for (const entry of request.partitions) {
      writer.fieldHeader(5, partitionFetchSize(entry))
      writer.ascii(1, entry.topicId)
      writer.int(2, entry.partition)
      writer.int(3, entry.fetchOffset)
      writer.optionalInt(4, entry.leaderEpoch)
      writer.int(5, entry.bytesMax)
      writer.optionalInt(6, flagOf(entry.isSuspect))
      writer.optionalInt(7, flagOf(entry.isLeaderOnly))
    }
    if (rack?.length === 0) writer.fieldHeader(6, 0)
    else if (rack !== undefined) writer.bytes(6, rack)
  })
}

/** Decodes a request, and caps its `bytesMax` at the listener's response limit. */
export function readFetchRequest(bytes: Buffer): FetchRequest {
  const reader = new ProtobufReader(bytes)
  const partitions: PartitionFetch[] = []
  let waitMsMax = 0
  let bytesMin = 0
  let bytesMax = 0
  let isolation: Isolation | undefined = 'committed'
  let rack: string | undefined
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    if (tag === 8) waitMsMax = reader.int()
    else if (tag === 16) bytesMin = reader.int()
    else if (tag === 24) bytesMax = reader.int()
    else if (tag === 32) isolation = isolations[reader.int()]
    else if (tag === 42) partitions.push(readPartitionFetch(reader.message()))
    else if (tag === 50) rack = reader.text()
    else reader.skip(tag)
  }
  if (isolation === undefined) throw new MalformedBytesError('an unknown isolation')
  return {
    waitMsMax,
    bytesMin,
    bytesMax: Math.min(bytesMax, fetchBytesMax),
    isolation,
    partitions,
    ...(rack !== undefined && { rack }),
  }
}

/** Encodes a response lazily: the records are copied only when the message is written. */
export function fetchResponseMessage(response: FetchResponse): WireMessage {
  return fetchedMessage(response.partitions, specificFields)
}

/** Decodes a response. The records of each partition are one view into `bytes`, or an empty list. */
export function readFetchResponse(bytes: Buffer): FetchResponse {
  return { partitions: readFetchedList(bytes, readPartitionFetched) }
}

const specificFields: SpecificFields<PartitionFetched> = {
  size: (fetched) =>
    intSize(fetched.highWatermark) +
    intSize(fetched.lastStableOffset) +
    intSize(fetched.logStartOffset) +
    optionalIntSize(fetched.preferredReadReplica),
  write: (writer, fetched) => {
    writer.int(4, fetched.highWatermark)
    writer.int(5, fetched.lastStableOffset)
    writer.int(6, fetched.logStartOffset)
  },
  writeLast: (writer, fetched) => {
    writer.optionalInt(8, fetched.preferredReadReplica)
  },
}

function partitionFetchSize(entry: PartitionFetch): number {
  return (
    bytesSize(entry.topicId.length) +
    intSize(entry.partition) +
    intSize(entry.fetchOffset) +
    optionalIntSize(entry.leaderEpoch) +
    intSize(entry.bytesMax) +
    optionalIntSize(flagOf(entry.isSuspect)) +
    optionalIntSize(flagOf(entry.isLeaderOnly))
  )
}

// Returns undefined to omit the field.
function flagOf(isSet: true | undefined): number | undefined {
  return isSet === true ? 1 : undefined
}

function readPartitionFetch(reader: ProtobufReader): PartitionFetch {
  let id: TopicId | undefined
  let partition = 0
  let fetchOffset = 0
  let leaderEpoch: number | undefined
  let bytesMax = 0
  let isSuspect = false
  let isLeaderOnly = false
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    if (tag === 10) id = reader.topicId()
    else if (tag === 16) partition = reader.int()
    else if (tag === 24) fetchOffset = reader.int()
    else if (tag === 32) leaderEpoch = reader.int()
    else if (tag === 40) bytesMax = reader.int()
    else if (tag === 48) isSuspect = reader.int() !== 0
    else if (tag === 56) isLeaderOnly = reader.int() !== 0
    else reader.skip(tag)
  }
  return {
    topicId: id ?? missingTopicId(),
    partition: readPartition(partition),
    fetchOffset: readOffset(fetchOffset),
    ...(leaderEpoch !== undefined && { leaderEpoch: readEpoch(leaderEpoch) }),
    bytesMax,
    ...(isSuspect && { isSuspect }),
    ...(isLeaderOnly && { isLeaderOnly }),
  }
}

function readPartitionFetched(reader: ProtobufReader): PartitionFetched {
  let id: TopicId | undefined
  let partition = 0
  let error: ItemError | undefined
  let highWatermark = 0
  let lastStableOffset = 0
  let logStartOffset = 0
  let records: readonly Uint8Array[] = []
  let replica: number | undefined
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    if (tag === 10) id = reader.topicId()
    else if (tag === 16) partition = reader.int()
    else if (tag === 26) error = readItemError(reader.message())
    else if (tag === 32) highWatermark = reader.int()
    else if (tag === 40) lastStableOffset = reader.int()
    else if (tag === 48) logStartOffset = reader.int()
    else if (tag === 58) records = reader.slices()
    else if (tag === 64) replica = reader.int()
    else reader.skip(tag)
  }
  const fetched: Writable<PartitionFetched> = {
    topicId: id ?? missingTopicId(),
    partition: readPartition(partition),
    records,
    highWatermark: readOffset(highWatermark),
    lastStableOffset: readOffset(lastStableOffset),
    logStartOffset: readOffset(logStartOffset),
  }
  if (error !== undefined) fetched.error = error
  if (replica !== undefined) fetched.preferredReadReplica = readNodeId(replica)
  return fetched
}
