/** The public types of `client.jobs`. */
import { type AttemptInfo } from '../../../../client/handler/options.ts'
import { type Transaction } from '../../../../client/producer/transaction.ts'
import { type CallOptions } from '../../../../client/records.ts'
import { type StandardSchema } from '../../../../client/validated-json.ts'
import { type JobInfo, type RetryJobOptions } from '../admin/jobs/job-types.ts'
import { type FlowJobs, type ParentOptions } from '../flows/flow-job.ts'
import { type JobChildren } from '../flows/job-children.ts'
import { type ScheduleInput } from '../schedules/schedule-admin.ts'
import {
  type QueueOptions,
  type QueueRunOptions,
  type ResultContext,
  type ResultOptions,
} from '../worker/queue-options.ts'

/**
 * The declaration of a job queue. Every process that passes options must pass the same ones, or another `version`.
 * Functions, `schema`, `partitions` and the values of `schedules` are not compared.
 */
export interface JobQueueOptions<T = unknown> extends CallOptions {
  /**
   * Raise it to change the options of an existing queue, or the form of its values. A process with a lower one changes
   * nothing, and its workers leave the jobs of this version to others. Default 1.
   */
  readonly version?: number | undefined
  /** Returns a job's key. The jobs of one key run one at a time, and in order within a priority level. Default: no order. */
  readonly orderBy?: ((value: T) => string | number) | undefined
  /** Returns a job's key, such as its tenant, for `keyConcurrency` and `keyRateLimit`. Keys take turns, and have no order. Default: none. */
  readonly keyBy?: ((value: T) => string | number) | undefined
  /** With `keyBy`: maximum number of jobs of one key that all workers together hold at once, up to 10,000. Default: no limit. */
  readonly keyConcurrency?: number | undefined
  /** With `keyBy` or `orderBy`: all workers together start at most `max` attempts of one key within any period of `intervalMs`. Default: no limit. */
  readonly keyRateLimit?: { readonly max: number; readonly intervalMs: number } | undefined
  /** The weight of each priority level, such as `{ high: 10, normal: 1 }`. Default: only `normal`. */
  readonly priorities?: Readonly<Record<string, number>> | undefined
  /** Maximum number of jobs that all workers together hold at once. Default: no limit. */
  readonly concurrency?: number | undefined
  /** All workers together start at most `max` attempts within any period of `intervalMs`. Default: no limit. */
  readonly rateLimit?: { readonly max: number; readonly intervalMs: number } | undefined
  /** The `attempts` of a job, the `backoff` between them, and `when` to retry. Default: 5 attempts. */
  readonly retry?: Omit<NonNullable<QueueRunOptions['retry']>, 'topic'> | undefined
  /** Stores what handlers return and the progress that they report. Default `false`. */
  readonly results?: boolean | ResultOptions | undefined
  /** How long a `deduplicationId` discards later jobs, in ms. Default: only while its job is delayed. */
  readonly deduplicationWindowMs?: number | undefined
  /** No attempt starts later than this many ms after a job was due, and the job is then dead. Default: no limit. */
  readonly ttlMs?: number | undefined
  /** The repeating jobs, by name. A higher `version` that no longer lists one removes it. Default: none. */
  readonly schedules?: Readonly<Record<string, JobSchedule<T>>> | undefined
  /** Validates values when they are added and read. Any Standard Schema works, such as Zod's. Default: none. */
  readonly schema?: StandardSchema<T> | undefined
  /** The partitions of each topic that the call creates, which spread a queue over brokers. Default: `num.partitions`. */
  readonly partitions?: number | undefined
  /** Makes an existing topic of this name a queue. Its records become jobs. Default false. */
  readonly adopt?: boolean | undefined
}

/** Options of one job. */
export interface AddJobOptions extends CallOptions, ParentOptions {
  /** One of the queue's `priorities`. Default `normal`. */
  readonly priority?: string | undefined
  /** The job is due after this many ms. Default: now. */
  readonly delayMs?: number | undefined
  /** The job is due at this time, in ms since the Unix epoch. Default: now. */
  readonly deliverAtMs?: number | undefined
  /** Replaces the queue's `ttlMs`. */
  readonly ttlMs?: number | undefined
  /** Discards the job if another with this ID, of 1 to 255 bytes, is not yet completed, dead or cancelled. */
  readonly uniqueId?: string | undefined
  /** Discards the job if another with this ID, of 1 to 255 bytes, is delayed or was added within `deduplicationWindowMs`. */
  readonly deduplicationId?: string | undefined
  /** `replace` debounces: the job replaces a delayed one with its `deduplicationId`. Default `keep`. */
  readonly ifPending?: 'keep' | 'replace' | undefined
  /** With `replace`: the job is due at most this many ms after the first of those that it replaces. Default: no limit. */
  readonly debounceMsMax?: number | undefined
  /** Adds the job only if this transaction commits. */
  readonly transaction?: Transaction | undefined
}

/** Options of `retry`. */
export type RetryOptions = CallOptions & Pick<RetryJobOptions, 'allGroups'>

