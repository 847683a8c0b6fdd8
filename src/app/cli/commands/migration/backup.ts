/**
 * `sluice backup …`: lists the topic backups in an object store and restores them into a cluster. The CLI reads the
 * store directly, not through a broker.
 */
import { type Command } from 'commander'
import { restoreKey } from '../../../../core/config/settings/remote-settings.ts'
import { bytesOf, endOf } from '../../../../core/tiered/manifest.ts'
import { type TopicBackup } from '../../../../engine/backup/backup-reader.ts'
import { describeUnreadable } from '../../../../engine/backup/choose-backups.ts'
import { formatBytes, formatDuration } from '../../../doctor/format-units.ts'
import { restore } from './backup-restore.ts'
import {
  expiredBytes,
  findBackups,
  hasSetAside,
  describeLoss,
  type StoreOptions,
} from './backup-store.ts'
import { CommandError } from '../../../operations/failure.ts'
import { collect, Shell } from '../../shell.ts'

/** Timestamps up to this far in the future are treated as ordinary clock skew. */
const skewMsMax = 60_000

const help = `
The object store holds the topics that have remote.storage.enable=true. Credentials come from the AWS SDK's default chain,
such as AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. An interrupted restore resumes when you run it again. A restore lists
what it could not restore, such as compacted topics, Streams state and queue state (notRestored with --json).

Examples:
  sluice backup list --store s3://records/main
  sluice backup restore --store s3://records/main --all
  sluice backup restore orders --store file:///var/lib/sluice-store --as orders-again --config retention.ms=-1`

export function addCommand(program: Command): void {
  const backup = program
    .command('backup')
    .description('List and restore topic backups in an object store.')
    .addHelpText('after', help)
  withStore(backup.command('list'))
    .description('List the backups and the age of their newest records; needs no running cluster')
    .action(list)
  withStore(backup.command('restore [topics...]'))
    .description('Restore topics by name or ID, with their offsets, settings, groups and schemas')
    .option('--all', 'restore every topic that was not deleted and is missing from the cluster')
    .option('--as <name>', 'restore a single topic under this name')
    .option(
      '--replication-factor <n>',
      'replication factor (default: the original, limited to the number of hosts)',
    )
    .option('--config <key=value>', 'override a topic setting (repeatable)', collect)
    .option('--set-aside', 'restore the log as it was before an unclean leader election')
    .option('--skip-damaged', 'skip corrupt or missing objects, and report their offsets')
    .option('--no-schemas', 'do not restore the schema registry')
    .action(restore)
}

function withStore(command: Command): Command {
  return command
    .option(
      '--store <url>',
      'object store URL: s3://BUCKET/PREFIX or file:///DIRECTORY (env SLUICE_REMOTE_LOG_STORAGE_URL)',
    )
    .option(
      '--endpoint <url>',
      'endpoint of an S3-compatible store (env SLUICE_REMOTE_LOG_STORAGE_ENDPOINT)',
    )
    .option('--region <name>', 'region of the bucket (env AWS_REGION)')
    .option('--node-config <file>', 'read the URL, endpoint and region from a node configuration')
    .option('--cluster <id>', 'only the topics of this cluster')
}

async function list(options: StoreOptions, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const { backups, topics, unreadable } = await findBackups(shell, options)
  const rows: BackupSummary[] = []
  for (const backup of topics) {
    const { topicDefaults = {} } = (await backups.inventory(backup.clusterId)) ?? {}
    rows.push(summaryOf(backup, topicDefaults))
  }
  const ago = (atMs: number | null): string =>
    atMs === null ? 'none' : `${formatDuration(Math.max(0, Date.now() - atMs))} ago`
  await shell.printTable(rows, {
    head: [
      'TOPIC',
      'ID',
      'CLUSTER',
      'PARTITIONS',
      'OFFSETS',
      'SIZE',
      'LAST UPLOAD',
      'NEWEST RECORD',
      'REMARK',
    ],
    rows: rows.map((row) => [
      ...[row.name, row.id, row.clusterId, String(row.partitions.length)],
      String(row.partitions.reduce((sum, { start, end }) => sum + end - start, 0)),
      formatBytes(row.bytes),
      ago(row.copiedAtMs),
      newestRecordsText(row),
      [
        ...(row.deletedAtMs === null ? [] : [`deleted ${ago(row.deletedAtMs)}`]),
        ...(missingPartitionsText(row) === ''
          ? []
          : [`no backup of ${missingPartitionsText(row)}`]),
        ...(row.hasSetAside ? ['more with --set-aside'] : []),
        ...((row.newestRecordAtMs ?? 0) > (row.copiedAtMs ?? 0) + skewMsMax
          ? ['has timestamps in the future']
          : []),
        ...(row.expiredBytes === 0
          ? []
          : [`${formatBytes(row.expiredBytes)} expired: restore with --config retention.ms=-1`]),
        ...(restoreKey in row.config ? ['being restored'] : []),
      ].join(', '),
    ]),
  })
  const problems = [
    ...unreadable.map(describeUnreadable),
    ...topics.flatMap(({ spec, damaged }) => damaged.map((one) => describeLoss(spec.name, one))),
  ]
  if (problems.length > 0) throw new CommandError('FAILED', problems.join('\n'))
  if (rows.length === 0)
    shell.note(
      'No backups found. Check that the URL and prefix match those of the nodes, and that a topic has remote.storage.enable=true.',
    )
}

