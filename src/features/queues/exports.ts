/** The names of queues that `sluice` exports. */
export { type AddedJob, type JobQueue } from './client/jobs/job-queue.ts'
export {
  type AddJobOptions,
  type JobBatchHandler,
  type BatchJob,
  type WorkBatchOptions,
  type JobDetails,
  type JobHandler,
  type JobQueueOptions,
  type JobSchedule,
  type JobWorker,
  type RetryOptions,
  type RunningJob,
  type Waiting,
  type WorkOptions,
} from './client/jobs/job-queue-types.ts'
export { type FlowMember } from './client/flows/flow-admin.ts'
export {
  type FlowJob,
  type FlowJobOptions,
  type FlowJobs,
  type ParentOptions,
} from './client/flows/flow-job.ts'
export { type ChildJob, type ChildQueue, type JobChildren } from './client/flows/job-children.ts'
export { withPriority } from './client/worker/priorities.ts'
export { type Queue } from './client/worker/queue.ts'
export {
  type QueueContext,
  type QueuedRecord,
  type QueueHandler,
  type QueueOptions,
  type QueueRunOptions,
  type ResultContext,
  type ResultOptions,
} from './client/worker/queue-options.ts'
export {
  type ChangeOptions,
  type DeduplicatedRecord,
  type ScheduledAdmin,
  type ScheduledCounts,
  type ScheduledRecord,
} from './client/schedules/scheduled-admin.ts'
export {
  type ChangedSchedule,
  type ScheduleRun,
  type ScheduleDetails,
  type Schedule,
  type ScheduleAdmin,
  type ScheduleChangeOptions,
  type ScheduleUpsertOptions,
  type ScheduleInput,
} from './client/schedules/schedule-admin.ts'
export {
  type DeadLetter,
  type DeadLetterAdmin,
  type DeadLetterSelector,
  type DeadLetterList,
  type DeadLetterRetryOptions,
  type DeadLetterRetryResult,
} from './client/admin/dead-letters/dead-letter-admin.ts'
export { type PurgedQueue, type PurgeOptions, type QueueAdmin } from './client/admin/queue-admin.ts'
export { type QueueLimitChanges } from './client/admin/queue-limit-configs.ts'
export { type QueueLimits } from './core/settings/queue-settings.ts'
export {
  type CancelJobOptions,
  type CancelledJob,
  type GetJobOptions,
  type JobCountOptions,
  type JobCounts,
  type JobInfo,
  type JobListOptions,
  type JobOptions,
  type JobSelector,
  type RetriedJob,
  type RetryJobOptions,
  type JobState,
} from './client/admin/jobs/job-types.ts'
