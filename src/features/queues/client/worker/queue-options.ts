/** The public options and handler types of queues, and their validation. */
import { type Isolation } from '../../../../protocol/core/api/fetch.ts'
import { jobRetentionMsMax, resultBytesMax } from '../../core/api/jobs.ts'
import { type RunOptions } from '../../../../client/group/run-options.ts'
import {
  type AttemptInfo,
  checkCount,
  checkFailureOptions,
  failureHints,
  failureNames,
  type HandledRecord,
  rejectOption,
  retryNames,
} from '../../../../client/handler/options.ts'
import { checkIsObject, checkNames } from '../../../../client/option-checks.ts'
import { type NamedTopic } from '../../../../client/topic-handle.ts'
import { checkPriorities } from './priorities.ts'

/** Options of `client.queue`. */
export interface QueueOptions {
  /** The share group ID. Each record is delivered to one of the group's workers. */
  readonly group: string
  /** Start position of a new group. Default `earliest`, which includes records sent before the first worker started. */
  readonly from?: 'earliest' | 'latest'
  /** Isolation level. `committed` excludes records of open and aborted transactions. Default `committed`. */
  readonly isolation?: Isolation
  /**
   * Lock duration: how long a worker may be unresponsive before its records are redelivered, in ms. Locks are renewed
   * automatically, so this covers a frozen process or a failed host and does not limit handlers. Default 15 000.
   *
   * While a handler blocks the event loop, a thread takes over the renewals after 3 s. It opens its own connections, with
   * the client's credentials or its latest access token. With a duration of only a few seconds, choose one above the longest
   * time that a handler blocks. A handler that succeeds after it has lost its lock still completes its record.
   */
  readonly lockMs?: number
  /** Time that handlers have to finish after a stop request before their signal aborts, in ms. Default 30 000. */
  readonly stopTimeoutMs?: number
  /** Logs a warning when a handler has run this long, in ms. The handler continues, and keeps its record unless it blocks the event loop. Default 600 000. */
  readonly stuckAfterMs?: number
  /**
   * The weight of each priority level, such as `{ high: 4, normal: 2, low: 1 }`. Levels that have jobs share
   * `concurrency` in that ratio. `normal` is the queue's own topic, and `withPriority` names the others, which must
   * exist. Default: only `normal`.
   */
  readonly priorities?: Readonly<Record<string, number>>
}

/** A record passed to a queue handler. */
export interface QueuedRecord<K, V> extends HandledRecord<K, V> {
  /** Unique record ID that is stable across attempts. Use it as an idempotency key. */
  readonly id: string
}

/** The second argument of a queue handler. */
export interface QueueContext {
  /**
   * Aborts after `handlerTimeoutMs`, when the worker loses the record's lock, or when `stopTimeoutMs` has elapsed after
   * a stop request. It also aborts when the job is cancelled, and its `reason` then has the code `JOB_CANCELLED`.
   */
  readonly signal: AbortSignal
  /** The attempt number, starting at 1. It counts attempts by all workers, including workers that crashed. */
  readonly attempt: number
}

/** The second argument of a handler in a run that has `results`. */
export interface ResultContext extends QueueContext {
  /**
   * Sets the job's `progress` to a JSON value of at most 1024 bytes. It does not wait: the latest value is stored about
   * twice a second. Throws `INVALID_ARGUMENT` for any other value.
   */
  readonly reportProgress: (progress: unknown) => void
}

/** How a run stores results. */
export interface ResultOptions {
  /** How long a result is kept after its job has ended, in ms, up to 366 days. Default 86 400 000. */
  readonly retentionMs?: number
  /** Maximum size of a result as JSON, in bytes, up to 65 536. A job with a larger one completes without it. Default 16 384. */
  readonly bytesMax?: number
}

/** Processes a record. The record is done when the handler returns or its promise resolves. */
export type QueueHandler<K, V> = (record: QueuedRecord<K, V>, context: QueueContext) => unknown

