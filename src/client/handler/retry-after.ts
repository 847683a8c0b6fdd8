/** The error with which a handler chooses the delay before its next attempt. */
import { SluiceError } from '../errors.ts'
import { causeChainOf } from './error-classification.ts'

/**
 * Thrown by a handler to fail the attempt and set the delay before the next one, for example from a `Retry-After`
 * header. The delay replaces `retry.backoff`, and `retry.when` is not called. The attempt counts toward
 * `retry.attempts`.
 *
 * @example
 * if (response.status === 429) throw new RetryAfterError(Number(response.headers.get('retry-after') ?? 30) * 1000)
 */
export class RetryAfterError extends Error {
  /** Always `RetryAfterError`. */
  override readonly name = 'RetryAfterError'
  /** The delay before the next attempt, in ms. */
  readonly delayMs: number

  /** A negative `delayMs` counts as 0. Throws `INVALID_ARGUMENT` unless it is a finite number. */
  constructor(delayMs: number, options: { readonly cause?: unknown } = {}) {
    if (!Number.isFinite(delayMs)) {
      const message = `the delay of a RetryAfterError is ${String(delayMs)}, it must be a finite number of ms`
      throw new SluiceError('INVALID_ARGUMENT', message, options)
    }
    // The message omits the delay, because dead-letter records are counted by reason.
    super('the handler requested a later attempt', options)
    this.delayMs = Math.max(0, delayMs)
  }
}

/** The delay that the handler chose, even if its error was wrapped as the `cause` of another. */
export function requestedDelayMs(error: unknown): number | undefined {
  return causeChainOf(error).find((cause) => cause instanceof RetryAfterError)?.delayMs
}
