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
 * A record as a handler gets it, its key and value decoded once. A plain object with these fields fits, for
 * tests of handlers.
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

/** The arguments of a handler besides the record. */
export interface HandlerContext {
  /**
   * Aborted when the partition has to go to another member, or `run` is to end, and the consumer's
   * `rebalanceTimeoutMs` is over.
   */
  readonly signal: AbortSignal
  /** 1 at first. */
  readonly attempt: number
}

/** Deals with a record. When it returns, or its promise resolves, the record is done. */
export type RecordHandler<K, V> = (record: HandledRecord<K, V>, context: HandlerContext) => unknown

/**
 * Deals with a record in a transaction: what it writes with `tx` counts together with the record being done,
 * or not at all.
 */
export type TransactionalHandler<K, V> = (
  record: HandledRecord<K, V>,
  context: HandlerContext & { readonly tx: Transaction },
) => unknown

/** The answer to a record that finally failed in `run`. `stop` ends it with the error, and the record is read again. */
export type FailureAction = 'dead-letter' | 'skip' | 'stop'

/** Every field has a default. */
export interface RunOptions<K = unknown, V = unknown> {
  /**
   * Ends the run: no handler begins, those under way end, and what is done is committed. A record that waits for its turn
   * or for another try is read again.
   */
  readonly signal?: AbortSignal
  /**
   * `partition`: records of a partition one after the other, partitions side by side. `key`: records of a key one after
   * the other. `max`: how many handlers work at once. Default: by partition, 64.
   */
  readonly concurrency?: { readonly by: 'key' | 'partition'; readonly max?: number }
  /**
   * Default: a record is tried once. Tries that met an error which passes by itself, as in an outage of the cluster, do
   * not count.
   */
  readonly retry?: {
    /** How often it is tried, the first time included. */
    readonly attempts: number
    /** Default: from 200 to 30 000 ms. */
    readonly backoff?: { readonly initialMs: number; readonly maxMs: number }
    /** Which errors are worth another try. Default: all. */
    readonly when?: (error: unknown) => boolean
  }
  /**
   * Topic for records that finally failed, which has to exist and is none that the run reads: its name or its handle. Their headers say why, from
   * where and after how many tries. No record goes there for an error that the next one would meet as well, such as a
   * missing right: that ends the run.
   */
  readonly deadLetter?: NamedTopic
  /** Default: `dead-letter` when there is a topic for it, else `stop`. */
  readonly onFailure?: (error: unknown, record: Partial<HandledRecord<K, V>>) => FailureAction
}

/**
 * As for `run`, but all handlers run one after the other. A failed try undoes its transaction, also what others of its
 * handlers wrote with `tx`: those run again. What handlers do elsewhere is not undone.
 */
export interface TransactionalRunOptions<K = unknown, V = unknown> extends Omit<
  RunOptions<K, V>,
  'concurrency'
> {
  /** A producer with a `transactionalId`, which does nothing else meanwhile. */
  readonly transaction: Producer
  /** Records of a transaction at most. Default: as many as come together and are worked on in about a second. */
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
    refuse('run needs a function for the records: consumer.run(topic, async (record) => …)')
  checkNames('run', options, knownNames)
  const retry: unknown = options.retry ?? {}
  if (typeof retry === 'object' && retry !== null)
    passedOver.tellUnknown('retry', retry, ['attempts', 'backoff', 'when'], {
      retries: 'here it is retry: { attempts }',
    })
  // `isWanted && { attempts }` gives false, which means what it does.
  else if (retry !== false)
    passedOver.tell(
      'retry is ignored, and a record is tried once: it is an object, such as retry: { attempts: 5 }',
    )
  const concurrency = 'concurrency' in options ? options.concurrency : undefined
  const by: unknown = concurrency?.by
  if (concurrency !== undefined && by !== 'key' && by !== 'partition')
    refuse(`concurrency.by is ${String(by)}, it must be 'key' or 'partition'`)
  passedOver.tellUnknown('concurrency', concurrency ?? {}, ['by', 'max'])
  const counts = { 'concurrency.max': concurrency?.max, 'retry.attempts': options.retry?.attempts }
  for (const [name, count] of Object.entries(counts))
    if (count !== undefined && !(Number.isSafeInteger(count) && count >= 1))
      refuse(`${name} is ${count}, it must be a whole number from 1 on`)
}
