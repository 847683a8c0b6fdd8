/**
 * Streams groups (KIP-1071): processes of one application that share out its tasks. A task is one subtopology
 * for one partition. One heartbeat tells the coordinator the topology, the tasks that the member has and how
 * far its stores are, and brings the tasks that it may have.
 */
import { memberHeartbeat } from './member-heartbeat.ts'
import {
  count,
  dictionary,
  flag,
  list,
  optional,
  partition,
  shape,
  text,
  type Value,
  whole,
  word,
} from './shape.ts'

/** Tasks of one subtopology. */
export const taskList = shape({ subtopologyId: text, partitions: list(partition) })
export type TaskList = Value<typeof taskList>

/**
 * Tasks by what a member does with them. `active`: it processes records. `standby`: it keeps a copy of the
 * stores. `warmup`: it fills such a copy, to process the task once that has caught up.
 */
export const taskSets = shape({
  active: list(taskList),
  standby: list(taskList),
  warmup: list(taskList),
})
export type TaskSets = Value<typeof taskSets>

/** A topic that the application needs for itself. Without a number of partitions, the coordinator finds it out. */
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
  /** The users' topics that it reads. */
  sourceTopics: list(text),
  /** It also reads the topics whose whole names match one of these RE2 expressions. */
  sourcePatterns: list(text),
  /** The application's own topics that it writes for other subtopologies. */
  repartitionSinkTopics: list(text),
  /** The application's own topics that it reads. */
  repartitionSourceTopics: list(internalTopicSpec),
  /** One for each store that is restored from a topic of its own. */
  changelogTopics: list(internalTopicSpec),
  /** Sets of its sources whose records meet, so that they need the same number of partitions. */
  copartitionGroups: list(shape({ topics: list(text), patterns: list(text) })),
})
export type SubtopologySpec = Value<typeof subtopologySpec>

/** The work of an application, as far as sharing out its tasks needs it. */
export const topologySpec = shape({
  /** Grows when the application changes. */
  epoch: whole,
  subtopologies: list(subtopologySpec),
})
export type TopologySpec = Value<typeof topologySpec>

/** How far the stores of a task are: the sum of the offsets in its changelogs. */
export const taskOffset = shape({ subtopologyId: text, partition, offset: count })
export type TaskOffset = Value<typeof taskOffset>

/** Where a process answers queries of its stores. */
export const userEndpoint = shape({ host: text, port: count })
export type UserEndpoint = Value<typeof userEndpoint>

/** Kafka's statuses of a group, in the order of their numbers. */
export const streamsStatuses = [
  'stale-topology',
  'missing-source-topics',
  'incorrectly-partitioned-topics',
  'missing-internal-topics',
  'shutdown-application',
  'assignment-delayed',
] as const

/** Something that keeps tasks from running, or that the member has to do something about. */
export const streamsStatus = shape({
  type: word(streamsStatuses),
  /** A sentence that names the topics, or the member. */
  detail: text,
})
export type StreamsStatus = Value<typeof streamsStatus>

export const streamsGroupHeartbeat = {
  /** A sign of life of a member of a streams group. */
  request: shape({
    ...memberHeartbeat.fields /** Present when it joins. */,
    topology: optional(topologySpec),
    /** All that the member has now. Present when it joins, then empty, and whenever that changed. */
    owned: optional(taskSets),
    /** Members of one process have the same. A task and its copies are never in one process. */
    processId: optional(text),
    endpoint: optional(userEndpoint),
    clientTags: optional(dictionary(text)),
    /** How far the member's stores are, also those on its disk whose tasks run elsewhere. */
    taskOffsets: optional(list(taskOffset)),
    /** Where the changelogs end, as far as the member knows. */
    taskEndOffsets: optional(list(taskOffset)),
    /** How many copies of each store the group keeps in other processes. The member that says it last decides. */
    standbyCount: optional(count),
    /** The member asks all others to stop. */
    isShutdown: optional(flag),
    /** As in consumer groups: the answer may wait so long for a change that concerns the member. */
    waitMsMax: optional(count),
    /** As in consumer groups: counts the member's heartbeats. */
    reportNumber: optional(count),
    /** As in consumer groups: the last `repeatFor` that the member was told. */
    coordinatorEpoch: optional(count),
  }),
  /** The member's epoch and, when they changed, its tasks. */
  response: shape({
    memberId: text,
    memberEpoch: whole,
    /** Pause before the next heartbeat: 0 after one that was allowed to wait. */
    heartbeatIntervalMs: count,
    /** A copy that lacks no more records than this has caught up: its member tells so at once. */
    recoveryLagMax: count,
    statuses: list(streamsStatus),
    /** All tasks that the member may have; absent when nothing changed. It must let go of any others. */
    assignment: optional(taskSets),
    /** How long the member may be silent before others get its tasks. */
    sessionTimeoutMs: optional(count),
    /** As in consumer groups: nothing was done, and the heartbeat is to be made anew for this coordinator. */
    repeatFor: optional(count),
  }),
}
export type StreamsGroupHeartbeatRequest = Value<typeof streamsGroupHeartbeat.request>
export type StreamsGroupHeartbeatResponse = Value<typeof streamsGroupHeartbeat.response>

/** The facts about a member that only streams groups have. */
export const describedStreamsMember = shape({
  processId: text,
  topologyEpoch: whole,
  endpoint: optional(userEndpoint),
  clientTags: dictionary(text),
  tasks: taskSets,
  /** The tasks that it will have once the group is stable. */
  targetTasks: taskSets,
  taskOffsets: list(taskOffset),
  taskEndOffsets: list(taskOffset),
})
export type DescribedStreamsMember = Value<typeof describedStreamsMember>
