/**
 * Consumer groups with server-side assignment (KIP-848), in which a single heartbeat API joins, acknowledges revoked
 * partitions, returns the latest assignment and leaves. This file also has the operations that list, describe and
 * delete groups of every type. Requests go to the group coordinator, which `find-coordinator` returns.
 */
import { memberHeartbeat } from './member-heartbeat.ts'
import {
  bytes,
  count,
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
  integer,
  enumOf,
} from './shape.ts'
import { describedStreamsMember, topologySpec, topologyDenial } from './streams-tasks.ts'
import {
  type Permissions,
  describeGroup,
  deleteGroup,
  splitAllowed,
  mayDescribe,
  subscribes,
} from './guards.ts'
import { onGroup, succeeded, notAudited } from './audited-change.ts'
import { defineOperation } from './operation.ts'
import { idCountMax, rejectIds, rejectCount } from './entry-limits.ts'
import { offsetsTopic } from './internal-topics.ts'
import { clusterName } from '../security/acl.ts'

/** Partitions of one topic. */
export const topicPartitionList = shape({ topicId, partitions: list(partition) })
export type TopicPartitionList = Value<typeof topicPartitionList>

export const findCoordinator = defineOperation({
  service: 'Groups',
  handledBy: 'any-broker',
  isRead: true,
  /** Looks up the coordinators of groups or transactional IDs. Any broker can respond. */
  request: shape({
    /** The kind of `keys`. */
    type: enumOf(['group', 'transaction']),
    /** Groups, or transactional IDs. */
    keys: list(text),
    /** If the coordinators' topic does not exist, reports that the keys are not found instead of creating it. */
    createsNothing: optional(trueOrAbsent),
  }),
  /** In request order. */
  response: shape({
    /** One entry per key. */
    coordinators: list(
      shape({
        /** The group or transactional ID. */
        key: text,
        error: optional(error),
        /** The coordinator, whose endpoints are in the metadata. Absent on error. */
        nodeId: optional(nodeId),
      }),
    ),
  }),
  permission: (access, request) => {
    const type = request.type === 'group' ? 'group' : 'transactional-id'
    const split = splitAllowed(
      request.keys,
      (name) => access.denial('describe', { type, name }),
      (key, error) => ({ key, error }),
    )
    if (split === undefined) return undefined
    const { allowed, merge } = split
    return {
      ...(allowed.length > 0 && { request: { ...request, keys: allowed } }),
      complete: (response) => ({ coordinators: merge(response?.coordinators ?? []) }),
    }
  },
})
export type FindCoordinatorRequest = Value<typeof findCoordinator.request>
export type FindCoordinatorResponse = Value<typeof findCoordinator.response>

/** The member epoch that a member sends to join. */
export const joiningEpoch = 0

/** The member epoch that a member sends to leave. */
export const leavingEpoch = -1

/**
 * The member epoch that a static member sends to leave temporarily. Its partitions are reserved until its session
 * expires.
 */
export const staticLeavingEpoch = -2

export const consumerGroupHeartbeat = defineOperation({
  service: 'Groups',
  handledBy: 'group-coordinator',
  /** Kafka's ConsumerGroupHeartbeat. */
  request: shape({
    ...memberHeartbeat.fields,
    /** The topics that the member subscribes to. */
    topicNames: optional(list(text)),
    /** Also subscribes to topics whose entire name matches this RE2 expression. '' means no pattern. */
    topicPattern: optional(text),
    /** `uniform` or `range`. With '', the group's assignor is used. */
    assignor: optional(text),
    /** All partitions that the member owns. Present when it joins and whenever it has revoked a partition. */
    owned: optional(list(topicPartitionList)),
    /**
     * Maximum time that the coordinator may delay the response until a change affects the member. Meanwhile the
     * connection proves liveness: a member whose process dies is removed within a second.
     */
    waitMsMax: optional(count),
    /**
     * Sequence number of the heartbeat. A heartbeat that arrives after a newer one is rejected, because its `owned` is
     * stale.
     */
    reportNumber: optional(count),
    /**
     * The last `repeatFor` that the member received, or 0 before the first. If absent, the coordinator never returns
     * `repeatFor`.
     */
    coordinatorEpoch: optional(count),
  }),
  /** The member's epoch, and its assignment if that has changed. */
  response: shape({
    memberId: text,
    /** The member's epoch, for the next heartbeat and for commits. */
    memberEpoch: integer,
    /** Delay before the next heartbeat. It is 0 after a long poll. */
    heartbeatIntervalMs: count,
    /** All partitions that the member may own. It must revoke any others. Absent if the assignment is unchanged. */
    assignment: optional(list(topicPartitionList)),
    /** Time without a heartbeat after which the member's partitions are reassigned. */
    sessionTimeoutMs: optional(count),
    /**
     * If set, the heartbeat was not processed and the other fields are meaningless, because the heartbeat may predate a
     * response from a previous coordinator. The member must build a new heartbeat with this value as its
     * `coordinatorEpoch`.
     */
    repeatFor: optional(count),
  }),
  permission: subscribes,
  audit: notAudited,
})
export type ConsumerGroupHeartbeatRequest = Value<typeof consumerGroupHeartbeat.request>
export type ConsumerGroupHeartbeatResponse = Value<typeof consumerGroupHeartbeat.response>

