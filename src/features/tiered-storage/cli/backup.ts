/**
 * `sluice backup …`: lists and checks the backups in an object store, and restores them into a cluster. The CLI reads the
 * store directly, not through a broker.
 */
import { type Command, Option } from 'commander'
import { counted, summarizeNames } from '../../../base/counted.ts'
import { describeUnreadable } from '../restore/choose-backups.ts'
import { formatBytes, formatDuration } from '../../../app/doctor/format-units.ts'
import { restore } from './backup-restore.ts'
import { status } from './backup-status.ts'
import {
  openBackupStore,
  type StoreOptions,
  requireIntactPoint,
  requirePoint,
} from './backup-store.ts'
import { verify } from './backup-verify.ts'
import {
  agoText,
  type BackupSummary,
  describeLoss,
  remarksOf,
  summarizeBackup,
} from '../admin/backup-summary.ts'
import { CommandError } from '../../../app/operations/failure.ts'
import { collect, Shell } from '../../../app/cli/shell.ts'
import { nativeCompressor } from '../../../host/compression/codecs.ts'
import { type PointContents, pointContents } from '../restore/point-contents.ts'

const help = `
With backup.topics set, a cluster writes restore points to its object store: consistent copies of its topics, groups, queues,
schemas, users and ACLs. The store also holds the tiered topics, which have remote.storage.enable=true. Credentials come from the
AWS SDK's default chain, such as AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. An interrupted restore resumes when you run it
again. A restore lists what it could not restore (notRestored with --json).

Examples:
  sluice backup status --store s3://records/main --max-age 15m
  sluice backup describe --store s3://records/main --at 2026-03-01T14:30:00Z
  sluice backup restore --whole-cluster --store s3://records/main --key-file backup.key --dry-run
  sluice backup verify --store s3://records/main
  sluice backup restore --whole-cluster --store s3://records/main --key-file backup.key
  sluice backup list --store s3://records/main
  sluice backup restore --store s3://records/main --all
  sluice backup restore orders --store file:///var/lib/sluice-store --as orders-again`

const atHelp =
  'use the last restore point that began at or before this time (ISO 8601, UTC by default)'
const keyFileHelp = 'file with the key that decrypts credentials (env SLUICE_BACKUP_ENCRYPTION_KEY)'

export function addCommand(program: Command): void {
  const backup = program
    .command('backup')
    .description('Check and restore the backups in an object store.')
    .addHelpText('after', help)
  withStore(backup.command('status'))
    .description('Show the age and size of the newest restore point; needs no running cluster')
    .option(
      '--all',
      'list every restore point with its topics, not only the newest of each cluster',
    )
    .option('--topic <name>', 'only the restore points that have this topic')
    .option(
      '--max-age <duration>',
      'exit with status 1 unless every cluster has a complete restore point of at most this age',
    )
    .action(status)
  withStore(backup.command('describe'))
    .description(
      'List the topics, groups, schemas and users in a restore point, and what it lacks; needs no running cluster',
    )
    .option(
      '--point <id>',
      'describe this restore point instead of the newest: SERIES/NUMBER, or SERIES for its newest',
    )
    .option('--at <time>', atHelp)
    .action(describe)
  withStore(backup.command('verify'))
    .description(
      'Read the newest restore points and the tiered topics, and check them without restoring',
    )
    .option('--point <id>', 'check only this restore point')
    .option('--at <time>', atHelp)
    .option('--key-file <file>', keyFileHelp)
    .action(verify)
  withStore(backup.command('list'))
    .description('List the tiered topics, and count the restore points; needs no running cluster')
    .action(list)
  addRestoreCommand(backup)
}

function addRestoreCommand(backup: Command): void {
  withStore(backup.command('restore [topics...]'))
    .description(
      'Restore a whole cluster, or topics by name or ID with their offsets, settings and groups',
    )
    .option(
      '--whole-cluster',
      'restore everything in the newest restore point into an empty cluster',
    )
    .option(
      '--point <id>',
      'restore from this restore point instead: SERIES/NUMBER, or SERIES for its newest',
    )
    .option('--at <time>', atHelp)
    .option(
      '--dry-run',
      'read the backup and report what the restore would do and lack, without changing the cluster',
    )
    .option('--force', 'restore the state or the input of a Streams application without the other')
    .option('--key-file <file>', keyFileHelp)
    .option('--no-users', 'with --whole-cluster, do not restore users')
    .addOption(
      new Option(
        '--users-only',
        'restore only the users that the cluster lacks, as after --no-users',
      )
        .implies({ wholeCluster: true })
        .conflicts(['users', 'acls', 'config', 'replicationFactor', 'skipCorrupt']),
    )
    .option('--no-acls', 'with --whole-cluster, do not restore ACLs')
    .option(
      '--all',
      'restore every tiered topic that was not deleted and is missing from the cluster',
    )
    .option('--as <name>', 'restore a single topic under this name')
    .option(
      '--replication-factor <n>',
      'replication factor (default: the original, limited to the number of hosts)',
    )
    .option('--config <key=value>', 'override a topic setting (repeatable)', collect)
    .option('--set-aside', 'restore the log as it was before an unclean leader election')
    .option('--skip-corrupt', 'skip corrupt or missing objects, and report their offsets')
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
    .option(
      '--node-config <file>',
      'read the URL, endpoint and region from a node configuration (repeatable)',
      collect,
    )
    .option('--cluster <id>', 'only the backups of this cluster')
}

