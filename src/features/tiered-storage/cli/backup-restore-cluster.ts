/** `sluice backup restore --whole-cluster`: restores a restore point into a cluster that has none of its topics. */
import { describeGaps } from '../core/backup/partial-point.ts'
import { type PointEntry } from '../core/backup/series.ts'
import { bytesOf } from '../core/tiered/manifest.ts'
import { type NotRestored } from '../restore/not-restored.ts'
import { pointId, type RestorePoint } from '../restore/point-reader.ts'
import {
  type ClusterRestoreOptions,
  restoreCluster,
  targetStateOf,
} from '../restore/restore-cluster.ts'
import { restoreMissingUsers, targetOf } from '../restore/restore-metadata.ts'
import { type RestoreOptions, type RestoringClient } from '../restore/restore.ts'
import { ObjectStoreFault } from '../../../ports/fault.ts'
import { formatBytes } from '../../../app/doctor/format-units.ts'
import { agoText, describeLoss } from '../admin/backup-summary.ts'
import { CommandError } from '../../../app/operations/failure.ts'
import { withClient } from '../../../app/cli/connect.ts'
import { type Shell } from '../../../app/cli/shell.ts'
import { noteNotRestored } from './backup-restore-report.ts'
import {
  decryptUsers,
  openBackupStore,
  requireIntactPoint,
  requirePoint,
  type StoreOptions,
} from './backup-store.ts'

export interface ClusterRestoreFlags extends StoreOptions {
  readonly dryRun?: boolean
  readonly users?: boolean
  readonly usersOnly?: boolean
  readonly acls?: boolean
  readonly skipCorrupt?: boolean
}

export async function restoreWholeCluster(
  shell: Shell,
  flags: ClusterRestoreFlags,
  options: Pick<RestoreOptions, 'timeoutMs' | 'replicationFactor' | 'config' | 'isDryRun'>,
): Promise<void> {
  const store = await openBackupStore(shell, flags)
  const found = await store.series()
  await withClient(shell, async (client) => {
    const target = await targetStateOf(client.admin)
    const id = flags.point ?? (flags.at === undefined ? target.pointId : undefined)
    // A new cluster with the old configuration has already taken empty restore points.
    const candidates = found.filter(
      ({ series }) => id !== undefined || series.location.seriesId !== target.seriesId,
    )
    const isResumed = flags.at === undefined && target.pointId?.startsWith(`${id ?? ''}/`) === true
    const { series, entry } = requirePoint(candidates, isResumed ? target.pointId : id)
    const { problem, points = [] } = found.find((one) => one.series === series) ?? {}
    // @warning waits: The pointer to the newest restore point is unreadable, so a listing of the store found it.
    if (problem !== undefined) shell.note(`${problem}. The restore point was found by a listing.`)
    const point = await requireIntactPoint(found, { series, entry })
    if (flags.usersOnly === true)
      return restoreUsersOnly(shell, client, { point, key: store.key, ...options })
    if (entry.isPartial && !isResumed && id !== point.id) throw partialPointError(point, points)
    const credentials = flags.users === false ? undefined : decryptUsers(point, store.key)
    if (typeof credentials === 'string')
      throw new CommandError(
        'FAILED',
        `${credentials} To restore everything else, add --no-users. Nothing was restored.`,
      )
    const lost: NotRestored[] = []
    const all = {
      ...options,
      ...callbacks(shell, point, flags, lost),
      ...(credentials && { credentials }),
      skipsAcls: flags.acls === false,
    }
    try {
      const notRestored = await restoreCluster(client, { backups: store.backups, point }, all)
      shell.endProgress()
      report(shell, point, [...lost, ...notRestored], flags)
    } catch (cause) {
      shell.endProgress()
      if (!(cause instanceof ObjectStoreFault) || cause.code !== 'damaged') throw cause
      const state =
        flags.dryRun === true
          ? 'The restore would stop there.'
          : 'The cluster is only partly restored, and its topics do not accept writes yet.'
      const advice = `${state} Put these objects back and run the command again, or add --skip-corrupt to continue without them.`
      throw new CommandError('FAILED', `${cause.message}\n${advice}`)
    }
  })
}

