/** How `run` works on records. */
import { type RecordHeader } from '../../../core/record/batch-writer.ts'
import { type Offset, type PartitionIndex } from '../../../base/id.ts'
import { SluiceError } from '../errors.ts'
import { checkNames } from '../option-names.ts'
import { type PassedOver } from '../passed-over.ts'
import { type Producer } from '../producer.ts'
import { type NamedTopic } from '../topic-handle.ts'
import { type Transaction } from '../transaction.ts'

/**
 * A record passed to a handler, with its key and value already deserialized. Tests can pass a plain object with these
 * fields.
 */
export interface HandledRecord<K, V> {
  readonly topic: string
  readonly partition: PartitionIndex
  readonly offset: Offset
  /** Milliseconds since the Unix epoch. */
  readonly timestampMs: number
  readonly key: K | undefined
  readonly value: V
  readonly headers: readonly RecordHeader[]
}

/** The second argument of a record handler. */
export interface HandlerContext {
  /** Aborts when `rebalanceTimeoutMs` has elapsed after the partition was revoked or `run` was asked to stop. */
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

/** What `run` does when a record's last attempt fails. `stop` rejects with the error, and the record is redelivered. */
export type FailureAction = 'dead-letter' | 'skip' | 'stop'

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
    /** Backoff between attempts. Default: from 200 to 30 000 ms. */
    readonly backoff?: { readonly initialMs: number; readonly maxMs: number }
    /** Selects the errors to retry. Default: all. */
    readonly when?: (error: unknown) => boolean
  }
  /**
   * Dead-letter topic (name or handle) for records whose last attempt failed. It must exist and must not be consumed by
   * this run. Headers record the reason, origin and attempt count. An error that would affect every record, such as a
   * missing ACL, ends the run instead.
   */
  readonly deadLetter?: NamedTopic
  /** Chooses the action after the last failed attempt. Default: `dead-letter` if `deadLetter` is set, otherwise `stop`. */
  readonly onFailure?: (error: unknown, record: Partial<HandledRecord<K, V>>) => FailureAction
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
  'retry',
  'deadLetter',
  'onFailure',
  'transaction',
  'recordCountMax',
]

/**
 * Throws `INVALID_ARGUMENT` for a handler that is none, and for options that make no sense, before a record is read.
 * Unknown fields of `retry` and `concurrency` get a warning.
 */
export function checkRun<K, V>(
  handler: unknown,
  options: RunOptions<K, V> | TransactionalRunOptions<K, V>,
  passedOver: PassedOver,
): void {
  const refuse = (message: string): never => {
    throw new SluiceError('INVALID_ARGUMENT', message)
  }
  if (typeof handler !== 'function')
    refuse('run requires a handler function: consumer.run(topic, async (record) => …)')
  checkNames('run', options, knownNames)
  const retry: unknown = options.retry ?? {}
  if (typeof retry === 'object' && retry !== null)
    passedOver.tellUnknown('retry', retry, ['attempts', 'backoff', 'when'], {
      retries: 'use retry: { attempts }',
    })
  // `isWanted && { attempts }` gives false, which means what it does.
  else if (retry !== false)
    passedOver.tell(
      'retry is ignored, and a record is tried once: it must be an object, such as retry: { attempts: 5 }',
    )
  const concurrency = 'concurrency' in options ? options.concurrency : undefined
  const by: unknown = concurrency?.by
  if (concurrency !== undefined && by !== 'key' && by !== 'partition')
    refuse(`concurrency.by is ${String(by)}, it must be 'key' or 'partition'`)
  passedOver.tellUnknown('concurrency', concurrency ?? {}, ['by', 'max'])
  const counts = { 'concurrency.max': concurrency?.max, 'retry.attempts': options.retry?.attempts }
  for (const [name, count] of Object.entries(counts))
    if (count !== undefined && !(Number.isSafeInteger(count) && count >= 1))
      refuse(`${name} is ${count}, it must be a positive integer`)
}
