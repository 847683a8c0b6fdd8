/**
 * Validates IDs and numbers for the hand-written decoders and converts them to their branded types, which all later
 * code trusts. An invalid value throws `MalformedBytesError`, and the client gets INVALID_REQUEST. An absent
 * number is 0, as in protobuf.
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
} from '../../core/api/shape.ts'

export function readTopicId(value: string): TopicId {
  return readId(topicId, value)
}

/** Rejects an entry without a topic ID like one whose ID is empty, which is the same in protobuf. */
export function missingTopicId(): TopicId {
  return readTopicId('')
}

export function readPartition(value = 0): PartitionIndex {
  return readNumber(partition, value)
}

export function readNodeId(value = 0): NodeId {
  return readNumber(nodeId, value)
}

export function readEpoch(value = 0): Epoch {
  return readNumber(epoch, value)
}

export function readBrokerEpoch(value = 0): BrokerEpoch {
  return readNumber(brokerEpoch, value)
}

export function readOffset(value = 0): Offset {
  return readNumber(offset, value)
}

export function readProducerId(value: number): number {
  return readNumber(producerId, value)
}

export function readProducerEpoch(value: number): number {
  return readNumber(producerEpoch, value)
}
