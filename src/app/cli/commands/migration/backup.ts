/**
 * `sluice backup …`: lists the topic backups in an object store and restores them into a cluster. The CLI reads the
 * store directly, not through a broker.
 */
import { type Command } from 'commander'
import { describeUnreadable } from '../../../../engine/backup/choose-backups.ts'
import { formatBytes, formatDuration } from '../../../doctor/format-units.ts'
import { restore } from './backup-restore.ts'
import { findBackups, type StoreOptions } from './backup-store.ts'
import {
  agoText,
  type BackupSummary,
  describeLoss,
  remarksOf,
  summarizeBackups,
} from '../../../operations/backup-summary.ts'
import { CommandError } from '../../../operations/failure.ts'
import { collect, Shell } from '../../shell.ts'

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
  const rows = await summarizeBackups(backups, topics)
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
      agoText(row.copiedAtMs),
      newestRecordsText(row),
      remarksOf(row).join(', '),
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
