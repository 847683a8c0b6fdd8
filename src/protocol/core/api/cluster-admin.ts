/**
 * Topic and configuration administration: Kafka's CreateTopics, DeleteTopics, CreatePartitions,
 * IncrementalAlterConfigs, DescribeConfigs and ElectLeaders. Any broker accepts these requests and forwards changes to
 * the active controller, which also accepts them on its own listener.
 */
import {
  count,
  dictionary,
  error,
  flag,
  kafkaOnly,
  list,
  trueOrAbsent,
  nodeId,
  optional,
  partition,
  shape,
  nonEmptyList,
  text,
  topicId,
  type Value,
  enumOf,
} from './shape.ts'
import { type Permissions, altersCluster, createsOnCluster, splitAllowed } from './guards.ts'
import { onTopic, onCluster, succeeded } from './audited-change.ts'
import { defineOperation } from './operation.ts'
import { rejectRepeats, rejectCount } from './entry-limits.ts'
import { type ItemError, type Rejection } from './error-code.ts'
import { type RequestOperation, clusterName } from '../security/acl.ts'

/** A topic to create. Omitted counts use the cluster's defaults. `assignments` cannot be combined with either count. */
export const newTopic = shape({
  name: text,
  /** Absent: num.partitions. */
  partitionCount: optional(count),
  /** Absent: default.replication.factor. */
  replicationFactor: optional(count),
  /**
   * The replicas of each partition, by partition index. The first replica is the preferred leader. Cannot be
   * combined with either count. Absent: the controller places them.
   */
  assignments: nonEmptyList(list(nodeId)),
  /** Settings of the topic, by key. */
  configs: dictionary(text),
})
export type NewTopic = Value<typeof newTopic>

/**
 * Set for older Kafka clients that do not understand THROTTLING_QUOTA_EXCEEDED (KIP-599). Their request is executed
 * even if it exceeds the controller mutation quota, and they are throttled afterwards.
 */
const pausesAfterwards = kafkaOnly(trueOrAbsent)

export const createTopics = defineOperation({
  service: 'Cluster',
  handledBy: 'active-controller',
  viaBrokers: true,
  isIdempotent: true,
  /** Each topic is created atomically. */
  request: shape({
    /** Each topic is created atomically. */
    topics: list(newTopic),
    /** Validates the request without applying it. */
    validateOnly: flag,
    /** A random UUID that each attempt repeats. A topic that an earlier attempt created then counts as created. */
    creationId: optional(text),
    pausesAfterwards,
  }),
  /** In request order. */
  response: shape({
    topics: list(
      shape({
        name: text,
        error: optional(error),
        /** The topic ID. Absent with an error. */
        topicId: optional(topicId),
        /** The partition count. Absent with an error. */
        partitionCount: optional(count),
        /** The replication factor. Absent with an error. */
        replicationFactor: optional(count),
      }),
    ),
  }),
  permission: (access, request) => {
    if (createsOnCluster(access) === undefined) return undefined
    const split = splitAllowed(request.topics, topicsNeed(access, 'create'), deniedByName)
    if (split === undefined) return undefined
    const { allowed, merge } = split
    return {
      ...(allowed.length > 0 && { request: { ...request, topics: allowed } }),
      complete: (response) => ({ topics: merge(response?.topics ?? []) }),
    }
  },
  limit: ({ topics }) => rejectCount(topics.length, 'topics'),
  audit: ({ request: { topics, validateOnly }, response }) =>
    succeeded(validateOnly ? [] : topics, response.topics).map(({ name }) =>
      onTopic('create', name),
    ),
  stringCheckedByHandler: 'name',
})
export type CreateTopicsRequest = Value<typeof createTopics.request>
export type CreateTopicsResponse = Value<typeof createTopics.response>

export const deleteTopics = defineOperation({
  service: 'Cluster',
  handledBy: 'active-controller',
  viaBrokers: true,
  /** Deletes topics by name. */
  request: shape({
    names: list(text),
    /** A topic that is listed here is deleted only if it has this ID. Otherwise its error is UNKNOWN_TOPIC_ID. */
    expectedIds: nonEmptyList(shape({ name: text, topicId })),
    pausesAfterwards,
  }),
  /** In request order. */
  response: shape({ topics: list(shape({ name: text, error: optional(error) })) }),
  permission: (access, request) => {
    const authorize = topicsNeed(access, 'delete')
    const split = splitAllowed(
      request.names,
      (name) => authorize({ name }),
      (name, error) => deniedByName({ name }, error),
    )
    if (split === undefined) return undefined
    const { allowed, merge } = split
    return {
      ...(allowed.length > 0 && { request: { ...request, names: allowed } }),
      complete: (response) => ({ topics: merge(response?.topics ?? []) }),
    }
  },
  audit: ({ request, response }) =>
    succeeded(
      request.names,
      // A deletion that a broker has not confirmed in time is committed nevertheless.
      response.topics.map((one) => (one.error?.code === 'REQUEST_TIMED_OUT' ? {} : one)),
    ).map((name) => onTopic('delete', name)),
  acceptsAnyString: true,
})
export type DeleteTopicsRequest = Value<typeof deleteTopics.request>
export type DeleteTopicsResponse = Value<typeof deleteTopics.response>

