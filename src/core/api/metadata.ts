/** The cluster as any broker knows it: brokers, topics, leaders. Answered from the broker's metadata image. */
import { endpoint } from './endpoint.ts'
import {
  brokerEpoch,
  clusterId,
  either,
  epoch,
  error,
  exactly,
  flag,
  list,
  mark,
  nodeId,
  offset,
  optional,
  partition,
  partitionEpoch,
  shape,
  some,
  text,
  topicId,
  type Value,
} from './shape.ts'

/** A registered broker. */
export const brokerDescription = shape({
  id: nodeId,
  epoch: brokerEpoch,
  rack: optional(text),
  /** The first broker of its machine, if that is another one. */
  machine: optional(nodeId),
  endpoints: list(endpoint),
  isFenced: flag,
  inControlledShutdown: flag,
  /** It gets no new replicas. */
  isDraining: optional(mark),
})
export type BrokerDescription = Value<typeof brokerDescription>

/** A partition's replication state. */
export const partitionDescription = shape({
  partition,
  /** Absent while nobody leads. */
  leader: optional(nodeId),
  leaderEpoch: epoch,
  partitionEpoch,
  replicas: list(nodeId),
  isr: list(nodeId),
  elr: list(nodeId),
  /** The replicas being added and removed by a reassignment. Absent if there are none. */
  addingReplicas: some(nodeId),
  removingReplicas: some(nodeId),
})
export type PartitionDescription = Value<typeof partitionDescription>

/** A topic, or why it cannot be described. */
export const topicDescription = shape({
  name: text,
  error: optional(error),
  /** Absent with an error. */
  id: optional(topicId),
  partitions: list(partitionDescription),
})
export type TopicDescription = Value<typeof topicDescription>

export const metadata = {
  /** Which topics to describe: all, none, or some by name. */
  request: shape({
    topics: either(exactly('all'), exactly('none'), list(text)),
    /** Topics that do not exist are not made, even if the cluster makes them by use. */
    createsNothing: optional(mark),
  }),
  /** One consistent image. */
  response: shape({
    clusterId,
    /** The active controller, as far as known. */
    controllerId: optional(nodeId),
    /** Offset of the metadata log up to which this image is built. */
    metadataOffset: offset,
    brokers: list(brokerDescription),
    topics: list(topicDescription),
  }),
}
export type MetadataRequest = Value<typeof metadata.request>
export type MetadataResponse = Value<typeof metadata.response>
