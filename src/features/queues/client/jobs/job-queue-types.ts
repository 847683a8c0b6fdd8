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
   *
   * Of two concurrent deployments with different options and the same version, only one succeeds. Each job carries its
   * version in the header `sluice-job-version`. A job that is too new for a worker stays `waiting`, is offered again at
   * intervals of up to 30 s, and holds up its key in an ordered queue. A process that passes no options has the version that
   * was stored when it opened the queue.
   */
  readonly version?: number | undefined
  /**
   * Returns a job's key. The jobs of one key run one at a time, and in order within a priority level. Default: no order.
   *
   * Turning order on does not affect jobs that are running or in the retry topic. After a broker failure, workers keep their
   * jobs. Those that were locked but not yet received, and those of Kafka's share consumers, are redelivered after
   * `share.record.lock.duration.ms`. A compressed batch is sent whole for each delivery, so small or uncompressed batches
   * suit a queue with few keys.
   */
  readonly orderBy?: ((value: T) => string | number) | undefined
  /**
   * Returns a job's key, such as its tenant, for `keyConcurrency` and `keyRateLimit`. Keys take turns, and have no order.
   * Default: none.
   *
   * It needs at least one of those limits, and every process that adds jobs needs it. Jobs without a key are not limited.
   * Priority levels share a key's limits by their weights. A retry that is due goes before the other jobs of its key, unless
   * it went through the retry topic. A key with 1,000 jobs in a backoff of up to a minute starts only retries. After a
   * failover or a change of the limits, a leader reads the keys of all waiting jobs again, and jobs behind a backlog wait
   * for that once.
   */
  readonly keyBy?: ((value: T) => string | number) | undefined
  /** With `keyBy`: maximum number of jobs of one key that all workers together hold at once, up to 10,000. Default: no limit. */
  readonly keyConcurrency?: number | undefined
  /**
   * With `keyBy` or `orderBy`: all workers together start at most `max` attempts of one key within any period of
   * `intervalMs`. Default: no limit.
   *
   * Retries count, and the interval can be up to a day. After a restore, each key has its full rate.
   */
  readonly keyRateLimit?: { readonly max: number; readonly intervalMs: number } | undefined
  /**
   * The weight of each priority level, such as `{ high: 10, normal: 1 }`. Default: only `normal`.
   *
   * A name has up to 32 lowercase letters, digits and hyphens, and starts with a letter. `dead`, `retry` and `settled` are
   * reserved. A job keeps its level in a retry, and a level that is removed is still drained, with a weight of 1. A level
   * without jobs leaves its share to the others, and saves up no turns. The ratio holds on average, also at a limit of the
   * queue: a worker may first start the jobs that it has already fetched.
   */
  readonly priorities?: Readonly<Record<string, number>> | undefined
  /**
   * Maximum number of jobs that all workers together hold at once. Default: no limit.
   *
   * Jobs in a partition without a leader keep counting until it has one again.
   */
  readonly concurrency?: number | undefined
  /**
   * All workers together start at most `max` attempts within any period of `intervalMs`. Default: no limit.
   *
   * The interval can be up to a day. An expired job does not count, nor does the repetition of an attempt after a transient
   * error. For Kafka's share consumers, deliveries count. After a failover, recent starts count for up to one more interval.
   * For intervals over a minute, that assumes that the brokers' clocks agree within a minute.
   */
  readonly rateLimit?: { readonly max: number; readonly intervalMs: number } | undefined
  /** The `attempts` of a job, the `backoff` between them, and `when` to retry. Default: 5 attempts. */
  readonly retry?: Omit<NonNullable<QueueRunOptions['retry']>, 'topic'> | undefined
  /**
   * Stores what handlers return and the progress that they report. Default `false`.
   *
   * A result is stored in the same write as its job's acknowledgement. If a job runs twice, the first result that reaches
   * the broker is kept.
   */
  readonly results?: boolean | ResultOptions | undefined
  /**
   * How long a `deduplicationId` discards later jobs, in ms. Default: only while its job is delayed.
   *
   * The window starts when the cluster accepts the first job. The ID is free again if that job is cancelled, purged or
   * undeliverable, except for a delivered job of a topic that another share group reads. After a restore, a duplicate's `id`
   * finds the original job, but differs from the `id` that its handler receives.
   */
  readonly deduplicationWindowMs?: number | undefined
  /**
   * No attempt starts later than this many ms after a job was due, and the job is then dead. Default: no limit.
   *
   * The time counts from the record's timestamp, and starts again when a dead job is retried. It continues during a backoff,
   * and ends that of an ordered job. An expired job is waiting, and counts toward the lag, until a worker reaches it. Kafka
   * producers can set the header `sluice-ttl-ms`, in decimal ms. A malformed value is ignored, and a handler that forwards a
   * record's headers passes it on.
   */
  readonly ttlMs?: number | undefined
  /**
   * The repeating jobs, by name. A higher `version` that no longer lists one removes it. Default: none.
   *
   * The removal takes about a second, and applies to a paused schedule too. A schedule from `schedule`, a command or the
   * console is never removed, unless its name is listed here. The jobs have the header `sluice-schedule-version`.
   */
  readonly schedules?: Readonly<Record<string, JobSchedule<T>>> | undefined
  /** Validates values when they are added and read. Any Standard Schema works, such as Zod's. Default: none. */
  readonly schema?: StandardSchema<T> | undefined
  /** The partitions of each topic that the call creates, which spread a queue over brokers. Default: `num.partitions`. */
  readonly partitions?: number | undefined
  /**
   * Makes an existing topic of this name a queue. Its records become jobs. Default false.
   *
   * Topics that an operator has created for a queue need no `adopt` if `NAME` is empty, nothing reads it, and `NAME.dead`
   * exists.
   */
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
  /**
   * Discards the job if another with this ID, of 1 to 255 bytes, is not yet completed, dead or cancelled.
   *
   * The record has it in the header `sluice-unique-id`, and the retry of a dead job takes it again. If a newer job has it by
   * then, a job that never reached its topic is discarded as a duplicate. A job that has called `waitFor` holds the ID while
   * it waits. If another job takes the ID while that one is dead, neither it nor its descendants can be retried.
   *
   * The check needs the queue's share coordinator. While that is unavailable, other deduplicated jobs wait too. After a
   * minute the new job is dead, and `add` rejects.
   */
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
   *
   * In a batch, the call takes effect when the job is completed. A cancelled job that has called it is kept for at least its
   * queue's `deduplicationWindowMs`.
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
  /**
   * Completes the job now, with its result. Throws `INVALID_ARGUMENT` if it is settled already.
   *
   * A later crash does not repeat the job. If the handler's sends are still in flight, it takes effect when the handler
   * ends.
   */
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
  /**
   * Called after every failed attempt. Default: none.
   *
   * An attempt that another worker has lost is reported with the code `JOB_STALLED`. If earlier attempts were lost too, the
   * last one runs alone on its worker, unless `attempts` is below 3. A job that has already used more attempts than a new
   * version allows is dead.
   */
  readonly onAttemptFailed?: (error: unknown, job: RunningJob<T>, info: AttemptInfo) => unknown
  /**
   * For a handler in threads: the heap limit of each thread, in MB, at least 16. Default: that of Node.js.
   *
   * It does not cover buffers or native memory.
   */
  readonly threadMemoryMbMax?: number
  /**
   * For a handler in threads: the classes that its errors keep, for `instanceof` in `retry.when` and `onAttemptFailed`.
   * Default: none.
   *
   * Classes are matched by name. `RetryAfterError`, `SluiceError` and the built-in errors always keep theirs. Every error
   * keeps its name, message, stack, causes and cloneable fields, but not its private fields.
   */
  readonly errorClasses?: readonly (abstract new (...args: never[]) => Error)[]
}

