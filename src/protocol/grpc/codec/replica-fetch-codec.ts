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
} from '../../core/api/replica-fetch.ts'
import { type Writable } from '../../../base/writable.ts'
import { type ItemError } from '../../core/api/error-code.ts'
import { readItemError, writeRejection } from './error-codec.ts'
import {
  readBrokerEpoch,
  readEpoch,
  readNodeId,
  readOffset,
  readPartition,
  missingTopicId,
} from './branded-values.ts'
import { partitionListReader, partitionListWriter, slicesOf } from './partition-list-codec.ts'
import { cleared, intFieldsUpTo, ProtobufReader } from './protobuf-reader.ts'
import { type ProtobufWriter } from './protobuf-writer.ts'

type Forgotten = ReplicaFetchRequest['forgotten'][number]
type AppendTime = NonNullable<ReplicaFetched['appendTimes']>[number]
type Diverging = NonNullable<ReplicaFetched['diverging']>
type Hole = NonNullable<ReplicaFetched['hole']>

/** The decoder stops at the first entry without a valid topic ID, and an entry with one takes this many bytes. */
const entryBytesMin = 26
const shortRequestBytesMax = 1024
const requestInts = intFieldsUpTo(10)
const positionInts = intFieldsUpTo(11)
const fetchedInts = intFieldsUpTo(8)

export function writeReplicaFetchRequest(
  writer: ProtobufWriter,
  request: ReplicaFetchRequest,
): void {
  writer.int(1, request.replicaId)
  writer.int(2, request.brokerEpoch)
  writer.int(3, request.sessionId)
  writer.int(4, request.sequence)
  writer.int(5, request.waitMsMax)
  writer.int(6, request.bytesMax)
  for (const position of request.positions) writer.message(7, writePosition, position)
  for (const entry of request.forgotten) writer.message(8, writeForgotten, entry)
  writer.int(9, request.sessionEpoch)
  writer.int(10, request.copyAfterMs)
}

/** Returns an upper bound of the items in a short request, which therefore need not be scanned for them. */
export function shortRequestItemCount({ length }: Uint8Array): number | undefined {
  return length <= shortRequestBytesMax ? Math.floor(length / entryBytesMin) : undefined
}

export function readReplicaFetchRequest(bytes: Buffer): ReplicaFetchRequest {
  const reader = new ProtobufReader(bytes)
  const ints = cleared(requestInts)
  const positions: ReplicaPosition[] = []
  const forgotten: Forgotten[] = []
  for (let field; (field = reader.next(ints)) !== 0;) {
    if (field === 7) positions.push(reader.message(readPosition))
    else if (field === 8) forgotten.push(reader.message(readForgotten))
  }
  return {
    replicaId: readNodeId(ints[1]),
    brokerEpoch: readBrokerEpoch(ints[2]),
    sessionId: ints[3] ?? 0,
    sessionEpoch: ints[9] ?? 0,
    sequence: ints[4] ?? 0,
    waitMsMax: ints[5] ?? 0,
    bytesMax: ints[6] ?? 0,
    copyAfterMs: ints[10] ?? 0,
    positions,
    forgotten,
  }
}

export const writeReplicaFetchResponse = partitionListWriter(writeReplicaFetched)

/** Decodes a response. The records of each partition are one view into its bytes, or an empty list. */
export const readReplicaFetchResponse = partitionListReader(readReplicaFetched)

/** Returns the records of all partitions. V8 does not optimize `flatMap`. */
export function replicatedSlicesOf({ partitions }: ReplicaFetchResponse): readonly Uint8Array[] {
  if (partitions.length <= 1) return partitions[0]?.records ?? []
  const slices: Uint8Array[] = []
  for (const { records } of partitions) for (const slice of records) slices.push(slice)
  return slices
}

function writePosition(writer: ProtobufWriter, position: ReplicaPosition): void {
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
  if (position.mayMissTombstones === true) writer.int(11, 1)
}

function readPosition(reader: ProtobufReader): ReplicaPosition {
  const ints = cleared(positionInts)
  let id: TopicId | undefined
  for (let field; (field = reader.next(ints)) !== 0;) if (field === 1) id = reader.topicId()
  const position: Writable<ReplicaPosition> = {
    topicId: id ?? missingTopicId(),
    partition: readPartition(ints[2]),
    leaderEpoch: readEpoch(ints[3]),
    fetchOffset: readOffset(ints[4]),
    durableOffset: readOffset(ints[6]),
    highWatermark: readOffset(ints[7]),
    logStartOffset: readOffset(ints[8]),
  }
  if (ints[5] !== undefined) position.lastFetchedEpoch = readEpoch(ints[5])
  if ((ints[9] ?? 0) !== 0) position.isDamaged = true
  if ((ints[10] ?? 0) !== 0) position.isFull = true
  if ((ints[11] ?? 0) !== 0) position.mayMissTombstones = true
  return position
}

