/** Chooses the wall-clock time of one node: that of its host, or the cluster time if the host's clock is wrong. */
import { type Moment } from '../../../base/ages.ts'
import { type ClockVerdict } from '../../../protocol/core/api/clocks.ts'
import { skewMsMax } from './clock-poll.ts'

/** A verdict is late by its time in transit. One that is earlier than the last by no more than this is only slower. */
const jitterMs = 1000

export class NodeTime {
  readonly #startOffsetMs: number
  /** Its `timeMs` is an offset from the monotonic clock. */
  #verdict: ClockVerdict | undefined
  #confirmedOffsetMs: number | undefined
  #isCorrected = false

  constructor(start: Moment) {
    this.#startOffsetMs = start.wallMs - start.nowMs
  }

  /** The last verdict, whose `timeMs` is an offset from the monotonic clock. */
  verdict(): ClockVerdict | undefined {
    return this.#verdict
  }

  /** See `Clock.confirmedOffsetMs`. */
  confirmedOffsetMs(): number | undefined {
    return this.#confirmedOffsetMs
  }

  /** Takes a verdict whose `timeMs` is an offset from the monotonic clock. */
  accept(verdict: ClockVerdict, host: Moment): void {
    const isFirst = this.#verdict === undefined
    const backMs = (this.#verdict?.timeMs ?? -Infinity) - verdict.timeMs
    const isJitter = backMs > 0 && backMs <= jitterMs
    this.#verdict = isJitter ? { ...verdict, timeMs: verdict.timeMs + backMs } : verdict
    const offsetMs = this.wallMs(host.wallMs, host.nowMs) - host.nowMs
    // A host that was trusted for lack of a comparison may turn out to be wrong.
    if (!verdict.isAgreed || (isFirst && this.#isCorrected)) this.#confirmedOffsetMs = undefined
    if (verdict.isAgreed) this.#confirmedOffsetMs ??= offsetMs
  }

  /** There is no other clock to compare with. */
  trustHost(): void {
    this.#verdict = undefined
    this.#confirmedOffsetMs ??= this.#startOffsetMs
  }

  wallMs(hostMs: number, nowMs: number): number {
    if (this.#verdict === undefined) return hostMs
    const clusterMs = nowMs + this.#verdict.timeMs
    // Two limits, so that a clock near one of them does not alternate between both times.
    const limitMs = this.#isCorrected ? skewMsMax / 2 : skewMsMax
    this.#isCorrected = Math.abs(hostMs - clusterMs) > limitMs
    return this.#isCorrected ? Math.floor(clusterMs) : hostMs
  }
}
