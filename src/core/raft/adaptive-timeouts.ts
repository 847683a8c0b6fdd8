/**
 * The timeouts of a quorum node, with backoff. When a round trip takes about as long as a timeout (on an overloaded
 * host or a slow network), two voters can livelock for minutes: each starts an election before the other's vote
 * arrives. So the timeouts double, up to four times the configured value, after a failed election, a leader that
 * committed nothing, or a false suspicion of the leader. They reset once a leader has been stable for a while.
 */

const factorMax = 4
/** The timeouts reset after a leader has been stable for this many fetch timeouts. */
const stableTimeoutCount = 20

/** The timeouts and size limits of a quorum node. */
export interface RaftTimes {
  /**
   * How long a follower waits for its leader. A leader resigns after 1.5 times this without fetches from a majority.
   */
  readonly fetchTimeoutMs: number
  /** The minimum election timeout. Each node adds random jitter of up to the same amount. */
  readonly electionTimeoutMs: number
  /** How long the leader may delay a fetch. */
  readonly fetchWaitMsMax: number
  /** The backoff before a request is retried. */
  readonly retryMs: number
  /** The maximum size of a fetch response. */
  readonly fetchBytesMax: number
}

export class AdaptiveTimeouts {
  readonly #configured: RaftTimes
  #times: RaftTimes
  #factor = 1

  constructor(times: RaftTimes) {
    this.#configured = times
    this.#times = times
  }

  /** The effective timeouts. */
  times(): RaftTimes {
    return this.#times
  }

  /** Call after a failed election or term, or after wrongly suspecting the leader. */
  backOff(): void {
    this.#setFactor(Math.min(factorMax, this.#factor * 2))
  }

  /** Reports how long the current leader has been in continuous contact. */
  noteStableFor(ms: number): void {
    if (this.#factor > 1 && ms > this.#configured.fetchTimeoutMs * stableTimeoutCount)
      this.#setFactor(1)
  }

  #setFactor(factor: number): void {
    const { fetchTimeoutMs, electionTimeoutMs } = this.#configured
    this.#factor = factor
    this.#times = {
      ...this.#configured,
      fetchTimeoutMs: fetchTimeoutMs * factor,
      electionTimeoutMs: electionTimeoutMs * factor,
    }
  }
}
