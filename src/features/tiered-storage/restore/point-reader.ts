/**
 * Finds and reads the restore points in a bucket, without a cluster. It never writes, and every function rejects with
 * `ObjectStoreFault`.
 */
import { epoch, isUuid } from '../../../base/id.ts'
import { decodeDocument } from '../core/backup/json-codec.ts'
import { emptyCopy } from '../core/backup/copy-plan.ts'
import {
  type CredentialsDocument,
  credentialsDocument,
  type GroupsDocument,
  groupsDocument,
  type PointDocument,
  pointDocument,
  type PointTopic,
} from '../core/backup/restore-point.ts'
import {
  backupsPrefix,
  headName,
  type PointEntry,
  pointEntryOf,
  pointsDirectory,
} from '../core/backup/series.ts'
import { endOf, type Manifest } from '../core/tiered/manifest.ts'
import { ObjectStoreFault } from '../../../ports/fault.ts'
import { type Cipher } from '../../../ports/security/cipher.ts'
import { mapBounded } from '../../../runtime/semaphore.ts'
import { type Bucket } from '../broker/tiered/bucket.ts'
import { StoredSeries } from '../broker/tiered/stored-series.ts'
import { type BackupLoss, type TopicBackup } from './backup-reader.ts'

export interface FoundSeries {
  readonly series: StoredSeries
  /** Oldest first, and never empty. */
  readonly points: readonly PointEntry[]
  /** Set if the head is corrupt or missing, in which case `points` comes from a listing. */
  readonly problem?: string
}

export interface RestorePoint {
  /** `SERIES/SEQUENCE`. */
  readonly id: string
  readonly series: StoredSeries
  readonly atMs: number
  readonly document: PointDocument
  /** By the topic's ID. */
  readonly offsets: ReadonlyMap<string, GroupsDocument['offsets']>
  readonly shares: GroupsDocument['shares']
}

const concurrencyMax = 8

export function pointId({ location }: StoredSeries, { sequence }: PointEntry): string {
  return `${location.seriesId}/${sequence}`
}

/** Lists the series of all clusters that have a restore point. */
export async function listSeries(bucket: Bucket): Promise<readonly FoundSeries[]> {
  const idsBelow = async (prefix: string): Promise<readonly string[]> => {
    const names = await bucket.retried(async () => bucket.list(prefix))
    return names.map((name) => name.slice(0, -1)).filter(isUuid)
  }
  const found: FoundSeries[] = []
  for (const clusterId of await idsBelow(''))
    for (const seriesId of await idsBelow(backupsPrefix(clusterId)))
      found.push(await readSeries(new StoredSeries(bucket, { clusterId, seriesId })))
  return found.filter(({ points }) => points.length > 0)
}

/** A restore point's document is written after everything that it references, so it is usable without the head. */
async function readSeries(series: StoredSeries): Promise<FoundSeries> {
  const head = await orDamage(series.head())
  if (typeof head !== 'string' && head.version !== undefined) return { series, points: head.points }
  const points = (await series.list(pointsDirectory)).flatMap((name) => pointEntryOf(name) ?? [])
  const problem = typeof head === 'string' ? head : `${series.prefix}${headName} is missing`
  return { series, points, problem }
}

/**
 * Keeps the restore points that began at or before `atMs`. Of a cluster that has started a new series, only the series
 * with the latest such restore point is kept.
 */
export function pointsUntil(found: readonly FoundSeries[], atMs: number): readonly FoundSeries[] {
  const lastMsOf = ({ points }: FoundSeries): number => points.at(-1)?.atMs ?? 0
  const earlier = found
    .map((one) => ({ ...one, points: one.points.filter((point) => point.atMs <= atMs) }))
    .filter(({ points }) => points.length > 0)
    .toSorted((one, other) => lastMsOf(other) - lastMsOf(one))
  return [...Map.groupBy(earlier, ({ series }) => series.location.clusterId).values()].flatMap(
    (own) => own.slice(0, 1),
  )
}

/**
 * Resolves `SERIES/SEQUENCE`, or `SERIES` for its newest restore point. Without an ID it chooses the newest restore
 * point of the only series, and never guesses between several. A string says why there is no result.
 */
export function choosePoint(
  found: readonly FoundSeries[],
  id: string | undefined,
): { readonly series: StoredSeries; readonly entry: PointEntry } | string {
  const [seriesId, sequence] = id?.split(/\/(.*)/) ?? []
  const candidates = found.filter(
    ({ series }) => seriesId === undefined || series.location.seriesId === seriesId,
  )
  const [first, second] = candidates
  if (second !== undefined) {
    const newest = candidates.flatMap(({ series, points }) =>
      points.slice(-1).map((entry) => {
        const at = new Date(entry.atMs).toISOString()
        return `${pointId(series, entry)} (cluster ${series.location.clusterId}, ${at})`
      }),
    )
    return `The store has restore points of several clusters. Choose one with --point: ${newest.join(', ')}.`
  }
  const entry = first?.points.findLast(
    (point) => sequence === undefined || String(point.sequence) === sequence,
  )
  if (first !== undefined && entry !== undefined) return { series: first.series, entry }
  return id === undefined
    ? 'The store has no restore point of another cluster. Check that its URL and prefix match those of the nodes, and that backup.topics was set.'
    : `The store has no restore point ${id}. To list them, run: sluice backup status --all`
}