/**
 * In a `classic` group the members compute the assignment. A `streams` group distributes tasks, and a `share` group
 * distributes records.
 */
export const groupType = enumOf(['consumer', 'classic', 'streams', 'share'])
/**
 * The protocol of a group.
 *
 * @useDeclaredType
 */
export type GroupType = Value<typeof groupType>

export const groupStates = [
  'Empty',
  'PreparingRebalance',
  'CompletingRebalance',
  'NotReady',
  'Assigning',
  'Reconciling',
  'Stable',
  'Dead',
] as const

/**
 * Kafka's group states. PreparingRebalance and CompletingRebalance apply to classic groups, and Assigning and
 * Reconciling to the other types. NotReady applies to a streams group whose topics are missing or incorrectly
 * partitioned.
 */
export const groupState = enumOf(groupStates)
/**
 * The state of a group.
 *
 * @useDeclaredType
 */
export type GroupState = Value<typeof groupState>

export const listedGroup = shape({
  groupId: text,
  /** The group's protocol. */
  type: groupType,
  state: groupState,
  /** `consumer`, `streams` or `share` for those groups, and '' for a group that only has committed offsets. */
  protocolType: text,
})
export type ListedGroup = Value<typeof listedGroup>

export const listGroups = defineOperation({
  service: 'Groups',
  handledBy: 'group-coordinator',
  isRead: true,
  /** Lists the groups of this coordinator. An absent filter matches every group. */
  request: shape({
    /** Lists only groups in these states. Absent: any state. */
    states: nonEmptyList(groupState),
    /** Lists only groups of these types. Absent: any type. */
    types: nonEmptyList(groupType),
    /** Includes share groups, which are otherwise left out. */
    knowsShareGroups: optional(trueOrAbsent),
  }),
  response: shape({
    /** Sorted by group ID. */
    groups: list(listedGroup),
    /**
     * Brokers that a leaderless `__consumer_offsets` partition is waiting for. No broker lists the groups of that
     * partition.
     */
    awaitedBrokers: nonEmptyList(nodeId),
  }),
  // A caller with Describe on the cluster sees every group.
  permission: (access, request) => {
    if (mayDescribe(access, 'cluster', clusterName)) return undefined
    return {
      request,
      complete: (response) => ({
        ...response,
        groups: (response?.groups ?? []).filter(({ groupId }) =>
          mayDescribe(access, 'group', groupId),
        ),
      }),
    }
  },
  // A listing would silently omit the contents of a coordinator partition that is not hosted yet.
  addresses: (_, partitionsOf) => partitionsOf(offsetsTopic),
})
export type ListGroupsRequest = Value<typeof listGroups.request>
export type ListGroupsResponse = Value<typeof listGroups.response>

export const describedMember = shape({
  /** Identifies the member within its group. */
  memberId: text,
  /** The static member ID (KIP-345). Absent for a dynamic member. */
  instanceId: optional(text),
  rackId: optional(text),
  /** The client ID of the member's connection. */
  clientId: text,
  /** The address from which the member connects. */
  host: text,
  /** The member epoch, or the generation in a classic group. */
  memberEpoch: integer,
  /** The member joined with the classic protocol. */
  isClassic: flag,
  /** The topics that the member subscribes to. */
  topicNames: list(text),
  /** The pattern of additional topics that the member subscribes to. */
  topicPattern: optional(text),
  assignment: list(topicPartitionList),
  /** The assignment together with the partitions that the member has yet to revoke, if there are any. */
  owned: kafkaOnly(list(topicPartitionList)),
  /** The partitions that the member will own once the group is stable. Equal to `assignment` in a classic group. */
  target: list(topicPartitionList),
  /** The opaque metadata and assignment. Present only for members that use the classic protocol. */
  classic: optional(
    shape({
      /** The member's protocol metadata. */
      metadata: bytes,
      /** The member's assignment, as the leader wrote it. */
      assignment: bytes,
    }),
  ),
  /** The member's process and tasks. Present only in streams groups. */
  streams: optional(describedStreamsMember),
})
export type DescribedMember = Value<typeof describedMember>

