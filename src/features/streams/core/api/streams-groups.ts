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
  shape,
  text,
  trueOrAbsent,
  type Value,
  integer,
  enumOf,
} from '../../../../protocol/core/api/shape.ts'
import {
  taskOffset,
  taskSets,
  topologySpec,
  userEndpoint,
} from '../../../../protocol/core/api/streams-tasks.ts'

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
