/**
 * `sluice backup verify`: reads restore points and tiered topics from an object store and checks them, without a
 * cluster and without writing.
 */
import { type Command } from 'commander'
import { describeGaps } from '../core/backup/partial-point.ts'
import { hasUserTopics } from '../core/backup/restore-point.ts'
import { type PointEntry } from '../core/backup/series.ts'
import { type TopicBackup } from '../restore/backup-reader.ts'
import { describeUnreadable } from '../restore/choose-backups.ts'
import {
  type FoundSeries,
  pointId,
  readPointOrAdvice,
  topicBackupOf,
} from '../restore/point-reader.ts'
import { verifyClusterDocuments, verifyRetained, verifyTopic } from '../restore/verify.ts'
import { type StoredSeries } from '../broker/tiered/stored-series.ts'
import { formatBytes } from '../../../app/doctor/format-units.ts'
import { describeLoss } from '../admin/backup-summary.ts'
import { CommandError } from '../../../app/operations/failure.ts'
import { Shell } from '../../../app/cli/shell.ts'
import {
  type BackupStore,
  decryptUsers,
  describeEmptyPoint,
  openBackupStore,
  requirePoint,
  type StoreOptions,
} from './backup-store.ts'

interface Verified {
  readonly type: 'restore-point' | 'tiered-topic'
  /** The ID of the restore point, or the name of the topic. */
  readonly name: string
  readonly clusterId: string
  bytes: number
  readonly problems: string[]
}

export async function verify(flags: StoreOptions, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const store = await openBackupStore(shell, flags)
  const found = await store.series()
  const isAll = flags.point === undefined && flags.at === undefined
  const points = isAll ? found.flatMap(newestOf) : [requirePoint(found, flags.point)]
  const tiered = isAll ? await store.topics() : { topics: [], unreadable: [] }
  const rows: Verified[] = []
  for (const point of points) rows.push(await verifyPoint(shell, { store, found }, point))
  for (const backup of tiered.topics) {
    const { spec, clusterId } = backup
    const row: Verified = {
      type: 'tiered-topic',
      name: spec.name,
      clusterId,
      bytes: 0,
      problems: [],
    }
    await addTopic(shell, store, backup, row)
    row.problems.push(...(await verifyRetained(store.backups, backup)))
    rows.push(row)
  }
  // A restore point has its own copy of these documents.
  const clusterIds = new Set(isAll ? rows.map((row) => row.clusterId) : [])
  const ofClusters: string[] = []
  for (const clusterId of clusterIds)
    ofClusters.push(...(await verifyClusterDocuments(store.backups, clusterId)))
  shell.endProgress()
  await shell.printTable(rows, {
    head: ['BACKUP', 'CLUSTER', 'READ', 'RESULT'],
    rows: rows.map(({ type, name, clusterId, bytes, problems }) => [
      `${type.replace('-', ' ')} ${name}`,
      ...[clusterId, formatBytes(bytes), problems.length === 0 ? 'ok' : 'failed'],
    ]),
  })
  const problems = [
    ...found.flatMap(({ problem }) => problem ?? []),
    ...tiered.unreadable.map(describeUnreadable),
    ...rows.flatMap((row) => row.problems),
    ...ofClusters,
  ]
  if (problems.length > 0) throw new CommandError('FAILED', problems.join('\n'))
  if (rows.length === 0)
    throw new CommandError(
      'FAILED',
      'The store has no backup. Check that its URL and prefix match those of the nodes.',
    )
}

/** The newest restore point of a series and, if that is partial, the newest complete one. */
function newestOf({ series, points }: FoundSeries): readonly ReturnType<typeof requirePoint>[] {
  const chosen = new Set([points.at(-1), points.findLast(({ isPartial }) => !isPartial)])
  return [...chosen].flatMap((entry) => (entry === undefined ? [] : { series, entry }))
}

async function verifyPoint(
  shell: Shell,
  { store, found }: { readonly store: BackupStore; readonly found: readonly FoundSeries[] },
  { series, entry }: { readonly series: StoredSeries; readonly entry: PointEntry },
): Promise<Verified> {
  const [name, { clusterId }] = [pointId(series, entry), series.location]
  const row: Verified = { type: 'restore-point', name, clusterId, bytes: 0, problems: [] }
  const point = await readPointOrAdvice(found, { series, entry })
  if (typeof point === 'string') return { ...row, problems: [point] }
  if (!hasUserTopics(point.document)) row.problems.push(describeEmptyPoint(name))
  const gaps = describeGaps(point.document, series.location.seriesId)
  // @warning advice: A restore point lacks the partitions that were unavailable. The cluster still has them.
  if (gaps.length > 0) shell.note([`Restore point ${name} is partial.`, ...gaps].join('\n'))
  const users = decryptUsers(point, store.key)
  if (typeof users === 'string' && store.key !== '') row.problems.push(users)
  else if (typeof users === 'string')
    shell.note(`The credentials in ${name} were not decrypted. To check the key, add --key-file.`)
  for (const topic of point.document.topics)
    await addTopic(shell, store, await topicBackupOf(point, topic), row)
  return row
}

async function addTopic(
  shell: Shell,
  { backups }: BackupStore,
  backup: TopicBackup,
  row: Verified,
): Promise<void> {
  const losses = await verifyTopic(backups, backup, (bytes) => {
    shell.progress(`${row.name}: ${formatBytes((row.bytes += bytes))}`)
  })
  for (const loss of losses) row.problems.push(describeLoss(backup.spec.name, loss))
}
