/**
 * Hand-written protobuf codec for `ProduceRequest` and `ProduceResponse`, which avoids an extra copy of the record
 * bytes.
 */
import { type TopicId } from '../../../base/id.ts'
import { type Writable } from '../../../base/writable.ts'
import type {
  Acks,
  PartitionProduce,
  PartitionProduced,
  ProduceRequest,
} from '../../core/api/produce.ts'
import { type ItemError } from '../../core/api/error-code.ts'
import { MalformedBytesError, utf8 } from '../../../base/bytes.ts'
import { readItemError, writeRejection } from './error-codec.ts'
import { readOffset, readPartition, missingTopicId } from './branded-values.ts'
import { partitionListReader, partitionListWriter } from './partition-list-codec.ts'
import { intFieldsUpTo, ProtobufReader } from './protobuf-reader.ts'
import { type ProtobufWriter } from './protobuf-writer.ts'

const acksNumbers: Readonly<Record<Acks, number>> = { all: 0, 0: 1, 1: 2 }
const acksOf: readonly Acks[] = ['all', 0, 1]

export function writeProduceRequest(writer: ProtobufWriter, request: ProduceRequest): void {
  const { transactionalId = '' } = request
  writer.int(1, acksNumbers[request.acks])
  for (const entry of request.partitions) writer.message(2, writeEntry, entry)
  if (transactionalId !== '') writer.bytes(3, utf8(transactionalId))
  if (request.addsPartitions === true) writer.int(4, 1)
}

/** Decodes a request. Its records are views into `bytes`. */
export function readProduceRequest(bytes: Buffer): ProduceRequest {
  const reader = new ProtobufReader(bytes)
  const ints = intFieldsUpTo(4)
  const partitions: PartitionProduce[] = []
  let transactionalId = '' // The protobuf default, which means no transaction.
  for (let field; (field = reader.next(ints)) !== 0;) {
    if (field === 2) partitions.push(reader.message(readEntry))
    else if (field === 3) transactionalId = reader.text()
  }
  const acks = acksOf[ints[1] ?? 0]
  if (acks === undefined) throw new MalformedBytesError('acks must be ALL, NONE or LEADER')
  const request: Writable<ProduceRequest> = { acks, partitions }
  if (transactionalId !== '') request.transactionalId = transactionalId
  if ((ints[4] ?? 0) !== 0) request.addsPartitions = true
  return request
}

export const writeProduceResponse = partitionListWriter(writeResult)

export const readProduceResponse = partitionListReader(readResult)

function writeEntry(writer: ProtobufWriter, entry: PartitionProduce): void {
  writer.ascii(1, entry.topicId)
  writer.int(2, entry.partition)
  if (entry.records.length > 0) writer.bytes(3, entry.records)
}

function readEntry(reader: ProtobufReader): PartitionProduce {
  const ints = intFieldsUpTo(2)
  let id: TopicId | undefined
  let records: Uint8Array | undefined
  for (let field; (field = reader.next(ints)) !== 0;) {
    if (field === 1) id = reader.topicId()
    else if (field === 3) records = reader.records()
  }
  return {
    topicId: id ?? missingTopicId(),
    partition: readPartition(ints[2]),
    records: records ?? new Uint8Array(0),
  }
}

function writeResult(writer: ProtobufWriter, result: PartitionProduced): void {
  writer.ascii(1, result.topicId)
  writer.int(2, result.partition)
  if (result.error !== undefined) writer.message(3, writeRejection, result.error)
  writer.int(4, result.baseOffset)
  writer.optionalInt(5, result.logAppendTimeMs)
  writer.int(6, result.logStartOffset)
}

function readResult(reader: ProtobufReader): PartitionProduced {
  const ints = intFieldsUpTo(6)
  let id: TopicId | undefined
  let error: ItemError | undefined
  for (let field; (field = reader.next(ints)) !== 0;) {
    if (field === 1) id = reader.topicId()
    else if (field === 3) error = reader.message(readItemError)
  }
  const result: Writable<PartitionProduced> = {
    topicId: id ?? missingTopicId(),
    partition: readPartition(ints[2]),
    baseOffset: readOffset(ints[4]),
    logStartOffset: readOffset(ints[6]),
  }
  if (error !== undefined) result.error = error
  if (ints[5] !== undefined) result.logAppendTimeMs = ints[5]
  return result
}