interface BackupSummary {
  readonly name: string
  readonly id: string
  readonly clusterId: string
  readonly config: Readonly<Record<string, string>>
  readonly bytes: number
  /** The time of the latest upload of any partition. It can be recent even if uploads lag by hours. */
  readonly copiedAtMs: number | null
  /** The largest record timestamp in the store. */
  readonly newestRecordAtMs: number | null
  readonly deletedAtMs: number | null
  readonly hasSetAside: boolean
  /** The bytes that are older than the topic's `retention.ms`. */
  readonly expiredBytes: number
  /** Partitions without a manifest: their leaders never reached the store, or the manifest is lost or corrupt. */
  readonly partitionsWithoutCopy: readonly number[]
  readonly partitions: readonly {
    readonly start: number
    readonly end: number
    readonly copiedAtMs: number | null
    readonly newestRecordAtMs: number | null
  }[]
}

function summaryOf(
  backup: TopicBackup,
  topicDefaults: Readonly<Record<string, string>>,
): BackupSummary {
  const { spec, topicId, clusterId, manifests, deletedAtMs } = backup
  const all = [...manifests.values()]
  const indexes = Array.from({ length: spec.partitionCount }, (_, partition) => partition)
  const timesOf = (some: typeof all): Pick<BackupSummary, 'copiedAtMs' | 'newestRecordAtMs'> => ({
    copiedAtMs: latestOf(some.map(({ copiedAtMs }) => copiedAtMs)),
    newestRecordAtMs: latestOf(
      some.flatMap(({ objects }) => objects.map(({ maxTimestampMs }) => maxTimestampMs)),
    ),
  })
  return {
    name: spec.name,
    id: topicId,
    clusterId,
    config: spec.configs,
    bytes: bytesOf(all.flatMap(({ objects }) => objects)),
    ...timesOf(all),
    deletedAtMs: deletedAtMs ?? null,
    hasSetAside: hasSetAside(backup),
    expiredBytes: expiredBytes(backup, { ...topicDefaults, ...spec.configs }),
    partitionsWithoutCopy: indexes.filter((partition) => !manifests.has(partition)),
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

/** Returns a range such as `5 s to 3 hours ago`, so that an up-to-date partition does not hide one that lags. */
function newestRecordsText({ partitions }: BackupSummary): string {
  const nowMs = Date.now()
  const ages = partitions
    // A record is at least as old as its upload, whatever its timestamp says.
    .flatMap(({ newestRecordAtMs: atMs, copiedAtMs }) =>
      atMs === null ? [] : [Math.min(atMs, copiedAtMs ?? atMs)],
    )
    .toSorted((one, other) => other - one)
    .map((atMs) => formatDuration(Math.max(0, nowMs - atMs)))
  return ages.length === 0 ? 'none' : `${[...new Set([ages[0], ages.at(-1)])].join(' to ')} ago`
}

/** Returns a phrase such as `partitions 1, 4`, or an empty string if every partition has a backup. */
function missingPartitionsText({ partitionsWithoutCopy: missing }: BackupSummary): string {
  return missing.length === 0
    ? ''
    : `partition${missing.length === 1 ? '' : 's'} ${missing.join(', ')}`
}
