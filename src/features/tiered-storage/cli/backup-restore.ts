/**
 * `sluice backup restore`: restores topics from an object store into a cluster, and lists what it could not restore.
 */
import { type Command } from 'commander'
import {
  type BackupReader,
  type BackupListing,
  type TopicBackup,
} from '../restore/backup-reader.ts'
import { chooseBackups, describeUnreadable } from '../restore/choose-backups.ts'
import { inRestoreOrder, NewTopicIds } from '../restore/new-topic-ids.ts'
import { clusterDifferences, topicDifferences } from '../restore/not-restored.ts'
import { type RestoreOptions, restoreTopic } from '../restore/restore.ts'
import { restoreSchemas } from '../restore/restore-schemas.ts'
import { type TopicOutcome } from '../restore/restore-unit.ts'
import { SluiceError } from '../../../client/errors.ts'
import { ObjectStoreFault } from '../../../ports/fault.ts'
import { parseKeyValue } from '../../../app/config/read-config.ts'
import { type Client } from '../../../app/sdk/client.ts'
import { type ClusterRestoreFlags, restoreWholeCluster } from './backup-restore-cluster.ts'
import { restoreFromPoint } from './backup-restore-point.ts'
import {
  noteSchemas,
  partialRestoreMessage,
  progressCallbacks,
  report,
} from './backup-restore-report.ts'
import { defaultTimeoutMs, openBackupStore } from './backup-store.ts'
import { hasSetAside } from '../admin/backup-summary.ts'
import { withClient } from '../../../app/cli/connect.ts'
import { CommandError, describeFailure } from '../../../app/operations/failure.ts'
import { Shell } from '../../../app/cli/shell.ts'
import { parseInteger } from '../../../app/operations/integers.ts'

interface RestoreFlags extends ClusterRestoreFlags {
  readonly wholeCluster?: boolean
  readonly all?: boolean
  readonly as?: string
  readonly replicationFactor?: string
  readonly config?: readonly string[]
  readonly force?: boolean
  readonly setAside?: boolean
  readonly schemas?: boolean
}

interface RestoreRun {
  readonly shell: Shell
  readonly client: Client
  readonly found: BackupListing & { readonly backups: BackupReader }
  readonly flags: RestoreFlags
  readonly options: RestoreOptions
  readonly newIds: NewTopicIds
}

export async function restore(
  names: readonly string[],
  flags: RestoreFlags,
  command: Command,
): Promise<void> {
  const shell = Shell.of(command)
  const options = restoreOptionsOf(names, flags, shell)
  if (flags.wholeCluster === true) return restoreWholeCluster(shell, flags, options)
  const store = await openBackupStore(shell, flags)
  const { backups } = store
  if (flags.point !== undefined || flags.at !== undefined)
    return restoreFromPoint(shell, store, { names, flags, options })
  if ((await store.series()).length > 0)
    shell.note(
      'This restores from tiered storage. For the restore points in the store, add --whole-cluster, --point or --at.',
    )
  const found = { backups, ...(await store.topics()) }
  const done: TopicOutcome[] = []
  const problems: string[] = []
  await withClient(shell, async (client) => {
    const liveIds = new Set<string>((await client.admin.listTopics()).flatMap(({ id }) => id ?? []))
    const selected = chooseBackups(found, { names, liveIds })
    if ('why' in selected)
      throw new CommandError(selected.why === 'ambiguous' ? 'USAGE' : 'FAILED', selected.message)
    if (flags.setAside === true) checkSetAside(shell, selected)
    const clusterIds = new Set(selected.map(({ clusterId }) => clusterId))
    const hasSchemas = flags.schemas !== false
    for (const clusterId of hasSchemas ? clusterIds : [])
      await restoreAndReportSchemas(shell, client, { backups, clusterId }, options)
    const newIds = new NewTopicIds(client.connection().ports.compressor)
    for (const chosen of inRestoreOrder(selected, ({ spec }) => spec.name)) {
      const outcome = await restoreOne({ shell, client, found, flags, options, newIds }, chosen)
      if (typeof outcome === 'string') problems.push(outcome)
      else if (outcome !== undefined) done.push(outcome)
    }
    for (const clusterId of clusterIds) {
      const own = done.filter(({ backup }) => backup.clusterId === clusterId)
      const source = { clusterId, done: own, hasSchemas }
      // The JSON output is a list of topics, so the first topic carries the cluster-level entries.
      own[0]?.notRestored.push(
        ...(await clusterDifferences({ admin: client.admin, backups }, source)),
      )
    }
  })
  if (done.length > 0 || problems.length === 0) report(shell, done, flags)
  const unreadable = found.unreadable.map(describeUnreadable)
  if (flags.all === true) problems.push(...unreadable)
  // @warning hardware: The backup of a topic that was not requested is unreadable.
  else for (const message of unreadable) shell.note(message)
  if (problems.length > 0) throw new CommandError('FAILED', problems.join('\n'))
}

