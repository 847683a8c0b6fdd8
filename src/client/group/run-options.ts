/** The public handler types and options of `consumer.run`, and their validation. */
import {
  type AttemptInfo,
  checkCount,
  checkFailureOptions,
  type FailureAction,
  failureHints,
  failureNames,
  type HandledRecord,
  rejectOption,
  retryNames,
} from '../handler/options.ts'
import { checkNames, rejectUnknown } from '../option-checks.ts'
import { type IgnoredArguments } from '../ignored-arguments.ts'
import { type Producer } from '../producer/producer.ts'
import { type NamedTopic } from '../topic-handle.ts'
import { type Transaction } from '../producer/transaction.ts'

/** The second argument of a record handler. */
export interface HandlerContext {
  /**
   * Aborts after `handlerTimeoutMs`, and when `rebalanceTimeoutMs` has elapsed after the partition was revoked or `run`
   * was asked to stop.
   */
  readonly signal: AbortSignal
  /** The attempt number, starting at 1. */
  readonly attempt: number
}

/** Processes a record. The record is done when the handler returns or its promise resolves. */
export type RecordHandler<K, V> = (record: HandledRecord<K, V>, context: HandlerContext) => unknown

/** Processes a record in a transaction. Writes made with `tx` are committed atomically with the record's offset. */
export type TransactionalHandler<K, V> = (
  record: HandledRecord<K, V>,
  context: HandlerContext & { readonly tx: Transaction },
) => unknown

/** Options of `consumer.run`. Every field has a default. */
export interface RunOptions<K = unknown, V = unknown> {
  /**
   * Stops the run: no new handler starts, running handlers finish, and processed offsets are committed. Records that
   * are queued or awaiting a retry are redelivered.
   */
  readonly signal?: AbortSignal
  /**
   * `by` sets the unit of ordering: records with the same `partition` or `key` are processed sequentially, others
   * concurrently. `max` limits the number of concurrent handlers. Default: by partition, 64.
   */
  readonly concurrency?: { readonly by: 'key' | 'partition'; readonly max?: number }
  /** Retry policy. Default: one attempt. Transient errors, such as a cluster outage, do not use up attempts. */
  readonly retry?: {
    /** Maximum number of attempts, including the first. */
    readonly attempts: number
    /**
     * Backoff between attempts. It doubles from `initialMs` to `maxMs`, and is randomly shortened by up to half unless
     * `jitter` is false. A handler overrides it by throwing `RetryAfterError`. Default: from 200 to 30 000 ms.
     */
    readonly backoff?: {
      readonly initialMs: number
      readonly maxMs: number
      readonly jitter?: boolean
    }
    /** Selects the errors to retry. Default: all. Transient errors are always retried, and so is a record for which it throws. */
    readonly when?: (error: unknown) => boolean
  }
  /**
   * Dead-letter topic (name or handle) for records whose last attempt failed. It must exist and must not be consumed by
   * this run. Headers record the reason, origin and attempt count. An error that would affect every record, such as a
   * missing ACL, ends the run instead.
   */
  readonly deadLetter?: NamedTopic
  /**
   * Chooses the action after the last failed attempt. Default: `dead-letter` if `deadLetter` is set, otherwise `stop`.
   * The default also applies if it throws, except that rethrowing `error` always stops the run.
   */
  readonly onFailure?: (error: unknown, record: Partial<HandledRecord<K, V>>) => FailureAction
  /**
   * Called after every failed attempt, including the last, for logs and metrics. It is not awaited, and an error that
   * it throws is only logged. Default: none.
   */
  readonly onAttemptFailed?: (
    error: unknown,
    record: HandledRecord<K, V>,
    info: AttemptInfo,
  ) => unknown
  /**
   * Time limit for one attempt, in ms. The handler's `signal` then aborts, and the attempt fails with
   * `HANDLER_TIMED_OUT`. A handler that is still running one second later is no longer awaited. Default: no limit.
   */
  readonly handlerTimeoutMs?: number
}

/**
 * Options of a transactional `run`, whose handlers run sequentially. A failed attempt aborts the whole transaction, so
 * the other handlers in it run again. Side effects outside `tx` are not rolled back.
 */
export interface TransactionalRunOptions<K = unknown, V = unknown> extends Omit<
  RunOptions<K, V>,
  'concurrency'
> {
  /** A producer with a `transactionalId`, used exclusively by this run. */
  readonly transaction: Producer
  /** Maximum records per transaction. Default: the available records that can be processed in about one second. */
  readonly recordCountMax?: number
}

const knownNames: readonly (keyof RunOptions | keyof TransactionalRunOptions)[] = [
  'signal',
  'concurrency',
  ...failureNames,
  'transaction',
  'recordCountMax',
]

const hints = { ...failureHints, rateLimit: 'only queue.run has a rate limit' }

/** Throws `INVALID_ARGUMENT` for an invalid handler or invalid options, before any record is read. */
export function checkRun<K, V>(
  handler: unknown,
  options: RunOptions<K, V> | TransactionalRunOptions<K, V>,
  ignored: IgnoredArguments,
): void {
  if (typeof handler !== 'function')
    rejectOption('run requires a handler function: consumer.run(topic, async (record) => …)')
  checkNames('run', options, knownNames, hints)
  const retry: unknown = options.retry ?? {}
  if (typeof retry === 'object' && retry !== null)
    rejectUnknown('retry', retry, retryNames, {
      retries: 'use retry: { attempts }',
    })
  // `false` is accepted as "no retries", because `isWanted && { attempts }` evaluates to it.
  else if (retry !== false) rejectOption('retry must be an object, such as retry: { attempts: 5 }')
  const concurrency = 'concurrency' in options ? options.concurrency : undefined
  const by: unknown = concurrency?.by
  if (concurrency !== undefined && by !== 'key' && by !== 'partition')
    rejectOption(`concurrency.by is ${String(by)}, it must be 'key' or 'partition'`)
  rejectUnknown('concurrency', concurrency ?? {}, ['by', 'max'])
  const isTransactional = 'transaction' in options
  // @warning input: `concurrency` has no effect in a transactional `run`, whose handlers are sequential.
  if (isTransactional && concurrency !== undefined)
    ignored.warn('concurrency is ignored: the handlers of a transactional run are sequential')
  // @warning input: `recordCountMax` has no effect in a `run` without a transaction.
  if (!isTransactional && Reflect.get(options, 'recordCountMax') !== undefined)
    ignored.warn('recordCountMax is ignored: it applies only to a run with a transaction')
  checkCount('concurrency.max', concurrency?.max)
  checkFailureOptions(options)
}
