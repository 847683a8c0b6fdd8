/** The public types of the calls that find, list, cancel and await a queue's jobs. */
import { type CallOptions } from '../../../../../client/records.ts'
import { type NamedTopic } from '../../../../../client/topic-handle.ts'

/** A job's ID, or the `uniqueId` with which it was added. That selects the latest job that has taken it. */
export type JobSelector = string | { readonly uniqueId: string }

/** The states that every job can have, in the order of its life cycle. */
export const jobStates = [
  'scheduled',
  'waiting',
  'running',
  'retrying',
  'completed',
  'dead',
  'cancelled',
] as const

/**
 * The state of a job in one share group. A `running` job is held by a worker, which may not have started it yet. A
 * `dead` job was dead-lettered or skipped. Only a parent in a flow is `waiting-children`.
 *
 * @useDeclaredType
 */
export type JobState = (typeof jobStates)[number] | 'waiting-children'

export const listedStates: readonly JobState[] = [...jobStates, 'waiting-children']

/** A job and its state in one share group. */
export interface JobInfo {
  /** The ID by which the job was requested, or in a listing the one that its handler receives. */
  readonly id: string
  /** The topic that holds the job, which depends on its priority level. */
  readonly topic: string
  /** The job's state. */
  readonly state: JobState
  /** Attempts so far, including a running one. */
  readonly attempts: number
  /** Index of the partition. Absent for a job that was cancelled while it was scheduled. */
  readonly partition?: number
  /** Offset of the record. Absent until the job is in its topic. */
  readonly offset?: number
  /** The message of the last failed attempt, with those of its causes, truncated to 1,000 characters. */
  readonly lastError?: string
  /** When a scheduled or retrying job is due, in ms since the Unix epoch. */
  readonly nextAttemptAtMs?: number
  /** When the job ended, in ms since the Unix epoch. Absent if its first attempt succeeded without `results`. */
  readonly finishedAtMs?: number
  /** The last value that a handler passed to `reportProgress`. */
  readonly progress?: unknown
  /** What the handler returned, if its worker has `results`. A listing omits it. */
  readonly result?: unknown
  /** Why the result of a completed job was not stored. */
  readonly resultError?: string
  /** The serialized key, truncated to 1024 bytes. Like the next three fields, absent once retention has deleted the record. */
  readonly key?: Uint8Array | undefined
  /** The serialized value, truncated to 1024 bytes. */
  readonly value?: Uint8Array | undefined
  /** Size of the untruncated value, in bytes. */
  readonly valueBytes?: number
  /** The record's timestamp, in ms since the Unix epoch. */
  readonly timestampMs?: number
}

/** Options of a call about one job. */
export interface JobOptions extends CallOptions {
  /** The share group. Each group that reads a topic has its own state for every job. */
  readonly group: string
}

/** The number of a queue's jobs in each state. A finished job counts while its status is kept, and a dead one until it is retried or deleted. */
export type JobCounts = Readonly<Record<Exclude<JobState, 'waiting-children'>, number>> & {
  /** The parents that wait for their children. Absent if there are none. */
  readonly waitingChildren?: number
  /**
   * The states whose counts are only upper limits, because they may include transaction markers and aborted or compacted
   * jobs. `dead` may also be too low, if its dead-letter topic was not read to the end. Absent if all counts are exact.
   */
  readonly approximate?: readonly JobState[]
  /** Statuses were evicted at the memory limit. The finished states are then in `approximate`, and may be too low. */
  readonly hasEvicted?: boolean
}

/** Options of a count of jobs. */
export interface JobCountOptions extends CallOptions {
  /** The states to count exactly. Without `completed`, the brokers need not read the queue's history. Default: all. */
  readonly exact?: readonly JobState[] | undefined
  /**
   * For polling: leaves a state approximate if a broker would have to read tiered data, or more than about 256 MiB of a
   * partition. Default `false`.
   */
  readonly quick?: boolean | undefined
}

/** Options of `queues.getJob`. */
export interface GetJobOptions extends JobOptions {
  /** Returns the key and the value without truncating them. Default `false`. */
  readonly wholeRecord?: boolean | undefined
}

/** Options of `queues.cancelJob`. */
export interface CancelJobOptions extends JobOptions {
  /** Accepts a group whose first worker has not started yet. Default `false`, so that a mistyped name is rejected. */
  readonly allowNewGroup?: boolean | undefined
  /** Whether the deduplication window of a delivered job ends. Default: only if no other share group reads the topic. */
  readonly releaseDeduplicationId?: boolean | undefined
  /** Reports whether the job can be cancelled, checks the ACLs on the queues of its flow, and changes nothing. Default false. */
  readonly validateOnly?: boolean | undefined
}

/** Options of `queues.listJobs`. */
export interface JobListOptions extends JobOptions {
  /** The state of the jobs to list. */
  readonly state: JobState
  /** Only the jobs with this key, among the first 1000 of each priority level. Default: all keys. */
  readonly key?: string | undefined
  /** Maximum number of jobs, up to 1000. Default 100. */
  readonly countMax?: number | undefined
}

/** The result of `queues.cancelJob`. */
export interface CancelledJob {
  /** True if this or an earlier call has cancelled the job. False if it had already ended, or was not found. */
  readonly isCancelled: boolean
  /** The state in which the job was cancelled, or else its final state. Undefined if it was not found. */
  readonly state: JobState | undefined
}

/** Options of `queues.retryJob`. */
export interface RetryJobOptions extends JobOptions {
  /** The `deadLetter` topic of the group's workers. The job's record there is marked as retried. Default: `TOPIC.GROUP.dead` or `TOPIC.dead`. */
  readonly deadLetter?: NamedTopic | undefined
  /** The `retry.topic` of the group's workers. Default: `TOPIC.GROUP.retry`. */
  readonly retryTopic?: NamedTopic | undefined
  /** Retries a dead job even if other groups, sinks or a table read its topic, and receive it again. Default false. */
  readonly allGroups?: boolean | undefined
  /** Checks that a dead job can run again and would reach no other group, and changes nothing. Default false. */
  readonly validateOnly?: boolean | undefined
}

/** The result of `queues.retryJob`. */
export interface RetriedJob {
  /** True if the job was scheduled, retrying or dead, and is now due. A job stays dead while another has its `uniqueId`. */
  readonly isRetried: boolean
  /** The job's state before the call. Undefined if it was not found. */
  readonly state: JobState | undefined
}
