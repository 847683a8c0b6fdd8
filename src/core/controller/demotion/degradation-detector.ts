/**
 * Collects the brokers' health reports during one controller term, and decides at each interval which automatic
 * demotions begin and end. Its state is in memory only, so a new controller starts every observation again.
 */
import { type NodeId } from '../../../base/id.ts'
import { type HealthReport, type ReportHealthResponse } from '../../api/demotion.ts'
import { failureDomainsOf } from '../../metadata/hosts.ts'
import { type BrokerRegistration, type MetadataImage } from '../../metadata/image/image.ts'
import { type BrokerDemotionRecord } from '../../metadata/records/broker.ts'
import { isActive, isDemoted } from '../replication/eligibility.ts'
import {
  compare,
  type Comparison,
  type DemotionThresholds,
  isSlowLink,
  isSuspicious,
} from './comparison.ts'
import { automaticRecord, demotedBrokers, demotedElsewhere } from './demote.ts'
import { diagnose, type Diagnosis, historyLength, isRecovering, stallFactor } from './diagnosis.ts'
import { type DemotionPolicy } from './policy.ts'

export type FenceReason = 'session-timeout' | 'crash-evidence'

interface Observation {
  latest: { readonly report: HealthReport; readonly atMs: number; isCompared: boolean } | undefined
  /** The latest report with a list of partitions. */
  listed: { readonly report: HealthReport; readonly atMs: number } | undefined
  history: (Comparison | undefined)[]
  fencings: { readonly reason: FenceReason; readonly atMs: number }[]
  recoveringSinceMs: number | undefined
  /** The demotion state that the history belongs to. */
  isDemoted: boolean
}

/** An older report is not used. A broker that is silent is left to its session timeout. */
const reportAgeMsMax = 2000
/** A list also stands in for the later reports without one, long enough for a tick to see it. */
const listAgeMsMax = 1000
/** How long the brokers are measured closely: after a stall that may repeat, and after any other suspicious report. */
const compareMs = 30_000
const briefCompareMs = 4000
const fencingWindowMs = 60_000
/** A broker is flapping after two session timeouts or three crashes. */
const fencingWeights = { 'session-timeout': 3, 'crash-evidence': 2 }
const flappingWeight = 6
/** One stall of this length is enough, because Kafka's clients would wait out the whole of a second one. */
const longStallMs = 10_000
/** A flapping broker looks healthy between its stalls. */
const flappingDelayFactor = 3
const delayFactorMax = 64

export class DegradationDetector {
  readonly #observations = new Map<NodeId, Observation>()
  #compareUntilMs = -Infinity
  #transfersUntilMs = -Infinity

  /** Stores a report, unless it comes from an earlier registration. */
  report(
    image: MetadataImage,
    report: HealthReport,
    thresholds: DemotionThresholds,
    nowMs: number,
  ): ReportHealthResponse {
    const broker = image.brokers.get(report.brokerId)
    if (broker?.epoch === report.registrationEpoch) {
      const observation = this.#observationOf(broker.id)
      const { latest } = observation
      const merged = latest?.isCompared === false ? withPeaksOf(latest.report, report) : report
      observation.latest = { report: merged, atMs: nowMs, isCompared: false }
      if (report.unreplicated !== undefined) observation.listed = { report, atMs: nowMs }
      // Close measurements tell a starved process from a busy one, so a mere delay does not prolong them.
      const evidence =
        nowMs < this.#compareUntilMs ? { ...report, delayMs: report.stallMs } : report
      const stall = { ...thresholds, latencyMs: stallFactor * thresholds.latencyMs }
      if (isAutomatic(broker) || isSuspicious(report, stall))
        this.#compareUntilMs = nowMs + compareMs
      else if (isSuspicious(evidence, thresholds))
        this.#compareUntilMs = Math.max(this.#compareUntilMs, nowMs + briefCompareMs)
      const slowLinks = report.links.filter((link) => isSlowLink(link, thresholds))
      if (broker.demotion?.cause === 'slow-link' || slowLinks.length > 0)
        this.#transfersUntilMs = nowMs + compareMs
    }
    return {
      isDemoted: isDemoted(image, report.brokerId),
      isComparing: nowMs < this.#compareUntilMs,
      wantsTransfers: nowMs < this.#transfersUntilMs,
    }
  }