/** A partial restore point loses topics and an older one loses records, so only the user may choose between them. */
function partialPointError(
  { id, series, document }: RestorePoint,
  points: readonly PointEntry[],
): CommandError {
  const complete = points.findLast(({ isPartial }) => !isPartial)
  const other =
    complete === undefined
      ? 'No restore point is complete.'
      : `To restore the newest complete one, from ${new Date(complete.atMs).toISOString()}, add: --point ${pointId(series, complete)}`
  const lines = [
    `The newest restore point, ${id}, is partial. Nothing was restored.`,
    ...describeGaps(document, series.location.seriesId).map((gap) => `  - ${gap}`),
    `To restore it without these, add: --point ${id}`,
    other,
  ]
  return new CommandError('FAILED', lines.join('\n'))
}

/** Completes a restore that ran with `--no-users`. It changes nothing else, so applications may be running. */
async function restoreUsersOnly(
  shell: Shell,
  client: RestoringClient,
  {
    point,
    key,
    ...options
  }: { readonly point: RestorePoint; readonly key: string } & Pick<
    RestoreOptions,
    'timeoutMs' | 'isDryRun'
  >,
): Promise<void> {
  const credentials =
    decryptUsers(point, key) ??
    `Restore point ${point.id} has no credentials: its cluster had no users, or no backup.encryption.key.`
  if (typeof credentials === 'string') throw new CommandError('FAILED', credentials)
  const { restored, kept } = await restoreMissingUsers(targetOf(client, options), credentials)
  const dryRun = options.isDryRun === true
  const names = restored.length === 0 ? 'none' : restored.join(', ')
  shell.printResult(
    { point: point.id, users: restored, keptUsers: kept, ...(dryRun && { dryRun }) },
    `Users ${dryRun ? 'that would be ' : ''}restored from ${point.id}: ${names}.`,
  )
  if (kept.length > 0)
    shell.note(
      `These users already exist in this cluster, and keep their credentials: ${kept.join(', ')}.`,
    )
}

/** Each loss is reported immediately, because a restore that is interrupted and resumed does not encounter it again. */
function callbacks(
  shell: Shell,
  { document }: RestorePoint,
  { skipCorrupt = false }: ClusterRestoreFlags,
  lost: NotRestored[],
): Pick<ClusterRestoreOptions, 'onCopied' | 'onSkipped' | 'onUsersKept'> {
  const total = formatBytes(bytesOf(document.topics.flatMap(({ partitions }) => partitions)))
  const add = (kind: NotRestored['kind'], name: string, message: string): void => {
    shell.endProgress()
    shell.note(message)
    lost.push({ kind, names: [name], message })
  }
  const onSkipped: ClusterRestoreOptions['onSkipped'] = (name, loss) => {
    add('partitions', name, describeLoss(name, loss))
  }
  let copiedBytes = 0
  return {
    onCopied: (bytes) => {
      shell.progress(`${formatBytes((copiedBytes += bytes))} of ${total}`)
    },
    onUsersKept: ({ message }) => {
      shell.note(message)
    },
    ...(skipCorrupt && { onSkipped }),
  }
}

function report(
  shell: Shell,
  point: RestorePoint,
  notRestored: readonly NotRestored[],
  flags: ClusterRestoreFlags,
): void {
  const { dryRun = false } = flags
  const { id, atMs, series, document } = point
  const included = new Set<string>(document.topics.map((topic) => topic.id))
  const groupsOf = (
    entries: readonly { readonly group: string; readonly topicId: string }[],
  ): string[] =>
    [
      ...new Set(entries.flatMap(({ group, topicId }) => (included.has(topicId) ? group : []))),
    ].toSorted()
  const result = {
    point: id,
    clusterId: series.location.clusterId,
    atMs,
    topics: document.topics.map(({ name }) => name),
    bytes: bytesOf(document.topics.flatMap(({ partitions }) => partitions)),
    groups: groupsOf([...point.offsets.values()].flat()),
    queues: groupsOf(point.shares),
    aclCount: notRestored.some(({ kind }) => kind === 'acls') ? 0 : document.acls.length,
    notRestored,
    ...(dryRun && { dryRun }),
  }
  const counts = `topics: ${result.topics.length} (${formatBytes(result.bytes)}), groups: ${result.groups.length}, queues: ${result.queues.length}, ACLs: ${result.aclCount}`
  const when = `${new Date(atMs).toISOString()} (${agoText(atMs)})`
  shell.printResult(
    result,
    `The cluster ${dryRun ? 'would be' : 'is'} restored to ${when}, restore point ${id}.\n${dryRun ? 'It would get' : 'Restored'} ${counts}.`,
  )
  noteNotRestored(shell, notRestored, flags)
}
