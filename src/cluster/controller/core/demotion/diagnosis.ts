/**
 * Decides from a broker's recent comparisons whether it is degraded, and whether it has recovered. A fault is either
 * sustained, for most of five seconds, or repeated, as several long stalls in a minute. One pause is neither.
 */
import { type Demotion, type DemotionCause } from '../../../../protocol/core/api/demotion.ts'
import {
  type Comparison,
  type DemotionThresholds,
  type Reading,
  upperMedian,
} from './comparison.ts'

/** One entry per interval, oldest first. It is undefined if the broker had no recent report. */
export type History = readonly (Comparison | undefined)[]

export interface Diagnosis extends Demotion {
  readonly cause: DemotionCause
}

export const historyLength = 120
const recentLength = 10
const sustainedLength = 7
/** A recovering broker may be slow in fewer than this many recent intervals. */
const relapseLength = 3

/** A degraded broker is at least this many times slower than its peers. */
const outlierFactor = 4
/** A stall is at least this many times the threshold. */
export const stallFactor = 5
/** Repeated stalls add up to at least this, not counting the longest. */
const repeatedMsMin = 2000
const hungMsMin = 3000

const resources = ['process', 'disk', 'link'] as const
type Resource = (typeof resources)[number]

/** The slowest call of a broker's recent intervals, or Infinity if too few of them have a measurement. */
export function peakDiskMs(history: History): number {
  const readings = history.slice(-recentLength).flatMap((each) => each?.disk?.ownMs ?? [])
  return readings.length < sustainedLength ? Infinity : Math.max(...readings)
}

/**
 * A broker that is slow must differ from most of its peers. One that cannot commit needs only a single peer that can.
 * `bestPeerDiskMs` is the lowest `peakDiskMs` among them.
 */
export function diagnose(
  history: History,
  thresholds: DemotionThresholds,
  bestPeerDiskMs: number,
): Diagnosis | undefined {
  const latest = history.at(-1)
  if (latest === undefined) return undefined
  const recent = history.slice(-recentLength).filter((each) => each !== undefined)
  const hung = findHung(recent, thresholds, bestPeerDiskMs)
  if (hung !== undefined) return hung
  const isFull = ({ report, hasPeerWithSpace }: Comparison): boolean =>
    report.fullDirectory !== undefined && hasPeerWithSpace
  const { fullDirectory: full } = latest.report
  if (full !== undefined && isFull(latest) && recent.filter(isFull).length >= sustainedLength) {
    const free = `${Math.floor(full.freeBytes / 2 ** 20)} MiB free`
    return {
      cause: 'full-disk',
      detail: `${full.directory} is full or below its reserve, with ${free}, while another broker has space`,
    }
  }
  for (const resource of resources) {
    const thresholdMs = thresholdOf(resource, thresholds)
    const slow = recent
      .flatMap((each) => each[resource] ?? [])
      .filter((each) => isOutlier(each, thresholdMs))
    if (slow.length >= sustainedLength && slow.at(-1) === latest[resource])
      return describeSustained(resource, slow, latest)
    const repeated = findRepeated(history, resource, thresholdMs)
    if (repeated !== undefined) return repeated
  }
  return undefined
}

/** Whether the latest interval counts toward a demoted broker's return. A missing measurement proves nothing. */
export function isRecovering(
  history: History,
  { cause }: Demotion,
  thresholds: DemotionThresholds,
): boolean {
  const latest = history.at(-1)
  if (latest === undefined || latest.report.fullDirectory !== undefined) return false
  // A disk that hangs has not recovered, even if that of a peer hangs too.
  if ((latest.disk?.ownMs ?? 0) >= hungMsMin) return false
  // With half the margins of a demotion, a broker near the limit does not go back and forth.
  const isSlow = (reading: Reading | undefined, thresholdMs: number): boolean =>
    reading !== undefined &&
    reading.ownMs >= thresholdMs &&
    (reading.peersMs === Infinity || isOutlier({ ...reading, ownMs: 2 * reading.ownMs }, 0))
  const isAnySlow = (each: Comparison, factor: number): boolean =>
    resources.some((resource) => isSlow(each[resource], factor * thresholdOf(resource, thresholds)))
  const isUnproven = (each: Comparison | undefined): boolean =>
    each?.disk === undefined ||
    isAnySlow(each, 0.5) ||
    (cause === 'slow-link' &&
      (each.transfer === undefined || isOutlier(each.transfer, thresholds.roundTripMs / 2)))
  return (
    !isAnySlow(latest, stallFactor) &&
    history.slice(-recentLength).filter(isUnproven).length < relapseLength
  )
}

