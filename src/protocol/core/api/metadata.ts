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
import { splitAllowed, requireResponse } from './guards.ts'
import { defineOperation } from './operation.ts'
import { type Rejection, reject } from './error-code.ts'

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
  /** Node ID of its leader. Absent if it has none. */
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

export const metadata = defineOperation({
  service: 'Cluster',
  handledBy: 'any-broker',
  isRead: true,
  method: 'DescribeMetadata',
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
    /** Registered brokers. */
    brokers: list(brokerDescription),
    /** The requested topics. */
    topics: list(topicDescription),
  }),
  // Topics that the caller may not describe are omitted from a list of all topics, and get an error if requested by name.
  permission: (access, request) => {
    const { topics } = request
    if (topics === 'none') return undefined
    if (topics === 'all') {
      return {
        request,
        complete: (response) => ({
          ...requireResponse(response),
          topics: requireResponse(response).topics.filter(
            ({ id }) => id !== undefined && access.denialByTopicId('describe', id) === undefined,
          ),
        }),
      }
    }
    const hidden = (name: string): Rejection | undefined =>
      access.denial('describe', { type: 'topic', name })
    // A request auto-creates either all of its missing topics or none. If the caller may create some of them, the others
    // are removed from the request and get their error here.
    const createsSome =
      request.createsNothing !== true &&
      topics.some((name) => access.mayCreate(name) && hidden(name) === undefined)
    const notCreatable = (name: string): Rejection | undefined =>
      createsSome && access.denialToCreate(name) !== undefined
        ? reject('UNKNOWN_TOPIC_OR_PARTITION', `there is no topic ${name}`)
        : undefined
    const split = splitAllowed(
      topics,
      (name) => hidden(name) ?? notCreatable(name),
      (name, error) => ({ name, error, partitions: [] }),
    )
    const allowed = split?.allowed ?? topics
    const createsNothing = allowed.some((name) => access.denialToCreate(name) !== undefined)
    return {
      request: { ...request, topics: allowed, ...(createsNothing && { createsNothing }) },
      complete: (response) => {
        const described = requireResponse(response)
        return { ...described, topics: split?.merge(described.topics) ?? described.topics }
      },
    }
  },
  createsTopics: true,
})
export type MetadataRequest = Value<typeof metadata.request>
export type MetadataResponse = Value<typeof metadata.response>
