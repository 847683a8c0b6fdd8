/** The types of an application's task plan: its tasks and their topics. `task-planner.ts` builds the plan. */
import { type TopicId } from '../../../../base/id.ts'
import { type StoreSpec } from '../../core/topology/stores/store.ts'
import { type TopicPartitioning } from './partitioner-check.ts'
import { type Subtopology } from '../../core/topology/topology.ts'
import { type Admin } from '../../../../client/admin/admin.ts'
import { type ClusterView } from '../../../../client/cluster/cluster-view.ts'
import { type Deadline } from '../../../../client/cluster/deadline.ts'
import { type AppSchemas } from './app-schemas.ts'
import { type TopicLimits } from './topic-limits.ts'
import { type TimeGap } from '../../core/topology/time/time-gaps.ts'
import { type TimePlan } from '../../core/topology/time/time-plan.ts'

/** A topic, with its name in the topology (`name`) and in the cluster (`fullName`). */
export interface TaskTopic {
  readonly name: string
  readonly fullName: string
  readonly id: TopicId
  readonly partitionCount: number
}

/** One subtopology for one partition. */
export interface PlannedTask {
  /** Subtopology and partition, as in Kafka Streams: `0_3`. */
  readonly id: string
  readonly part: Subtopology
  readonly partition: number
  /** The task's source topics. It reads `partition` of each. */
  readonly topics: readonly TaskTopic[]
  /** The changelog topic of each of the task's stores. */
  readonly changelogs: ReadonlyMap<StoreSpec, TaskTopic>
}

/** All tasks of an application. Other modules identify a task by its index in `tasks`. */
export interface TaskPlan {
  /** Also with stream time, whose tasks must empty the reorder buffers. */
  readonly time: TimePlan
  readonly tasks: readonly PlannedTask[]
  /** True if the stores and repartition topics keep the fields of JSON keys in the order in which they were written. */
  readonly hasUnsortedKeys: boolean
  /** A topic with one partition per task, which carries that task's interactive queries. */
  readonly tasksTopic: TaskTopic
  /** Undefined if dropped records are discarded, or no operator can drop one. */
  readonly droppedTopic: string | undefined
  readonly globalTopics: readonly TaskTopic[]
  /** The input topics of each aggregate that reads a user's topic without a repartition, by operator. */
  readonly groupedTopics: ReadonlyMap<string, readonly TopicPartitioning[]>
  /** The joined and grouped topics, by their names in the topology. All tasks add what they learn. */
  readonly joinedTopics: ReadonlyMap<string, TopicPartitioning>
  /** The limits of the output and changelog topics, by full name. */
  readonly limits: ReadonlyMap<string, TopicLimits>
  /** Maps a topic's name in the topology to its name in the cluster. */
  readonly fullNameOf: (topic: string) => string
  /** Absent if no serde of the topology uses a schema. */
  readonly schemas?: AppSchemas
}

export interface PlanDeps {
  readonly cluster: ClusterView
  readonly admin: Admin
  readonly applicationId: string
  readonly deadline: Deadline
  /** The dead-letter topic. Undefined if there is none, or if `onError` chooses one per record. */
  readonly deadLetter: string | undefined
  readonly acceptChanges: readonly string[]
  readonly keepsDropped: boolean
  /** Undefined with stream time, to which gaps make no difference. */
  readonly acceptTimeGaps: readonly TimeGap[] | undefined
  /** Added to the config of each new changelog and repartition topic. */
  readonly topicConfig?: Readonly<Record<string, string>>
  /** True with exactly-once. */
  readonly isTransactional: boolean
}