/** Whether a broker's links are slow, which a worse cause would hide. */
export function hasSlowLinks(history: History, { roundTripMs }: DemotionThresholds): boolean {
  const readings = history.slice(-recentLength).flatMap((each) => each?.link ?? [])
  return readings.filter((each) => isOutlier(each, roundTripMs)).length >= sustainedLength
}

function thresholdOf(resource: Resource, { latencyMs, roundTripMs }: DemotionThresholds): number {
  return resource === 'link' ? roundTripMs : latencyMs
}

function isOutlier({ ownMs, peersMs, noiseMs }: Reading, thresholdMs: number): boolean {
  return ownMs >= Math.max(thresholdMs, outlierFactor * Math.max(peersMs, noiseMs))
}

function findHung(
  recent: readonly Comparison[],
  { latencyMs }: DemotionThresholds,
  bestPeerMs: number,
): Diagnosis | undefined {
  const slow = recent.flatMap(({ disk, report }) => {
    if (disk === undefined) return []
    const reading = { ...disk, peersMs: Math.min(disk.peersMs, bestPeerMs), report }
    return isOutlier(reading, latencyMs) ? reading : []
  })
  const longest = slow.findLast(({ ownMs }) => ownMs >= hungMsMin)
  const isCurrent = slow.at(-1)?.report === recent.at(-1)?.report
  if (longest === undefined || slow.length < sustainedLength || !isCurrent) return undefined
  const { ownMs, peersMs, report } = longest
  return {
    cause: 'hung-disk',
    detail: `I/O on ${report.disk?.directory ?? ''} did not return for ${ownMs} ms, against ${peersMs} ms on its peers`,
  }
}

function describeSustained(
  resource: Resource,
  slow: readonly Reading[],
  { report }: Comparison,
): Diagnosis {
  const ownMs = Math.max(...slow.map((each) => each.ownMs))
  const peers = `against ${Math.round(upperMedian(slow.map(({ peersMs }) => peersMs)))} ms`
  if (resource === 'process')
    return {
      cause: 'starved',
      detail: `its process did not run for up to ${ownMs} ms at a time, ${peers} on its peers`,
    }
  if (resource === 'link')
    return {
      cause: 'slow-link',
      detail: `round trips to it took up to ${ownMs} ms, ${peers} between its peers`,
    }
  return {
    cause: 'slow-disk',
    detail: `I/O on ${report.disk?.directory ?? ''} took up to ${ownMs} ms, ${peers} on its peers`,
  }
}

/** Brokers report a common stall at different times, so each stall is compared with the intervals around it. */
function findRepeated(
  history: History,
  resource: Resource,
  thresholdMs: number,
): Diagnosis | undefined {
  const stallMsMin = stallFactor * thresholdMs
  const readings = history.map((each) => each?.[resource])
  const stallsMs: number[] = []
  let directory = ''
  for (let from = 0, to = 0; from < readings.length; from = ++to) {
    if ((readings[from]?.ownMs ?? 0) < stallMsMin) continue
    // A call in flight is reported in each interval. Only a fast reading ends the stall.
    while (to < readings.length && (readings[to]?.ownMs ?? Infinity) >= stallMsMin) to += 1
    if (to + 1 >= readings.length) break
    const around = readings
      .slice(Math.max(0, from - 2), to + 2)
      .filter((each) => each !== undefined)
    const known = around.map(({ peersMs }) => peersMs).filter((ms) => ms !== Infinity)
    const stall = {
      ownMs: Math.max(...readings.slice(from, to).map((each) => each?.ownMs ?? 0)),
      peersMs: known.length === 0 ? Infinity : Math.max(...known),
      noiseMs: Math.max(...around.map(({ noiseMs }) => noiseMs)),
    }
    if (!isOutlier(stall, 0)) continue
    stallsMs.push(stall.ownMs)
    directory = history[from]?.report.disk?.directory ?? ''
  }
  const totalMs = stallsMs.reduce((sum, ms) => sum + ms, 0)
  if (totalMs - Math.max(0, ...stallsMs) < repeatedMsMin) return undefined
  const subject = { process: 'its process', disk: `I/O on ${directory}`, link: 'its network' }[
    resource
  ]
  return {
    cause: 'flapping',
    detail: `${subject} stalled ${stallsMs.length} times within a minute, for ${totalMs} ms in total, unlike on its peers`,
  }
}
