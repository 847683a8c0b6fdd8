/** Summarizes the restore points in an object store, for `sluice backup status` and the HTTP API. */
import { describeGaps } from '../core/backup/partial-point.ts'
import { type PointDocument, pointDocument } from '../core/backup/restore-point.ts'
import { bytesOf } from '../core/tiered/manifest.ts'
import { type RestorePointView } from '../endpoints.ts'
import {
  describeCorruption,
  type FoundSeries,
  newestIntactPoint,
  orDamage,
  pointId,
  type RestorePoint,
} from '../restore/point-reader.ts'
import { mapBounded } from '../../../runtime/semaphore.ts'

/** The part of a status that depends neither on the current time nor on the caller's ACLs. */
export interface PointSummary extends Omit<
  RestorePointView,
  'ageMs' | 'topicCount' | 'bytes' | 'topics'
> {
  readonly topics: readonly { readonly name: string; readonly bytes: number }[]
}

export interface PointSummaries {
  /** Newest first. */
  readonly points: readonly PointSummary[]
  /** Corrupt or missing objects. */
  readonly problems: readonly { readonly clusterId: string; readonly message: string }[]
}

interface ReadPoints {
  readonly points: readonly Pick<RestorePoint, 'id' | 'atMs' | 'document'>[]
  readonly problems: readonly string[]
}

const concurrencyMax = 8

/** Reads the newest intact restore point of each series, or all of them. Rejects with `ObjectStoreFault`. */
export async function summarizePoints(
  found: readonly FoundSeries[],
  which: 'newest' | 'all',
): Promise<PointSummaries> {
  const points: PointSummary[] = []
  const problems: PointSummaries['problems'][number][] = []
  for (const one of found) {
    const { clusterId, seriesId } = one.series.location
    const read = which === 'all' ? await readAll(one) : await readNewest(one)
    for (const message of [one.problem ?? [], read.problems].flat())
      problems.push({ clusterId, message })
    for (const { id, atMs, document } of read.points)
      points.push({ id, clusterId, atMs, ...contentsOf(document, seriesId) })
  }
  return { points: points.toSorted((one, other) => other.atMs - one.atMs), problems }
}

async function readNewest({ series, points }: FoundSeries): Promise<ReadPoints> {
  const { point, problems } = await newestIntactPoint(series, points)
  return { points: point === undefined ? [] : [point], problems }
}

async function readAll({ series, points: entries }: FoundSeries): Promise<ReadPoints> {
  const problems: string[] = []
  const points = await mapBounded(concurrencyMax, entries, async (entry) => {
    const document = await orDamage(series.read(pointDocument, entry.name))
    if (typeof document !== 'string')
      return [{ id: pointId(series, entry), atMs: entry.atMs, document }]
    problems.push(describeCorruption(series, entry, document))
    return []
  })
  return { points: points.flat(), problems }
}

/**
 * With `canDescribe`, the status names, counts and measures only the topics that it accepts. It then has no `gaps`,
 * because those messages name topics and groups.
 */
export function pointStatusOf(
  { id, clusterId, atMs, topics, credentials, omittedTopics, isPartial, gaps }: PointSummary,
  nowMs: number,
  canDescribe?: (topic: string) => boolean,
): RestorePointView {
  const isVisible = (topic: string): boolean => canDescribe?.(topic) ?? true
  const visible = topics.filter(({ name }) => isVisible(name))
  return {
    id,
    clusterId,
    atMs,
    ageMs: Math.max(0, nowMs - atMs),
    topicCount: visible.length,
    bytes: visible.reduce((sum, { bytes }) => sum + bytes, 0),
    credentials,
    omittedTopics: omittedTopics.filter((name) => isVisible(name)),
    isPartial,
    topics: visible.map(({ name }) => name),
    gaps: canDescribe === undefined ? gaps : [],
  }
}

function contentsOf(
  document: PointDocument,
  seriesId: string,
): Omit<PointSummary, 'id' | 'clusterId' | 'atMs'> {
  const { topics, userNames, credentials, omitted } = document
  const withUsers = credentials === undefined ? 'omitted' : 'encrypted'
  return {
    topics: topics.map(({ name, partitions }) => ({ name, bytes: bytesOf(partitions) })),
    credentials: userNames.length === 0 ? 'none' : withUsers,
    omittedTopics: omitted.topics,
    isPartial: document.partial !== undefined,
    gaps: describeGaps(document, seriesId),
  }
}
