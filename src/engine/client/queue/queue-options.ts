/** How a queue is read, and how its `run` works on records. */
import { type Isolation } from '../../../core/api/fetch.ts'
import { SluiceError } from '../errors.ts'
import { type HandledRecord, type RunOptions } from '../group/run-options.ts'
import { checkIsObject, checkNames } from '../option-names.ts'
import { type NamedTopic } from '../topic-handle.ts'

/** Which share group works on a topic. */
export interface QueueOptions {
  /** Name of the share group. Each record goes to one of its workers, however many there are. */
  readonly group: string
  /** Where a new group begins. Default `earliest`: records that were sent before the first worker started are worked on. */
  readonly from?: 'earliest' | 'latest'
  /** `committed` leaves out records of open and aborted transactions. Default `committed`. */
  readonly isolation?: Isolation
  /**
   * How long a worker may be silent before others get its records, in ms. It renews its locks by itself, so this bounds
   * a blocked event loop and a lost machine, not a handler. Default 15 000.
   */
  readonly lockMs?: number
  /** How long handlers may go on when `run` is to end, in ms; then their signal aborts. Default 30 000. */
  readonly stopTimeoutMs?: number
  /** A handler that has run for so long, in ms, is named in a warning. It goes on, and keeps its record. Default 600 000. */
  readonly stuckAfterMs?: number
}

/** A record as the handler of a queue gets it. */
export interface QueuedRecord<K, V> extends HandledRecord<K, V> {
  /** The same in all tries of the record, and in no other record: a handler can tell by it that it has done the work before. */
  readonly id: string
}

/** The arguments of a queue's handler besides the record. */
export interface QueueContext {
  /** Aborted when the worker has lost the record to another one, or `run` is to end and `stopTimeoutMs` is over. */
  readonly signal: AbortSignal
  /** 1 at first. The tries of all workers count, and so does the death of a worker that had the record. */
  readonly attempt: number
}

/** Deals with a record. When it returns, or its promise resolves, the record is done. */
export type QueueHandler<K, V> = (record: QueuedRecord<K, V>, context: QueueContext) => unknown

/** Every field has a default. */
export interface QueueRunOptions<K = unknown, V = unknown> {
  /** Ends the run: no handler begins, those under way end, and records that were not begun go to other workers. */
  readonly signal?: AbortSignal
  /** How many handlers work at once. Default 1. */
  readonly concurrency?: number
  /** As for `consumer.run`, but the default is 5 attempts, and any worker may make the next one. */
  readonly retry?: Partial<NonNullable<RunOptions['retry']>> & {
    /** Keeps records that wait for longer than a minute; made when needed. Default: `TOPIC.GROUP.retry`. */
    readonly topic?: NamedTopic
  }
  /** As for `consumer.run`: the topic for records that finally failed, which has to exist. */
  readonly deadLetter?: NamedTopic
  /**
   * Default: `dead-letter` when there is a topic for it, else `skip` with a warning; `stop` for an error that each
   * record would meet, such as a missing right.
   */
  readonly onFailure?: NonNullable<RunOptions<K, V>['onFailure']>
}

const runNames = ['signal', 'concurrency', 'retry', 'deadLetter', 'onFailure']
const retryNames = ['attempts', 'backoff', 'when', 'topic']

/** Names that BullMQ and SQS have for these options. */
const hints: Readonly<Record<string, string>> = {
  attempts: 'here it is retry: { attempts }',
  backoff: 'here it is retry: { backoff: { initialMs, maxMs } }',
  lockDuration: 'here it is client.queue(topic, { lockMs })',
  visibilityTimeout: 'here it is client.queue(topic, { lockMs })',
  group: 'here it is client.queue(topic, { group })',
}

function refuse(message: string): never {
  throw new SluiceError('INVALID_ARGUMENT', message)
}

/** Throws `INVALID_ARGUMENT` for what the bounds and choices of options do not cover. */
export function checkQueue(options: QueueOptions): void {
  checkIsObject(options, "{ group: 'resize' }")
  const { group, from = 'earliest' }: { group?: unknown; from?: unknown } = options
  if (typeof group !== 'string' || group === '')
    refuse("a queue needs the name of its group: client.queue(topic, { group: 'resize' })")
  if (from !== 'earliest' && from !== 'latest')
    refuse(`from is ${JSON.stringify(from)}, a queue begins at 'earliest' or 'latest'`)
}

/** Throws `INVALID_ARGUMENT` for a handler that is none, and for options that make no sense, before a record is read. */
export function checkQueueRun<K, V>(handler: unknown, options: QueueRunOptions<K, V>): void {
  if (typeof handler !== 'function')
    refuse('run needs a function for the records: queue.run(async (record) => …)')
  checkIsObject(options, '{ concurrency: 32 }')
  const { concurrency, retry = {} } = options
  checkIsObject(retry, 'retry: { attempts: 5 }')
  checkNames('run', options, runNames, hints)
  checkNames('retry', retry, retryNames, hints)
  for (const [name, count] of Object.entries({ concurrency, 'retry.attempts': retry.attempts }))
    if (count !== undefined && !(Number.isSafeInteger(count) && count >= 1))
      refuse(`${name} is ${JSON.stringify(count)}, it must be a whole number from 1 on`)
  for (const [name, one] of Object.entries({
    onFailure: options.onFailure,
    'retry.when': retry.when,
  }))
    if (one !== undefined && typeof one !== 'function')
      refuse(`${name} is ${JSON.stringify(one)}, it must be a function of the error`)
  if (retry.backoff === undefined) return
  const { initialMs, maxMs } = retry.backoff
  if (!(initialMs >= 0 && maxMs >= initialMs && Number.isFinite(maxMs)))
    refuse('retry.backoff is { initialMs, maxMs }, two numbers of which the second is no smaller')
}
