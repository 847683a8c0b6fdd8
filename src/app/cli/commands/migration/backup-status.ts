/** `sluice backup status`: shows the restore points in an object store. It needs no running cluster. */
import { type Command } from 'commander'
import { type PointDocument, pointDocument } from '../../../../core/backup/restore-point.ts'
import { type PointEntry } from '../../../../core/backup/series.ts'
import { bytesOf } from '../../../../core/tiered/manifest.ts'
import { type FoundSeries, orDamage, pointId } from '../../../../engine/backup/point-reader.ts'
import { mapBounded } from '../../../../engine/runtime/semaphore.ts'
import { formatBytes, formatDuration } from '../../../doctor/format-units.ts'
import { CommandError } from '../../../operations/failure.ts'
import { durationMs, Shell } from '../../shell.ts'
import { openBackupStore, type StoreOptions } from './backup-store.ts'

interface StatusFlags extends StoreOptions {
  readonly all?: boolean
  readonly maxAge?: string
}

interface PointStatus {
  readonly id: string
  readonly clusterId: string
  readonly atMs: number
  readonly ageMs: number
  readonly topicCount: number
  readonly bytes: number
  readonly credentials: 'none' | 'encrypted' | 'omitted'
  readonly omittedTopics: readonly string[]
}

const concurrencyMax = 8

export async function status(flags: StatusFlags, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const ageMsMax = flags.maxAge === undefined ? Infinity : durationMs(flags.maxAge, '--max-age')
  const found = await (await openBackupStore(shell, flags)).series()
  const problems = found.flatMap(({ problem }) => problem ?? [])
  const shown = found.flatMap((one) =>
    (flags.all === true ? one.points : one.points.slice(-1)).map((entry) => ({ one, entry })),
  )
  const described = await mapBounded(concurrencyMax, shown, async ({ one, entry }) => {
    const document = await orDamage(one.series.read(pointDocument, entry.name))
    if (typeof document !== 'string') return [statusOf(one, entry, document)]
    problems.push(document)
    return []
  })
  const rows = described.flat().toSorted((one, other) => other.atMs - one.atMs)
  await shell.printTable(rows, {
    head: ['RESTORE POINT', 'CLUSTER', 'TIME', 'AGE', 'TOPICS', 'SIZE', 'CREDENTIALS'],
    rows: rows.map((row) => [
      ...[row.id, row.clusterId, new Date(row.atMs).toISOString(), formatDuration(row.ageMs)],
      row.omittedTopics.length === 0
        ? String(row.topicCount)
        : `${row.topicCount} of ${row.topicCount + row.omittedTopics.length}`,
      ...[formatBytes(row.bytes), row.credentials],
    ]),
  })
  const [newest] = rows
  if (newest?.credentials === 'omitted')
    shell.note('Users cannot be restored. To back them up, set backup.encryption.key on all nodes.')
  const advice = 'The brokers log restore-point-failed with the reason if they cannot take one.'
  if (newest === undefined)
    problems.push(
      `The store has no restore point. Check that its URL and prefix match those of the nodes, and that backup.topics is set. ${advice}`,
    )
  else if (newest.ageMs > ageMsMax)
    problems.push(`The newest restore point is ${formatDuration(newest.ageMs)} old. ${advice}`)
  if (problems.length > 0) throw new CommandError('FAILED', problems.join('\n'))
}

function statusOf(
  { series }: FoundSeries,
  entry: PointEntry,
  document: PointDocument,
): PointStatus {
  const { topics, userNames, credentials, omitted } = document
  const withUsers = credentials === undefined ? 'omitted' : 'encrypted'
  return {
    id: pointId(series, entry),
    clusterId: series.location.clusterId,
    atMs: entry.atMs,
    ageMs: Math.max(0, Date.now() - entry.atMs),
    topicCount: topics.length,
    bytes: bytesOf(topics.flatMap(({ partitions }) => partitions)),
    credentials: userNames.length === 0 ? 'none' : withUsers,
    omittedTopics: omitted.topics,
  }
}
