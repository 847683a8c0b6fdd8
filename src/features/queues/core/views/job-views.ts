/** The request and response schemas of the JSON API for the jobs and the limits of a queue. */
import {
  anything,
  between,
  described,
  enumOf,
  flag,
  integer,
  type Json,
  list,
  nullable,
  object,
  text,
} from '../../../../protocol/http/core/json-schema.ts'
import { jsonBytes, readableFields } from '../../../../protocol/http/core/views.ts'

const jobState = enumOf([
  'scheduled',
  'waiting',
  'running',
  'retrying',
  'completed',
  'dead',
  'cancelled',
  'waiting-children',
])
const group = described('The share group. Each group has its own state for every job.', text)

const jobFields = { group, id: described('The ID that add or send returned.', text) }
const unique = described(
  'The ID is the uniqueId with which the job was added. Default: false.',
  flag,
)
export const jobSelector = object(jobFields, { unique })

export const allGroups = described(
  'Retries even if groups that did not fail receive the records again. Default: false.',
  flag,
)
export const jobRetry = object(jobFields, { unique, allGroups })

export const jobsQuery = object(
  { group, state: jobState },
  {
    max: described('Maximum number of jobs. Default: 100.', between(1, 1000)),
    skip: described(
      'Omits this many jobs. A list ends after 1000 jobs, with these.',
      between(0, 999),
    ),
    key: described('Only jobs with this key, among the first 1000 of each priority level.', text),
  },
)

const flowMemberView = object(
  {
    depth: described('0 for the root. Each job is followed by its descendants.', integer),
    state: jobState,
    isOptional: flag,
    childCount: integer,
    unfinishedCount: described('The children that it waits for, with the failed ones.', integer),
    failedCount: integer,
    omittedCount: described('The children that the outline lacks.', integer),
  },
  {
    id: described('Like queue, absent if the caller may not read the queue.', text),
    queue: text,
    lastError: text,
  },
)
export type FlowMemberView = Json<typeof flowMemberView>

export const jobView = object(
  {
    id: text,
    topic: described('The topic that holds the job, which depends on its priority level.', text),
    state: jobState,
    attempts: integer,
    partition: nullable(integer),
    offset: described('Null until the job is in its topic.', nullable(integer)),
    timestampMs: nullable(integer),
    nextAttemptAtMs: described('When a scheduled or retrying job is due.', nullable(integer)),
    finishedAtMs: nullable(integer),
    lastError: nullable(text),
    progress: anything,
    result: described('What the handler returned. A listing omits it.', anything),
    resultError: described('Why the result was not stored.', nullable(text)),
    key: described('Key and value are truncated to 1024 bytes.', jsonBytes),
    value: jsonBytes,
    valueBytes: described('Null once the record is gone.', nullable(integer)),
  },
  {
    ...readableFields,
    blockedBy: described('Why a job is waiting. A listing omits it.', text),
    flow: described("An outline of the job's flow. A listing omits it.", list(flowMemberView)),
  },
)
export type JobView = Json<typeof jobView>

export const queueSelector = object({ group })

export const jobCountsView = object(
  {
    scheduled: integer,
    waiting: integer,
    running: integer,
    retrying: integer,
    completed: integer,
    dead: integer,
    cancelled: integer,
  },
  {
    waitingChildren: described('The parents that wait for children. Absent if none do.', integer),
    approximate: described(
      'The states whose counts are only upper limits, unless hasEvicted is set. Absent if all are exact.',
      list(jobState),
    ),
    hasEvicted: described(
      'Statuses were evicted at the memory limit, so the counts of finished jobs may be too low.',
      flag,
    ),
  },
)

export const queueCountsView = object({
  topic: text,
  group,
  counts: described('The jobs of all priority levels, by state.', nullable(jobCountsView)),
  problem: described('Why the jobs could not be counted.', nullable(text)),
})
export type QueueCountsView = Json<typeof queueCountsView>

const limits = {
  concurrency: described(
    'The jobs that all workers may hold at once. Null: no limit.',
    nullable(integer),
  ),
  rateLimit: described(
    'At most max attempts start within any period of intervalMs. Null: no limit.',
    nullable(object({ max: integer, intervalMs: integer })),
  ),
  keyConcurrency: described(
    'The jobs of one key that may run at once. With keyOrdered, 1 keeps their order. Null: no limit.',
    nullable(integer),
  ),
  keyRateLimit: described(
    'At most max attempts of one key start within any period of intervalMs. Null: no limit.',
    nullable(object({ max: integer, intervalMs: integer })),
  ),
}

export const queueLimitsView = object({
  isPaused: flag,
  ...limits,
  keyOrdered: described('Whether a job in a backoff counts toward keyConcurrency.', flag),
})
export type QueueLimitsView = Json<typeof queueLimitsView>

export const queueLimitChanges = object({}, limits)
