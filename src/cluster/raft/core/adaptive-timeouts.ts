/**
 * The timeouts of a quorum node, with backoff. When a round trip takes about as long as a timeout (on an overloaded
 * host or a slow network), two voters can livelock for minutes: each starts an election before the other's vote
 * arrives. So the timeouts double, up to four times the configured value, after a failed election, a leader that
 * committed nothing, or a false suspicion of the leader. They reset once a leader has been stable for a while.
 *
 * While a leader is new, the fetch timeout also grows with the number of partitions, within the same limit. A new
 * controller registers or fences brokers, each in one synchronous decision on all of their partitions, and serves no
 * fetch meanwhile. The failure of a stable leader is detected after the configured timeout at any cluster size.
 */

const factorMax = 4
/** The number of partitions that the configured fetch timeout is meant for. */
const partitionsPerTimeout = 25_000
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
  #sizeFactor = 1
  #isLeaderNew = true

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
    const isLeaderNew = ms <= this.#configured.fetchTimeoutMs * stableTimeoutCount
    const factor = isLeaderNew ? this.#factor : 1
    if (isLeaderNew === this.#isLeaderNew && factor === this.#factor) return
    this.#isLeaderNew = isLeaderNew
    this.#setFactor(factor)
  }

  /** Reports the number of partitions in the cluster. */
  notePartitionCount(count: number): void {
    this.#sizeFactor = Math.min(factorMax, count / partitionsPerTimeout)
    this.#setFactor(this.#factor)
  }

  #setFactor(factor: number): void {
    const { fetchTimeoutMs, electionTimeoutMs } = this.#configured
    this.#factor = factor
    this.#times = {
      ...this.#configured,
      fetchTimeoutMs: Math.round(
        fetchTimeoutMs * Math.max(factor, this.#isLeaderNew ? this.#sizeFactor : 1),
      ),
      electionTimeoutMs: electionTimeoutMs * factor,
    }
  }
}
