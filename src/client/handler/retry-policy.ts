/**
 * Decides what follows a failed attempt of a handler. `consumer.run`, transactional runs and queues all use these pure
 * functions, and differ only in their `RetryPolicy` and in how they wait.
 */
import { type Entropy } from '../../ports/entropy.ts'
import { Backoff, type BackoffOptions } from '../../runtime/backoff.ts'
import { type ErrorClass, causeChainOf } from './error-classification.ts'
import { type FailureAction, type FailureOptions } from './options.ts'
import { ProcessSpan } from './process-span.ts'
import { SluiceError } from '../errors.ts'

export const defaultBackoff: BackoffOptions = { initialMs: 200, maxMs: 30_000 }

/** No count of attempts ends such waits, so they must not be a busy loop. */
const uncountedDelayMsMin = 100

/** The failure options of a run, with defaults applied. */
export interface RetryPolicy {
  readonly attempts: number
  readonly backoff: BackoffOptions
  /** Backoff after a transient error. */
  readonly transientBackoff: BackoffOptions
  readonly when: (error: unknown) => boolean
  /** The default action for a record that failed through its own fault. */
  readonly finalAction: FailureAction
}

/** A failed attempt. */
export interface Failure {
  /** Set for the job of a queue. */
  readonly jobId?: string
  readonly error: unknown
  readonly errorClass: ErrorClass
  /** Attempts so far, including this one. 0 if the record could not be deserialized. */
  readonly attemptCount: number
  /** The span of the attempt, in which the failure callbacks run. */
  readonly span?: ProcessSpan | undefined
  /** Set if the handler has chosen to wait this long without using an attempt. The error is then transient. */
  readonly waitMs?: number | undefined
}

/** `retry` starts the next attempt. `repeat` runs the same attempt again, so it does not count. */
export interface RetryStep {
  readonly type: 'retry' | 'repeat'
  readonly backoff: BackoffOptions
}

/** After `give-up`, `FailureHandler.giveUp` dead-letters the record, skips it or stops the run. */
export type NextStep = RetryStep | { readonly type: 'give-up' }

/** The policy of `consumer.run`, with or without a transaction. */
export function consumerPolicy({ retry, deadLetter }: FailureOptions): RetryPolicy {
  const backoff = retry?.backoff ?? defaultBackoff
  return {
    attempts: retry?.attempts ?? 1,
    backoff,
    transientBackoff: backoff,
    when: whenOf(retry),
    finalAction: deadLetter === undefined ? 'stop' : 'dead-letter',
  }
}

/** The policy of `queue.run`. */
export function queuePolicy({ retry }: FailureOptions): RetryPolicy {
  return {
    attempts: retry?.attempts ?? 5,
    backoff: retry?.backoff ?? defaultBackoff,
    // The worker keeps the record's lock during this wait, and `retry.backoff` may be hours.
    transientBackoff: defaultBackoff,
    when: whenOf(retry),
    // With `stop`, the record would end the run of one worker after another.
    finalAction: 'dead-letter',
  }
}

/** Untyped code may return nothing, as in `(error) => { if (isFatal(error)) return false }`. The default then applies. */
function whenOf(retry: FailureOptions['retry']): RetryPolicy['when'] {
  return (error) => retry?.when?.(error) ?? true
}

/**
 * Calls `policy.when` only for an error that is specific to the record, if attempts are left and the handler has not
 * requested a retry itself.
 */
export function nextStep(failure: Failure, policy: RetryPolicy): NextStep {
  const { error, errorClass, attemptCount } = failure
  const delayMs = requestedDelayMs(error)
  const requested =
    delayMs === undefined ? undefined : { initialMs: delayMs, maxMs: delayMs, jitter: false }
  if (errorClass === 'transient')
    return { type: 'repeat', backoff: requested ?? policy.transientBackoff }
  const isSelected = (): boolean => ProcessSpan.within(failure.span, () => policy.when(error))
  const hasAttemptsLeft = attemptCount > 0 && attemptCount < policy.attempts
  if (errorClass === 'record' && hasAttemptsLeft && (requested !== undefined || isSelected()))
    return { type: 'retry', backoff: requested ?? policy.backoff }
  return { type: 'give-up' }
}

/** The delay before `step`. `earlierCount` is the number of delays that the record has already had. */
export function delayMsOf(step: RetryStep, earlierCount: number, entropy: Entropy): number {
  return new Backoff(step.backoff, entropy).afterMs(earlierCount)
}

/** The action after `give-up`, unless `onFailure` chooses one. An error that would affect other records stops the run. */
export function defaultAction({ errorClass }: Failure, policy: RetryPolicy): FailureAction {
  return errorClass === 'record' ? policy.finalAction : 'stop'
}

/**
 * Thrown by a handler to fail the attempt and set the delay before the next one, for example from a `Retry-After`
 * header. The delay replaces `retry.backoff`, and `retry.when` is not called. The attempt counts toward
 * `retry.attempts`, unless `usesAttempt` is false.
 *
 * The delay has no jitter, and may exceed `backoff.maxMs`. With `usesAttempt: false`, a consumer or a Streams operator
 * repeats the attempt as after a transient error, without a queue's limit of `retry.waitMsMax`.
 *
 * @example
 * if (response.status === 429) throw new RetryAfterError(Number(response.headers.get('retry-after') ?? 30) * 1000)
 */
export class RetryAfterError extends Error {
  /** Always `RetryAfterError`. */
  override readonly name = 'RetryAfterError'
  /** The delay before the next attempt, in ms. */
  readonly delayMs: number
  /** If false, the same attempt is repeated after the delay, which is then at least 100 ms. Default true. */
  readonly usesAttempt: boolean

  /** A negative `delayMs` counts as 0. Throws `INVALID_ARGUMENT` unless it is a finite number. */
  constructor(
    delayMs: number,
    options: { readonly cause?: unknown; readonly usesAttempt?: boolean } = {},
  ) {
    if (!Number.isFinite(delayMs)) {
      const message = `the delay of a RetryAfterError is ${String(delayMs)}, it must be a finite number of ms`
      throw new SluiceError('INVALID_ARGUMENT', message, options)
    }
    // The message omits the delay, because dead-letter records are counted by reason.
    super('the handler requested a later attempt', options)
    this.usesAttempt = options.usesAttempt !== false
    this.delayMs = Math.max(this.usesAttempt ? 0 : uncountedDelayMsMin, delayMs)
  }
}

/** The delay that the handler chose, even if its error was wrapped as the `cause` of another. */
export function requestedDelayMs(error: unknown): number | undefined {
  return causeChainOf(error).find((cause) => cause instanceof RetryAfterError)?.delayMs
}

/** The same, but undefined if the delay uses an attempt. */
export function uncountedDelayMs(error: unknown): number | undefined {
  const request = causeChainOf(error).find((cause) => cause instanceof RetryAfterError)
  return request?.usesAttempt === false ? request.delayMs : undefined
}
