/**
 * Checks ids and numbers of messages that are read by hand: what does not fit is `MalformedBytesError`, which is
 * answered with INVALID_REQUEST. Everything behind this file trusts them.
 */
import {
  type BrokerEpoch,
  type Epoch,
  type NodeId,
  type Offset,
  type PartitionIndex,
  type TopicId,
} from '../../../base/id.ts'
import {
  brokerEpoch,
  epoch,
  nodeId,
  offset,
  partition,
  producerEpoch,
  producerId,
  readId,
  readNumber,
  topicId,
} from '../../../core/api/shape.ts'

export function readTopicId(value: string): TopicId {
  return readId(topicId, value)
}

export function readPartition(value: number): PartitionIndex {
  return readNumber(partition, value)
}

export function readNodeId(value: number): NodeId {
  return readNumber(nodeId, value)
}

export function readEpoch(value: number): Epoch {
  return readNumber(epoch, value)
}

export function readBrokerEpoch(value: number): BrokerEpoch {
  return readNumber(brokerEpoch, value)
}

export function readOffset(value: number): Offset {
  return readNumber(offset, value)
}

export function readProducerId(value: number): number {
  return readNumber(producerId, value)
}

export function readProducerEpoch(value: number): number {
  return readNumber(producerEpoch, value)
}
