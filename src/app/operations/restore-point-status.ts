/** Summarizes the restore points in an object store, for `sluice backup status` and the HTTP API. */
import { type PointDocument, pointDocument } from '../../core/backup/restore-point.ts'
import { bytesOf } from '../../core/tiered/manifest.ts'
import { type RestorePointView } from '../../core/web/operator-views.ts'
import { type FoundSeries, orDamage, pointId } from '../../engine/backup/point-reader.ts'
import { mapBounded } from '../../engine/runtime/semaphore.ts'

/** The part of a status that depends neither on the current time nor on the caller's ACLs. */
interface PointSummary extends Omit<RestorePointView, 'ageMs' | 'topicCount' | 'bytes'> {
  readonly topics: readonly { readonly name: string; readonly bytes: number }[]
}

export interface PointSummaries {
  /** Newest first. */
  readonly points: readonly PointSummary[]
  /** Corrupt or missing objects. */
  readonly problems: readonly { readonly clusterId: string; readonly message: string }[]
}

const concurrencyMax = 8

/** Reads the newest restore point of each series, or all of them. Rejects with `ObjectStoreFault`. */
export async function summarizePoints(
  found: readonly FoundSeries[],
  which: 'newest' | 'all',
): Promise<PointSummaries> {
  const problems = found.flatMap(({ series, problem: message }) =>
    message === undefined ? [] : [{ clusterId: series.location.clusterId, message }],
  )
  const selected = found.flatMap(({ series, points }) =>
    (which === 'all' ? points : points.slice(-1)).map((entry) => ({ series, entry })),
  )
  const points = await mapBounded(concurrencyMax, selected, async ({ series, entry }) => {
    const { clusterId } = series.location
    const document = await orDamage(series.read(pointDocument, entry.name))
    if (typeof document !== 'string')
      return [{ id: pointId(series, entry), clusterId, atMs: entry.atMs, ...contentsOf(document) }]
    problems.push({ clusterId, message: document })
    return []
  })
  return { points: points.flat().toSorted((one, other) => other.atMs - one.atMs), problems }
}

/** The status names, counts and measures only the topics that `isVisible` accepts. */
export function pointStatusOf(
  { id, clusterId, atMs, topics, credentials, omittedTopics }: PointSummary,
  nowMs: number,
  isVisible: (topic: string) => boolean = () => true,
): RestorePointView {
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
  }
}

function contentsOf(document: PointDocument): Omit<PointSummary, 'id' | 'clusterId' | 'atMs'> {
  const { topics, userNames, credentials, omitted } = document
  const withUsers = credentials === undefined ? 'omitted' : 'encrypted'
  return {
    topics: topics.map(({ name, partitions }) => ({ name, bytes: bytesOf(partitions) })),
    credentials: userNames.length === 0 ? 'none' : withUsers,
    omittedTopics: omitted.topics,
  }
}
