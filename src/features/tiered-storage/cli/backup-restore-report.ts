/** The progress and results that `sluice backup restore` prints for single topics, from either kind of backup. */
import { counted } from '../../../base/counted.ts'
import { bytesOf } from '../core/tiered/manifest.ts'
import { type BackupLoss, type TopicBackup } from '../restore/backup-reader.ts'
import { mergeTopics, type NotRestored } from '../restore/not-restored.ts'
import { type RestoreOptions } from '../restore/restore.ts'
import { type RestoredSchemas } from '../restore/restore-schemas.ts'
import { type TopicOutcome } from '../restore/restore-unit.ts'
import { type ObjectStoreFault } from '../../../ports/fault.ts'
import { formatBytes } from '../../../app/doctor/format-units.ts'
import { describeLoss } from '../admin/backup-summary.ts'
import { type Shell } from '../../../app/cli/shell.ts'

interface ReportFlags {
  readonly dryRun?: boolean
}

export function report(shell: Shell, done: readonly TopicOutcome[], flags: ReportFlags): void {
  const { dryRun = false } = flags
  const json = done.map(
    ({ restored: { planned: _planned, ...restored }, queues, notRestored, backup }) => {
      const { clusterId, topicId, deletedAtMs = null } = backup
      return {
        ...restored,
        queues,
        source: { clusterId, topicId, deletedAtMs },
        notRestored,
        ...(dryRun && { dryRun }),
      }
    },
  )
  shell.printResult(json, done.map((one) => describeRestored(one, dryRun)).join('\n'))
  noteNotRestored(shell, mergeTopics(done.flatMap(({ notRestored }) => notRestored)), flags)
}

export function noteNotRestored(
  shell: Shell,
  entries: readonly NotRestored[],
  { dryRun = false }: ReportFlags,
): void {
  const lines = entries.map(({ message }) => `  - ${message}`)
  const heading = dryRun ? 'Would not be restored:' : 'Not restored:'
  if (lines.length > 0) shell.note([heading, ...lines].join('\n'))
  if (dryRun) shell.note('Dry run: nothing was changed.')
}

/**
 * Shows progress, and reports each loss immediately: a restore that is interrupted and resumed does not encounter it
 * again.
 */
export function progressCallbacks(
  shell: Shell,
  backup: TopicBackup,
  { skipCorrupt = false }: { readonly skipCorrupt?: boolean },
): Pick<RestoreOptions, 'onCopied' | 'onSkipped'> {
  const total = formatBytes(
    bytesOf([...backup.manifests.values()].flatMap(({ objects }) => objects)),
  )
  const onSkipped = (corruption: BackupLoss): void => {
    shell.endProgress()
    // @warning requested: `--skip-corrupt` skipped these corrupt parts of a backup.
    shell.note(describeLoss(backup.spec.name, corruption))
  }
  let copiedBytes = 0
  return {
    onCopied: (more) => {
      shell.progress(`${backup.spec.name}: ${formatBytes((copiedBytes += more))} of ${total}`)
    },
    ...(skipCorrupt && { onSkipped }),
  }
}

export function partialRestoreMessage(
  name: string,
  { message }: ObjectStoreFault,
  { dryRun = false }: ReportFlags,
): string {
  return [
    dryRun
      ? `The restore of ${name} would stop. Its backup has lost`
      : `Topic ${name} is only partly restored, and does not accept writes yet. Its backup has lost`,
    ...message.split('\n').map((line) => `  ${line}`),
    'Put these objects back and run the command again, or add --skip-corrupt to continue without them.',
  ].join('\n')
}

export function noteSchemas(
  shell: Shell,
  clusterId: string,
  restored: RestoredSchemas | undefined,
  { dryRun = false }: ReportFlags,
): void {
  if (restored === undefined) return
  const summary = `The schemas of cluster ${clusterId} ${dryRun ? 'would be' : 'were'} restored with their IDs: ${counted(restored.versionCount, 'version')}. The registry ${dryRun ? 'would be' : 'is'} enabled.`
  // @warning hardware: A restore lists what the backup lacks, or what it could not bring back.
  shell.note([summary, ...restored.findings].join('\n'))
}

function describeRestored({ restored, queues }: TopicOutcome, isDryRun: boolean): string {
  const { name, partitions, groups, groupsLeftOut, settingsLeftOut, skipped } = restored
  const count = partitions.reduce((sum, { start, end }) => sum + end - start, 0)
  const lostCount = skipped.reduce(
    (sum, { offsets }) => sum + (offsets ? offsets.to - offsets.from : 0),
    0,
  )
  const lost = lostCount === 0 ? '' : ` The records at ${lostCount} of these offsets are lost.`
  const where = partitions.length === 1 ? '1 partition' : `${partitions.length} partitions`
  const positions = groups.length === 0 ? '' : `, and the committed offsets of ${groups.join(', ')}`
  const states = queues.length === 0 ? '' : `, and the state of queue ${queues.join(', ')}`
  const leftOut = groupsLeftOut.map(
    ({ group, reason }) => ` Group ${group} keeps its current offsets: ${reason}.`,
  )
  if (settingsLeftOut.length > 0)
    leftOut.push(
      ` Skipped settings that refer to brokers of the old cluster: ${settingsLeftOut.join(', ')}.`,
    )
  return `Topic ${name} ${isDryRun ? 'would be ' : ''}restored: ${count} offsets in ${where}${positions}${states}.${lost}${leftOut.join('')}`
}
