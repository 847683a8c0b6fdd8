/**
 * Streams groups (KIP-1071), which distribute an application's tasks among its processes. A task is one subtopology for
 * one partition. A heartbeat reports the topology, the member's tasks and their changelog offsets, and returns the
 * member's assignment.
 */
import { memberHeartbeat } from '../../../../protocol/core/api/member-heartbeat.ts'
import {
  count,
  dictionary,
  flag,
  kafkaOnly,
  list,
  optional,
  partition,
  shape,
  text,
  trueOrAbsent,
  type Value,
  integer,
  enumOf,
} from '../../../../protocol/core/api/shape.ts'

/** Tasks of one subtopology. */
export const taskList = shape({ subtopologyId: text, partitions: list(partition) })
export type TaskList = Value<typeof taskList>

/**
 * Tasks by role. An `active` task processes records. A `standby` task maintains a replica of the state stores. A
 * `warmup` task builds such a replica, so that the member can take over the task once it has caught up.
 */
export const taskSets = shape({
  active: list(taskList),
  standby: list(taskList),
  warmup: list(taskList),
})
export type TaskSets = Value<typeof taskSets>

/** A repartition or changelog topic. If `partitionCount` is absent, the coordinator derives it. */
export const internalTopicSpec = shape({
  name: text,
  partitionCount: optional(count),
  replicationFactor: optional(count),
  configs: dictionary(text),
})
export type InternalTopicSpec = Value<typeof internalTopicSpec>

/** A part of a topology whose operators run together. */
export const subtopologySpec = shape({
  id: text,
  /** The user topics that it reads. */
  sourceTopics: list(text),
  /** It also reads topics whose entire name matches one of these RE2 expressions. */
  sourcePatterns: list(text),
  /** The repartition topics that it writes for other subtopologies. */
  repartitionSinkTopics: list(text),
  /** The repartition topics that it reads. */
  repartitionSourceTopics: list(internalTopicSpec),
  /** One for each state store that has its own changelog. */
  changelogTopics: list(internalTopicSpec),
  /** Sets of source topics that must be co-partitioned, and so need the same partition count. */
  copartitionGroups: list(shape({ topics: list(text), patterns: list(text) })),
})
export type SubtopologySpec = Value<typeof subtopologySpec>

/** The parts of an application's topology that task assignment needs. */
export const topologySpec = shape({
  /** Increases when the topology changes. */
  epoch: integer,
  subtopologies: list(subtopologySpec),
})
export type TopologySpec = Value<typeof topologySpec>

/** The progress of a task's state stores: the sum of its changelog offsets. */
export const taskOffset = shape({ subtopologyId: text, partition, offset: count })
export type TaskOffset = Value<typeof taskOffset>

/** The endpoint at which a process serves interactive queries. */
export const userEndpoint = shape({ host: text, port: count })
export type UserEndpoint = Value<typeof userEndpoint>

/** Kafka's streams group statuses, indexed by status code. */
export const streamsStatuses = [
  'stale-topology',
  'missing-source-topics',
  'incorrectly-partitioned-topics',
  'missing-internal-topics',
  'shutdown-application',
  'assignment-delayed',
] as const

/** A condition that prevents tasks from running, or that requires action from the member. */
export const streamsStatus = shape({
  type: enumOf(streamsStatuses),
  /** A message that names the affected topics or member. */
  detail: text,
})
export type StreamsStatus = Value<typeof streamsStatus>

/** Kafka's StreamsGroupHeartbeat. */
export const streamsGroupHeartbeat = {
  request: shape({
    ...memberHeartbeat.fields,
    /** Present when the member joins. */
    topology: optional(topologySpec),
    /** All tasks that the member owns. Present and empty when it joins, and present whenever they have changed. */
    owned: optional(taskSets),
    /** Shared by all members of one process. A process never has more than one replica of a task. */
    processId: optional(text),
    endpoint: optional(userEndpoint),
    clientTags: optional(dictionary(text)),
    /** The progress of the member's state stores, including stores on its disk whose tasks run elsewhere. */
    taskOffsets: optional(list(taskOffset)),
    /** The changelog end offsets that the member knows. */
    taskEndOffsets: optional(list(taskOffset)),
    /** Number of standby replicas of each store. The most recently reported value applies to the group. */
    standbyCount: optional(count),
    /** Requests that all other members shut down. */
    isShutdown: optional(flag),
    /** As in Kafka, owned tasks must exist in the topology, and a member that rejoins causes no new assignment. */
    isKafkaClient: kafkaOnly(trueOrAbsent),
    /** Maximum time that the coordinator may delay the response, as in consumer groups. */
    waitMsMax: optional(count),
    /** Sequence number of the heartbeat, as in consumer groups. */
    reportNumber: optional(count),
    /** The last `repeatFor` that the member received, as in consumer groups. */
    coordinatorEpoch: optional(count),
  }),
  /** The member's epoch, and its assignment if that has changed. */
  response: shape({
    memberId: text,
    memberEpoch: integer,
    /** Delay before the next heartbeat. It is 0 after a long poll. */
    heartbeatIntervalMs: count,
    /** A replica that lags by at most this many records is caught up, which its member reports immediately. */
    recoveryLagMax: count,
    statuses: list(streamsStatus),
    /** All tasks that the member may own. It must revoke any others. Absent if the assignment is unchanged. */
    assignment: optional(taskSets),
    /** Time without a heartbeat after which the member's tasks are reassigned. */
    sessionTimeoutMs: optional(count),
    /**
     * If set, the heartbeat was not processed and must be rebuilt for this coordinator epoch, as in consumer groups.
     */
    repeatFor: optional(count),
  }),
}
export type StreamsGroupHeartbeatRequest = Value<typeof streamsGroupHeartbeat.request>
export type StreamsGroupHeartbeatResponse = Value<typeof streamsGroupHeartbeat.response>

/** The member fields that are specific to streams groups. */
export const describedStreamsMember = shape({
  processId: text,
  topologyEpoch: integer,
  endpoint: optional(userEndpoint),
  clientTags: dictionary(text),
  tasks: taskSets,
  /** The tasks that the member will own once the group is stable. */
  targetTasks: taskSets,
  taskOffsets: list(taskOffset),
  taskEndOffsets: list(taskOffset),
})
export type DescribedStreamsMember = Value<typeof describedStreamsMember>
