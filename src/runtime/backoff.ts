/**
 * Exponential backoff with jitter. The delay doubles up to a maximum, and each delay is randomly shortened by up to
 * half.
 */
import { type Entropy } from '../ports/entropy.ts'

export interface BackoffOptions {
  readonly initialMs: number
  readonly maxMs: number
  /** With false, delays are exact. Default true. */
  readonly jitter?: boolean
}

/** Counts consecutive failures and computes the next delay. */
export class Backoff {
  readonly #options: BackoffOptions
  readonly #entropy: Entropy
  #failureCount = 0

  constructor(options: BackoffOptions, entropy: Entropy) {
    this.#options = options
    this.#entropy = entropy
  }

  /** The number of failures since the last success. */
  get failureCount(): number {
    return this.#failureCount
  }

  /** Counts a failure and returns the delay before the next attempt. */
  nextMs(): number {
    return this.afterMs(this.#failureCount++)
  }

  /** Returns the delay after `earlierCount` previous failures, for callers that keep their own count. */
  afterMs(earlierCount: number): number {
    const stepMs = Math.min(
      this.#options.maxMs,
      this.#options.initialMs * 2 ** Math.min(earlierCount, 20),
    )
    if (this.#options.jitter === false) return stepMs
    return stepMs / 2 + (this.#entropy.random() * stepMs) / 2
  }

  /** Resets the delay after a success. */
  reset(): void {
    this.#failureCount = 0
  }
}