/** Options of `queue.run`. Every field has a default. */
export interface QueueRunOptions<K = unknown, V = unknown> {
  /** Stops the run: no new handler starts, running handlers finish, and unstarted records are released to other workers. */
  readonly signal?: AbortSignal
  /** Maximum number of concurrent handlers. Default 1. */
  readonly concurrency?: number
  /** Retry policy, as in `consumer.run`, but the default is 5 attempts and any worker may make the next attempt. */
  readonly retry?: Partial<NonNullable<RunOptions['retry']>> & {
    /**
     * Topic for records whose backoff exceeds a minute. It is created when needed. Default: `TOPIC.GROUP.retry`.
     *
     * The worker creates it at its start if `backoff` can exceed a minute, with `cleanup.policy=delete` and a
     * `max.message.bytes` of 64 MiB. It copies the replication factor, `min.insync.replicas`,
     * `unclean.leader.election.enable` and `retention.ms` of the queue's topic, and its `retention.bytes` times its
     * partition count. An existing retry topic is never changed, and running workers find a new one within 30 s.
     *
     * A job there is dead if the queue's topic is recreated. It is still retried after an offset reset, and so runs twice if
     * the reset covers its original record.
     */
    readonly topic?: NamedTopic
    /**
     * A `RetryAfterError` with `usesAttempt: false` uses an attempt after all if the job would then be older than this
     * many ms. Default 604 800 000, which is 7 days.
     *
     * The age is counted as for `ttlMs`. During such a wait the job is `retrying`, and holds up its key in an ordered queue.
     * `onAttemptFailed` receives `isTransient: true`, and each start counts toward the rate limits.
     */
    readonly waitMsMax?: number
  }
  /**
   * Dead-letter topic for records whose last attempt failed, as in `consumer.run`. It must exist. Default:
   * `TOPIC.GROUP.dead`, or `TOPIC.dead` if the group has the topic's name, which is created when needed.
   */
  readonly deadLetter?: NamedTopic
  /**
   * Chooses the action after the last failed attempt. Default: `dead-letter`, or `stop` for an error that would affect
   * every record, such as a missing ACL. Only `skip` discards a record.
   */
  readonly onFailure?: NonNullable<RunOptions<K, V>['onFailure']>
  /** Called after every failed attempt, as in `consumer.run`. Default: none. */
  readonly onAttemptFailed?: (
    error: unknown,
    record: QueuedRecord<K, V>,
    info: AttemptInfo,
  ) => unknown
  /** Time limit for one attempt, in ms, as in `consumer.run`. Default: no limit. */
  readonly handlerTimeoutMs?: number
  /**
   * Time to live of a job that was sent without `ttlMs`, in ms from its timestamp. After that no attempt starts, and the
   * job fails with `JOB_EXPIRED`. Default: no limit.
   */
  readonly ttlMs?: number
  /** Stores what the handler returns and the progress that it reports, for `admin.queues.getJob` and `waitForResult`. Default false. */
  readonly results?: boolean | ResultOptions
  /**
   * This run starts at most `max` attempts within any period of `intervalMs`. Other workers have their own limits, and
   * receive the records that this one may not start. Default: no limit.
   *
   * Retries count. The limit is kept in memory, so a restarted worker has its full allowance.
   */
  readonly rateLimit?: { readonly max: number; readonly intervalMs: number }
}

const runNames = ['signal', 'concurrency', 'rateLimit', 'ttlMs', 'results', ...failureNames]

