/**
 * Hand-written protobuf codec for `ReplicaFetchRequest` and `ReplicaFetchResponse`, which avoids an extra copy of the
 * record bytes.
 */
import { type TopicId } from '../../../base/id.ts'
import type {
  ReplicaFetched,
  ReplicaFetchRequest,
  ReplicaFetchResponse,
  ReplicaPosition,
} from '../../../core/api/replica-fetch.ts'
import { type Writable } from '../../../base/writable.ts'
import { type ItemError } from '../../../core/api/error-code.ts'
import { readItemError } from './error-codec.ts'
import { fetchedMessage, type SpecificFields, readFetchedList } from './fetch-response-codec.ts'
import {
  readBrokerEpoch,
  readEpoch,
  readNodeId,
  readOffset,
  readPartition,
  missingTopicId,
} from './branded-values.ts'
import {
  intSize,
  messageSize,
  type WireMessage,
  writtenMessage,
  ProtobufReader,
} from './protobuf.ts'

type Forgotten = ReplicaFetchRequest['forgotten'][number]
type Diverging = NonNullable<ReplicaFetched['diverging']>

/** A position has a topic ID and nine numbers, which take less than 128 bytes. */
const entryBytesMax = 2 + 127
const headBytesMax = 8 * 9

/** A request has no records, so it is written in one pass into a buffer that is large enough, instead of sized first. */
export function replicaFetchRequestMessage(request: ReplicaFetchRequest): WireMessage {
  const { positions, forgotten } = request
  return writtenMessage(
    headBytesMax + (positions.length + forgotten.length) * entryBytesMax,
    (writer) => {
      writer.int(1, request.replicaId)
      writer.int(2, request.brokerEpoch)
      writer.int(3, request.sessionId)
      writer.int(4, request.sequence)
      writer.int(5, request.waitMsMax)
      writer.int(6, request.bytesMax)
      for (const position of positions) {
        const from = writer.beginShort(7)
        writer.ascii(1, position.topicId)
        writer.int(2, position.partition)
        writer.int(3, position.leaderEpoch)
        writer.int(4, position.fetchOffset)
        writer.optionalInt(5, position.lastFetchedEpoch)
        writer.int(6, position.durableOffset)
        writer.int(7, position.highWatermark)
        writer.int(8, position.logStartOffset)
        if (position.isDamaged === true) writer.int(9, 1)
        if (position.isFull === true) writer.int(10, 1)
        writer.endShort(from)
      }
      for (const entry of forgotten) {
        const from = writer.beginShort(8)
        writer.ascii(1, entry.topicId)
        writer.int(2, entry.partition)
        writer.endShort(from)
      }
      writer.int(9, request.sessionEpoch)
      writer.int(10, request.copyAfterMs)
    },
  )
}

/** The decoder stops at the first entry without a valid topic ID, and an entry with one takes this many bytes. */
const entryBytesMin = 26
const shortRequestBytesMax = 1024

/** Returns an upper bound of the items in a short request, which therefore need not be scanned for them. */
export function shortRequestItemCount({ length }: Uint8Array): number | undefined {
  return length <= shortRequestBytesMax ? Math.floor(length / entryBytesMin) : undefined
}

export function readReplicaFetchRequest(bytes: Buffer): ReplicaFetchRequest {
  const reader = new ProtobufReader(bytes)
  const positions: ReplicaPosition[] = []
  const forgotten: Forgotten[] = []
  let replicaId = 0
  let brokerEpoch = 0
  let sessionId = 0
  let sessionEpoch = 0
  let sequence = 0
  let waitMsMax = 0
  let bytesMax = 0
  let copyAfterMs = 0
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    if (tag === 8) replicaId = reader.int()
    else if (tag === 16) brokerEpoch = reader.int()
    else if (tag === 24) sessionId = reader.int()
    else if (tag === 32) sequence = reader.int()
    else if (tag === 40) waitMsMax = reader.int()
    else if (tag === 48) bytesMax = reader.int()
    else if (tag === 58) positions.push(readPosition(reader.message()))
    else if (tag === 66) forgotten.push(readForgotten(reader.message()))
    else if (tag === 72) sessionEpoch = reader.int()
    else if (tag === 80) copyAfterMs = reader.int()
    else reader.skip(tag)
  }
  return {
    replicaId: readNodeId(replicaId),
    brokerEpoch: readBrokerEpoch(brokerEpoch),
    sessionId,
    sessionEpoch,
    sequence,
    waitMsMax,
    bytesMax,
    copyAfterMs,
    positions,
    forgotten,
  }
}

/** Encodes a response lazily: the records are read only when the message is written. */
export function replicaFetchResponseMessage(response: ReplicaFetchResponse): WireMessage {
  return fetchedMessage(response.partitions, specificFields)
}

