/**
 * Hand-written protobuf codec for `ProduceRequest` and `ProduceResponse`, which avoids an extra copy of the record
 * bytes.
 */
import { type TopicId } from '../../../base/id.ts'
import type {
  Acks,
  PartitionProduce,
  PartitionProduced,
  ProduceRequest,
  ProduceResponse,
} from '../../../core/api/produce.ts'
import { type ItemError } from '../../../core/api/error-code.ts'
import { MalformedBytesError, utf8 } from '../../../base/bytes.ts'
import { readItemError, rejectionMessage } from './error-codec.ts'
import { readOffset, readPartition, missingTopicId } from './branded-values.ts'
import {
  bytesSize,
  intSize,
  messageSize,
  optionalIntSize,
  SizedMessage,
  type WireMessage,
  ProtobufReader,
} from './protobuf.ts'

const acksNumbers: Readonly<Record<Acks, number>> = { all: 0, 0: 1, 1: 2 }
const acksOf: readonly Acks[] = ['all', 0, 1]

/** Encodes a request lazily: the records are copied only when the message is written. */
export function produceRequestMessage(request: ProduceRequest): WireMessage {
  const acks = acksNumbers[request.acks]
  const { transactionalId, addsPartitions = false } = request
  const transaction = utf8(transactionalId ?? '')
  let length = intSize(acks) + bytesSize(transaction.length) + intSize(addsPartitions ? 1 : 0)
  for (const entry of request.partitions) length += messageSize(entrySize(entry))
  return new SizedMessage(length, (writer) => {
    writer.int(1, acks)
    for (const entry of request.partitions) {
      writer.fieldHeader(2, entrySize(entry))
      writer.ascii(1, entry.topicId)
      writer.int(2, entry.partition)
      writer.bytes(3, entry.records)
    }
    writer.bytes(3, transaction)
    writer.int(4, addsPartitions ? 1 : 0)
  })
}

/** Decodes a request. Its records are views into `bytes`. */
export function readProduceRequest(bytes: Buffer): ProduceRequest {
  const reader = new ProtobufReader(bytes)
  const partitions: PartitionProduce[] = []
  let acks: Acks | undefined = 'all'
  let transactionalId = '' // The protobuf default, which means no transaction.
  let addsPartitions = false
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    if (tag === 8) acks = acksOf[reader.int()]
    else if (tag === 18) partitions.push(readEntry(reader.message()))
    else if (tag === 26) transactionalId = reader.text()
    else if (tag === 32) addsPartitions = reader.int() !== 0
    else reader.skip(tag)
  }
  if (acks === undefined) throw new MalformedBytesError('acks must be ALL, NONE or LEADER')
  return {
    acks,
    partitions,
    ...(transactionalId !== '' && { transactionalId }),
    ...(addsPartitions && { addsPartitions }),
  }
}

export function produceResponseMessage(response: ProduceResponse): WireMessage {
  const errors = response.partitions.map(({ error }) => error && rejectionMessage(error))
  let length = 0
  response.partitions.forEach((result, index) => {
    length += messageSize(resultSize(result, errors[index]))
  })
  return new SizedMessage(length, (writer) => {
    response.partitions.forEach((result, index) => {
      const error = errors[index]
      writer.fieldHeader(1, resultSize(result, error))
      writer.ascii(1, result.topicId)
      writer.int(2, result.partition)
      if (error !== undefined) writer.message(3, error)
      writer.int(4, result.baseOffset)
      writer.optionalInt(5, result.logAppendTimeMs)
      writer.int(6, result.logStartOffset)
    })
  })
}

export function readProduceResponse(bytes: Buffer): ProduceResponse {
  const reader = new ProtobufReader(bytes)
  const partitions: PartitionProduced[] = []
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    if (tag === 10) partitions.push(readResult(reader.message()))
    else reader.skip(tag)
  }
  return { partitions }
}

function entrySize(entry: PartitionProduce): number {
  return (
    bytesSize(entry.topicId.length) + intSize(entry.partition) + bytesSize(entry.records.length)
  )
}

function readEntry(reader: ProtobufReader): PartitionProduce {
  let id: TopicId | undefined
  let partition = 0
  let records: Buffer | undefined
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    if (tag === 10) id = reader.topicId()
    else if (tag === 16) partition = reader.int()
    else if (tag === 26) records = reader.bytes()
    else reader.skip(tag)
  }
  return {
    topicId: id ?? missingTopicId(),
    partition: readPartition(partition),
    records: records ?? new Uint8Array(0),
  }
}

function resultSize(result: PartitionProduced, error: WireMessage | undefined): number {
  return (
    bytesSize(result.topicId.length) +
    intSize(result.partition) +
    (error === undefined ? 0 : messageSize(error.length)) +
    intSize(result.baseOffset) +
    optionalIntSize(result.logAppendTimeMs) +
    intSize(result.logStartOffset)
  )
}

function readResult(reader: ProtobufReader): PartitionProduced {
  let id: TopicId | undefined
  let partition = 0
  let error: ItemError | undefined
  let baseOffset = 0
  let logAppendTimeMs: number | undefined
  let logStartOffset = 0
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    if (tag === 10) id = reader.topicId()
    else if (tag === 16) partition = reader.int()
    else if (tag === 26) error = readItemError(reader.message())
    else if (tag === 32) baseOffset = reader.int()
    else if (tag === 40) logAppendTimeMs = reader.int()
    else if (tag === 48) logStartOffset = reader.int()
    else reader.skip(tag)
  }
  return {
    topicId: id ?? missingTopicId(),
    partition: readPartition(partition),
    ...(error && { error }),
    baseOffset: readOffset(baseOffset),
    ...(logAppendTimeMs !== undefined && { logAppendTimeMs }),
    logStartOffset: readOffset(logStartOffset),
  }
}