/** A group's description, or an error such as GROUP_ID_NOT_FOUND. */
export const describedGroup = shape({
  ...listedGroup.fields,
  error: optional(error),
  /** The group epoch, or the generation of a classic group. */
  epoch: integer,
  /** Epoch of the latest target assignment. */
  assignmentEpoch: integer,
  /** The server-side assignor, or the protocol that the members of a classic group selected. */
  assignor: text,
  members: list(describedMember),
  /** Present only for streams groups. */
  topology: optional(topologySpec),
})
export type DescribedGroup = Value<typeof describedGroup>

export const describeGroups = defineOperation({
  service: 'Groups',
  handledBy: 'group-coordinator',
  isRead: true,
  /** All groups must belong to this coordinator. */
  request: shape({ groupIds: list(text) }),
  /** In request order. */
  response: shape({ groups: list(describedGroup) }),
  permission: (access, { groupIds }) => {
    const split = splitAllowed(
      groupIds,
      (groupId) => describeGroup(access, { groupId }),
      (groupId, error): DescribedGroup => ({ ...hiddenGroup, groupId, error }),
    )
    const allowed = split?.allowed ?? groupIds
    return {
      ...(allowed.length > 0 && { request: { groupIds: allowed } }),
      complete: (response) => {
        const groups = (response?.groups ?? []).map((group) => withoutHidden(access, group))
        return { groups: split?.merge(groups) ?? groups }
      },
    }
  },
  limit: ({ groupIds }) => rejectIds(groupIds),
})
export type DescribeGroupsRequest = Value<typeof describeGroups.request>
export type DescribeGroupsResponse = Value<typeof describeGroups.response>

export const deleteGroups = defineOperation({
  service: 'Groups',
  handledBy: 'group-coordinator',
  /** Deletes groups and all their committed offsets. */
  request: shape({ groupIds: list(text) }),
  /** In request order. A group that has members fails with NON_EMPTY_GROUP. */
  response: shape({ groups: list(shape({ groupId: text, error: optional(error) })) }),
  permission: (access, { groupIds }) => {
    const split = splitAllowed(
      groupIds,
      (groupId) => deleteGroup(access, { groupId }),
      (groupId, error) => ({ groupId, error }),
    )
    if (split === undefined) return undefined
    const { allowed, merge } = split
    return {
      ...(allowed.length > 0 && { request: { groupIds: allowed } }),
      complete: (response) => ({ groups: merge(response?.groups ?? []) }),
    }
  },
  limit: ({ groupIds }) => rejectCount(groupIds.length, 'IDs', idCountMax),
  audit: ({ request, response }) =>
    succeeded(request.groupIds, response.groups).map((name) => onGroup('delete', name)),
  acceptsAnyString: true,
})
export type DeleteGroupsRequest = Value<typeof deleteGroups.request>
export type DeleteGroupsResponse = Value<typeof deleteGroups.response>

const hiddenGroup: Omit<DescribedGroup, 'groupId'> = {
  type: 'classic',
  state: 'Dead',
  protocolType: '',
  assignor: '',
  members: [],
  epoch: 0,
  assignmentEpoch: 0,
}

/** As in Kafka, a group's members are hidden if any of them uses a topic that the caller may not describe. */
function withoutHidden(access: Permissions, group: DescribedGroup): DescribedGroup {
  if (group.type === 'classic') return group
  const { topology, ...withoutTopology } = group
  const hidden = group.members
    .flatMap(({ topicNames, assignment, owned = assignment, target }) => [
      ...topicNames.map((name) => access.denial('describe', { type: 'topic', name })),
      ...[...owned, ...target].map(({ topicId }) => access.denialByTopicId('describe', topicId)),
    ])
    .concat(topologyDenial(access, topology))
    .find((denial) => denial?.code === 'TOPIC_AUTHORIZATION_FAILED')
  if (hidden === undefined) return group
  const { code, message } = hidden
  return { ...withoutTopology, error: { code, message }, members: [] }
}
