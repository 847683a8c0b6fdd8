/**
 * Collects the brokers' health reports during one controller term, and decides at each interval which automatic
 * demotions begin and end. Its state is in memory only, so a new controller starts every observation again.
 */
import { type DirectoryId, type Epoch, type NodeId } from '../../../../base/id.ts'
import {
  type Demotion,
  type HealthReport,
  isDegraded,
  isDirectoryFault,
  type ReportHealthResponse,
  severityOf,
} from '../../../../protocol/core/api/demotion.ts'
import { failureDomainsOf } from '../../../metadata/core/hosts.ts'
import { type BrokerRegistration, type MetadataImage } from '../../../metadata/core/image/image.ts'
import { type BrokerDemotionRecord } from '../../../metadata/core/records/broker.ts'
import { isActive } from '../replication/eligibility.ts'
import { replicaSetsOf } from '../replication/partitions.ts'
import {
  compare,
  type Comparison,
  type DemotionThresholds,
  isSlowLink,
  isSuspicious,
} from './comparison.ts'
import { automaticRecord, byOperator, demotedBrokers, isOrdered } from './demote.ts'
import {
  diagnose,
  type Diagnosis,
  hasSlowLinks,
  historyLength,
  isRecovering,
  peakDiskMs,
  stallFactor,
} from './diagnosis.ts'
import { type DemotionPolicy } from './policy.ts'

export type FenceReason = 'session-timeout' | 'crash-evidence'

interface Received {
  readonly report: HealthReport
  readonly atMs: number
  /** The earliest time at which it may have been sent, or `atMs` if the broker cannot tell. */
  readonly sentAtMs: number
}

interface Observation {
  latest: (Received & { isCompared: boolean }) | undefined
  /** The latest report with a list of partitions. */
  listed: Received | undefined
  /** When each log directory was last reported as faulty, or was behind slow links. */
  readonly faultyAtMs: Map<DirectoryId, number>
  history: (Comparison | undefined)[]
  fencings: { readonly reason: FenceReason; readonly atMs: number }[]
  recoveringSinceMs: number | undefined
  /** The cause of the demotion that the history belongs to, and when this controller first saw it. */
  cause: string | undefined
  causeSinceMs: number
}

