/**
 * Deletes the objects that only expired restore points or failed attempts referenced. `isExpired` holds for any head,
 * however stale, so a sweep may run beside an attempt and on several brokers.
 */
import { isUuid } from '../../base/id.ts'
import { pointDocument } from '../../core/backup/restore-point.ts'
import { isExpired, type PointEntry, pointsDirectory } from '../../core/backup/series.ts'
import { referencedNames } from '../../core/tiered/manifest.ts'
import { mapBounded } from '../runtime/semaphore.ts'
import { type Bucket } from '../tiered/bucket.ts'
import { type StoredSeries } from '../tiered/stored-series.ts'

const concurrencyMax = 4

/** Rejects with `ObjectStoreFault`. */
export async function sweepSeries(
  bucket: Bucket,
  series: StoredSeries,
  oldest: PointEntry,
): Promise<void> {
  const point = await series.read(pointDocument, oldest.name)
  const sweep = async (directory: string, kept: Iterable<string>): Promise<void> => {
    const references = { sequence: oldest.sequence, names: new Set(kept) }
    const expired = (await series.list(directory)).filter((name) => isExpired(name, references))
    await mapBounded(concurrencyMax, expired, async (name) =>
      series.retried(async () => bucket.remove(series.prefix + directory + name)),
    )
  }
  // Documents go first, so that none references a missing object.
  await sweep(pointsDirectory, [oldest.name, ...point.groups])
  const topics = new Map<string, (typeof point.topics)[number]>(
    point.topics.map((topic) => [topic.id, topic]),
  )
  for (const topicId of (await series.list('')).map((name) => name.slice(0, -1)).filter(isUuid))
    for (const name of await series.list(`${topicId}/`)) {
      if (!/^\d+\/$/.test(name)) continue
      const copy = topics.get(topicId)?.partitions[parseInt(name)]
      const kept =
        copy?.manifest === undefined
          ? []
          : [
              copy.manifest,
              ...referencedNames(await series.manifest(series.partition(copy), copy.manifest)),
            ]
      await sweep(`${topicId}/${name}`, kept)
    }
}
