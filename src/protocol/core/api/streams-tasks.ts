/**
 * The topology and the tasks of a streams group (KIP-1071), as `describe-groups` returns them. A task is one subtopology
 * for one partition.
 */
import {
  count,
  dictionary,
  integer,
  list,
  optional,
  partition,
  shape,
  text,
  type Value,
  enumOf,
} from './shape.ts'
import { type Permissions } from './guards.ts'
import { type Rejection } from './error-code.ts'

/** Tasks of one subtopology. */
export const taskList = shape({ subtopologyId: text, partitions: list(partition) })
export type TaskList = Value<typeof taskList>

/**
 * Tasks by role. An `active` task processes records. A `standby` task maintains a replica of the state stores. A
 * `warmup` task builds such a replica, so that the member can take over the task once it has caught up.
 */
export const taskSets = shape({
  /** Active tasks, which process records. */
  active: list(taskList),
  /** Standby tasks, which replicate stores. */
  standby: list(taskList),
  /** Warm-up tasks, which restore stores and become active once they have caught up. */
  warmup: list(taskList),
})
export type TaskSets = Value<typeof taskSets>

/** A repartition or changelog topic. If `partitionCount` is absent, the coordinator derives it. */
export const internalTopicSpec = shape({
  name: text,
  /** Absent: the coordinator derives it. */
  partitionCount: optional(count),
  /** Absent: default.replication.factor. */
  replicationFactor: optional(count),
  /** Settings of the topic, by key. */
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
  copartitionGroups: list(
    shape({
      topics: list(text),
      /** A subset of the subtopology's `sourcePatterns`. */
      patterns: list(text),
    }),
  ),
})
export type SubtopologySpec = Value<typeof subtopologySpec>

/** The parts of an application's topology that task assignment needs. */
export const topologySpec = shape({
  /** Increases when the topology changes. */
  epoch: integer,
  /** The subtopologies. The operators of each one run together. */
  subtopologies: list(subtopologySpec),
})
export type TopologySpec = Value<typeof topologySpec>

/** The progress of a task's state stores: the sum of its changelog offsets. */
export const taskOffset = shape({
  subtopologyId: text,
  partition,
  /** The sum. */
  offset: count,
})
export type TaskOffset = Value<typeof taskOffset>

/** The endpoint at which a process serves interactive queries. */
export const userEndpoint = shape({
  /** The endpoint's address. */
  host: text,
  port: count,
})
export type UserEndpoint = Value<typeof userEndpoint>

/** The member fields that are specific to streams groups. */
export const describedStreamsMember = shape({
  processId: text,
  /** Epoch of the topology that the member runs. */
  topologyEpoch: integer,
  /** The process's endpoint for interactive queries. */
  endpoint: optional(userEndpoint),
  /** Tags that describe the process. */
  clientTags: dictionary(text),
  tasks: taskSets,
  /** The tasks that the member will own once the group is stable. */
  targetTasks: taskSets,
  /** The changelog offsets of its stores. */
  taskOffsets: list(taskOffset),
  /** The changelog end offsets known to the member. */
  taskEndOffsets: list(taskOffset),
})
export type DescribedStreamsMember = Value<typeof describedStreamsMember>

/** Joining with a topology, or describing it, requires Describe on all of its topics (KIP-1071). */
export function topologyDenial(
  access: Permissions,
  topology: TopologySpec | undefined,
): Rejection | undefined {
  return (topology?.subtopologies ?? [])
    .flatMap((part) => [
      ...part.sourceTopics,
      ...part.repartitionSinkTopics,
      ...[...part.repartitionSourceTopics, ...part.changelogTopics].map(({ name }) => name),
      ...part.copartitionGroups.flatMap(({ topics }) => topics),
    ])
    .map((name) => access.denial('describe', { type: 'topic', name }))
    .find((denial) => denial !== undefined)
}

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