export async function readPoint(series: StoredSeries, entry: PointEntry): Promise<RestorePoint> {
  const document = await series.read(pointDocument, entry.name)
  const parts = await mapBounded(concurrencyMax, document.groups, async (name) =>
    series.read(groupsDocument, name),
  )
  const offsets = Map.groupBy(
    parts.flatMap((part) => part.offsets),
    ({ topicId }): string => topicId,
  )
  // A job can be cancelled for a name that a consumer group takes later. No cluster would accept that state.
  const consumers = new Set(parts.flatMap((part) => part.offsets.map(({ group }) => group)))
  const shares = parts.flatMap((part) => part.shares.filter(({ group }) => !consumers.has(group)))
  return { id: pointId(series, entry), series, atMs: entry.atMs, document, offsets, shares }
}

/**
 * Reads the newest restore point whose documents are intact, and says what is wrong with each newer one. The records
 * are not read.
 */
export async function newestIntactPoint(
  series: StoredSeries,
  points: readonly PointEntry[],
): Promise<{ readonly point?: RestorePoint; readonly problems: readonly string[] }> {
  const problems: string[] = []
  for (const entry of points.toReversed()) {
    const point = await orDamage(readPoint(series, entry))
    if (typeof point !== 'string') return { point, problems }
    problems.push(describeCorruption(series, entry, point))
  }
  return { problems }
}

export function describeCorruption(
  series: StoredSeries,
  entry: PointEntry,
  reason: string,
): string {
  return `Restore point ${pointId(series, entry)} is corrupt: ${reason}.`
}

/**
 * Reads a restore point. If it is corrupt, a string says so and names the one before it that can be used instead. An
 * older restore point loses more, so only the user may choose it.
 */
export async function readPointOrAdvice(
  found: readonly FoundSeries[],
  { series, entry }: { readonly series: StoredSeries; readonly entry: PointEntry },
): Promise<RestorePoint | string> {
  const point = await orDamage(readPoint(series, entry))
  if (typeof point !== 'string') return point
  const { points = [] } = found.find((one) => one.series === series) ?? {}
  const older = points.filter(({ sequence }) => sequence < entry.sequence)
  const { point: intact } = await newestIntactPoint(series, older)
  const advice =
    intact === undefined
      ? 'No older restore point is intact.'
      : `The newest intact restore point before it is from ${new Date(intact.atMs).toISOString()}. To use that one, add: --point ${intact.id}`
  return `${describeCorruption(series, entry, point)} ${advice}`
}

/** Reads the manifests of one topic of a restore point. */
export async function topicBackupOf(point: RestorePoint, topic: PointTopic): Promise<TopicBackup> {
  const { id, series, document } = point
  const { name, replicationFactor, configs, partitions } = topic
  const spec = { name, replicationFactor, configs, partitionCount: partitions.length, asOf: 0 }
  const manifests = new Map<number, Manifest>()
  const damaged: BackupLoss[] = []
  await mapBounded(concurrencyMax, partitions, async (copy) => {
    const { partition, start, end } = copy
    const empty = { topic: spec, start: end, leaderEpoch: epoch(0), uncleanElectionCount: 0 }
    const found =
      copy.manifest === undefined
        ? emptyCopy(empty)
        : await orDamage(series.manifest(series.partition(copy), copy.manifest))
    const isIntact = typeof found !== 'string' && found.start === start && endOf(found) === end
    // Without its manifest a partition is empty, but its offsets are not reused.
    manifests.set(partition, isIntact ? found : emptyCopy(empty))
    if (isIntact) return
    const reason = `${series.partition(copy).prefix}${copy.manifest ?? ''} does not match its restore point`
    damaged.push({ partition, reason: typeof found === 'string' ? found : reason })
  })
  const groupOffsets = point.offsets.get(topic.id) ?? []
  return {
    clusterId: series.location.clusterId,
    topicId: topic.id,
    spec,
    manifests,
    damaged,
    point: { id, series, groupOffsets, topicDefaults: document.topicDefaults },
  }
}

/** Returns undefined if the key is wrong. */
export function decryptCredentials(
  encrypted: Uint8Array,
  { cipher, key }: { readonly cipher: Cipher; readonly key: string },
): CredentialsDocument | undefined {
  const plain = cipher.decrypt(key, encrypted)
  return plain && decodeDocument(credentialsDocument, plain)
}

/** Resolves to the error message if the object is corrupt or missing. */
export async function orDamage<T extends object | undefined>(
  read: Promise<T>,
): Promise<T | string> {
  return read.catch((cause: unknown) => {
    if (cause instanceof ObjectStoreFault && cause.code === 'damaged') return cause.message
    throw cause
  })
}
