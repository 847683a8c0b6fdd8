/**
 * Compares one broker's latest measurements with those of its peers, the unfenced brokers of the other failure domains.
 * The peers' latency is their upper median, so of two peers the slower one counts.
 */
import { type NodeId } from '../../../../base/id.ts'
import { type HealthReport, type LinkSample } from '../../../../protocol/core/api/demotion.ts'

/** Latencies below these are never a fault. */
export interface DemotionThresholds {
  readonly latencyMs: number
  readonly roundTripMs: number
}

export interface Reading {
  readonly ownMs: number
  /** Infinity if too few peers have measured it. */
  readonly peersMs: number
  /** The delay of the broker's event loop, where that inflates `ownMs`. */
  readonly noiseMs: number
}

/** One broker during one interval. A reading is undefined if there is no measurement of that broker. */
export interface Comparison {
  readonly report: HealthReport
  readonly disk: Reading | undefined
  readonly process: Reading
  readonly link: Reading | undefined
  /** The time to transfer 1 MiB. It can only clear a broker, because it is measured rarely. */
  readonly transfer: Reading | undefined
  readonly hasPeerWithSpace: boolean
}

/** The latest report of each peer, or undefined if it has no recent one. */
export type PeerReports = ReadonlyMap<NodeId, HealthReport | undefined>

/** A link that has always been slower than this is faulty, not merely long. */
const usualMsMax = 250

export function isSlowLink(
  { roundTripMs, usualMs }: LinkSample,
  thresholds: DemotionThresholds,
): boolean {
  return roundTripMs >= Math.max(thresholds.roundTripMs, 2 * Math.min(usualMs, usualMsMax))
}

/** Whether a report is a reason to measure all brokers closely. */
export function isSuspicious(report: HealthReport, thresholds: DemotionThresholds): boolean {
  return (
    report.fullDirectory !== undefined ||
    Math.max(report.disk?.latencyMs ?? 0, report.delayMs) >= thresholds.latencyMs ||
    report.links.some((link) => isSlowLink(link, thresholds))
  )
}

/** The partitions of the compared broker. */
interface Placement {
  /** The replicas of each. Computed only if they can matter. */
  readonly replicaSets: () => readonly (readonly NodeId[])[]
  /** Its links are idle then, so only transfers show that some are still narrow. */
  readonly isLinkDemoted: boolean
}

export function compare(
  report: HealthReport,
  peers: PeerReports,
  thresholds: DemotionThresholds,
  { replicaSets, isLinkDemoted }: Placement,
): Comparison {
  const ofPeers = (read: (peer: HealthReport) => number | undefined): number =>
    upperMedian(Array.from(peers.values(), (peer) => (peer && read(peer)) ?? Infinity))
  const noiseMs = report.delayMs
  const reading = (ownMs: number | undefined, peersMs: number): Reading | undefined =>
    ownMs === undefined ? undefined : { ownMs, peersMs, noiseMs }
  const slowMs = (link: LinkSample): number => (isSlowLink(link, thresholds) ? link.roundTripMs : 0)
  const linkAmong = (group: PeerReports): Reading | undefined =>
    reading(ofMostLinks(ownLinks(report, group, slowMs)), linksMsBetween(group))
  const transferAmong = (group: PeerReports): Reading | undefined =>
    reading(
      ofMostLinks(ownLinks(report, group, ({ transferMs }) => transferMs)),
      2 * linksMsBetween(group),
    )
  // A partition needs only the links between its own replicas, so good links to other brokers do not help it.
  const mayDiffer =
    isLinkDemoted || ownLinks(report, peers, slowMs).filter((ms) => ms > 0).length > 1
  const groups = (mayDiffer ? replicaSets() : []).map(
    (replicas) => new Map(replicas.filter((id) => peers.has(id)).map((id) => [id, peers.get(id)])),
  )
  return {
    report,
    disk: reading(
      report.disk?.latencyMs,
      ofPeers(({ disk }) => disk?.latencyMs),
    ),
    process: { ownMs: report.stallMs, peersMs: ofPeers(({ delayMs }) => delayMs), noiseMs: 0 },
    link: worstOf(linkAmong(peers), groups.map(linkAmong)),
    transfer: worstOf(transferAmong(peers), groups.map(transferAmong)),
    hasPeerWithSpace: peers
      .values()
      .some((peer) => peer !== undefined && peer.fullDirectory === undefined),
  }
}

/** Prefers the reading of a partition if the broker stands out more in it, by at least the factor that delays a return. */
function worstOf(
  overall: Reading | undefined,
  ofPartitions: readonly (Reading | undefined)[],
): Reading | undefined {
  const factorOf = (reading: Reading | undefined): number =>
    reading === undefined ? 0 : reading.ownMs / Math.max(1, reading.peersMs)
  return ofPartitions
    .filter((each) => factorOf(each) >= 2)
    .reduce((worst, each) => (factorOf(each) > factorOf(worst) ? each : worst), overall)
}

function linksMsBetween(peers: PeerReports): number {
  const between = [...peers.values()].flatMap(
    (peer) => peer?.links.filter(({ brokerId }) => peers.has(brokerId)) ?? [],
  )
  // The peers' links may be just as slow, but idle.
  return upperMedian(
    between.map(({ roundTripMs, transferMs = Infinity }) => Math.max(roundTripMs, transferMs / 2)),
  )
}

/** The value that most links reach. A single link does not show which of its ends is at fault. */
function ofMostLinks(values: readonly number[]): number | undefined {
  return values.toSorted((left, right) => right - left)[Math.max(1, values.length >> 1)]
}

/** The value of each measured link between a broker and its peers, in its slower direction. */
function ownLinks(
  report: HealthReport,
  peers: PeerReports,
  read: (link: LinkSample) => number | undefined,
): readonly number[] {
  return [...peers].flatMap(([id, peer]) => {
    const directions = [
      report.links.find(({ brokerId }) => brokerId === id),
      peer?.links.find(({ brokerId }) => brokerId === report.brokerId),
    ].flatMap((link) => (link && read(link)) ?? [])
    return directions.length === 0 ? [] : [Math.max(...directions)]
  })
}

/** Infinity for an empty list. */
export function upperMedian(values: readonly number[]): number {
  return values.toSorted((left, right) => left - right)[values.length >> 1] ?? Infinity
}
