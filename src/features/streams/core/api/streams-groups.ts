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
} from '../../../../protocol/core/api/shape.ts'
import {
  taskOffset,
  taskSets,
  topologySpec,
  userEndpoint,
  type TopologySpec,
  topologyDenial,
  streamsStatus,
} from '../../../../protocol/core/api/streams-tasks.ts'
import { readGroup, readDenial } from '../../../../protocol/core/api/guards.ts'
import { notAudited } from '../../../../protocol/core/api/audited-change.ts'
import { defineOperation } from '../../../../protocol/core/api/operation.ts'
import { rejectCount } from '../../../../protocol/core/api/entry-limits.ts'

/** Kafka's StreamsGroupHeartbeat. */
export const streamsGroupHeartbeat = defineOperation({
  service: 'Groups',
  handledBy: 'group-coordinator',
  request: shape({
    ...memberHeartbeat.fields,
    /** The topology of the application. Present when the member joins. */
    topology: optional(topologySpec),
    /** All tasks that the member owns. Present and empty when it joins, and present whenever they have changed. */
    owned: optional(taskSets),
    /** Shared by all members of one process. A process never has more than one replica of a task. */
    processId: optional(text),
    /** The process's endpoint for interactive queries. */
    endpoint: optional(userEndpoint),
    /** Tags that describe the process, such as its zone. */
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
    /**
     * Maximum time that the response may wait for a change that affects the member. Meanwhile the open connection
     * keeps the session alive.
     */
    waitMsMax: optional(count),
    /** Sequence number of the member's heartbeats. One that arrives after a newer one is rejected. */
    reportNumber: optional(count),
    /**
     * The last `repeatFor` received, or 0 before the first. Absent: the member is never asked to repeat a
     * heartbeat.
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
    /** A replica that lags by at most this many records is caught up, which its member reports immediately. */
    recoveryLagMax: count,
    statuses: list(streamsStatus),
    /** All tasks that the member may own. It must revoke any others. Absent if the assignment is unchanged. */
    assignment: optional(taskSets),
    /** Time without a heartbeat after which the member's tasks are reassigned. */
    sessionTimeoutMs: optional(count),
    /**
     * The heartbeat had no effect; ignore the other fields. Send a new one with this value as `coordinatorEpoch`.
     */
    repeatFor: optional(count),
  }),
  // The coordinator creates the application's internal topics, so the caller must be allowed to create them.
  permission: (access, request) => {
    const denial = readGroup(access, request)
    if (denial !== undefined) return denial
    const subtopologies = request.topology?.subtopologies ?? []
    const internalTopics = subtopologies.flatMap(({ repartitionSourceTopics, changelogTopics }) =>
      [...repartitionSourceTopics, ...changelogTopics].map(({ name }) => name),
    )
    const sources = subtopologies.flatMap(({ sourceTopics }) => sourceTopics)
    return (
      readDenial(access, sources) ??
      internalTopics
        .map((name) => access.denialToCreate(name))
        .find((each) => each !== undefined) ??
      topologyDenial(access, request.topology)
    )
  },
  limit: ({ topology }) =>
    topology && rejectCount(topologySize(topology), 'subtopologies and topics in its topology'),
  audit: notAudited,
  createsTopics: true,
})
export type StreamsGroupHeartbeatRequest = Value<typeof streamsGroupHeartbeat.request>
export type StreamsGroupHeartbeatResponse = Value<typeof streamsGroupHeartbeat.response>

function topologySize({ subtopologies }: TopologySpec): number {
  let count = subtopologies.length
  for (const subtopology of subtopologies) {
    const { sourceTopics, sourcePatterns, repartitionSinkTopics, repartitionSourceTopics } =
      subtopology
    const lists = [
      sourceTopics,
      sourcePatterns,
      repartitionSinkTopics,
      repartitionSourceTopics,
      subtopology.changelogTopics,
    ]
    for (const { length } of lists) count += length
    for (const { topics, patterns } of subtopology.copartitionGroups)
      count += 1 + topics.length + patterns.length
  }
  return count
}