/**
 * Options of `workBatch`. Here `concurrency` counts batches, and `handlerTimeoutMs` limits a whole batch.
 *
 * The queue's limits also count the jobs of a batch that is filling, so under a limit below `size` each batch waits for all
 * of `waitMs`. A batch mixes keys and priority levels. An invalid or expired job is dead without reaching the handler. A
 * batch that is filling still starts if the queue is paused, but is returned if the worker is closed. After `stopTimeoutMs`,
 * the unsettled jobs of a running batch are returned without using an attempt, even if the handler returns normally. A crash
 * uses an attempt of each unsettled job, and a job that may be causing crashes finally runs in a batch of one.
 */
export interface WorkBatchOptions<T = unknown> extends WorkOptions<T> {
  /** Maximum number of jobs in a batch, up to 1,000. */
  readonly size: number
  /**
   * How long the first job of a batch waits for more, in ms, up to 60 000. Default 0.
   *
   * With 0, a batch has the jobs that the worker has already fetched. The wait does not count toward `handlerTimeoutMs`.
   */
  readonly waitMs?: number
}

/** A running worker. */
export interface JobWorker extends AsyncDisposable {
  /** Resolves when the worker has stopped. Rejects on an error that affects every job, such as a missing ACL. */
  readonly done: Promise<void>
  /**
   * Starts no more jobs in this worker until `resume`.
   *
   * Running handlers continue, and prefetched jobs go to other workers without using an attempt.
   */
  readonly pause: () => void
  /** Undoes `pause`. */
  readonly resume: () => void
  /**
   * Starts no more jobs, and waits for the running ones.
   *
   * It waits for them even after `stopTimeoutMs` has aborted their signals. It then waits up to 10 s for the last
   * acknowledgements, and up to 4 s to leave the group. If `client.close({ timeoutMs })` closes a producer that a handler
   * still uses, the job is released without using an attempt, and `onAttemptFailed` is not called.
   */
  readonly close: () => Promise<void>
}

/** A repeating job. Exactly one of `cron` and `everyMs` is required. */
export interface JobSchedule<T> extends Omit<
  ScheduleInput<string, T>,
  'key' | 'headers' | 'skipIfUnfinishedIn'
> {
  /** One of the queue's `priorities`. Default `normal`. */
  readonly priority?: string | undefined
  /**
   * Skips an occurrence while the previous job of this schedule is unfinished. Default `false`.
   *
   * Only the latest job is checked, which may be that of a manual run. One that waits for its children is unfinished. One in
   * a backoff of over a minute counts as finished if its status is evicted. The check delays each job by some tens of
   * milliseconds.
   */
  readonly skipIfUnfinished?: boolean | undefined
}
