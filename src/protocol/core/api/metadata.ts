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
import { demotion } from './demotion.ts'

/** A registered broker. */
export const brokerDescription = shape({
  /** The node ID. */
  id: nodeId,
  /** Increases with each registration. */
  epoch: brokerEpoch,
  /** The value of `broker.rack`, if it is set. */
  rack: optional(text),
  /** The first broker on the same host, if that is not this broker. */
  machine: optional(nodeId),
  /** The advertised listeners. */
  endpoints: list(endpoint),
  /** The broker has no session with the controller, or has not caught up yet. */
  isFenced: flag,
  /** The broker is handing over its leaderships before it stops. */
  inControlledShutdown: flag,
  /** The broker is being drained and is assigned no new replicas. */
  isDraining: optional(trueOrAbsent),
  /** Present while the broker is demoted: it leads, and is in an ISR, only where a partition needs it. */
  demotion: optional(demotion),
  /** The demotion lasts until an operator ends it, whatever its cause is now. */
  isDemotedByOperator: optional(trueOrAbsent),
})
export type BrokerDescription = Value<typeof brokerDescription>

/** A partition's replication state. */
export const partitionDescription = shape({
  /** The partition index, starting at 0. */
  partition,
  /** Absent while the partition has no leader. */
  leader: optional(nodeId),
  /** Increases with every leader change. */
  leaderEpoch: epoch,
  /** Increases with every change of the leader, the replicas or the ISR. */
  partitionEpoch,
  /** The brokers that host the partition. The first is the preferred leader. */
  replicas: list(nodeId),
  /** The in-sync replicas. */
  isr: list(nodeId),
  /** The eligible leader replicas (KIP-966): outside the ISR, but known to have all committed records. */
  elr: list(nodeId),
  /** The replicas being added by a reassignment. Absent if there are none. */
  addingReplicas: nonEmptyList(nodeId),
  /** The replicas being removed by a reassignment. Absent if there are none. */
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
  /** Writers sort the fields of JSON keys (`sluice.json.key.order`). */
  sortsJsonKeys: optional(trueOrAbsent),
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
    /** The cluster's ID. */
    clusterId,
    /** The active controller, if known. */
    controllerId: optional(nodeId),
    /** The metadata log offset of this image. */
    metadataOffset: offset,
    brokers: list(brokerDescription),
    /** The requested topics. */
    topics: list(topicDescription),
  }),
}
export type MetadataRequest = Value<typeof metadata.request>
export type MetadataResponse = Value<typeof metadata.response>
