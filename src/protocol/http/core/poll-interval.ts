/**
 * Decides how often a broker polls the cluster's status for its history charts. Every broker keeps its own history and
 * every poll covers the entire cluster, so a fixed interval would make the total load grow with brokers × partitions.
 */

/** Minimum interval between background polls. */
export const pollIntervalMsMin = 60_000

/** Budget of partitions and groups that all brokers together poll per minute while no console is in use. */
const itemsPerMinuteMax = 3000
/** After its console is used, a broker keeps a finer history for this long. */
const watchedMs = 3_600_000
/** During that time, it may shorten its interval to this multiple of a poll's duration. */
const pollDurationFactor = 50

export interface PollInfo {
  readonly brokerCount: number
  /** Number of partitions and groups in the cluster. */
  readonly itemCount: number
  /** Duration of the last poll. */
  readonly durationMs: number
  /** Time since the last API request that needed a poll, or `Infinity` if there was none. */
  readonly unwatchedMs: number
}

/**
 * Returns the interval between polls. For example, three brokers with 10,000 partitions and no console user poll every
 * ten minutes.
 */
export function pollIntervalMs(info: PollInfo): number {
  const { brokerCount, itemCount, durationMs, unwatchedMs } = info
  const sharedMs = (pollIntervalMsMin * brokerCount * itemCount) / itemsPerMinuteMax
  const intervalMs =
    unwatchedMs < watchedMs ? Math.min(sharedMs, durationMs * pollDurationFactor) : sharedMs
  return Math.max(pollIntervalMsMin, intervalMs)
}
