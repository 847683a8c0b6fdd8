/**
 * Hand-written protobuf codec for `ReplicaFetchRequest` and `ReplicaFetchResponse`, which avoids an extra copy of the
 * record bytes.
 */
import type {
  ReplicaFetched,
  ReplicaFetchRequest,
  ReplicaFetchResponse,
  ReplicaPosition,
} from '../../../core/api/replica-fetch.ts'
import {
  fetchedMessage,
  type SpecificFields,
  readFetched,
  readFetchedList,
} from './fetch-response-codec.ts'
import {
  readBrokerEpoch,
  readEpoch,
  readNodeId,
  readOffset,
  readPartition,
  readTopicId,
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

type Forgotten = ReplicaFetchRequest['forgotten'][number]
type Diverging = NonNullable<ReplicaFetched['diverging']>

export function replicaFetchRequestMessage(request: ReplicaFetchRequest): WireMessage {
  let length =
    intSize(request.replicaId) +
    intSize(request.brokerEpoch) +
    intSize(request.sessionId) +
    intSize(request.sequence) +
    intSize(request.waitMsMax) +
    intSize(request.bytesMax) +
    intSize(request.sessionEpoch) +
    intSize(request.copyAfterMs)
  for (const position of request.positions) length += messageSize(positionSize(position))
  for (const entry of request.forgotten) length += messageSize(forgottenSize(entry))
  return new SizedMessage(length, (writer) => {
    writer.int(1, request.replicaId)
    writer.int(2, request.brokerEpoch)
    writer.int(3, request.sessionId)
    writer.int(4, request.sequence)
    writer.int(5, request.waitMsMax)
    writer.int(6, request.bytesMax)
    for (const position of request.positions) {
      writer.fieldHeader(7, positionSize(position))
      writer.ascii(1, position.topicId)
      writer.int(2, position.partition)
      writer.int(3, position.leaderEpoch)
      writer.int(4, position.fetchOffset)
      writer.optionalInt(5, position.lastFetchedEpoch)
      writer.int(6, position.durableOffset)
      writer.int(7, position.highWatermark)
      writer.int(8, position.logStartOffset)
      writer.int(9, Number(position.isDamaged ?? false))
      writer.int(10, Number(position.isFull ?? false))
    }
    for (const entry of request.forgotten) {
      writer.fieldHeader(8, forgottenSize(entry))
      writer.ascii(1, entry.topicId)
      writer.int(2, entry.partition)
    }
    writer.int(9, request.sessionEpoch)
    writer.int(10, request.copyAfterMs)
  })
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

/** Encodes a response lazily: the records are copied only when the message is written. */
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

function positionSize(position: ReplicaPosition): number {
  return (
    bytesSize(position.topicId.length) +
    intSize(position.partition) +
    intSize(position.leaderEpoch) +
    intSize(position.fetchOffset) +
    optionalIntSize(position.lastFetchedEpoch) +
    intSize(position.durableOffset) +
    intSize(position.highWatermark) +
    intSize(position.logStartOffset) +
    intSize(Number(position.isDamaged ?? false)) +
    intSize(Number(position.isFull ?? false))
  )
}

function forgottenSize(entry: Forgotten): number {
  return bytesSize(entry.topicId.length) + intSize(entry.partition)
}

function divergingSize(diverging: Diverging): number {
  return intSize(diverging.epoch) + intSize(diverging.endOffset)
}

function readPosition(reader: ProtobufReader): ReplicaPosition {
  let id = ''
  let partition = 0
  let leaderEpoch = 0
  let fetchOffset = 0
  let lastFetchedEpoch: number | undefined
  let durableOffset = 0
  let highWatermark = 0
  let logStartOffset = 0
  let isDamaged: true | undefined
  let isFull: true | undefined
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    if (tag === 10) id = reader.ascii()
    else if (tag === 16) partition = reader.int()
    else if (tag === 24) leaderEpoch = reader.int()
    else if (tag === 32) fetchOffset = reader.int()
    else if (tag === 40) lastFetchedEpoch = reader.int()
    else if (tag === 48) durableOffset = reader.int()
    else if (tag === 56) highWatermark = reader.int()
    else if (tag === 64) logStartOffset = reader.int()
    else if (tag === 72) isDamaged = reader.int() === 0 ? undefined : true
    else if (tag === 80) isFull = reader.int() === 0 ? undefined : true
    else reader.skip(tag)
  }
  return {
    topicId: readTopicId(id),
    partition: readPartition(partition),
    leaderEpoch: readEpoch(leaderEpoch),
    fetchOffset: readOffset(fetchOffset),
    durableOffset: readOffset(durableOffset),
    highWatermark: readOffset(highWatermark),
    logStartOffset: readOffset(logStartOffset),
    ...(lastFetchedEpoch !== undefined && { lastFetchedEpoch: readEpoch(lastFetchedEpoch) }),
    ...(isDamaged && { isDamaged }),
    ...(isFull && { isFull }),
  }
}

function readForgotten(reader: ProtobufReader): Forgotten {
  let id = ''
  let partition = 0
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    if (tag === 10) id = reader.ascii()
    else if (tag === 16) partition = reader.int()
    else reader.skip(tag)
  }
  return { topicId: readTopicId(id), partition: readPartition(partition) }
}

function readReplicaFetched(reader: ProtobufReader): ReplicaFetched {
  let diverging: Diverging | undefined
  let highWatermark = 0
  let logStartOffset = 0
  let mayRebuild: true | undefined
  const fetched = readFetched(reader, (tag, fieldReader) => {
    if (tag === 34) diverging = readDiverging(fieldReader.message())
    else if (tag === 40) highWatermark = fieldReader.int()
    else if (tag === 48) logStartOffset = fieldReader.int()
    else if (tag === 64) mayRebuild = fieldReader.int() === 0 ? undefined : true
    else return false
    return true
  })
  return {
    highWatermark: readOffset(highWatermark),
    logStartOffset: readOffset(logStartOffset),
    ...fetched,
    ...(diverging && { diverging }),
    ...(mayRebuild && { mayRebuild }),
  }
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
