/** `sluice backup describe`: lists the contents of one restore point. It needs no running cluster. */
import { type Command } from 'commander'
import { summarizeNames } from '../../../base/counted.ts'
import { nativeCompressor } from '../../../host/compression/codecs.ts'
import { type PointContents, pointContents } from '../restore/point-contents.ts'
import { formatBytes } from '../../../app/doctor/format-units.ts'
import { agoText } from '../admin/backup-summary.ts'
import { CommandError } from '../../../app/operations/failure.ts'
import { Shell } from '../../../app/cli/shell.ts'
import {
  openBackupStore,
  requireIntactPoint,
  requirePoint,
  type StoreOptions,
} from './backup-store.ts'

export async function describe(flags: StoreOptions, command: Command): Promise<void> {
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