  fenced(id: NodeId, reason: FenceReason, nowMs: number): void {
    const observation = this.#observationOf(id)
    observation.fencings = [...this.#fencingsOf(id, nowMs), { reason, atMs: nowMs }]
  }

  /** The registration's latest report, if it is recent. */
  reportOf({ id, epoch }: BrokerRegistration, nowMs: number): HealthReport | undefined {
    const { latest, listed } = this.#observations.get(id) ?? {}
    if (latest?.report.registrationEpoch !== epoch || nowMs - latest.atMs > reportAgeMsMax)
      return undefined
    const { report } = latest
    const unreplicated =
      listed?.report.registrationEpoch === epoch &&
      listed.report.isTransferring === report.isTransferring &&
      nowMs - listed.atMs <= listAgeMsMax
        ? listed.report.unreplicated
        : undefined
    return unreplicated === undefined ? report : { ...report, unreplicated }
  }

  /** Call once per `healthIntervalMs`. Returns the records to write. */
  tick(
    image: MetadataImage,
    policy: DemotionPolicy,
    { nowMs, wallMs }: { readonly nowMs: number; readonly wallMs: number },
  ): readonly BrokerDemotionRecord[] {
    const end = (broker: BrokerRegistration): BrokerDemotionRecord =>
      automaticRecord(broker, undefined, wallMs)
    const demoted = demotedBrokers(image).filter(isAutomatic)
    for (const id of this.#observations.keys())
      if (!image.brokers.has(id)) this.#observations.delete(id)
    if (!policy.isEnabled) return demoted.map(end)
    const brokers = [...image.brokers.values()]
    const domains = failureDomainsOf(brokers)
    const degraded = brokers.flatMap((broker) => {
      const peers = brokers.filter(({ id }) => domains.get(id) !== domains.get(broker.id))
      const diagnosis = this.#observe(broker, peers, policy, nowMs)
      return diagnosis === undefined ? [] : [{ broker, diagnosis }]
    })
    const recoveredMs = ({ id }: BrokerRegistration): number =>
      nowMs - (this.#observationOf(id).recoveringSinceMs ?? Infinity)
    for (const { broker, diagnosis } of degraded) {
      // A broker that only waits out its delay makes way for one that is degraded now.
      const others = demotedElsewhere(image, broker.id)
      if (
        others.every((other) => isAutomatic(other) && recoveredMs(other) >= policy.recoveryMs / 2)
      )
        return [...others.map(end), automaticRecord(broker, diagnosis, wallMs)]
    }
    return demoted.filter((broker) => recoveredMs(broker) >= returnDelayMs(broker, policy)).map(end)
  }

  /** Adds an interval to a broker's history. Returns a diagnosis if it should be demoted. */
  #observe(
    broker: BrokerRegistration,
    peers: readonly BrokerRegistration[],
    policy: DemotionPolicy,
    nowMs: number,
  ): Diagnosis | undefined {
    const { id, demotion } = broker
    const observation = this.#observationOf(id)
    if (observation.isDemoted !== (demotion !== undefined)) {
      observation.isDemoted = demotion !== undefined
      observation.history = []
      observation.fencings = []
    }
    const { history, latest } = observation
    const report = nowMs < this.#compareUntilMs ? this.reportOf(broker, nowMs) : undefined
    const active = peers.filter(isActive)
    history.push(
      report &&
        compare(
          report,
          new Map(active.map((peer) => [peer.id, this.reportOf(peer, nowMs)])),
          policy,
        ),
    )
    bridgeCongestion(history, policy)
    if (history.length > historyLength) history.shift()
    if (latest !== undefined) latest.isCompared = true
    const isHealthy =
      demotion !== undefined && !broker.isFenced && isRecovering(history, demotion, policy)
    observation.recoveringSinceMs = isHealthy ? (observation.recoveringSinceMs ?? nowMs) : undefined
    if (demotion !== undefined || broker.inControlledShutdown) return undefined
    return diagnose(history, policy) ?? this.#diagnoseFencings(id, peers, nowMs)
  }

  #diagnoseFencings(
    id: NodeId,
    peers: readonly BrokerRegistration[],
    nowMs: number,
  ): Diagnosis | undefined {
    const fencings = this.#fencingsOf(id, nowMs)
    if (fencings.length === 0) return undefined
    const stable = peers.filter(
      (peer) => !peer.isFenced && this.#fencingsOf(peer.id, nowMs).length === 0,
    )
    if (2 * stable.length <= peers.length) return undefined
    if (fencings.reduce((sum, { reason }) => sum + fencingWeights[reason], 0) >= flappingWeight)
      return {
        cause: 'flapping',
        detail: `it was fenced ${fencings.length} times within a minute, unlike its peers`,
      }
    const stallMs = this.#observationOf(id).history.at(-1)?.report.stallMs ?? 0
    return stallMs < longStallMs
      ? undefined
      : {
          cause: 'starved',
          detail: `its process did not run for ${stallMs} ms, while its peers did`,
        }
  }

  #fencingsOf(id: NodeId, nowMs: number): Observation['fencings'] {
    return this.#observationOf(id).fencings.filter(({ atMs }) => nowMs - atMs < fencingWindowMs)
  }

