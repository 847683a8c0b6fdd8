/** The types and failure options that `consumer.run` and `queue.run` share, and their validator. */
import { type Offset, type PartitionIndex } from '../../base/id.ts'
import { type RecordHeader } from '../../protocol/core/record/batch-writer.ts'
import { type BackoffOptions } from '../../runtime/backoff.ts'
import { SluiceError } from '../errors.ts'
import { rejectUnknown } from '../option-checks.ts'
import { type NamedTopic } from '../topic-handle.ts'

/**
 * A record passed to a handler, with its key and value already deserialized. Tests can pass a plain object with these
 * fields.
 */
export interface HandledRecord<K, V> {
  /** Name of the topic. */
  readonly topic: string
  /** Index of the partition. */
  readonly partition: PartitionIndex
  /** Offset of the record in its partition. */
  readonly offset: Offset
  /** Timestamp in ms since the Unix epoch. */
  readonly timestampMs: number
  /** The deserialized key, or undefined if it is null. */
  readonly key: K | undefined
  /** The deserialized value. */
  readonly value: V
  /** The headers, in the producer's order; names may repeat. */
  readonly headers: readonly RecordHeader[]
}

/** What `run` does when a record's last attempt fails. `stop` rejects with the error, and the record is redelivered. */
export type FailureAction = 'dead-letter' | 'skip' | 'stop'

/** Describes a failed attempt to `onAttemptFailed`. */
export interface AttemptInfo {
  /** The attempt number, starting at 1. */
  readonly attempt: number
  /** True for a transient error, such as a cluster outage, and for a wait that uses no attempt. The attempt is repeated under the same number. */
  readonly isTransient: boolean
}

/** The part of `RunOptions` and `QueueRunOptions` that concerns failures. Those types document the fields. */
export interface FailureOptions<K = never, V = never> {
  readonly retry?: {
    readonly attempts?: number
    readonly backoff?: BackoffOptions
    readonly when?: (error: unknown) => boolean
  }
  readonly deadLetter?: NamedTopic
  readonly onFailure?: (error: unknown, record: Partial<HandledRecord<K, V>>) => FailureAction
  readonly handlerTimeoutMs?: number
  /** Each kind of run passes the record that it passed to its handler. */
  readonly onAttemptFailed?: (error: unknown, record: never, info: AttemptInfo) => unknown
}

/** The failure options that every kind of run has. */
export const failureNames = [
  'retry',
  'deadLetter',
  'onFailure',
  'onAttemptFailed',
  'handlerTimeoutMs',
] as const

/** Hints for other names of those options. */
export const failureHints: Readonly<Record<string, string>> = {
  timeout: 'use handlerTimeoutMs',
  timeoutMs: 'use handlerTimeoutMs',
  onError: 'use onAttemptFailed or onFailure',
}

/** The fields of `retry` that every kind of run has. */
export const retryNames = ['attempts', 'backoff', 'when']

/** Throws `INVALID_ARGUMENT` for failure options that cannot work. They may come from untyped code or from a file. */
export function checkFailureOptions(options: FailureOptions): void {
  const { retry, onFailure, onAttemptFailed, handlerTimeoutMs } = options
  checkCount('retry.attempts', retry?.attempts)
  checkCount('handlerTimeoutMs', handlerTimeoutMs)
  const callbacks = { onFailure, onAttemptFailed, 'retry.when': retry?.when }
  for (const [name, callback] of Object.entries<unknown>(callbacks))
    if (callback !== undefined && callback !== null && typeof callback !== 'function')
      rejectOption(`${name} is ${shown(callback)}, it must be a function of the error`)
  const { initialMs, maxMs } = retry?.backoff ?? { initialMs: 0, maxMs: 0 }
  // Numeric strings, such as environment variables, work. `null` would count as 0.
  const areDurations = [initialMs, maxMs].every((ms) => Number.parseFloat(String(ms)) >= 0)
  if (!areDurations || !Number.isFinite(Math.min(initialMs, maxMs)))
    rejectOption(
      `retry.backoff must be { initialMs, maxMs }, two non-negative numbers, not ${shown(retry?.backoff)}`,
    )
  const jitter: unknown = retry?.backoff?.jitter
  if (jitter !== undefined && typeof jitter !== 'boolean')
    rejectOption(`retry.backoff.jitter is ${shown(jitter)}, it must be true or false`)
  rejectUnknown('retry.backoff', retry?.backoff ?? {}, ['initialMs', 'maxMs', 'jitter'])
}

/** Throws `INVALID_ARGUMENT` unless `count` is undefined or a positive integer. */
export function checkCount(name: string, count: number | undefined): void {
  if (count !== undefined && !(Number.isSafeInteger(count) && count >= 1))
    rejectOption(`${name} is ${shown(count)}, it must be a positive integer`)
}

/** Throws `INVALID_ARGUMENT`. */
export function rejectOption(message: string): never {
  throw new SluiceError('INVALID_ARGUMENT', message)
}

function shown(value: unknown): string {
  return typeof value === 'number' || typeof value === 'bigint'
    ? String(value)
    : JSON.stringify(value)
}
