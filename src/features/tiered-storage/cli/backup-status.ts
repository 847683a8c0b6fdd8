/** `sluice backup status`: shows the restore points in an object store. It needs no running cluster. */
import { type Command } from 'commander'
import { hasUserTopics } from '../core/backup/restore-point.ts'
import { summarizeNames } from '../../../base/counted.ts'
import { type FoundSeries } from '../restore/point-reader.ts'
import { formatBytes, formatDuration } from '../../../app/doctor/format-units.ts'
import { CommandError } from '../../../app/operations/failure.ts'
import { pointStatusOf, type PointSummary, summarizePoints } from '../admin/restore-point-status.ts'
import { durationMs, Shell } from '../../../app/cli/shell.ts'
import { describeEmptyPoint, openBackupStore, type StoreOptions } from './backup-store.ts'

interface StatusFlags extends StoreOptions {
  readonly all?: boolean
  readonly topic?: string
  readonly maxAge?: string
}

const advice = 'The brokers log restore-point-failed with the reason if they cannot take one.'

export async function status(flags: StatusFlags, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const { all = false, topic } = flags
  const ageMsMax = flags.maxAge === undefined ? undefined : durationMs(flags.maxAge, '--max-age')
  const found = await (await openBackupStore(shell, flags)).series()
  const summaries = await summarizePoints(found, all || topic !== undefined ? 'all' : 'newest')
  const points = summaries.points.filter(
    ({ topics }) => topic === undefined || topics.some(({ name }) => name === topic),
  )
  const newest = [...Map.groupBy(points, ({ clusterId }) => clusterId).values()].flatMap((own) =>
    own.slice(0, 1),
  )
  await printPoints(shell, all || topic === undefined ? points : newest, all)
  const problems = summaries.problems.map(({ message }) => message)
  if (found.length === 0) {
    const whose = flags.cluster === undefined ? '' : ` of cluster ${flags.cluster}`
    problems.push(
      `The store has no restore point${whose}. Check that its URL and prefix match those of the nodes, and that backup.topics is set. ${advice}`,
    )
  } else if (topic !== undefined && points.length === 0)
    problems.push(`No restore point has the topic ${topic}. Check backup.topics.`)
  const clusters = Map.groupBy(found, ({ series }) => series.location.clusterId)
  for (const [clusterId, series] of clusters) {
    const point = newest.find((one) => one.clusterId === clusterId)
    const prefix = clusters.size > 1 ? `Cluster ${clusterId}: ` : ''
    if (summaries.problems.some((one) => one.clusterId === clusterId))
      problems.push(prefix + describeIntact(point))
    if (point === undefined) continue
    for (const note of notesOn(point, ageMsMax !== undefined)) shell.note(prefix + note)
    const problem =
      ageMsMax === undefined
        ? undefined
        : checkAge(point, topic === undefined ? series : [], ageMsMax)
    const hint = clusters.size > 1 ? ' To check only one cluster, add --cluster ID.' : ''
    if (problem !== undefined) problems.push(prefix + problem + hint)
  }
  if (problems.length > 0) throw new CommandError('FAILED', problems.join('\n'))
}

async function printPoints(
  shell: Shell,
  points: readonly PointSummary[],
  withNames: boolean,
): Promise<void> {
  const nowMs = Date.now()
  const rows = points.map((point) => pointStatusOf(point, nowMs))
  const head = ['RESTORE POINT', 'CLUSTER', 'TIME', 'AGE', 'TOPICS', 'SIZE', 'CREDENTIALS']
  await shell.printTable(rows, {
    head: withNames ? [...head, 'TOPIC NAMES'] : head,
    rows: rows.map((row) => {
      const { topicCount, omittedTopics } = row
      const total = omittedTopics.length === 0 ? '' : ` of ${topicCount + omittedTopics.length}`
      const names = row.topics.filter((name) => hasUserTopics({ topics: [{ name }] }))
      return [
        ...[row.id, row.clusterId, new Date(row.atMs).toISOString(), formatDuration(row.ageMs)],
        `${topicCount}${total}${row.isPartial ? ' (partial)' : ''}`,
        ...[formatBytes(row.bytes), row.credentials],
        ...(withNames ? [summarizeNames(names)] : []),
      ]
    }),
  })
}

function describeIntact(point: PointSummary | undefined): string {
  if (point === undefined) return 'No restore point is intact.'
  return `The newest intact restore point is ${point.id}. To restore it, add: --point ${point.id}`
}

function notesOn(point: PointSummary, isChecked: boolean): readonly string[] {
  const notes = point.isPartial ? [`Restore point ${point.id} is partial.`, ...point.gaps] : []
  if (!isChecked && !hasUserTopics(point)) notes.push(describeEmptyPoint(point.id))
  if (point.credentials === 'omitted')
    notes.push('Users cannot be restored. To back them up, set backup.encryption.key on all nodes.')
  return notes
}

/** Unless `series` is empty, a partial restore point counts only while the last complete one is young enough too. */
function checkAge(
  point: PointSummary,
  series: readonly FoundSeries[],
  ageMsMax: number,
): string | undefined {
  const ageMs = Date.now() - point.atMs
  if (ageMs > ageMsMax) return `The newest restore point is ${formatDuration(ageMs)} old. ${advice}`
  if (-ageMs > ageMsMax)
    return `The newest restore point is ${formatDuration(-ageMs)} in the future, so its age is unknown. Synchronize the clocks.`
  if (!hasUserTopics(point)) return describeEmptyPoint(point.id)
  if (!point.isPartial || series.length === 0) return undefined
  const complete = series.flatMap(({ points }) => points.findLast((one) => !one.isPartial) ?? [])
  const completeAgeMs = Date.now() - Math.max(...complete.map(({ atMs }) => atMs))
  if (completeAgeMs <= ageMsMax) return undefined
  const last =
    complete.length === 0
      ? 'No restore point is complete.'
      : `The newest complete restore point is ${formatDuration(completeAgeMs)} old.`
  return `${last} ${point.gaps[0] ?? ''}`
}
