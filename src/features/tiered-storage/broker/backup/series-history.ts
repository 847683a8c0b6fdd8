/** Reads what a partial restore point and expiry need to know about the earlier restore points of a series. */
import { lastPointsOf, withGroupNames, withLastPoints } from '../../core/backup/partial-point.ts'
import {
  type GroupsDocument,
  groupsDocument,
  pointDocument,
  type PointGaps,
} from '../../core/backup/restore-point.ts'
import { type PointEntry, withNeededPoints, withPoint } from '../../core/backup/series.ts'
import { type StoredSeries } from '../tiered/stored-series.ts'
import { unlessDamaged } from './backup-deps.ts'

/** Adds where the missing topics can be found, and which groups the missing shards had. Skips corrupt documents. */
export async function withHistory(
  series: StoredSeries,
  points: readonly PointEntry[],
  gaps: PointGaps,
): Promise<PointGaps> {
  const located = withLastPoints(gaps, await newestReadable(series, points))
  if (gaps.coordinators.length === 0) return located
  const complete = await newestReadable(
    series,
    points.filter(({ isPartial }) => !isPartial),
  )
  const reads = (complete?.document.groups ?? []).map(async (name) =>
    unlessDamaged(series.read(groupsDocument, name)),
  )
  const groups = (await Promise.all(reads)).flatMap((one): GroupsDocument | [] => one ?? [])
  return withGroupNames(located, groups)
}

/** Returns the restore points of the next head. Nothing expires while it is unknown what the oldest one needs. */
export async function nextPoints(
  series: StoredSeries,
  points: readonly PointEntry[],
  { added, keepFromMs }: { readonly added: PointEntry; readonly keepFromMs: number },
): Promise<readonly PointEntry[]> {
  const retained = withPoint(points, added, keepFromMs)
  const [oldest = added] = retained
  if (!oldest.isPartial) return retained
  const document = await unlessDamaged(series.read(pointDocument, oldest.name))
  if (document === undefined) return [...points, added]
  return withNeededPoints(points, retained, lastPointsOf(document))
}

async function newestReadable(
  series: StoredSeries,
  points: readonly PointEntry[],
): Promise<Parameters<typeof withLastPoints>[1]> {
  for (const { name } of points.toReversed()) {
    const document = await unlessDamaged(series.read(pointDocument, name))
    if (document !== undefined) return { name, document }
  }
  return undefined
}
