/**
 * Deletes the objects that only expired restore points or failed attempts referenced. `isExpired` holds for any head,
 * however stale, so a sweep may run beside an attempt and on several brokers.
 */
import { assert } from '../../../../base/assert.ts'
import { isUuid } from '../../../../base/id.ts'
import { type PartitionCopy } from '../../core/api/backup.ts'
import { lastPointsOf } from '../../core/backup/partial-point.ts'
import { type PointDocument, pointDocument } from '../../core/backup/restore-point.ts'
import {
  consecutivePoints,
  isExpired,
  type PointEntry,
  pointsDirectory,
} from '../../core/backup/series.ts'
import { referencedNames } from '../../core/tiered/manifest.ts'
import { ObjectStoreFault } from '../../../../ports/fault.ts'
import { mapBounded } from '../../../../runtime/semaphore.ts'
import { type Bucket } from '../tiered/bucket.ts'
import { type StoredSeries } from '../tiered/stored-series.ts'

const concurrencyMax = 4
/** After this many failed directories in a row, the store itself is probably unavailable. */
const failureCountMax = 3

interface KeptPoint extends PointEntry {
  readonly document: PointDocument
}

/** Rejects with the first `ObjectStoreFault`, but only after it has swept the other directories. */
export async function sweepSeries(
  bucket: Bucket,
  series: StoredSeries,
  points: readonly PointEntry[],
): Promise<void> {
  const kept = await oldestPoints(series, points)
  const sequence = kept.at(-1)?.sequence ?? 0
  const listed = new Set(points.map(({ name }) => pointsDirectory + name))
  const sweep = async (directory: string, names: readonly string[]): Promise<void> => {
    const references = { sequence, names: new Set(names) }
    const expired = (await series.list(directory)).filter((name) => isExpired(name, references))
    for (const name of expired)
      assert(!listed.has(directory + name), 'a sweep deletes a restore point that the head lists')
    await mapBounded(concurrencyMax, expired, async (name) =>
      series.retried(async () => bucket.remove(series.prefix + directory + name)),
    )
  }
  // Documents go first, so that none references a missing object.
  await sweep(
    pointsDirectory,
    kept.flatMap(({ name, document }) => [name, ...document.groups]),
  )
  const topics = Map.groupBy(
    kept.flatMap(({ document }) => document.topics),
    ({ id }): string => id,
  )
  const faults = new SweepFaults()
  for (const topicId of (await series.list('')).map((name) => name.slice(0, -1)).filter(isUuid))
    for (const name of (await faults.tolerate(async () => series.list(`${topicId}/`))) ?? []) {
      if (!/^\d+\/$/.test(name)) continue
      const copies = (topics.get(topicId) ?? []).flatMap(
        (one) => one.partitions[parseInt(name)] ?? [],
      )
      await faults.tolerate(async () => sweep(`${topicId}/${name}`, await namesOf(series, copies)))
    }
  if (faults.first !== undefined) throw faults.first
}

/** Reads the restore points up to the first one that `isExpired` accepts. Returns none if there is no such one. */
async function oldestPoints(
  series: StoredSeries,
  points: readonly PointEntry[],
): Promise<readonly KeptPoint[]> {
  const listed = new Set(points.map(({ name }) => name))
  const [first] = consecutivePoints(points)
  const kept: KeptPoint[] = []
  for (const entry of points) {
    const document = await series.read(pointDocument, entry.name)
    kept.push({ ...entry, document })
    const isConsecutive = entry.sequence >= (first?.sequence ?? 0)
    if (isConsecutive && [...lastPointsOf(document)].every((name) => listed.has(name))) return kept
  }
  return []
}

async function namesOf(
  series: StoredSeries,
  copies: readonly PartitionCopy[],
): Promise<readonly string[]> {
  const names: (readonly string[])[] = []
  for (const { manifest: name, ...copy } of copies)
    if (name !== undefined)
      names.push([name, ...referencedNames(await series.manifest(series.partition(copy), name))])
  return names.flat()
}

/** Lets a sweep continue after a directory that cannot be listed, read or cleared. */
class SweepFaults {
  first: ObjectStoreFault | undefined
  #consecutiveCount = 0

  async tolerate<T>(work: () => Promise<T>): Promise<T | undefined> {
    try {
      const result = await work()
      this.#consecutiveCount = 0
      return result
    } catch (cause) {
      if (!(cause instanceof ObjectStoreFault)) throw cause
      this.first ??= cause
      if (cause.code !== 'damaged' && ++this.#consecutiveCount >= failureCountMax) throw this.first
      return undefined
    }
  }
}
