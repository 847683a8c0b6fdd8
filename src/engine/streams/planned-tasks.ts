/** The types of an application's task plan. `task-plan.ts` builds it. */
import { type TopicId } from '../../base/id.ts'
import { type StoreSpec } from '../../core/topology/stores/store.ts'
import { type Subtopology } from '../../core/topology/topology.ts'
import { type Admin } from '../client/admin.ts'
import { type ClusterView } from '../client/cluster-view.ts'
import { type Deadline } from '../client/waiting.ts'
import { type AppSchemas } from './app-schemas.ts'
import { type TopicLimits } from './topic-limits.ts'

/** A topic, with the name that operators use and the one that it has in the cluster. */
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
  /** The topics that it reads, each in this partition. */
  readonly topics: readonly TaskTopic[]
  /** Its stores, and the changelog of each. */
  readonly changelogs: ReadonlyMap<StoreSpec, TaskTopic>
}

/** All tasks, and the topic by which they are shared out. */
export interface TaskPlan {
  readonly tasks: readonly PlannedTask[]
  /**
   * A topic with one partition for each task: whom the group gives partition 5 runs task 5, and answers what
   * is asked there.
   */
  readonly tasksTopic: TaskTopic
  readonly globalTopics: readonly TaskTopic[]
  /** The limits of the topics that tasks write, changelogs included, by the topics' names in the cluster. */
  readonly limits: ReadonlyMap<string, TopicLimits>
  /** The name in the cluster of a topic that operators name. */
  readonly fullNameOf: (topic: string) => string
  /** Absent when no serde of the topology has a schema. */
  readonly schemas?: AppSchemas
}

export interface PlanParts {
  readonly cluster: ClusterView
  readonly admin: Admin
  readonly applicationId: string
  readonly deadline: Deadline
  /** The topic of all dead letters. Absent when a function chooses one for each. */
  readonly deadLetter: string | undefined
}
