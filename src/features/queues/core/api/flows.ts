/**
 * The operations and limits of flows: jobs that wait for other jobs. The leader of a partition of `__scheduled` stores
 * each flow, and decides its transitions (`features/queues/core/flow`).
 */
import { notAudited, onGroup } from '../../../../protocol/core/api/audited-change.ts'
import { rejectCount } from '../../../../protocol/core/api/entry-limits.ts'
import { defineOperation } from '../../../../protocol/core/api/operation.ts'
import {
  copiedBytes,
  count,
  enumOf,
  error,
  flag,
  list,
  offset,
  optional,
  partition,
  shape,
  text,
  topicId,
  trueOrAbsent,
  type Value,
} from '../../../../protocol/core/api/shape.ts'
import { describesScheduled, scheduleCaller, scheduledPartition } from './scheduled.ts'

export const flowLimits = {
  /** The jobs of one flow, and so the children of one parent. */
  jobCountMax: 1_000_000,
  /** The levels of a flow, and so the length of a chain. */
  depthMax: 100,
  /** How often one job may wait for children. */
  stepCountMax: 100,
  queueCountMax: 100,
  /** The key, value and headers of one job. */
  jobBytesMax: 1024 * 1024,
  /** The longest pause between two parts of a group. */
  stagingMsMax: 600_000,
} as const

/** The most changes or queries in a request, jobs in a part, and children or jobs in a page. */
export const flowItemCountMax = 1000
/** A part ends with the job that reaches this size, and so does a page. */
export const flowPartBytes = 512 * 1024

/** The record of a job in a flow. */
const flowRecord = shape({
  /** The topic of the job's priority level. */
  topic: text,
  key: optional(copiedBytes),
  value: copiedBytes,
  headers: list(shape({ header: text, value: optional(copiedBytes) })),
})
export type FlowRecord = Value<typeof flowRecord>

/** A job to add to a flow. */
const newFlowJob = shape({
  record: flowRecord,
  /** The index of its parent in the group. Parents must not decrease. Absent for the jobs of the top level. */
  parent: optional(count),
  /** The job is a parent, even if no child follows. */
  isParent: optional(trueOrAbsent),
  /** Its parent runs even if it fails. */
  isOptional: optional(trueOrAbsent),
  /** The job is due this many ms after it has become ready. */
  delayMs: optional(count),
  /** The job is not due before this time, in ms since the Unix epoch. */
  deliverAtMs: optional(count),
})
export type NewFlowJob = Value<typeof newFlowJob>

/** Where a job's record is in its queue. */
const ticketPosition = shape({ topicId, partition, offset })
export type TicketPosition = Value<typeof ticketPosition>

/** Some jobs of a group, which is the jobs that one call adds. They start once its last part is stored. */
const flowPart = shape({
  /** A unique ID of 22 characters. A repeated part has no effect. */
  group: text,
  /** The index of the first of these jobs in the group. */
  first: count,
  /** At most 1,000 jobs. */
  jobs: list(newFlowJob),
  /** The group is complete. */
  isLast: flag,
})
export type FlowPart = Value<typeof flowPart>

/** How a run has ended. The limits are those of an acknowledgement's report. */
const flowReport = shape({
  /** The attempts of this run. */
  attempts: optional(count),
  /** Why the last failed attempt failed. */
  failure: optional(text),
  /** The last progress, as JSON. */
  progress: optional(copiedBytes),
  /** The result, as JSON. */
  result: optional(copiedBytes),
  /** Why the result is missing. */
  resultError: optional(text),
  /** For a root: how long the finished flow is kept. Absent: one day. */
  retentionMs: optional(count),
})

/** One transition of a flow. */
const flowChange = shape({
  /**
   * - `add`: stores a part of a new flow.
   * - `suspend`: stores a part of the children of a running job, which continues after them.
   * - `complete`, `fail`: ends a run of a job.
   * - `cancel`: cancels a job and its descendants.
   * - `retry`: restarts a dead job and its failed descendants, or ends a delay.
   * - `supersede`: keeps a run from being retried, because another job is about to take its `uniqueId`.
   */
  action: enumOf(['add', 'suspend', 'complete', 'fail', 'cancel', 'retry', 'supersede']),
  /** The queue of the job. */
  queue: text,
  /** The ID of the job. Empty for `add`. */
  jobId: text,
  /** The run in the job's `sluice-flow` header, or 0 if it has none. */
  run: count,
  /** For `add` and `suspend`. */
  part: optional(flowPart),
  /** For `complete` and `fail`. */
  report: optional(flowReport),
  /** For the last part of `suspend`. */
  position: optional(ticketPosition),
  /** For the last part of `suspend`, if the job is in no flow yet. */
  record: optional(flowRecord),
  /** For `suspend`: the share group delivers the first record of a finished job again, so the job starts over. */
  isReplay: optional(trueOrAbsent),
  /** For `cancel`: whether the job's deduplication window ends. Absent: only if no other share group reads the topic. */
  releasesWindow: optional(flag),
  /** For `cancel` and `retry`: changes nothing unless the job is dead. `cancel` also spares a job with unfinished descendants. */
  onlyIfDead: optional(trueOrAbsent),
})
export type FlowChange = Value<typeof flowChange>

