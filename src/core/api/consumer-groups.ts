/**
 * Consumer groups whose coordinator assigns the partitions (KIP-848): one heartbeat joins, confirms
 * what was let go of, brings the newest assignment and leaves. And what there is to say about groups
 * of every type. Asked of the group's coordinator, which `find-coordinator` names.
 */
import { memberHeartbeat } from './member-heartbeat.ts'
import {
  bytes,
  count,
  error,
  flag,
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
  whole,
  word,
} from './shape.ts'
import { describedStreamsMember, topologySpec } from './streams-groups.ts'

/** Partitions of one topic. */
export const topicPartitionList = shape({ topicId, partitions: list(partition) })
export type TopicPartitionList = Value<typeof topicPartitionList>

export const findCoordinator = {
  /** Asks who coordinates these groups, or these transactional ids. Any broker knows. */
  request: shape({ type: word(['group', 'transaction']), keys: list(text) }),
  /** In the request's order. */
  response: shape({
    coordinators: list(
      shape({
        key: text,
        error: optional(error),
        /** Where it is reached is in the metadata. Absent with an error. */
        nodeId: optional(nodeId),
      }),
    ),
  }),
}
export type FindCoordinatorRequest = Value<typeof findCoordinator.request>
export type FindCoordinatorResponse = Value<typeof findCoordinator.response>

/** The member epoch of one who joins. */
export const joiningEpoch = 0

/** The member epoch of one who leaves. */
export const leavingEpoch = -1

/** The member epoch of a static member that leaves for less than its session: its partitions wait for it. */
export const pausingEpoch = -2

export const consumerGroupHeartbeat = {
  /** A sign of life of a member of a consumer group. */
  request: shape({
    ...memberHeartbeat.fields,
    topicNames: optional(list(text)),
    /** Topics whose whole name matches this RE2 expression, besides those named; '' for none. */
    topicPattern: optional(text),
    /** `uniform` or `range`; '' leaves it to the group. */
    assignor: optional(text),
    /** All that the member owns now. Present when it joins and whenever it has let go of something. */
    owned: optional(list(topicPartitionList)),
    /**
     * The answer may wait so long for a change that concerns the member. While it waits, the connection is the
     * sign of life: a member whose process dies is removed within a second.
     */
    waitMsMax: optional(count),
    /** Counts the member's heartbeats. One that arrives after a newer one is refused: what it owns is not true any more. */
    reportNumber: optional(count),
    /** The last `repeatFor` that the member was told, 0 before the first. Absent: the member is never asked to repeat. */
    coordinatorEpoch: optional(count),
  }),
  /** The member's epoch and, when they changed, its partitions. */
  response: shape({
    memberId: text,
    memberEpoch: whole,
    /** Pause before the next heartbeat: 0 after one that was allowed to wait. */
    heartbeatIntervalMs: count,
    /** All partitions that the member may own; absent when nothing changed. It must let go of any others. */
    assignment: optional(list(topicPartitionList)),
    /** How long the member may be silent before others get its partitions. */
    sessionTimeoutMs: optional(count),
    /**
     * Nothing was done, and the other fields say nothing: the heartbeat may be older than what an earlier coordinator has told
     * the member. It is to be made anew, with this as its `coordinatorEpoch`.
     */
    repeatFor: optional(count),
  }),
}
export type ConsumerGroupHeartbeatRequest = Value<typeof consumerGroupHeartbeat.request>
export type ConsumerGroupHeartbeatResponse = Value<typeof consumerGroupHeartbeat.response>

/** `classic`: members assign the partitions among themselves. `streams`: members share out tasks. `share`: they share out records. */
export const groupType = word(['consumer', 'classic', 'streams', 'share'])
/**
 * The protocol of a group.
 *
 * @useDeclaredType
 */
export type GroupType = Value<typeof groupType>

/** Every state. */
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
 * Kafka's names: of a classic group PreparingRebalance and CompletingRebalance, of the others Assigning and
 * Reconciling, and NotReady of a streams group whose topics are missing or do not fit.
 */
export const groupState = word(groupStates)
/**
 * The state of a group.
 *
 * @useDeclaredType
 */
export type GroupState = Value<typeof groupState>

/** One group in a list. */
export const listedGroup = shape({
  groupId: text,
  type: groupType,
  state: groupState,
  /** `consumer` for groups of consumers, `streams` and `share` for those groups; '' for one that only has offsets. */
  protocolType: text,
})
export type ListedGroup = Value<typeof listedGroup>

export const listGroups = {
  /** Groups of this coordinator; absent filters let everything through. */
  request: shape({
    states: some(groupState),
    types: some(groupType),
    /** Share groups are listed too. A client of an older build could not read an answer that has one. */
    knowsShareGroups: optional(mark),
  }),
  response: shape({
    /** Ordered by id. */
    groups: list(listedGroup),
    /** Brokers that a partition of `__consumer_offsets` without a leader waits for. No broker lists its groups. */
    awaitedBrokers: some(nodeId),
  }),
}
export type ListGroupsRequest = Value<typeof listGroups.request>
export type ListGroupsResponse = Value<typeof listGroups.response>

/** A member of a group. */
export const describedMember = shape({
  memberId: text,
  instanceId: optional(text),
  rackId: optional(text),
  clientId: text,
  host: text,
  /** The member's epoch; in a classic group the generation. */
  memberEpoch: whole,
  /** True for one that joined by the classic protocol. */
  isClassic: flag,
  topicNames: list(text),
  topicPattern: optional(text),
  assignment: list(topicPartitionList),
  /** The partitions that it will have once the group is stable. The same as `assignment` in a classic group. */
  target: list(topicPartitionList),
  /** The bytes of the classic protocol; absent for others. */
  classic: optional(shape({ metadata: bytes, assignment: bytes })),
  /** Its process and its tasks; absent for others than members of streams groups. */
  streams: optional(describedStreamsMember),
})
export type DescribedMember = Value<typeof describedMember>

/** A group, or why it cannot be described: GROUP_ID_NOT_FOUND. */
export const describedGroup = shape({
  ...listedGroup.fields,
  error: optional(error),
  /** Epoch of a consumer group, generation of a classic one. */
  epoch: whole,
  /** Epoch of the newest assignment. */
  assignmentEpoch: whole,
  /** Assignor of the coordinator, or the protocol that the members agreed on. */
  assignor: text,
  members: list(describedMember),
  /** The topology of a streams group; absent for others. */
  topology: optional(topologySpec),
})
export type DescribedGroup = Value<typeof describedGroup>

export const describeGroups = {
  /** Groups by id, all of this coordinator. */
  request: shape({ groupIds: list(text) }),
  /** In the request's order. */
  response: shape({ groups: list(describedGroup) }),
}
export type DescribeGroupsRequest = Value<typeof describeGroups.request>
export type DescribeGroupsResponse = Value<typeof describeGroups.response>

export const deleteGroups = {
  /** Forgets groups with all their offsets. */
  request: shape({ groupIds: list(text) }),
  /** In the request's order. NON_EMPTY_GROUP while it has members. */
  response: shape({ groups: list(shape({ groupId: text, error: optional(error) })) }),
}
export type DeleteGroupsRequest = Value<typeof deleteGroups.request>
export type DeleteGroupsResponse = Value<typeof deleteGroups.response>
