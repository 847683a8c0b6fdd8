/** `sluice backup status`: shows the restore points in an object store. It needs no running cluster. */
import { type Command } from 'commander'
import { formatBytes, formatDuration } from '../../../doctor/format-units.ts'
import { CommandError } from '../../../operations/failure.ts'
import { pointStatusOf, summarizePoints } from '../../../operations/restore-point-status.ts'
import { durationMs, Shell } from '../../shell.ts'
import { openBackupStore, type StoreOptions } from './backup-store.ts'

interface StatusFlags extends StoreOptions {
  readonly all?: boolean
  readonly maxAge?: string
}

export async function status(flags: StatusFlags, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const ageMsMax = flags.maxAge === undefined ? Infinity : durationMs(flags.maxAge, '--max-age')
  const found = await (await openBackupStore(shell, flags)).series()
  const summaries = await summarizePoints(found, flags.all === true ? 'all' : 'newest')
  const problems = summaries.problems.map(({ message }) => message)
  const nowMs = Date.now()
  const rows = summaries.points.map((point) => pointStatusOf(point, nowMs))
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
