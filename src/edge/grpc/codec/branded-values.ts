/**
 * Validates IDs and numbers for the hand-written decoders and converts them to their branded types, which all later
 * code trusts. An invalid value throws `MalformedBytesError`, and the client gets INVALID_REQUEST.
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

/** Rejects an entry without a topic ID like one whose ID is empty, which is the same in protobuf. */
export function missingTopicId(): TopicId {
  return readTopicId('')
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
