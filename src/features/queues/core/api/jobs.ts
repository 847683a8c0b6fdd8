/**
 * The state of a queue's individual jobs. Most of it follows from a share group's delivery state. Workers report the
 * rest with their acknowledgements, and the partition leader stores it with that state (`features/queues/core/coordinator`).
 */
import {
  copiedBytes,
  count,
  enumOf,
  list,
  nonEmptyList,
  offset,
  optional,
  partition,
  shape,
  text,
  topicId,
  trueOrAbsent,
  type Value,
} from '../../../../protocol/core/api/shape.ts'
import { needsGroup, isNode } from '../../../../protocol/core/api/guards.ts'
import { defineOperation } from '../../../../protocol/core/api/operation.ts'

/** Size limits of what a worker reports about one job. */
export const resultBytesMax = 65_536
export const progressBytesMax = 1024
const jobErrorLengthMax = 1024
export const jobRetentionMsMax = 366 * 86_400_000
/** How many retries of a dead job its ID follows. */
export const successorsMax = 100
/** Why an attempt has failed that no worker acknowledged. */
export const lostLockFailure = 'its worker crashed or was unresponsive, and lost its lock'
/** Maximum jobs in one response. */
export const jobCountMax = 2000

/** A job is `unknown` once it has left its partition and the share coordinator no longer knows how. */
const jobState = enumOf(
  ['waiting', 'running', 'retrying', 'completed', 'dead', 'cancelled', 'unknown'],
  'unknown',
)
export type StoredJobState = Value<typeof jobState>

/** What a member says about the one record of an acknowledgement. On a `discard`, it marks a cancellation. */
export const jobReport = shape({
  /** For a record of a retry topic: the job that it retries. `originId` is the topic ID within the job's ID. */
  job: optional(
    shape({
      topicId,
      partition,
      offset,
      /** The topic ID within the job's ID. */
      originId: text,
    }),
  ),
  /** The job's attempts so far. Default: the record's delivery count. */
  attempts: optional(count),
  /** Why the attempt failed, in at most 1,024 characters. */
  failure: optional(text),
  /** With `accept`: the job is not complete, but continues in the retry topic after this delay. */
  delayMs: optional(count),
  /** JSON of at most 1,024 bytes. */
  progress: optional(copiedBytes),
  /** JSON of at most 65,536 bytes. */
  result: optional(copiedBytes),
  /** Why the result is missing, in at most 1,024 characters. */
  resultError: optional(text),
  /** How long the job's status is kept, at most 366 days. Absent: 7 days. */
  retentionMs: optional(count),
  /** With `retry`: the record of the same topic in which the dead job continues. */
  successor: optional(shape({ partition, offset })),
  /** With `accept`, `reject` or `discard`: only the job's flow knows its state from now on. */
  continuesInFlow: optional(trueOrAbsent),
  /** With `discard`: only the job's flow knows how this run has ended, so the record is forgotten whatever its outcome. */
  hasEndedInFlow: optional(trueOrAbsent),
})
export type JobReport = Value<typeof jobReport>

const jobChange = shape({
  /** The record's offset in the partition that is saved. */
  offset,
  /** `moved` is a move to the retry topic, and `updated` any other change of an unfinished job. */
  event: enumOf(['updated', 'moved', 'completed', 'dead', 'cancelled', 'retried']),
  /** For `cancelled`: the state that the record had. Absent if it had left the partition. */
  cancelledIn: optional(jobState),
  report: jobReport,
})
export type JobChange = Value<typeof jobChange>

/** What has happened to the jobs of a partition since its last save. */
export const jobChanges = shape({
  /** In the order in which they happened. */
  changes: list(jobChange),
  /** The leader had no capacity for changes below this offset. */
  droppedEnd: count,
  /** Jobs below this offset were purged. */
  purgedEnd: count,
})
export type JobChanges = Value<typeof jobChanges>

const jobDescription = shape({
  partition,
  offset,
  /** The topic ID within the ID of the job at this position. */
  originId: text,
  state: jobState,
  /** Attempts so far, including a running one. */
  attempts: count,
  /** For an unfinished job: the last attempt that a worker has reported. Later deliveries may not have started. */
  reportedAttempts: optional(count),
  /** The state follows from the group's position alone, so the offset may hold no job at all. */
  isInferred: optional(trueOrAbsent),
  /** The group has no delivery state for the partition. It may not exist. */
  isUnread: optional(trueOrAbsent),
  /** The state is unknown, and statuses up to this offset were evicted within their retention. */
  isEvicted: optional(trueOrAbsent),
  /** Why the last failed attempt failed. */
  lastError: optional(text),
  /** When a retrying job is due, in ms since the Unix epoch. */
  nextAttemptAtMs: optional(count),
  /** When the job ended, in ms since the Unix epoch. */
  finishedAtMs: optional(count),
  /** The last reported progress. */
  progress: optional(copiedBytes),
  /** The reported result. A listing omits it. */
  result: optional(copiedBytes),
  /** Why the result is missing. */
  resultError: optional(text),
  /** The state in which a cancelled job was cancelled. */
  cancelledIn: optional(jobState),
  /** The unfinished record of a retry topic that a worker has acquired for this job. */
  retry: optional(shape({ topicId, partition, offset })),
  /** The job was dead and continues in this record of its topic. Its own state is then `unknown`. */
  successor: optional(shape({ partition, offset })),
})
export type JobDescription = Value<typeof jobDescription>

/** Offsets without a job, such as transaction markers, may count as jobs except in the response's `exactStates`. */
const offsetCounts = shape({
  /** The waiting jobs. */
  waiting: count,
  /** The running jobs. */
  running: count,
  /** The retrying jobs. */
  retrying: count,
  /** The completed jobs. */
  completed: count,
  /** The dead jobs. */
  dead: count,
  /** The cancelled jobs. */
  cancelled: count,
})
export type OffsetCounts = Value<typeof offsetCounts>