export const createPartitions = defineOperation({
  service: 'Cluster',
  handledBy: 'active-controller',
  viaBrokers: true,
  isIdempotent: true,
  /** Raises a topic's partition count to `partitionCount`. */
  request: shape({
    topics: list(
      shape({
        name: text,
        /** The new total partition count. */
        partitionCount: count,
        /** The replicas of each new partition. Absent: the controller places them. */
        assignments: nonEmptyList(list(nodeId)),
      }),
    ),
    /** Validates the request without applying it. */
    validateOnly: flag,
    /** Adds partitions although that separates keys from their records, state or jobs. */
    force: optional(trueOrAbsent),
    pausesAfterwards,
  }),
  /** In request order. */
  response: shape({
    topics: list(shape({ name: text, error: optional(error) })),
    /** Guarantees that the change suspends, such as the order of a queue. */
    warnings: nonEmptyList(text),
  }),
  permission: (access, request) => {
    const split = splitAllowed(request.topics, topicsNeed(access, 'alter'), deniedByName)
    if (split === undefined) return undefined
    const { allowed, merge } = split
    return {
      ...(allowed.length > 0 && { request: { ...request, topics: allowed } }),
      complete: (response) => ({ ...response, topics: merge(response?.topics ?? []) }),
    }
  },
  limit: ({ topics }) => rejectCount(topics.length, 'topics'),
  audit: ({ request: { topics, validateOnly }, response }) =>
    succeeded(validateOnly ? [] : topics, response.topics).map(({ name, partitionCount }) =>
      onTopic('alter', name, `${partitionCount} partitions`),
    ),
})
export type CreatePartitionsRequest = Value<typeof createPartitions.request>
export type CreatePartitionsResponse = Value<typeof createPartitions.response>

/**
 * The resource that a configuration belongs to. Topics and share groups are identified by name, and brokers by ID.
 * `cluster`, with the name '', holds the defaults for all brokers. `client`, `user` and `ip` are quota entities, for
 * which the name '' selects the default entity.
 */
export const configResource = shape({
  /** The kind of resource or quota entity. */
  type: enumOf(['topic', 'broker', 'cluster', 'client', 'user', 'ip', 'group']),
  /** The topic name, group ID, broker ID or quota entity. '' for the cluster or the default entity. */
  name: text,
  /** Only for a user: the quotas apply to this user with this client ID ('' for any). */
  clientId: optional(text),
})
/**
 * The topic, broker, group or other resource whose configuration is read or changed.
 *
 * @interface
 */
export type ConfigResource = Value<typeof configResource>

export const alterConfigs = defineOperation({
  service: 'Cluster',
  handledBy: 'active-controller',
  viaBrokers: true,
  isIdempotent: true,
  /** Sets each key to `value`, or deletes it if `value` is absent. The changes to one resource are atomic. */
  request: shape({
    /** Each resource is changed atomically. */
    resources: list(
      shape({
        resource: configResource,
        changes: list(
          shape({
            key: text,
            /** The new value. Absent: restores the default. */
            value: optional(text),
            /**
             * The comma-separated items that `value` adds to a list. If the resource sets the key, they are added to its
             * latest value instead, so that concurrent changes are kept.
             */
            append: optional(text),
            /** Like `append`, for the items that `value` removes. */
            subtract: optional(text),
            /** The list that `append` and `subtract` change if the resource does not set the key. */
            inherited: optional(text),
          }),
        ),
      }),
    ),
    /** Validates the request without applying it. */
    validateOnly: flag,
  }),
  /** In request order. */
  response: shape({ resources: list(shape({ resource: configResource, error: optional(error) })) }),
  permission: (access, request) => {
    const authorize = configsNeed(access, 'alter-configs')
    const split = splitAllowed(
      request.resources,
      ({ resource }) => authorize(resource),
      ({ resource }, error) => ({ resource, error }),
    )
    if (split === undefined) return undefined
    const { allowed, merge } = split
    return {
      ...(allowed.length > 0 && { request: { ...request, resources: allowed } }),
      complete: (response) => ({ resources: merge(response?.resources ?? []) }),
    }
  },
  limit: ({ resources }) => rejectCount(resources.length, 'resources'),
  audit: ({ request: { resources, validateOnly }, response }) =>
    succeeded(validateOnly ? [] : resources, response.resources).map(
      ({ resource: { type, name }, changes }) => {
        const keys = changes.map(({ key }) => key).join(', ')
        return type === 'topic' || type === 'group'
          ? { operation: 'alter-configs', resource: { type, name }, detail: keys }
          : onCluster('alter-configs', `${type} ${name}: ${keys}`)
      },
    ),
})
export type AlterConfigsRequest = Value<typeof alterConfigs.request>
export type AlterConfigsResponse = Value<typeof alterConfigs.response>