/** A `queued` job is in its queue or on its way there, and its share group knows more. */
const flowJobState = enumOf([
  'waiting-children',
  'scheduled',
  'queued',
  'completed',
  'dead',
  'cancelled',
])
export type FlowJobState = Value<typeof flowJobState>

/** The result of one transition. */
const flowChanged = shape({
  /** Why nothing was changed. */
  error: optional(error),
  /** The transition has happened, in this request or an earlier one. */
  isDone: flag,
  /** The job's state before the transition. Absent if the partition has no such job. */
  state: optional(flowJobState),
  /** For `cancel`: an earlier request had cancelled the job. */
  isRepeated: optional(trueOrAbsent),
  /** For `cancel`: some jobs of the flow may still start. The caller repeats the request. */
  isStopping: optional(trueOrAbsent),
  /** For a stale `suspend`: the job has finished, and its record has left the queue unless the offsets were reset. */
  mayBeReplay: optional(trueOrAbsent),
})
export type FlowChanged = Value<typeof flowChanged>

/** Adds flows, and ends, suspends, cancels or retries their jobs. */
export const changeFlows = defineOperation({
  service: 'Scheduled',
  handledBy: 'partition-leader',
  carriesRecords: true,
  request: shape({
    /** The partition of `__scheduled`. */
    partition,
    /** At most 1,000 changes. */
    changes: list(flowChange),
    /** The client for which a node forwards the request. Ignored unless the caller may act as a node. */
    onBehalfOf: optional(scheduleCaller),
  }),
  response: shape({
    /** Results for a non-empty prefix of the changes. The caller sends another request for the rest. */
    results: list(flowChanged),
  }),
  // Only the leader knows the queues of a flow, so it authorizes the changes (`flow-changes.ts`).
  permission: describesScheduled,
  limit: ({ changes }) => rejectCount(changes.length, 'changes', flowItemCountMax),
  addresses: scheduledPartition,
  writtenBytes: ({ changes }) => changes.reduce((sum, change) => sum + changeBytes(change), 0),
  audit: ({ request, response }) =>
    response.results.flatMap(({ isDone, isRepeated }, index) => {
      const { action, queue = '', jobId } = request.changes[index] ?? {}
      const isAdministrative = action === 'cancel' || action === 'retry'
      return isAdministrative && isDone && isRepeated !== true
        ? onGroup('read', queue, `${action} job ${jobId} and its descendants`)
        : notAudited()
    }),
})
export type ChangeFlowsRequest = Value<typeof changeFlows.request>
export type ChangeFlowsResponse = Value<typeof changeFlows.response>

/** A job as its flow knows it. */
const flowJobView = shape({
  /** The ID of the job. */
  jobId: text,
  /** The topic of its priority level. Empty if the caller may not read it, and the job's contents are then absent. */
  topic: text,
  state: flowJobState,
  /** How many records the job has had in its queue. */
  run: count,
  /** How often the job has begun to wait for children. */
  step: count,
  /** The attempts of its last run, once that has ended. */
  attempts: count,
  /** Its parent runs even if it fails. */
  isOptional: optional(trueOrAbsent),
  /** The number of children in each step. */
  childCounts: list(count),
  /** The children of the last step that it still waits for, including the failed ones. */
  undoneCount: count,
  /** The required children of the last step that are dead or cancelled. */
  failedCount: count,
  /** The job is dead, but some of its descendants may still run. */
  hasUnfinishedDescendants: optional(trueOrAbsent),
  /** The record of a `queued` job, once it is delivered. */
  position: optional(ticketPosition),
  /** When a scheduled job is due, or a finished one ended, in ms since the Unix epoch. */
  atMs: optional(count),
  /** Why the job is dead, or its last failed attempt failed. */
  lastError: optional(text),
  /** The last reported progress of a finished job. */
  progress: optional(copiedBytes),
  /** The result of a completed job. */
  result: optional(copiedBytes),
  /** Why the result is missing. */
  resultError: optional(text),
  /** The job's key. */
  key: optional(copiedBytes),
  /** The job's value. */
  value: optional(copiedBytes),
  /** Length of the whole value. */
  valueBytes: optional(count),
  /** What the job's cancellation has said about its deduplication window. */
  releasesWindow: optional(flag),
})
export type FlowJobView = Value<typeof flowJobView>