/** Decodes a response. The records of each partition are one view into `bytes`, or an empty list. */
export function readReplicaFetchResponse(bytes: Buffer): ReplicaFetchResponse {
  return { partitions: readFetchedList(bytes, readReplicaFetched) }
}

const specificFields: SpecificFields<ReplicaFetched> = {
  size: ({ diverging, highWatermark, logStartOffset, mayRebuild }) =>
    (diverging === undefined ? 0 : messageSize(divergingSize(diverging))) +
    intSize(highWatermark) +
    intSize(logStartOffset) +
    intSize(Number(mayRebuild ?? false)),
  write: (writer, { diverging, highWatermark, logStartOffset }) => {
    if (diverging !== undefined) {
      writer.fieldHeader(4, divergingSize(diverging))
      writer.int(1, diverging.epoch)
      writer.int(2, diverging.endOffset)
    }
    writer.int(5, highWatermark)
    writer.int(6, logStartOffset)
  },
  writeLast: (writer, { mayRebuild }) => {
    writer.int(8, Number(mayRebuild ?? false))
  },
}

function divergingSize(diverging: Diverging): number {
  return intSize(diverging.epoch) + intSize(diverging.endOffset)
}

function readPosition(reader: ProtobufReader): ReplicaPosition {
  let id: TopicId | undefined
  let partition = 0
  let leaderEpoch = 0
  let fetchOffset = 0
  let lastFetchedEpoch: number | undefined
  let durableOffset = 0
  let highWatermark = 0
  let logStartOffset = 0
  let isDamaged = false
  let isFull = false
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    if (tag === 10) id = reader.topicId()
    else if (tag === 16) partition = reader.int()
    else if (tag === 24) leaderEpoch = reader.int()
    else if (tag === 32) fetchOffset = reader.int()
    else if (tag === 40) lastFetchedEpoch = reader.int()
    else if (tag === 48) durableOffset = reader.int()
    else if (tag === 56) highWatermark = reader.int()
    else if (tag === 64) logStartOffset = reader.int()
    else if (tag === 72) isDamaged = reader.int() !== 0
    else if (tag === 80) isFull = reader.int() !== 0
    else reader.skip(tag)
  }
  const position: Writable<ReplicaPosition> = {
    topicId: id ?? missingTopicId(),
    partition: readPartition(partition),
    leaderEpoch: readEpoch(leaderEpoch),
    fetchOffset: readOffset(fetchOffset),
    durableOffset: readOffset(durableOffset),
    highWatermark: readOffset(highWatermark),
    logStartOffset: readOffset(logStartOffset),
  }
  if (lastFetchedEpoch !== undefined) position.lastFetchedEpoch = readEpoch(lastFetchedEpoch)
  if (isDamaged) position.isDamaged = true
  if (isFull) position.isFull = true
  return position
}

function readForgotten(reader: ProtobufReader): Forgotten {
  let id: TopicId | undefined
  let partition = 0
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    if (tag === 10) id = reader.topicId()
    else if (tag === 16) partition = reader.int()
    else reader.skip(tag)
  }
  return { topicId: id ?? missingTopicId(), partition: readPartition(partition) }
}

function readReplicaFetched(reader: ProtobufReader): ReplicaFetched {
  let id: TopicId | undefined
  let partition = 0
  let error: ItemError | undefined
  let diverging: Diverging | undefined
  let highWatermark = 0
  let logStartOffset = 0
  let records: readonly Uint8Array[] = []
  let mayRebuild = false
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    if (tag === 10) id = reader.topicId()
    else if (tag === 16) partition = reader.int()
    else if (tag === 26) error = readItemError(reader.message())
    else if (tag === 34) diverging = readDiverging(reader.message())
    else if (tag === 40) highWatermark = reader.int()
    else if (tag === 48) logStartOffset = reader.int()
    else if (tag === 58) records = reader.slices()
    else if (tag === 64) mayRebuild = reader.int() !== 0
    else reader.skip(tag)
  }
  const fetched: Writable<ReplicaFetched> = {
    topicId: id ?? missingTopicId(),
    partition: readPartition(partition),
    highWatermark: readOffset(highWatermark),
    logStartOffset: readOffset(logStartOffset),
    records,
  }
  if (error !== undefined) fetched.error = error
  if (diverging !== undefined) fetched.diverging = diverging
  if (mayRebuild) fetched.mayRebuild = true
  return fetched
}

function readDiverging(reader: ProtobufReader): Diverging {
  let epoch = 0
  let endOffset = 0
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    if (tag === 8) epoch = reader.int()
    else if (tag === 16) endOffset = reader.int()
    else reader.skip(tag)
  }
  return { epoch: readEpoch(epoch), endOffset: readOffset(endOffset) }
}