async function list(options: StoreOptions, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const store = await openBackupStore(shell, options)
  const { topics, unreadable } = await store.topics()
  const rows = topics.map(summarizeBackup)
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
      agoText(row.uploadedAtMs),
      newestRecordsText(row),
      remarksOf(row).join(', '),
    ]),
  })
  const problems = [
    ...unreadable.map(describeUnreadable),
    ...topics.flatMap(({ spec, damaged }) => damaged.map((one) => describeLoss(spec.name, one))),
  ]
  if (problems.length > 0) throw new CommandError('FAILED', problems.join('\n'))
  const series = shell.options.json ? [] : await store.series()
  for (const {
    series: { location },
    points,
  } of series)
    shell.note(
      `Cluster ${location.clusterId} has ${counted(points.length, 'restore point')}, the newest from ${agoText(points.at(-1)?.atMs ?? null)}. To list its contents, run: sluice backup describe --point ${location.seriesId}`,
    )
  if (rows.length === 0 && series.length === 0)
    shell.note(
      'No backups found. Check that the URL and prefix match those of the nodes, and that backup.topics is set or a topic has remote.storage.enable=true.',
    )
}

/** Returns a range such as `5 s to 3 hours ago`, so that an up-to-date partition does not hide one that lags. */
function newestRecordsText({ partitions }: BackupSummary): string {
  const nowMs = Date.now()
  const ages = partitions
    // A record is at least as old as its upload, whatever its timestamp says.
    .flatMap(({ newestRecordAtMs: atMs, uploadedAtMs }) =>
      atMs === null ? [] : [Math.min(atMs, uploadedAtMs ?? atMs)],
    )
    .toSorted((one, other) => other - one)
    .map((atMs) => formatDuration(Math.max(0, nowMs - atMs)))
  return ages.length === 0 ? 'none' : `${[...new Set([ages[0], ages.at(-1)])].join(' to ')} ago`
}

/** `sluice backup describe`: lists the contents of one restore point. It needs no running cluster. */
async function describe(flags: StoreOptions, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const store = await openBackupStore(shell, flags)
  const found = await store.series()
  const point = await requireIntactPoint(found, requirePoint(found, flags.point))
  const contents = await pointContents(nativeCompressor(), { backups: store.backups, point })
  if (shell.options.json) shell.printResult(contents, '')
  else await print(shell, contents)
  if (contents.problems.length > 0)
    throw new CommandError(
      'FAILED',
      `Restore point ${point.id} is corrupt: ${contents.problems.join('; ')}. To check all of it, run: sluice backup verify`,
    )
}

async function print(shell: Shell, contents: PointContents): Promise<void> {
  const { point, clusterId, atMs, isPartial, topics, groups, notIncluded } = contents
  const say = (...lines: readonly string[]): void => {
    shell.printResult(undefined, lines.join('\n'))
  }
  const when = `${new Date(atMs).toISOString()} (${agoText(atMs)})`
  say(
    `${isPartial ? 'Partial restore' : 'Restore'} point ${point} of cluster ${clusterId}, from ${when}.`,
    '',
  )
  await shell.printTable(undefined, {
    head: ['TOPIC', 'PARTITIONS', 'OFFSETS', 'SIZE', 'SCHEDULED', 'SCHEDULES', 'REMARK'],
    rows: topics.map(({ name, partitions, bytes, scheduledCount, schedules, owner }) => [
      name,
      String(partitions.length),
      String(partitions.reduce((sum, { start, end }) => sum + end - start, 0)),
      formatBytes(bytes),
      String(scheduledCount ?? 'unknown'),
      String(schedules?.length ?? 'unknown'),
      owner ?? '',
    ]),
  })
  if (groups.length > 0) {
    process.stdout.write('\n')
    await shell.printTable(undefined, {
      head: ['GROUP', 'TYPE', 'LAG', 'TOPICS'],
      rows: groups.map((one) => [one.group, one.type, String(one.lag), summarizeNames(one.topics)]),
    })
  }
  const namesOf = (names: readonly string[] | null): string =>
    names?.length === 0 ? 'none' : summarizeNames(names ?? ['unknown'])
  const labelsOf = (configs: PointContents['configs']): string =>
    namesOf(configs.map(({ resource }) => `${resource.type} ${resource.name}`.trim()))
  say(
    '',
    `Schema subjects: ${namesOf(contents.subjects)}`,
    `Users: ${namesOf(contents.users)}`,
    `ACLs: ${contents.acls.length}`,
    `Quotas: ${labelsOf(contents.quotas)}`,
    `Dynamic configs: ${labelsOf(contents.configs)}`,
  )
  if (notIncluded.length > 0)
    say('', 'Not included:', ...notIncluded.map(({ message }) => `  - ${message}`))
}
