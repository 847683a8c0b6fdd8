/**
 * Changes to topics and configs. Any broker takes them and forwards them to the active controller;
 * a controller's own listener takes them directly. Sources: Kafka CreateTopics, DeleteTopics,
 * CreatePartitions, IncrementalAlterConfigs, DescribeConfigs, ElectLeaders.
 */
import {
  count,
  dictionary,
  error,
  flag,
  kafkaOnly,
  list,
  mark,
  nodeId,
  optional,
  partition,
  shape,
  some,
  text,
  topicId,
  type Value,
  word,
} from './shape.ts'

/** A topic to create. Absent numbers take the cluster's defaults; `assignments` excludes both. */
export const newTopic = shape({
  name: text,
  partitionCount: optional(count),
  replicationFactor: optional(count),
  /** Replicas of partition 0, 1, …; the first of each is the preferred leader. */
  assignments: some(list(nodeId)),
  configs: dictionary(text),
})
export type NewTopic = Value<typeof newTopic>

/**
 * The client does not know that it may be refused for its quota of changes, as newer ones are: all is done, and it pauses
 * afterwards.
 */
const pausesAfterwards = kafkaOnly(mark)

export const createTopics = {
  /** All or nothing per topic. */
  request: shape({
    topics: list(newTopic),
    /** Checks everything, changes nothing. */
    validateOnly: flag,
    pausesAfterwards,
  }),
  /** In the request's order. */
  response: shape({
    topics: list(
      shape({
        name: text,
        error: optional(error),
        topicId: optional(topicId),
        partitionCount: optional(count),
        replicationFactor: optional(count),
      }),
    ),
  }),
}
export type CreateTopicsRequest = Value<typeof createTopics.request>
export type CreateTopicsResponse = Value<typeof createTopics.response>

export const deleteTopics = {
  /** Deletes topics by name. */
  request: shape({ names: list(text), pausesAfterwards }),
  /** In the request's order. */
  response: shape({ topics: list(shape({ name: text, error: optional(error) })) }),
}
export type DeleteTopicsRequest = Value<typeof deleteTopics.request>
export type DeleteTopicsResponse = Value<typeof deleteTopics.response>

export const createPartitions = {
  /** Raises a topic's partition count to `partitionCount`. */
  request: shape({
    topics: list(shape({ name: text, partitionCount: count, assignments: some(list(nodeId)) })),
    validateOnly: flag,
    pausesAfterwards,
  }),
  /** In the request's order. */
  response: shape({ topics: list(shape({ name: text, error: optional(error) })) }),
}
export type CreatePartitionsRequest = Value<typeof createPartitions.request>
export type CreatePartitionsResponse = Value<typeof createPartitions.response>

/**
 * A topic or a share group by name, a broker by id, `cluster` (name '') for all brokers' default, or somebody whose configs are quotas: a client by its
 * client id, a user, or an address (name '': all that have none of their own).
 */
export const configResource = shape({
  type: word(['topic', 'broker', 'cluster', 'client', 'user', 'ip', 'group']),
  name: text,
  /** Only with a user: the quotas apply to this user with this client ID ('' for any). */
  clientId: optional(text),
})
/**
 * The topic, broker, group or other resource whose configuration is read or changed.
 *
 * @interface
 */
export type ConfigResource = Value<typeof configResource>

export const alterConfigs = {
  /** Sets (`value`) or unsets (absent) keys; all or nothing per resource. */
  request: shape({
    resources: list(
      shape({
        resource: configResource,
        changes: list(shape({ key: text, value: optional(text) })),
      }),
    ),
    validateOnly: flag,
  }),
  /** In the request's order. */
  response: shape({ resources: list(shape({ resource: configResource, error: optional(error) })) }),
}
export type AlterConfigsRequest = Value<typeof alterConfigs.request>
export type AlterConfigsResponse = Value<typeof alterConfigs.response>

/** Where a value comes from. */
const configSource = word([
  'client',
  'user',
  'ip',
  'group',
  'topic',
  'broker',
  'cluster',
  'static',
  'default',
])

/** One setting as it is in force. */
export const configEntry = shape({
  key: text,
  value: text,
  source: configSource,
  isReadOnly: flag,
  doc: text,
  /** Every value that is given for it, the one in force first. Told to Kafka's clients alone. */
  synonyms: kafkaOnly(list(shape({ key: text, value: text, source: configSource }))),
})
export type ConfigEntry = Value<typeof configEntry>

export const describeConfigs = {
  /** Asks for the effective values of resources. */
  request: shape({
    resources: list(configResource),
    /** Describes every client that has quotas too, after the resources named. */
    allClients: optional(mark),
    /** The same for everybody who has quotas: users, clients and addresses. */
    allQuotas: optional(mark),
  }),
  /** In the request's order. */
  response: shape({
    resources: list(
      shape({ resource: configResource, error: optional(error), entries: list(configEntry) }),
    ),
  }),
}
export type DescribeConfigsRequest = Value<typeof describeConfigs.request>
export type DescribeConfigsResponse = Value<typeof describeConfigs.response>

export const electLeaders = {
  /** Moves leadership to the preferred replica; absent partitions: all. */
  request: shape({
    partitions: optional(list(shape({ topic: text, partition }))),
    /** Elects the live replica with the most complete log where there is no leader. Committed records may be lost. */
    isUnclean: optional(mark),
    /** With `isUnclean`: elects even an empty replica on a replaced disk while other replicas are offline. */
    isForced: optional(mark),
  }),
  /** Partitions where something was asked for or changed. */
  response: shape({ partitions: list(shape({ topic: text, partition, error: optional(error) })) }),
}
export type ElectLeadersRequest = Value<typeof electLeaders.request>
export type ElectLeadersResponse = Value<typeof electLeaders.response>
