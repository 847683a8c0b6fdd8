/**
 * Logs why a client is waiting. An operation that has been retried for more than two seconds is logged once, at `warn`,
 * with its reason. The latest reason also becomes the `cause` of a call that times out. One instance serves the whole
 * client, so a hundred partitions on one unresponsive broker produce one log entry.
 */
import { type Clock } from '../../ports/clock.ts'
import { type Telemetry } from '../../ports/telemetry.ts'
import { type SluiceError } from '../errors.ts'
import { isOutage } from '../handler/error-classification.ts'

/** How long an operation may keep failing before it is logged. */
const warnAfterMs = 2000
/** A reason is logged again if it recurs after being absent for this long. */
const repeatAfterMs = 60_000
/** A failure older than this is not reported as the cause of a timeout. */
const recentMs = 10_000

/** A failed attempt that will be retried. */
export interface FailedAttempt {
  /** The operation, such as `sending to orders-0`. */
  readonly what: string
  readonly why: SluiceError
  /** When the operation first failed, on the monotonic clock. */
  readonly sinceMs: number
  /** True if a handler threw the error. */
  readonly isOfHandler?: boolean
}

interface RecentFailure {
  readonly why: SluiceError
  readonly atMs: number
}

export class LongWaits {
  readonly #clock: Clock
  readonly #telemetry: Telemetry
  /** When each reason last occurred. */
  readonly #lastSeenAtMs = new Map<string, number>()
  #latest: RecentFailure | undefined
  #latestOfCluster: RecentFailure | undefined

  constructor(ports: { readonly clock: Clock; readonly telemetry: Telemetry }) {
    this.#clock = ports.clock
    this.#telemetry = ports.telemetry
  }

  /** Records a failed attempt, and logs it if the operation has been failing for long enough. */
  failed({ what, why, sinceMs, isOfHandler = false }: FailedAttempt): void {
    const nowMs = this.#clock.nowMs()
    const isLong = nowMs - sinceMs >= warnAfterMs
    // As the cause of later timeouts, the errors of handlers would excuse each other indefinitely.
    if (!isOfHandler) {
      this.#latest = { why, atMs: nowMs }
      // A short timeout is the caller's choice, and says nothing about the cluster.
      const isUnresponsive = isLong && ['TIMED_OUT', 'REQUEST_TIMED_OUT'].includes(why.code)
      if (isUnresponsive || isOutage(why)) this.#latestOfCluster = this.#latest
    }
    if (!isLong) return
    // Strips the partition prefix that brokers add and the system error suffix that sockets add, so that equal reasons
    // match.
    const reason = why.message
      .replace(/^\S+-\d+:? /, '')
      .replace(/: (E[A-Z]+|no connection)\b.*$/, '')
    const lastSeenAtMs = this.#lastSeenAtMs.get(reason)
    this.#lastSeenAtMs.set(reason, nowMs)
    if (lastSeenAtMs !== undefined && nowMs - lastSeenAtMs < repeatAfterMs) return
    this.#forgetOld(nowMs)
    const { code, message } = why
    this.#telemetry.log('warn', 'still-waiting', { what, code, reason: message })
  }

  /** The error of the latest failure, if that is recent and later than `sinceMs`. */
  reason(sinceMs = -Infinity): SluiceError | undefined {
    return this.#ifRecent(this.#latest, sinceMs)
  }

  /** As `reason`, for outages only. */
  clusterReason(sinceMs: number): SluiceError | undefined {
    return this.#ifRecent(this.#latestOfCluster, sinceMs)
  }

  #ifRecent(latest: RecentFailure | undefined, sinceMs: number): SluiceError | undefined {
    const fromMs = Math.max(sinceMs, this.#clock.nowMs() - recentMs)
    const isRecent = latest !== undefined && latest.atMs > fromMs
    return isRecent ? latest.why : undefined
  }

  #forgetOld(nowMs: number): void {
    for (const [reason, atMs] of this.#lastSeenAtMs)
      if (nowMs - atMs >= repeatAfterMs) this.#lastSeenAtMs.delete(reason)
  }
}
