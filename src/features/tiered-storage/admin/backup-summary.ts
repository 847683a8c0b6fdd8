/** Summarizes the topic backups in an object store, for `sluice backup` and the HTTP API. */
import { restoreKey } from '../../../config/record-origins.ts'
import { bytesOf, endOf } from '../core/tiered/manifest.ts'
import { type BackupLoss, type TopicBackup } from '../restore/backup-reader.ts'
import { describeBackupLoss } from '../restore/restore.ts'
import { formatDuration } from '../../../app/doctor/format-units.ts'

/** Timestamps up to this far in the future are treated as ordinary clock skew. */
const skewMsMax = 60_000

export interface BackupSummary {
  readonly name: string
  readonly id: string
  readonly clusterId: string
  readonly config: Readonly<Record<string, string>>
  readonly bytes: number
  /** The time of the latest upload of any partition. It can be recent even if uploads lag by hours. */
  readonly uploadedAtMs: number | null
  /** The largest record timestamp in the store. */
  readonly newestRecordAtMs: number | null
  readonly deletedAtMs: number | null
  readonly hasSetAside: boolean
  /** Partitions without a manifest: their leaders never reached the store, or the manifest is lost or corrupt. */
  readonly missingPartitions: readonly number[]
  readonly partitions: readonly {
    readonly start: number
    readonly end: number
    readonly uploadedAtMs: number | null
    readonly newestRecordAtMs: number | null
  }[]
}

export function summarizeBackup(backup: TopicBackup): BackupSummary {
  const { spec, topicId, clusterId, manifests, deletedAtMs } = backup
  const all = [...manifests.values()]
  const indexes = Array.from({ length: spec.partitionCount }, (_, partition) => partition)
  const missingPartitions = indexes.filter((partition) => !manifests.has(partition))
  const timesOf = (
    some: typeof all,
  ): Omit<BackupSummary['partitions'][number], 'start' | 'end'> => {
    const uploadedAtMs = latestOf(some.map(({ copiedAtMs }) => copiedAtMs))
    const newestRecordAtMs = latestOf(
      some.flatMap(({ objects }) => objects.map(({ maxTimestampMs }) => maxTimestampMs)),
    )
    return { uploadedAtMs, newestRecordAtMs }
  }
  return {
    name: spec.name,
    id: topicId,
    clusterId,
    config: spec.configs,
    bytes: bytesOf(all.flatMap(({ objects }) => objects)),
    ...timesOf(all),
    deletedAtMs: deletedAtMs ?? null,
    hasSetAside: hasSetAside(backup),
    missingPartitions,
    partitions: indexes.map((partition) => {
      const manifest = manifests.get(partition)
      if (manifest === undefined) return { start: 0, end: 0, ...timesOf([]) }
      return { start: manifest.start, end: endOf(manifest), ...timesOf([manifest]) }
    }),
  }
}

/** The latest of the times, or null if there is none. A time of -1 means "no timestamp". */
function latestOf(timesMs: readonly number[]): number | null {
  const atMs = timesMs.reduce((latest, one) => Math.max(latest, one), -1)
  return atMs < 0 ? null : atMs
}

/** Short phrases for everything that an operator should know before a restore. */
export function remarksOf(row: BackupSummary): readonly string[] {
  const missing = missingPartitionsText(row)
  return [
    ...(row.deletedAtMs === null ? [] : [`deleted ${agoText(row.deletedAtMs)}`]),
    ...(missing === '' ? [] : [`no backup of ${missing}`]),
    ...(row.hasSetAside ? ['more with --set-aside'] : []),
    ...((row.newestRecordAtMs ?? 0) > (row.uploadedAtMs ?? 0) + skewMsMax
      ? ['has timestamps in the future']
      : []),
    ...(restoreKey in row.config ? ['being restored'] : []),
  ]
}

export function agoText(atMs: number | null): string {
  return atMs === null ? 'none' : `${formatDuration(Math.max(0, Date.now() - atMs))} ago`
}

/** Returns a phrase such as `partitions 1, 4`, or an empty string if every partition has a backup. */
function missingPartitionsText({ missingPartitions: missing }: BackupSummary): string {
  return missing.length === 0
    ? ''
    : `partition${missing.length === 1 ? '' : 's'} ${missing.join(', ')}`
}

export function describeLoss(name: string, corruption: BackupLoss): string {
  return `The backup of ${name} has lost ${describeBackupLoss(corruption)}.`
}

export function hasSetAside({ manifests }: TopicBackup): boolean {
  return manifests.values().some(({ setAside }) => setAside.length > 0)
}
