/**
 * The calls that the client makes into features, as `cluster.hooks`. One feature supplies each hook. Without that
 * feature, the cluster has none of the things that the hook would find.
 */
import { type Offset, type PartitionIndex, type TopicId } from '../base/id.ts'
import { type ItemError, type Outcome } from '../protocol/core/api/error-code.ts'
import { type Deadline } from './cluster/deadline.ts'
import { type Scheduler, type SchedulerDeps } from './producer/scheduler.ts'
import { type CallOptions } from './records.ts'

export interface ClientHooks {
  readonly newScheduler?: (deps: SchedulerDeps) => Scheduler
  readonly shareGroups?: ShareGroups
  /** The number of scheduled records that are not yet due, for each topic that has any. */
  readonly scheduledCounts?: (
    call: CallOptions,
  ) => Promise<readonly { readonly topic: string; readonly waitingCount: number }[]>
  /** The names of a topic's schedules. */
  readonly schedulesOf?: (topic: string, call: CallOptions) => Promise<readonly string[]>
  /** The subjects of a topic that have a schema. */
  readonly subjectsOf?: (topic: string, call: CallOptions) => Promise<readonly string[]>
  readonly hasTable?: (topicId: TopicId | undefined, deadline: Deadline) => Promise<boolean>
}

/** What `admin.groups` does differently for a share group (KIP-932). */
export interface ShareGroups {
  /** Returns every partition that the group has consumed. */
  readonly offsets: (
    groupId: string,
    deadline: Deadline,
  ) => Promise<Outcome<{ readonly partitions: readonly ShareOffset[] }>>
  /** Sets the start offsets of a group without members. A partition without `startOffset` loses its state. */
  readonly alterOffsets: (
    request: { readonly groupId: string; readonly partitions: readonly ShareStart[] },
    deadline: Deadline,
  ) => Promise<Outcome<{ readonly partitions: readonly { readonly error?: ItemError }[] }>>
  /** Returns undefined if scheduled records cannot be counted. */
  readonly backlogOf: (
    topics: readonly string[],
    call: CallOptions,
  ) => Promise<readonly ScheduledBacklog[] | undefined>
  /** Called after a group of any type was deleted. */
  readonly onDeleted: (groupId: string, deadline: Deadline) => Promise<void>
}

interface ShareStart {
  readonly topicId: TopicId
  readonly partition: PartitionIndex
  readonly startOffset?: Offset
}

export interface ShareOffset extends Required<ShareStart> {
  readonly lag?: number
  readonly inFlightCount: number
  readonly retryCount: number
  readonly deadCount: number
}

/** The scheduled records that one of a share group's topics will receive. */
export interface ScheduledBacklog {
  /** Name of the topic: the queue's own for delayed jobs, or its retry topic for jobs in a long backoff. */
  readonly topic: string
  /** Number of records that are not yet due. */
  readonly count: number
}
