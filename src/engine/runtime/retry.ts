/**
 * Makes the pauses between tries: they double up to a maximum, and each is shortened by a random part of at
 * most half.
 */
import { type Entropy } from '../ports/entropy.ts'

export interface BackoffShape {
  readonly initialMs: number
  readonly maxMs: number
}

/** Counts failures in a row and says how long to pause. */
export class Backoff {
  readonly #shape: BackoffShape
  readonly #entropy: Entropy
  #failureCount = 0

  constructor(shape: BackoffShape, entropy: Entropy) {
    this.#shape = shape
    this.#entropy = entropy
  }

  /** How many failures since the last success. */
  get failureCount(): number {
    return this.#failureCount
  }

  /** The pause after one more failure: between half and all of the doubled step. */
  nextMs(): number {
    return this.afterMs(this.#failureCount++)
  }

  /** The pause after a failure that so many came before, for callers who count elsewhere. */
  afterMs(earlierCount: number): number {
    const stepMs = Math.min(
      this.#shape.maxMs,
      this.#shape.initialMs * 2 ** Math.min(earlierCount, 20),
    )
    return stepMs / 2 + (this.#entropy.random() * stepMs) / 2
  }

  /** To be called after a success: the next pause is short again. */
  reset(): void {
    this.#failureCount = 0
  }
}
