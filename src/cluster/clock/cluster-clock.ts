/**
 * Gives a node the cluster time (`cluster/clock/core`). It exchanges clock readings in the fetches of the metadata log, and
 * provides the `Clock` that all components of the node use.
 */
import { type Moment } from '../../base/ages.ts'
import { type NodeId } from '../../base/id.ts'
import { type ClockVerdict } from '../../protocol/core/api/clocks.ts'
import { type Outcome } from '../../protocol/core/api/error-code.ts'
import {
  type QuorumFetchRequest,
  type QuorumFetchResponse,
} from '../../protocol/core/api/quorum.ts'
import { ClockPoll } from './core/clock-poll.ts'
import { NodeTime } from './core/node-time.ts'
import { type Clock } from '../../ports/clock.ts'
import { type Metric, metric, type Telemetry } from '../../ports/telemetry.ts'
import { longTermOf } from '../../runtime/skipped-time.ts'

export interface ClusterClockDeps {
  /** The host's clock. */
  readonly clock: Clock
  readonly telemetry: Telemetry
  /** The node whose host this one runs on, usually itself. */
  readonly machine: NodeId
  /** Whether the cluster is known to have no other host. */
  readonly isOnlyHost: () => boolean
}

type Fetch = (request: QuorumFetchRequest) => PromiseLike<Outcome<QuorumFetchResponse>>

/** A reading that may have been in transit for longer is discarded. */
const transitMsMax = 10_000

export class ClusterClock {
  readonly clock: Clock
  readonly #deps: ClusterClockDeps
  readonly #longTerm: Clock
  readonly #time: NodeTime
  readonly #poll = new ClockPoll()
  #echoMs: number | undefined
  #logged: 'right' | 'wrong' | 'disputed' = 'right'

  constructor(deps: ClusterClockDeps) {
    const { clock } = deps
    this.#deps = deps
    this.#longTerm = longTermOf(clock)
    this.#time = new NodeTime(this.#host())
    const wall = {
      wallMs: () => this.#wallMs(),
      hostMs: () => clock.wallMs(),
      confirmedOffsetMs: () => this.#confirmedOffsetMs(),
    }
    const { background, skips } = clock
    this.clock = {
      ...clock,
      ...wall,
      ...(background && { background: { ...background, ...wall } }),
      ...(skips && { skips: { ...skips, clock: { ...skips.clock, ...wall } } }),
    }
  }

  /** Sends a fetch with this node's clocks, and takes the leader's verdict from the response. */
  async send(request: QuorumFetchRequest, fetch: Fetch): Promise<Outcome<QuorumFetchResponse>> {
    const { nowMs, wallMs } = this.#host()
    const agreedMs = this.#agreedOffsetMs()
    const clock = {
      machine: this.#deps.machine,
      hostMs: wallMs,
      ...(agreedMs !== undefined && { agreedMs: Math.floor(nowMs + agreedMs) }),
      ...(this.#echoMs !== undefined && { echoMs: this.#echoMs }),
    }
    const outcome = await fetch({ ...request, clock })
    if (!outcome.ok || outcome.value.error !== undefined) return outcome
    const { sentAtMs, verdict } = outcome.value.clock ?? {}
    const receivedAtMs = this.#longTerm.nowMs()
    this.#echoMs = sentAtMs
    if (sentAtMs === undefined) this.#onOlderPeer()
    if (verdict !== undefined && receivedAtMs - nowMs <= request.waitMsMax + transitMsMax)
      this.#accept({ ...verdict, timeMs: verdict.timeMs - receivedAtMs })
    return outcome
  }

  /** Serves a fetch: counts the replica's clock, and adds the verdict to the response. */
  async serve(request: QuorumFetchRequest, fetch: Fetch): Promise<Outcome<QuorumFetchResponse>> {
    this.#count(request)
    const outcome = await fetch(request)
    if (!outcome.ok || outcome.value.error !== undefined) return outcome
    if (request.clock === undefined) this.#onOlderPeer()
    const nowMs = this.#longTerm.nowMs()
    const verdict = this.#time.verdict()
    const clock = {
      sentAtMs: Math.floor(nowMs),
      ...(verdict && { verdict: { ...verdict, timeMs: Math.floor(nowMs + verdict.timeMs) } }),
    }
    return { ok: true, value: { ...outcome.value, clock } }
  }

  /** What this node knows of the cluster's clocks. */
  status(): Pick<ClockVerdict, 'isAgreed' | 'skews'> {
    this.#checkOnlyHost()
    const isAgreed = this.#time.confirmedOffsetMs() !== undefined
    return { isAgreed, skews: this.#time.verdict()?.skews ?? [] }
  }

  metrics(): readonly Metric[] {
    const samples = this.status().skews.map(({ machine, aheadMs }) => ({
      labels: { node_id: String(machine) },
      value: aheadMs / 1000,
    }))
    return samples.length === 0 ? [] : [metric('sluice_clock_skew_seconds', samples)]
  }

  #count({ clock: report }: QuorumFetchRequest): void {
    const { nowMs, wallMs } = this.#host()
    if (report?.echoMs === undefined || Math.abs(nowMs - report.echoMs) > transitMsMax) return
    const agreedMs = report.agreedMs === undefined ? undefined : report.agreedMs - nowMs
    const verdict = this.#poll.report(
      { machine: report.machine, hostMs: report.hostMs - nowMs, agreedMs },
      { machine: this.#deps.machine, hostMs: wallMs - nowMs, agreedMs: this.#agreedOffsetMs() },
      this.#deps.clock.nowMs(),
    )
    if (verdict !== undefined) this.#accept(verdict)
  }

  #accept(verdict: ClockVerdict): void {
    const { telemetry, machine } = this.#deps
    this.#time.accept(verdict, this.#host())
    const aheadMs = verdict.skews.find((skew) => skew.machine === machine)?.aheadMs
    const own = aheadMs === undefined ? 'right' : 'wrong'
    const state = verdict.isAgreed ? own : 'disputed'
    if (state === this.#logged) return
    this.#logged = state
    if (state === 'right') telemetry.log('info', 'clock-agreed', {})
    else if (state === 'wrong') telemetry.log('warn', 'clock-skewed', { aheadMs })
    else telemetry.log('warn', 'clock-unconfirmed', { skews: verdict.skews })
  }

  /** During a rolling upgrade, a verdict may never come. */
  #onOlderPeer(): void {
    if (this.#time.verdict() === undefined) this.#time.trustHost()
  }

  #wallMs(): number {
    const hostMs = this.#deps.clock.wallMs()
    const wallMs = this.#time.wallMs(hostMs, this.#longTerm.nowMs())
    return wallMs === hostMs || this.#checkOnlyHost() ? hostMs : wallMs
  }

  #confirmedOffsetMs(): number | undefined {
    if (this.#time.confirmedOffsetMs() === undefined) this.#checkOnlyHost()
    return this.#time.confirmedOffsetMs()
  }

  #checkOnlyHost(): boolean {
    const isOnlyHost = this.#deps.isOnlyHost()
    if (isOnlyHost) this.#time.trustHost()
    return isOnlyHost
  }

  #agreedOffsetMs(): number | undefined {
    const verdict = this.#time.verdict()
    return verdict?.isAgreed === true ? verdict.timeMs : undefined
  }

  #host(): Moment {
    return { nowMs: this.#longTerm.nowMs(), wallMs: this.#deps.clock.wallMs() }
  }
}