/** A string describes a restore that stopped at corrupt data; undefined means that `--all` skipped an existing topic. */
async function restoreOne(
  { shell, client, found, flags, options, newIds }: RestoreRun,
  chosen: TopicBackup,
): Promise<TopicOutcome | string | undefined> {
  const { backups } = found
  const backup = flags.setAside === true ? await backups.withPreservedManifests(chosen) : chosen
  const name = options.name ?? backup.spec.name
  try {
    const reported = {
      ...options,
      ...progressCallbacks(shell, backup, flags),
      ...newIds.optionsFor(backup),
    }
    const restored = await restoreTopic(client, { backups, backup }, reported)
    noteChosenBackup(shell, backup, found)
    const notRestored = [
      ...(await topicDifferences({ admin: client.admin, backups }, { backup, restored })),
    ]
    return { backup, restored, queues: [], notRestored }
  } catch (cause) {
    if (cause instanceof ObjectStoreFault && cause.code === 'damaged')
      return partialRestoreMessage(name, cause, flags)
    if (flags.all !== true || describeFailure(cause).code !== 'TOPIC_ALREADY_EXISTS') throw cause
    // @warning requested: `backup restore --all` restores only the topics that do not exist.
    shell.note(`Topic ${name} already exists and was skipped.`)
    return undefined
  } finally {
    shell.endProgress()
  }
}

/**
 * Schemas are restored before records, so that no consumer reads a schema ID that is missing or belongs to another
 * schema.
 */
async function restoreAndReportSchemas(
  shell: Shell,
  ...call: Parameters<typeof restoreSchemas>
): Promise<void> {
  const whose = `The schemas of cluster ${call[1].clusterId}`
  try {
    noteSchemas(shell, call[1].clusterId, await restoreSchemas(...call), {
      dryRun: call[2]?.isDryRun === true,
    })
  } catch (cause) {
    if (!(cause instanceof SluiceError || cause instanceof ObjectStoreFault)) throw cause
    const advice = 'No topic was restored. If the records use no schemas, add --no-schemas.'
    throw new CommandError(
      'FAILED',
      `${whose} cannot be restored: ${cause.message.replace(/\.$/, '')}. ${advice}`,
    )
  }
}

function checkFlags(names: readonly string[], flags: RestoreFlags): void {
  const { all = false, wholeCluster = false, point } = flags
  if ([names.length > 0, all, wholeCluster].filter(Boolean).length !== 1)
    throw new CommandError(
      'USAGE',
      'Specify either the topics to restore or --all or --whole-cluster.',
    )
  const isTiered = !wholeCluster && point === undefined && flags.at === undefined
  const misplaced = [
    [
      !isTiered && all,
      '--all applies to tiered topics. For everything in a restore point, use --whole-cluster.',
    ],
    [!isTiered && flags.setAside === true, '--set-aside applies only to tiered topics.'],
    [
      (isTiered || wholeCluster) && flags.force === true,
      '--force applies only to single topics of a restore point.',
    ],
    [wholeCluster && flags.schemas === false, '--no-schemas does not apply to --whole-cluster.'],
    [!wholeCluster && flags.users === false, '--no-users needs --whole-cluster.'],
    [!wholeCluster && flags.acls === false, '--no-acls needs --whole-cluster.'],
    [!wholeCluster && flags.keyFile !== undefined, '--key-file needs --whole-cluster.'],
  ] as const
  for (const [isMisplaced, message] of misplaced)
    if (isMisplaced) throw new CommandError('USAGE', message)
}

function restoreOptionsOf(
  names: readonly string[],
  flags: RestoreFlags,
  shell: Shell,
): RestoreOptions {
  checkFlags(names, flags)
  if (flags.as !== undefined && names.length !== 1)
    throw new CommandError('USAGE', '--as needs exactly one topic.')
  const factor = flags.replicationFactor
  return {
    ...(flags.as !== undefined && { name: flags.as }),
    ...(factor !== undefined && {
      replicationFactor: parseInteger(factor, {
        what: '--replication-factor',
        min: 1,
        max: 32_767,
      }),
    }),
    config: Object.fromEntries((flags.config ?? []).map(parseKeyValue)),
    isDryRun: flags.dryRun === true,
    timeoutMs: shell.options.timeoutMs ?? defaultTimeoutMs,
  }
}

/** Rejects `--set-aside` if it applies to none of the topics. Otherwise names the topics to which it does not apply. */
function checkSetAside(shell: Shell, selected: readonly TopicBackup[]): void {
  const plain = selected.filter((backup) => !hasSetAside(backup))
  if (plain.length === 0) return
  const nothing = `Nothing of ${plain.map(({ spec }) => spec.name).join(', ')} is set aside`
  if (plain.length === selected.length)
    throw new CommandError('FAILED', `${nothing}. Omit --set-aside to restore the newest backup.`)
  shell.note(`${nothing}, so the newest backup is restored.`)
}

/** Says which topic was restored if it was a deleted topic, or one of several with the same name. */
function noteChosenBackup(shell: Shell, backup: TopicBackup, { topics }: BackupListing): void {
  const { spec, topicId, deletedAtMs, deletionProblem } = backup
  // @warning hardware: The deletion marker of a backup is corrupt. Its records are intact.
  if (deletionProblem !== undefined) shell.note(`${deletionProblem}. No records are affected.`)
  const which = deletedAtMs === undefined ? topicId : `${topicId}, which was deleted`
  if (topics.filter((other) => other.spec.name === spec.name).length > 1)
    shell.note(
      `The store has several topics named ${spec.name}. Restored ${which}. To restore another, specify its ID.`,
    )
  else if (deletedAtMs !== undefined) shell.note(`The backup of ${spec.name} is of topic ${which}.`)
}
