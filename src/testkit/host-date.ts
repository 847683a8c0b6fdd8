/** Recognizes times that a test took from `Date.now()` although its cluster has another date, and says what to do. */
import { host } from './host-timers.ts'

/** Clocks that are closer together than this cause no rejection with the default settings. */
const differenceMsMin = 60_000

export class HostDateAdvisor {
  readonly #clusterMs: () => number
  #hasSeenHostDate = false

  constructor(clusterMs: () => number) {
    this.#clusterMs = clusterMs
  }

  /** A sentence for the rejection of `timeMs`. Empty unless the host's clock is off in the same direction. */
  adviceFor(timeMs: number): string {
    const clusterMs = this.#clusterMs()
    const aheadMs = host.wallMs() - clusterMs
    const mayBeCause = Math.abs(aheadMs) >= differenceMsMin && aheadMs * (timeMs - clusterMs) > 0
    return mayBeCause ? `. ${this.#advice()}` : ''
  }

  /** Warns once if a due time is closer to the host's date than to the cluster's. No error would explain the delay. */
  observeDueTime(timeMs: number): void {
    if (this.#hasSeenHostDate || this.adviceFor(timeMs) === '') return
    if (Math.abs(timeMs - host.wallMs()) >= Math.abs(timeMs - this.#clusterMs())) return
    this.#hasSeenHostDate = true
    const message = `A record's deliverAtMs seems to come from Date.now(). ${this.#advice()}`
    // @warning input: A test scheduled a record by the host's date, but its cluster has another date.
    process.emitWarning(message, { type: 'SluiceWarning' })
  }

  /** A sentence for a wait that has timed out. Empty unless a record was scheduled by the host's date. */
  adviceForTimeout(): string {
    return this.#hasSeenHostDate
      ? `. A record was scheduled by the host's date. ${this.#advice()}`
      : ''
  }

  #advice(): string {
    const date = new Date(this.#clusterMs()).toISOString()
    return `The test cluster's clock is at ${date}: start it with { startAt: 'host' }, or use cluster.nowMs() instead of Date.now()`
  }
}