/** An older report is not used. A broker that is silent is left to its session timeout. */
const reportAgeMsMax = 2000
/** How long the brokers are measured closely: after a stall that may repeat, and after any other suspicious report. */
const compareMs = 30_000
const briefCompareMs = 4000
/** A directory that works only now and then must not win its partitions back each time. */
const intactMsMin = 10_000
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
  readonly #epoch: Epoch
  readonly #observations = new Map<NodeId, Observation>()
  #compareUntilMs = -Infinity
  #transfersUntilMs = -Infinity

  constructor(epoch: Epoch) {
    this.#epoch = epoch
  }

  /** Stores a report, unless it comes from an earlier registration. */
  report(
    image: MetadataImage,
    report: HealthReport,
    thresholds: DemotionThresholds,
    nowMs: number,
  ): ReportHealthResponse {
    const broker = image.brokers.get(report.brokerId)
    if (broker?.epoch === report.registrationEpoch) {
      const observation = this.#currentObservationOf(broker, nowMs)
      this.#store(observation, report, nowMs)
      for (const id of broker.directoryIds)
        if (report.intactDirectoryIds?.includes(id) !== true) observation.faultyAtMs.set(id, nowMs)
      // Close measurements tell a starved process from a busy one, so a mere delay does not prolong them.
      const evidence =
        nowMs < this.#compareUntilMs ? { ...report, delayMs: report.stallMs } : report
      const stall = { ...thresholds, latencyMs: stallFactor * thresholds.latencyMs }
      if (isMeasured(broker) || isSuspicious(report, stall))
        this.#compareUntilMs = nowMs + compareMs
      else if (isSuspicious(evidence, thresholds))
        this.#compareUntilMs = Math.max(this.#compareUntilMs, nowMs + briefCompareMs)
      const slowLinks = report.links.filter((link) => isSlowLink(link, thresholds))
      if (broker.demotion?.cause === 'slow-link' || slowLinks.length > 0)
        this.#transfersUntilMs = nowMs + compareMs
    }
    const cause = broker?.demotion?.cause
    const intactDirectoryIds = this.intactDirectoryIds(image, nowMs)
    return {
      isDemoted: cause !== undefined,
      ...(cause !== undefined && { cause }),
      receivedAt: { epoch: this.#epoch, ms: Math.max(0, Math.floor(nowMs)) },
      isComparing: nowMs < this.#compareUntilMs,
      wantsTransfers: nowMs < this.#transfersUntilMs,
      ...(intactDirectoryIds.length > 0 && { intactDirectoryIds }),
    }
  }

  /** The log directories whose replicas rank better than their broker. */
  intactDirectoryIds(image: MetadataImage, nowMs: number): readonly DirectoryId[] {
    return demotedBrokers(image)
      .filter(({ demotion }) => isDirectoryFault(severityOf(demotion?.cause)))
      .flatMap((broker) => this.reportOf(broker, nowMs)?.intactDirectoryIds ?? [])
  }

  /**
   * A report that took long to arrive tells only of the links: its disk and its process may have changed since, and the
   * peers' figures are those of another time. A pause of the sender makes a report look as late as the pause was long.
   */
  #store(observation: Observation, report: HealthReport, atMs: number): void {
    const sentAtMs = report.sentAt?.epoch === this.#epoch ? report.sentAt.ms : atMs
    const isNewerThan = (other: Received | undefined): boolean =>
      other?.report.sentAt?.epoch !== this.#epoch ||
      other.report.registrationEpoch !== report.registrationEpoch ||
      (report.sentAt?.epoch === this.#epoch && other.sentAtMs < sentAtMs)
    const { latest, listed } = observation
    if (report.unreplicated !== undefined && isNewerThan(listed))
      observation.listed = { report, atMs, sentAtMs }
    if (!isNewerThan(latest)) return
    const { disk: _, ...withoutDisk } = report
    const isLate = atMs - sentAtMs - report.delayMs > reportAgeMsMax
    const usable = isLate ? { ...withoutDisk, stallMs: 0 } : report
    const merged = latest?.isCompared === false ? withPeaksOf(latest.report, usable) : usable
    observation.latest = { report: merged, atMs, sentAtMs, isCompared: false }
  }

  fenced(id: NodeId, reason: FenceReason, nowMs: number): void {
    const observation = this.#observationOf(id)
    observation.fencings = [...this.#fencingsOf(id, nowMs), { reason, atMs: nowMs }]
  }

  /**
   * The registration's latest report, if it is recent, with the latest list of partitions that still holds. A leader that
   * is transferring accepts no more records with `acks` 0 or 1, so its list holds even if it arrives late, but only for
   * the demotion in which it was sent.
   */
  reportOf({ id, epoch }: BrokerRegistration, nowMs: number): HealthReport | undefined {
    const { latest, listed, faultyAtMs, causeSinceMs = 0 } = this.#observations.get(id) ?? {}
    if (latest?.report.registrationEpoch !== epoch || nowMs - latest.atMs > reportAgeMsMax)
      return undefined
    const { unreplicated: _, intactDirectoryIds = [], ...measured } = latest.report
    const isStable = (each: DirectoryId): boolean =>
      nowMs - (faultyAtMs?.get(each) ?? -Infinity) >= intactMsMin
    const report = { ...measured, intactDirectoryIds: intactDirectoryIds.filter(isStable) }
    if (listed?.report.registrationEpoch !== epoch) return report
    const { unreplicated, isTransferring } = listed.report
    const isValid =
      isTransferring === report.isTransferring &&
      nowMs - (isTransferring ? listed.atMs : listed.sentAtMs) <= reportAgeMsMax &&
      (!isTransferring || listed.sentAtMs >= causeSinceMs)
    return isValid && unreplicated !== undefined ? { ...report, unreplicated } : report
  }

  /** Call once per `healthIntervalMs`. Returns the records to write. */
  tick(
    image: MetadataImage,
    policy: DemotionPolicy,
    { nowMs, wallMs }: { readonly nowMs: number; readonly wallMs: number },
  ): readonly BrokerDemotionRecord[] {
    const end = (broker: BrokerRegistration): BrokerDemotionRecord =>
      automaticRecord(broker, isOrdered(broker) ? byOperator : undefined, wallMs)
    for (const id of this.#observations.keys())
      if (!image.brokers.has(id)) this.#observations.delete(id)
    const brokers = [...image.brokers.values()]
    for (const broker of brokers) this.#currentObservationOf(broker, nowMs)
    if (!policy.isEnabled) return demotedBrokers(image).filter(isMeasured).map(end)
    const domains = failureDomainsOf(brokers)
    // A link to a broker that is behind a slow one says nothing about its other end.
    const witnesses = brokers.filter(
      ({ id, demotion }) =>
        demotion?.cause !== 'slow-link' || this.#observationOf(id).recoveringSinceMs !== undefined,
    )
    const peersOf = (broker: BrokerRegistration): readonly BrokerRegistration[] =>
      witnesses.filter(({ id }) => domains.get(id) !== domains.get(broker.id))
    for (const broker of brokers) this.#observe(broker, peersOf(broker), { image, policy, nowMs })
    return brokers.flatMap((broker) => {
      const { recoveringSinceMs = Infinity } = this.#observationOf(broker.id)
      if (isMeasured(broker) && nowMs - recoveringSinceMs >= returnDelayMs(broker, policy))
        return end(broker)
      const diagnosis = this.#diagnose(broker, peersOf(broker), policy, nowMs)
      if (severityOf(diagnosis?.cause) > severityOf(broker.demotion?.cause))
        return automaticRecord(broker, diagnosis, wallMs)
      // Only under its own cause is a link tested with transfers, so the milder causes change only for a rival.
      const mayChange =
        severityOf(broker.demotion?.cause) > severityOf('slow-link') ||
        (isMeasured(broker) &&
          brokers.some((other) => other !== broker && isActiveAndDegraded(other)))
      const milder = mayChange ? this.#milderCause(broker, diagnosis) : undefined
      return milder === undefined ? [] : automaticRecord(broker, milder, wallMs)
    })
  }

  /** Adds an interval to a broker's history. */
  #observe(
    broker: BrokerRegistration,
    peers: readonly BrokerRegistration[],
    { image, policy, nowMs }: { image: MetadataImage; policy: DemotionPolicy; nowMs: number },
  ): void {
    const { id, demotion } = broker
    const observation = this.#observationOf(id)
    const { history, latest } = observation
    const report = nowMs < this.#compareUntilMs ? this.reportOf(broker, nowMs) : undefined
    const active = peers.filter(isActive)
    history.push(
      report &&
        compare(
          report,
          new Map(active.map((peer) => [peer.id, this.reportOf(peer, nowMs)])),
          policy,
          {
            isLinkDemoted: demotion?.cause === 'slow-link',
            replicaSets: () => replicaSetsOf(image, id),
          },
        ),
    )
    bridgeCongestion(history, policy)
    if (history.length > historyLength) history.shift()
    if (latest !== undefined) latest.isCompared = true
    if (hasSlowLinks(history, policy))
      for (const each of broker.directoryIds) observation.faultyAtMs.set(each, nowMs)
    const isHealthy =
      demotion !== undefined && !broker.isFenced && isRecovering(history, demotion, policy)
    observation.recoveringSinceMs = isHealthy ? (observation.recoveringSinceMs ?? nowMs) : undefined
  }

  #diagnose(
    { id, inControlledShutdown }: BrokerRegistration,
    peers: readonly BrokerRegistration[],
    policy: DemotionPolicy,
    nowMs: number,
  ): Diagnosis | undefined {
    if (inControlledShutdown) return undefined
    const { history } = this.#observationOf(id)
    const peaksMs = (history.at(-1) === undefined ? [] : peers)
      .filter(isActive)
      .map((peer) => peakDiskMs(this.#observationOf(peer.id).history))
    return (
      diagnose(history, policy, Math.min(...peaksMs)) ?? this.#diagnoseFencings(id, peers, nowMs)
    )
  }

  /**
   * The cause of a broker that has improved while it waits out its delay, so that its partitions can prefer it to a broker
   * that is degraded now. A flapping broker only looks healthy.
   */
  #milderCause(broker: BrokerRegistration, diagnosis: Diagnosis | undefined): Demotion | undefined {
    const { demotion } = broker
    if (demotion === undefined || demotion.cause === 'flapping') return undefined
    const { history, recoveringSinceMs } = this.#observationOf(broker.id)
    const isHealthy = recoveringSinceMs !== undefined && peakDiskMs(history) < Infinity
    const current = diagnosis ?? (isHealthy ? recoveringFrom(broker, demotion) : demotion)
    return severityOf(current.cause) < severityOf(demotion.cause) ? current : undefined
  }

  #diagnoseFencings(
    id: NodeId,
    peers: readonly BrokerRegistration[],
    nowMs: number,
  ): Diagnosis | undefined {
    const fencings = this.#fencingsOf(id, nowMs)
    if (fencings.length === 0) return undefined
    // A peer that has been down for longer says nothing either way.
    const unstable = peers.filter((peer) => this.#fencingsOf(peer.id, nowMs).length > 0)
    const stable = peers.filter((peer) => !peer.isFenced && !unstable.includes(peer))
    if (stable.length <= unstable.length) return undefined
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

  /** Each change of the cause starts the observation again. */
  #currentObservationOf({ id, demotion }: BrokerRegistration, nowMs: number): Observation {
    const observation = this.#observationOf(id)
    if (observation.cause !== demotion?.cause) {
      observation.cause = demotion?.cause
      observation.causeSinceMs = Math.floor(nowMs)
      observation.history = []
      observation.fencings = []
    }
    return observation
  }

  #observationOf(id: NodeId): Observation {
    return this.#observations.getOrInsertComputed(id, () => ({
      latest: undefined,
      listed: undefined,
      faultyAtMs: new Map<DirectoryId, number>(),
      history: [],
      fencings: [],
      recoveringSinceMs: undefined,
      cause: undefined,
      causeSinceMs: -Infinity,
    }))
  }
}

/** Whether the broker is demoted for a measurement, and must be measured to return. */
function isMeasured({ demotion }: BrokerRegistration): boolean {
  return demotion !== undefined && demotion.cause !== 'operator'
}

/** Only a broker that is running can hold a place that a healthier one should take. */
function isActiveAndDegraded(broker: BrokerRegistration): boolean {
  return isActive(broker) && isDegraded(severityOf(broker.demotion?.cause))
}

function recoveringFrom(broker: BrokerRegistration, { cause }: Demotion): Demotion {
  return isOrdered(broker)
    ? byOperator
    : { cause: 'recovering', detail: `it was demoted as ${cause}, and is healthy now` }
}

function returnDelayMs(
  { demotion, demotionHistory }: BrokerRegistration,
  { recoveryMs }: DemotionPolicy,
): number {
  const factor =
    2 ** Math.max(0, (demotionHistory?.count ?? 0) - 1) *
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