  #observationOf(id: NodeId): Observation {
    const observation = this.#observations.get(id) ?? {
      latest: undefined,
      listed: undefined,
      history: [],
      fencings: [],
      recoveringSinceMs: undefined,
      isDemoted: false,
    }
    this.#observations.set(id, observation)
    return observation
  }
}

function isAutomatic({ demotion }: BrokerRegistration): boolean {
  return demotion !== undefined && demotion.cause !== 'operator'
}

function returnDelayMs(
  { demotion, demotionHistory }: BrokerRegistration,
  { recoveryMs }: DemotionPolicy,
): number {
  const factor =
    2 ** ((demotionHistory?.count ?? 1) - 1) *
    (demotion?.cause === 'flapping' ? flappingDelayFactor : 1)
  return recoveryMs * Math.min(delayFactorMax, factor)
}

/**
 * On a congested link, reports arrive in bursts. If the reports on both sides of the latest gap show only slow links,
 * the links count as slow throughout. A gap after a healthy report, or one that has not ended, is mere silence.
 * So is a pause of the process, which also inflates the round trips that it reports next.
 */
function bridgeCongestion(history: Observation['history'], thresholds: DemotionThresholds): void {
  const isCongested = ({ report: { links } }: Comparison): boolean =>
    links.length > 0 && links.every((link) => isSlowLink(link, thresholds))
  const latest = history.at(-1)
  if (latest === undefined || !isCongested(latest)) return
  if (latest.report.delayMs >= reportAgeMsMax) return
  const index = history.slice(0, -1).findLastIndex((each) => each !== undefined)
  const before = history[index]
  if (before === undefined || !isCongested(before)) return
  history.fill(
    { ...before, disk: undefined, process: { ...before.process, ownMs: 0 } },
    index + 1,
    -1,
  )
}

/** Two reports can arrive within one interval, and the first may be the only one that shows a stall. */
function withPeaksOf(earlier: HealthReport, report: HealthReport): HealthReport {
  const disk =
    (earlier.disk?.latencyMs ?? -1) > (report.disk?.latencyMs ?? -1) ? earlier.disk : report.disk
  return {
    ...report,
    ...(disk && { disk }),
    delayMs: Math.max(earlier.delayMs, report.delayMs),
    stallMs: Math.max(earlier.stallMs, report.stallMs),
  }
}