function writeForgotten(writer: ProtobufWriter, { topicId, partition }: Forgotten): void {
  writer.ascii(1, topicId)
  writer.int(2, partition)
}

function readForgotten(reader: ProtobufReader): Forgotten {
  const ints = intFieldsUpTo(2)
  let id: TopicId | undefined
  for (let field; (field = reader.next(ints)) !== 0;) if (field === 1) id = reader.topicId()
  return { topicId: id ?? missingTopicId(), partition: readPartition(ints[2]) }
}

function writeReplicaFetched(writer: ProtobufWriter, fetched: ReplicaFetched): void {
  writer.ascii(1, fetched.topicId)
  writer.int(2, fetched.partition)
  if (fetched.error !== undefined) writer.message(3, writeRejection, fetched.error)
  if (fetched.diverging !== undefined) writer.message(4, writeDiverging, fetched.diverging)
  writer.int(5, fetched.highWatermark)
  writer.int(6, fetched.logStartOffset)
  writer.storedRecords(7, fetched.records)
  if (fetched.mayRebuild === true) writer.int(8, 1)
  if (fetched.appendTimes !== undefined)
    for (const time of fetched.appendTimes) writer.message(9, writeAppendTime, time)
  if (fetched.hole !== undefined) writer.message(10, writeHole, fetched.hole)
}

function readReplicaFetched(reader: ProtobufReader): ReplicaFetched {
  const ints = cleared(fetchedInts)
  let id: TopicId | undefined
  let error: ItemError | undefined
  let diverging: Diverging | undefined
  let records: Uint8Array | undefined
  let appendTimes: AppendTime[] | undefined
  let hole: Hole | undefined
  for (let field; (field = reader.next(ints)) !== 0;) {
    if (field === 1) id = reader.topicId()
    else if (field === 3) error = reader.message(readItemError)
    else if (field === 4) diverging = reader.message(readDiverging)
    else if (field === 7) records = reader.records()
    else if (field === 9) (appendTimes ??= []).push(reader.message(readAppendTime))
    else if (field === 10) hole = reader.message(readHole)
  }
  const fetched: Writable<ReplicaFetched> = {
    topicId: id ?? missingTopicId(),
    partition: readPartition(ints[2]),
    highWatermark: readOffset(ints[5]),
    logStartOffset: readOffset(ints[6]),
    records: slicesOf(records),
  }
  if (error !== undefined) fetched.error = error
  if (diverging !== undefined) fetched.diverging = diverging
  if ((ints[8] ?? 0) !== 0) fetched.mayRebuild = true
  if (appendTimes !== undefined) fetched.appendTimes = appendTimes
  if (hole !== undefined) fetched.hole = hole
  return fetched
}

function writeAppendTime(writer: ProtobufWriter, { next, atMs }: AppendTime): void {
  writer.int(1, next)
  writer.int(2, atMs)
}

function readAppendTime(reader: ProtobufReader): AppendTime {
  const ints = intFieldsUpTo(2)
  while (reader.next(ints) !== 0) continue
  return { next: readOffset(ints[1]), atMs: ints[2] ?? 0 }
}

function writeHole(writer: ProtobufWriter, { first, next, epoch }: Hole): void {
  writer.int(1, first)
  writer.int(2, next)
  writer.int(3, epoch)
}

function readHole(reader: ProtobufReader): Hole {
  const ints = intFieldsUpTo(3)
  while (reader.next(ints) !== 0) continue
  return { first: readOffset(ints[1]), next: readOffset(ints[2]), epoch: readEpoch(ints[3]) }
}

function writeDiverging(writer: ProtobufWriter, { epoch, endOffset }: Diverging): void {
  writer.int(1, epoch)
  writer.int(2, endOffset)
}

function readDiverging(reader: ProtobufReader): Diverging {
  const ints = intFieldsUpTo(2)
  while (reader.next(ints) !== 0) continue
  return { epoch: readEpoch(ints[1]), endOffset: readOffset(ints[2]) }
}