/** The level at which a value is set, like Kafka's `ConfigSource`. */
const configSource = enumOf([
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

/** A setting with its effective value. */
export const configEntry = shape({
  key: text,
  value: text,
  /** Where the value comes from. */
  source: configSource,
  /** The setting cannot be changed while the node is running. */
  isReadOnly: flag,
  /** A description of the setting. */
  doc: text,
  /** All values that are set for the key, the effective one first. Returned only to Kafka clients. */
  synonyms: kafkaOnly(list(shape({ key: text, value: text, source: configSource }))),
})
export type ConfigEntry = Value<typeof configEntry>

export const describeConfigs = defineOperation({
  service: 'Cluster',
  handledBy: 'any-broker',
  isRead: true,
  /** Requests the effective configuration of each resource. */
  request: shape({
    resources: list(configResource),
    /** Also describes every client that has quotas, after the named resources. */
    allClients: optional(trueOrAbsent),
    /** Also describes every user, client and IP address that has quotas. */
    allQuotas: optional(trueOrAbsent),
    /** The caller computes a change from the result, so a broker that is behind must not respond. */
    isForUpdate: kafkaOnly(trueOrAbsent),
  }),
  /** In request order. */
  response: shape({
    resources: list(
      shape({
        resource: configResource,
        error: optional(error),
        /** All settings of the resource. */
        entries: list(configEntry),
      }),
    ),
  }),
  permission: (access, request) => {
    const authorize = configsNeed(access, 'describe-configs')
    const requestsQuotas = request.allClients === true || request.allQuotas === true
    const quotaDenial = requestsQuotas ? authorize({ type: 'client', name: '' }) : undefined
    if (quotaDenial !== undefined) return quotaDenial
    const split = splitAllowed(request.resources, authorize, (resource, error) => ({
      resource,
      error,
      entries: [],
    }))
    if (split === undefined) return undefined
    const { allowed, merge } = split
    const hasWork = allowed.length > 0 || requestsQuotas
    return {
      ...(hasWork && { request: { ...request, resources: allowed } }),
      complete: (response) => ({ resources: merge(response?.resources ?? []) }),
    }
  },
  // Groups and clients have settings even if they do not exist, so only topics are naturally limited by the cluster's
  // contents.
  limit: ({ resources }) =>
    rejectCount(resources.filter(({ type }) => type !== 'topic').length, 'groups and clients') ??
    rejectRepeats(resources, resourceKeyOf),
})
export type DescribeConfigsRequest = Value<typeof describeConfigs.request>
export type DescribeConfigsResponse = Value<typeof describeConfigs.response>

export const electLeaders = defineOperation({
  service: 'Cluster',
  handledBy: 'active-controller',
  viaBrokers: true,
  isIdempotent: true,
  /** Transfers leadership to the preferred replica. Applies to all partitions if `partitions` is absent. */
  request: shape({
    /** The partitions to select. Absent: all partitions. */
    partitions: optional(list(shape({ topic: text, partition }))),
    /**
     * For a leaderless partition, elects the live replica with the most complete log. Committed records may be lost.
     */
    isUnclean: optional(trueOrAbsent),
    /** With `isUnclean`: elects even an empty replica on a replaced disk while other replicas are offline. */
    isForced: optional(trueOrAbsent),
    /** With `isUnclean`: elects this replica, even if the partition has a leader. */
    replica: optional(nodeId),
  }),
  /** The partitions that were requested or whose leader changed. */
  response: shape({
    partitions: list(
      shape({
        topic: text,
        partition,
        /** Absent if the preferred replica is now the leader. */
        error: optional(error),
      }),
    ),
  }),
  permission: altersCluster,
  audit: ({ request: { isUnclean }, response }) =>
    response.partitions.some(({ error }) => error === undefined)
      ? [onCluster('alter', isUnclean ? 'unclean leader election' : 'leader election')]
      : [],
})
export type ElectLeadersRequest = Value<typeof electLeaders.request>
export type ElectLeadersResponse = Value<typeof electLeaders.response>

interface NamedItem {
  readonly name: string
}

function deniedByName(
  { name }: NamedItem,
  error: ItemError,
): NamedItem & { readonly error: ItemError } {
  return { name, error }
}

export function topicsNeed(
  access: Permissions,
  operation: RequestOperation,
): (topic: NamedItem) => Rejection | undefined {
  return ({ name }) => access.denial(operation, { type: 'topic', name })
}

/** Broker, client and cluster configs are authorized against the cluster resource. */
export function configsNeed(
  access: Permissions,
  operation: RequestOperation,
): (resource: ConfigResource) => Rejection | undefined {
  return ({ type, name }) =>
    type === 'topic' || type === 'group'
      ? access.denial(operation, { type, name })
      : access.denial(operation, { type: 'cluster', name: clusterName })
}

/** Omits the fields that the resource type ignores. */
function resourceKeyOf({ type, name, clientId = '' }: ConfigResource): string {
  if (type === 'cluster') return type
  return JSON.stringify([type, name, type === 'user' ? clientId : ''])
}
