/** Metadata: the cluster's brokers, topics and partition leaders. Any broker responds from its metadata image. */
import { endpoint } from './endpoint.ts'
import {
  brokerEpoch,
  clusterId,
  either,
  epoch,
  error,
  literal,
  flag,
  list,
  trueOrAbsent,
  nodeId,
  offset,
  optional,
  partition,
  partitionEpoch,
  shape,
  nonEmptyList,
  text,
  topicId,
  type Value,
} from './shape.ts'

/** A registered broker. */
export const brokerDescription = shape({
  id: nodeId,
  epoch: brokerEpoch,
  rack: optional(text),
  /** The first broker on the same host, if that is not this broker. */
  machine: optional(nodeId),
  endpoints: list(endpoint),
  isFenced: flag,
  inControlledShutdown: flag,
  /** The broker is being drained and is assigned no new replicas. */
  isDraining: optional(trueOrAbsent),
})
export type BrokerDescription = Value<typeof brokerDescription>

/** A partition's replication state. */
export const partitionDescription = shape({
  partition,
  /** Absent while the partition has no leader. */
  leader: optional(nodeId),
  leaderEpoch: epoch,
  partitionEpoch,
  replicas: list(nodeId),
  isr: list(nodeId),
  elr: list(nodeId),
  /** The replicas being added and removed by a reassignment. Absent if there are none. */
  addingReplicas: nonEmptyList(nodeId),
  removingReplicas: nonEmptyList(nodeId),
})
export type PartitionDescription = Value<typeof partitionDescription>

/** A topic's description, or an error. */
export const topicDescription = shape({
  name: text,
  error: optional(error),
  /** Absent on error. */
  id: optional(topicId),
  partitions: list(partitionDescription),
})
export type TopicDescription = Value<typeof topicDescription>

export const metadata = {
  /** Which topics to describe: all, none, or some by name. */
  request: shape({
    topics: either(literal('all'), literal('none'), list(text)),
    /** Disables automatic topic creation for this request. */
    createsNothing: optional(trueOrAbsent),
  }),
  /** All fields come from the same metadata image. */
  response: shape({
    clusterId,
    /** The active controller, if known. */
    controllerId: optional(nodeId),
    /** The metadata log offset of this image. */
    metadataOffset: offset,
    brokers: list(brokerDescription),
    topics: list(topicDescription),
  }),
}
export type MetadataRequest = Value<typeof metadata.request>
export type MetadataResponse = Value<typeof metadata.response>