/** The jobs from `first` to `last` of one partition, inclusive. */
export const jobRange = shape({
  partition,
  /** The first offset. */
  first: offset,
  /** The last offset, inclusive. */
  last: offset,
})
export type JobRange = Value<typeof jobRange>

const jobBounds = shape({ partition, startOffset: offset, endOffset: offset })
export type JobBounds = Value<typeof jobBounds>

const jobListing = shape({
  state: jobState,
  /** Maximum number of jobs. */
  countMax: count,
  partitions: nonEmptyList(jobBounds),
  /** Also counts the offsets in every state. With `exactStates`, it only counts. */
  wantsCounts: optional(trueOrAbsent),
  /**
   * The states in which offsets without a committed record are left out. A list supports waiting, completed and
   * cancelled.
   */
  exactStates: nonEmptyList(jobState),
  /** Leaves the counts of all states but `waiting` incomplete, which is cheaper. */
  isWaitingOnly: optional(trueOrAbsent),
  /** Leaves a count unchecked if a leader would have to read tiered data, or much of its log. */
  isQuick: optional(trueOrAbsent),
})
export type JobListing = Value<typeof jobListing>

/** The states that can have any number of offsets without a job. */
export const listedByLeaders: readonly StoredJobState[] = ['waiting', 'completed', 'cancelled']

/** The offsets of a partition that are in a state if they hold a job. `ranges` is from `packRanges`. */
const inferredJobs = shape({
  partition,
  state: jobState,
  /** Encoded like the `ranges` of a record query. */
  ranges: copiedBytes,
})
export type InferredJobs = Value<typeof inferredJobs>

/** Both the request of a client, which any broker takes, and its forwarded form, `read-jobs`. */
export const describeJobs = defineOperation({
  service: 'Queues',
  handledBy: 'any-broker',
  isRead: true,
  request: shape({
    groupId: text,
    topicId,
    jobs: list(shape({ partition, offset })),
    /** Also requests `unfinished`, for the jobs of these partitions below these offsets. */
    unfinishedBefore: nonEmptyList(shape({ partition, offset })),
    /** Lists the jobs in one state instead, between these offsets of each partition. */
    listing: optional(jobListing),
  }),
  /** For `jobs`, the results of a non-empty prefix. The caller sends another request for the rest. */
  response: shape({
    /** The listed jobs, or a non-empty prefix of the requested ones. */
    jobs: list(jobDescription),
    /** Set if the listing requests them. */
    counts: optional(offsetCounts),
    /** Those of the listing's `exactStates` that were checked completely. */
    exactStates: nonEmptyList(jobState),
    /** A repeated request continues the check of the others. A list has no jobs until then. */
    isPending: optional(trueOrAbsent),
    /** The offsets that the check has removed from `counts`. */
    emptyCount: optional(count),
    /** From the share coordinator, for `exactStates`: the offsets to check. `jobs` then omits them. */
    inferred: optional(
      shape({
        /** One entry for each partition and state. */
        entries: list(inferredJobs),
      }),
    ),
    /** The result for `unfinishedBefore`. */
    unfinished: nonEmptyList(jobRange),
    /** The topic's partition count when the group started to read it, if that is known. */
    firstPartitionCount: optional(count),
    /** The share coordinator cannot track more jobs of the group in a long backoff. */
    isBackoffFull: optional(trueOrAbsent),
    /** The counts lack finished jobs, because statuses were evicted within their retention. */
    hasEvicted: optional(trueOrAbsent),
    /** For `unfinishedBefore`: no purge has reached this offset in any of those partitions. Absent if there was none. */
    purgedEnd: optional(offset),
  }),
  // Errors and results are as confidential as the records themselves.
  permission: (access, request) =>
    needsGroup('describe')(access, request) ?? access.denialByTopicId('read', request.topicId),
})
export type DescribeJobsRequest = Value<typeof describeJobs.request>
export type DescribeJobsResponse = Value<typeof describeJobs.response>

/** The request that checks the offsets of a group's lag, and skips the finished jobs before them. */
export function lagCountRequest(
  queue: Pick<DescribeJobsRequest, 'groupId' | 'topicId'>,
  listing: Pick<JobListing, 'partitions' | 'exactStates' | 'isQuick'>,
): DescribeJobsRequest {
  return {
    ...queue,
    jobs: [],
    listing: { state: 'waiting', countMax: 0, wantsCounts: true, isWaitingOnly: true, ...listing },
  }
}

/** What a report takes in a request, with an allowance for its small fields. */
export function reportBytes({ failure, progress, result, resultError }: JobReport): number {
  const textLength = (failure?.length ?? 0) + (resultError?.length ?? 0)
  return 192 + 3 * textLength + (progress?.length ?? 0) + (result?.length ?? 0)
}

/** Whether a report is within the size limits. */
export function isValidReport(report: JobReport): boolean {
  const { failure = '', resultError = '', progress, result, retentionMs = 0 } = report
  return (
    Math.max(failure.length, resultError.length) <= jobErrorLengthMax &&
    (progress?.length ?? 0) <= progressBytesMax &&
    (result?.length ?? 0) <= resultBytesMax &&
    retentionMs <= jobRetentionMsMax &&
    (report.attempts ?? 0) <= 0xffffffff
  )
}

/** `describeJobs` from a broker to the leader that holds the state. */
export const readJobs = defineOperation({
  service: 'Queues',
  handledBy: 'partition-leader',
  isRead: true,
  request: describeJobs.request,
  response: describeJobs.response,
  permission: isNode,
  // Only brokers send it, and they retry.
  addresses: undefined,
})