/** A job as its handler receives it. */
export interface RunningJob<T> {
  /** The ID that `add` returned. It is the same in every attempt. */
  readonly id: string
  /** The value that was added. */
  readonly value: T
  /** The job's priority level. */
  readonly priority: string
  /** When the job was added or, after a delay, became due, in ms since the Unix epoch. */
  readonly timestampMs: number
  /** How often the job has waited for children: 0 for a plain job, and 1 for one that was added with them. */
  readonly step: number
  /** The children for which it has last waited. */
  readonly children: JobChildren
  /** Returns the children that an earlier step has received, from step 1 on. */
  readonly childrenOf: (step: number) => JobChildren
  /**
   * Adds these jobs as children once the handler has returned, which it must do with this call's result. The job then
   * occupies no worker. After them it runs again, with the next `step` and new attempts.
   */
  readonly waitFor: (children: FlowJobs) => Waiting
}

/** What a handler returns instead of a result, from `waitFor`. */
export interface Waiting {
  /** Always true. */
  readonly isWaiting: true
}

/** Processes one job, and returns its result. */
export type JobHandler<T, R = unknown> = (
  job: RunningJob<T>,
  context: ResultContext,
) => R | Waiting | Promise<R | Waiting>

/** A job in a batch. Its `signal` aborts if this job is cancelled or loses its lock, and at the end of a shutdown. */
export interface BatchJob<T, R = unknown> extends RunningJob<T>, ResultContext {
  /** Completes the job now, with its result. Throws `INVALID_ARGUMENT` if it is settled already. */
  readonly complete: (result?: R) => void
  /** Fails the job's attempt now, as if a handler had thrown `error`. Throws `INVALID_ARGUMENT` if it is settled already. */
  readonly fail: (error: unknown) => void
}

/** Processes a batch. `signal` aborts after `handlerTimeoutMs`, and once the signals of all unsettled jobs have. */
export type JobBatchHandler<T, R = unknown> = (
  jobs: readonly BatchJob<T, R>[],
  context: { readonly signal: AbortSignal },
) => unknown

/** A job and its state at the time of a lookup. `JSON.stringify` keeps all of it. */
export interface JobDetails<T, R> extends Pick<
  JobInfo,
  | 'id'
  | 'state'
  | 'attempts'
  | 'lastError'
  | 'nextAttemptAtMs'
  | 'finishedAtMs'
  | 'progress'
  | 'resultError'
  | 'timestampMs'
> {
  /** The job's priority level. */
  readonly priority: string
  /** What `orderBy` or `keyBy` returned for the job. */
  readonly key?: string
  /** The whole value. Absent if it is no longer stored, or is invalid. */
  readonly value?: T
  /** What the handler returned, if the queue has `results`. A list omits it. */
  readonly result?: R
}

/** Options of one worker. Here `concurrency` and `rateLimit` limit only this worker. */
export interface WorkOptions<T = unknown>
  extends
    Pick<QueueRunOptions, 'signal' | 'concurrency' | 'rateLimit' | 'handlerTimeoutMs'>,
    Pick<QueueOptions, 'lockMs' | 'stopTimeoutMs' | 'stuckAfterMs'> {
  /** Called after every failed attempt. Default: none. */
  readonly onAttemptFailed?: (error: unknown, job: RunningJob<T>, info: AttemptInfo) => unknown
  /** For a handler in threads: the heap limit of each thread, in MB, at least 16. Default: that of Node.js. */
  readonly threadMemoryMbMax?: number
  /** For a handler in threads: the classes that its errors keep, for `instanceof` in `retry.when` and `onAttemptFailed`. Default: none. */
  readonly errorClasses?: readonly (abstract new (...args: never[]) => Error)[]
}

/** Options of `workBatch`. Here `concurrency` counts batches, and `handlerTimeoutMs` limits a whole batch. */
export interface WorkBatchOptions<T = unknown> extends WorkOptions<T> {
  /** Maximum number of jobs in a batch, up to 1,000. */
  readonly size: number
  /** How long the first job of a batch waits for more, in ms, up to 60 000. Default 0. */
  readonly waitMs?: number
}

/** A running worker. */
export interface JobWorker extends AsyncDisposable {
  /** Resolves when the worker has stopped. Rejects on an error that affects every job, such as a missing ACL. */
  readonly done: Promise<void>
  /** Starts no more jobs in this worker until `resume`. */
  readonly pause: () => void
  /** Undoes `pause`. */
  readonly resume: () => void
  /** Starts no more jobs, and waits for the running ones. */
  readonly close: () => Promise<void>
}

/** A repeating job. Exactly one of `cron` and `everyMs` is required. */
export interface JobSchedule<T> extends Omit<
  ScheduleInput<string, T>,
  'key' | 'headers' | 'skipIfUnfinishedIn'
> {
  /** One of the queue's `priorities`. Default `normal`. */
  readonly priority?: string | undefined
  /** Skips an occurrence while the previous job of this schedule is unfinished. Default `false`. */
  readonly skipIfUnfinished?: boolean | undefined
}
