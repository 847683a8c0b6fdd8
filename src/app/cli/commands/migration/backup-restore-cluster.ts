/** `sluice backup restore --whole-cluster`: restores a restore point into a cluster that has none of its topics. */
import { bytesOf } from '../../../../core/tiered/manifest.ts'
import { type NotRestored } from '../../../../engine/backup/not-restored.ts'
import { readPoint, type RestorePoint } from '../../../../engine/backup/point-reader.ts'
import {
  type ClusterRestoreOptions,
  restoreCluster,
  targetStateOf,
} from '../../../../engine/backup/restore-cluster.ts'
import { type RestoreOptions } from '../../../../engine/backup/restore.ts'
import { ObjectStoreFault } from '../../../../engine/ports/object-store.ts'
import { formatBytes } from '../../../doctor/format-units.ts'
import { agoText, describeLoss, expiredBytes } from '../../../operations/backup-summary.ts'
import { CommandError } from '../../../operations/failure.ts'
import { withClient } from '../../connect.ts'
import { type Shell } from '../../shell.ts'
import { decryptUsers, openBackupStore, requirePoint, type StoreOptions } from './backup-store.ts'

export interface ClusterRestoreFlags extends StoreOptions {
  readonly point?: string
  readonly users?: boolean
  readonly acls?: boolean
  readonly skipDamaged?: boolean
}

export async function restoreWholeCluster(
  shell: Shell,
  flags: ClusterRestoreFlags,
  options: Pick<RestoreOptions, 'timeoutMs' | 'replicationFactor' | 'config'>,
): Promise<void> {
  const store = await openBackupStore(shell, flags)
  const found = await store.series()
  await withClient(shell, async (client) => {
    const target = await targetStateOf(client.admin)
    const id = flags.point ?? target.pointId
    // A new cluster with the old configuration has already taken empty restore points.
    const candidates = found.filter(
      ({ series }) => id !== undefined || series.location.seriesId !== target.seriesId,
    )
    const isResumed = target.pointId?.startsWith(`${id ?? ''}/`) === true
    const { series, entry } = requirePoint(candidates, isResumed ? target.pointId : id)
    const { problem } = found.find((one) => one.series === series) ?? {}
    if (problem !== undefined) shell.note(`${problem}. The restore point was found by a listing.`)
    const point = await readPoint(series, entry)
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
      report(shell, point, [...lost, ...notRestored])
    } catch (cause) {
      shell.endProgress()
      if (!(cause instanceof ObjectStoreFault) || cause.code !== 'damaged') throw cause
      const advice =
        'The cluster is only partly restored, and its topics do not accept writes yet. Put these objects back and run the command again, or add --skip-damaged to continue without them.'
      throw new CommandError('FAILED', `${cause.message}\n${advice}`)
    }
  })
}

/** Each loss is reported immediately, because a restore that is interrupted and resumed does not encounter it again. */
function callbacks(
  shell: Shell,
  { document }: RestorePoint,
  { skipDamaged = false }: ClusterRestoreFlags,
  lost: NotRestored[],
): Pick<ClusterRestoreOptions, 'onCopied' | 'onSkipped' | 'onConfigured'> {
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
    onConfigured: (backup, config) => {
      const { name } = backup.spec
      const bytes = expiredBytes(
        backup,
        Object.fromEntries(config.map(({ key, value }) => [key, value])),
      )
      const message = `${formatBytes(bytes)} of ${name} are older than its retention.ms, so the cluster deletes them. To keep them, restore with --config retention.ms=-1.`
      if (bytes > 0) add('expired-records', name, message)
    },
    ...(skipDamaged && { onSkipped }),
  }
}

function report(shell: Shell, point: RestorePoint, notRestored: readonly NotRestored[]): void {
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
  }
  const counts = `topics: ${result.topics.length} (${formatBytes(result.bytes)}), groups: ${result.groups.length}, queues: ${result.queues.length}, ACLs: ${result.aclCount}`
  const when = `${new Date(atMs).toISOString()} (${agoText(atMs)})`
  shell.printResult(
    result,
    `The cluster is restored to ${when}, restore point ${id}.\nRestored ${counts}.`,
  )
  const lines = notRestored.map(({ message }) => `  - ${message}`)
  if (lines.length > 0) shell.note(['Not restored:', ...lines].join('\n'))
}