/** Hints for the option names of BullMQ and SQS. */
const hints: Readonly<Record<string, string>> = {
  ...failureHints,
  keyConcurrency: 'use client.admin.queues.setLimits(group, { keyConcurrency })',
  limiter: 'use rateLimit: { max, intervalMs }',
  duration: 'use rateLimit: { max, intervalMs }',
  attempts: 'use retry: { attempts }',
  backoff: 'use retry: { backoff: { initialMs, maxMs } }',
  lockDuration: 'use client.queue(topic, { lockMs })',
  visibilityTimeout: 'use client.queue(topic, { lockMs })',
  group: 'use client.queue(topic, { group })',
  removeOnComplete: 'use results: { retentionMs }',
  priorities: 'use client.queue(topic, { priorities })',
}

/** Validates the queue options that the generic range and choice checks do not cover. Throws `INVALID_ARGUMENT`. */
export function checkQueue(options: QueueOptions): void {
  checkIsObject(options, "{ group: 'resize' }")
  const { group, from = 'earliest' }: { group?: unknown; from?: unknown } = options
  if (typeof group !== 'string' || group === '')
    rejectOption("a queue requires a group name: client.queue(topic, { group: 'resize' })")
  if (from !== 'earliest' && from !== 'latest')
    rejectOption(`from is ${JSON.stringify(from)}, it must be 'earliest' or 'latest'`)
  if (options.priorities !== undefined) checkPriorities(options.priorities)
  const misplaced = runNames.find((name) => Reflect.get(options, name) !== undefined)
  if (misplaced !== undefined)
    rejectOption(
      `client.queue has no option ${misplaced}, use queue.run(handler, { ${misplaced} })`,
    )
}

/** Throws `INVALID_ARGUMENT` for an invalid handler or invalid options, before any record is read. */
export function checkQueueRun<K, V>(handler: unknown, options: QueueRunOptions<K, V>): void {
  if (typeof handler !== 'function')
    rejectOption('run requires a handler function: queue.run(async (record) => …)')
  checkIsObject(options, '{ concurrency: 32 }')
  const { concurrency, rateLimit, retry = {} } = options
  checkIsObject(retry, 'retry: { attempts: 5 }')
  checkNames('run', options, runNames, hints)
  checkNames('retry', retry, [...retryNames, 'topic', 'waitMsMax'], hints)
  checkCount('retry.waitMsMax', options.retry?.waitMsMax)
  checkCount('concurrency', concurrency)
  checkCount('ttlMs', options.ttlMs)
  if (options.results !== undefined) checkResults(options.results)
  if (rateLimit !== undefined) checkRateLimit(rateLimit)
  checkFailureOptions(options)
  // A long delay becomes the due time of a scheduled record, so a queue also needs a real upper limit.
  const { initialMs, maxMs } = retry.backoff ?? { initialMs: 0, maxMs: 0 }
  if (!Number.isFinite(maxMs) || maxMs < initialMs)
    rejectOption('retry.backoff must be { initialMs, maxMs }, two numbers with initialMs <= maxMs')
}

function checkResults(results: boolean | ResultOptions): void {
  if (typeof results === 'boolean') return
  checkIsObject(results, 'results: true, or results: { retentionMs: 3_600_000 }')
  const limits = { retentionMs: jobRetentionMsMax, bytesMax: resultBytesMax }
  checkNames('results', results, Object.keys(limits), hints)
  for (const name of ['retentionMs', 'bytesMax'] as const) {
    const value = results[name]
    checkCount(`results.${name}`, value)
    if (value !== undefined && value > limits[name])
      rejectOption(`results.${name} is ${value}, it must be at most ${limits[name]}`)
  }
}

function checkRateLimit(rateLimit: Partial<NonNullable<QueueRunOptions['rateLimit']>>): void {
  const example = 'rateLimit: { max: 10, intervalMs: 1000 }'
  checkIsObject(rateLimit, example)
  const names = ['max', 'intervalMs'] as const
  checkNames('rateLimit', rateLimit, names, hints)
  for (const name of names) {
    if (rateLimit[name] === undefined) rejectOption(`rateLimit.${name} is missing: use ${example}`)
    checkCount(`rateLimit.${name}`, rateLimit[name])
  }
}