/** What to report about one job. */
const flowQuery = shape({
  /** The queue of the job. */
  queue: text,
  /** The ID of the job. */
  jobId: text,
  /** Describes the root of the job's flow instead. */
  wantsRoot: optional(trueOrAbsent),
  /** Includes up to this many bytes of the keys and values. */
  valueBytesMax: count,
  /** Returns the denial that a cancellation or retry of the job would get. */
  checksChange: optional(trueOrAbsent),
  /** Includes the results. */
  wantsResults: optional(trueOrAbsent),
  /** The caller acts on this run, so the leader confirms its leadership unless the job has reached it. */
  run: optional(count),
  /** Also requests a page of the children of one step. */
  page: optional(
    shape({
      /** The step, from 1. */
      step: count,
      /** The index of the first child. */
      first: count,
      /** At most 1,000. */
      countMax: count,
    }),
  ),
})
export type FlowQuery = Value<typeof flowQuery>

/** The result of one query. */
const flowFound = shape({
  /** Why the caller may not see the job. */
  error: optional(error),
  /** Absent if the partition has no such job. */
  job: optional(flowJobView),
  /** The requested children, or a non-empty prefix of them. */
  children: list(flowJobView),
  /** For `checksChange`: the job is dead, and a retry would run it again. */
  isRestartable: optional(trueOrAbsent),
})
export type FlowFound = Value<typeof flowFound>

/** Describes jobs of flows with their children, or lists the jobs of a queue that only flows know. */
export const describeFlows = defineOperation({
  service: 'Scheduled',
  handledBy: 'partition-leader',
  isRead: true,
  carriesRecords: true,
  request: shape({
    /** The partition of `__scheduled`. */
    partition,
    /** At most 1,000 queries. */
    queries: list(flowQuery),
    /** Counts a queue's jobs that wait for children, are dead or are cancelled, and lists those in one of these states. */
    listing: optional(
      shape({
        /** The name of the queue. */
        queue: text,
        /** The state of the jobs to list. */
        state: enumOf(['waiting-children', 'dead', 'cancelled']),
        /** At most 1,000. */
        countMax: count,
        /** Begins with the newest jobs, instead of the oldest. */
        isNewestFirst: optional(trueOrAbsent),
        /** The `cursor` of the previous page of the oldest jobs. */
        after: optional(text),
      }),
    ),
    /** The client for which a node forwards the request. Ignored unless the caller may act as a node. */
    onBehalfOf: optional(scheduleCaller),
  }),
  response: shape({
    /** Results for a non-empty prefix of the queries. The caller sends another request for the rest. */
    results: list(flowFound),
    /** The listed jobs. */
    listed: list(flowJobView),
    /** The jobs of the listing's queue that wait for children. */
    waitingCount: count,
    /** The dead jobs of the listing's queue. */
    deadCount: count,
    /** The cancelled jobs of the listing's queue. */
    cancelledCount: count,
    /** Set if more jobs may follow the listed ones. */
    cursor: optional(text),
  }),
  // The leader authorizes each job by its own queue (`flow-views.ts`).
  permission: describesScheduled,
  limit: ({ queries }) => rejectCount(queries.length, 'queries', flowItemCountMax),
  addresses: scheduledPartition,
})
export type DescribeFlowsRequest = Value<typeof describeFlows.request>
export type FlowListing = NonNullable<DescribeFlowsRequest['listing']>
export type DescribeFlowsResponse = Value<typeof describeFlows.response>

export function flowRecordBytes({ key, value, headers }: FlowRecord): number {
  let bytes = (key?.length ?? 0) + value.length
  for (const header of headers) bytes += header.header.length + (header.value?.length ?? 0) + 2
  return bytes
}

/** The size of the records and the result in a change. */
export function changeBytes({ part, record, report }: FlowChange): number {
  let bytes = (record ? flowRecordBytes(record) : 0) + (report?.result?.length ?? 0)
  for (const job of part?.jobs ?? []) bytes += flowRecordBytes(job.record)
  return bytes
}
