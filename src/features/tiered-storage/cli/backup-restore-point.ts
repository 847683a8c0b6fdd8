/** `sluice backup restore TOPIC --point`: restores topics of a restore point, each with what belongs to it. */
import { schemasTopic } from '../../../protocol/core/api/internal-topics.ts'
import { pointOwnership } from '../core/backup/point-ownership.ts'
import { type PointTopic } from '../core/backup/restore-point.ts'
import { type BackupReader } from '../restore/backup-reader.ts'
import { choosePointTopic } from '../restore/choose-backups.ts'
import { type NotRestored, partialGaps } from '../restore/not-restored.ts'
import { type RestorePoint } from '../restore/point-reader.ts'
import { type RestoreOptions } from '../restore/restore.ts'
import { restorePointSchemas } from '../restore/restore-schemas.ts'
import { isRestoredCompanion, restoreUnit, type TopicOutcome } from '../restore/restore-unit.ts'
import { rejectStreamsSkew } from '../restore/streams-skew.ts'
import { SluiceError } from '../../../client/errors.ts'
import { ObjectStoreFault } from '../../../ports/fault.ts'
import { CommandError } from '../../../app/operations/failure.ts'
import { type Client } from '../../../app/sdk/client.ts'
import { withClient } from '../../../app/cli/connect.ts'
import { type Shell } from '../../../app/cli/shell.ts'
import {
  noteSchemas,
  partialRestoreMessage,
  progressCallbacks,
  report,
} from './backup-restore-report.ts'
import { type BackupStore, requireIntactPoint, requirePoint } from './backup-store.ts'

interface PointRestore {
  readonly names: readonly string[]
  readonly flags: {
    readonly point?: string
    readonly dryRun?: boolean
    readonly force?: boolean
    readonly schemas?: boolean
    readonly skipCorrupt?: boolean
  }
  readonly options: RestoreOptions
}

interface PointSource {
  readonly backups: BackupReader
  readonly point: RestorePoint
}

export async function restoreFromPoint(
  shell: Shell,
  store: BackupStore,
  run: PointRestore,
): Promise<void> {
  const found = await store.series()
  const { series, entry } = requirePoint(found, run.flags.point)
  const point = await requireIntactPoint(found, { series, entry })
  const { points = [] } = found.find((one) => one.series === series) ?? {}
  const named: PointTopic[] = []
  for (const name of run.names) {
    const topic = await choosePointTopic(point, points, name)
    if (typeof topic === 'string') throw new CommandError('FAILED', topic)
    named.push(topic)
  }
  const ownership = pointOwnership(point)
  const sizeOf = ({ name }: PointTopic): number => ownership.withCompanions([name]).size
  const from = { backups: store.backups, point }
  const done: TopicOutcome[] = []
  const problems: string[] = []
  await withClient(shell, async (client) => {
    const rewound = named
      .map(({ name }) => name)
      .filter((name) => (run.options.name ?? name) === name)
    if (run.flags.force !== true) await rejectStreamsSkew(client.admin, point, rewound)
    const isNamed = named.some(({ name }) => name === schemasTopic)
    const schemas = isNamed ? [] : await restoreSchemasOf(shell, client, from, run)
    const attempted = new Set<string>()
    // A topic that is also the companion of a named topic is restored with that one.
    for (const topic of named.toSorted((one, other) => sizeOf(other) - sizeOf(one))) {
      if (attempted.has(topic.id)) continue
      if (run.options.name === undefined && (await isRestoredCompanion(client, { point, topic }))) {
        shell.note(`Topic ${topic.name} has already been restored with a related topic.`)
        continue
      }
      const outcomes = await restoreOne(shell, client, { ...from, topic, named }, run)
      if (typeof outcomes === 'string') problems.push(outcomes)
      else done.push(...outcomes)
      for (const { backup } of done) attempted.add(backup.topicId)
    }
    done.sort((one, other) => rankOf(named, one) - rankOf(named, other))
    done[0]?.notRestored.push(...schemas, ...partialGaps(point))
  })
  if (done.length > 0 || problems.length === 0) report(shell, done, run.flags)
  if (problems.length > 0) throw new CommandError('FAILED', problems.join('\n'))
}

/** The named topics come first, in the order in which they were named. */
function rankOf(named: readonly PointTopic[], { backup }: TopicOutcome): number {
  const index = named.findIndex(({ id }) => id === backup.topicId)
  return index < 0 ? named.length : index
}

/** A string describes a restore that stopped at corrupt data. */
async function restoreOne(
  shell: Shell,
  client: Client,
  from: Parameters<typeof restoreUnit>[1],
  { flags, options }: PointRestore,
): Promise<readonly TopicOutcome[] | string> {
  let current = from.topic.name
  try {
    const outcomes = await restoreUnit(client, from, {
      ...options,
      callbacksFor: (backup, name) => {
        current = name
        return progressCallbacks(shell, backup, flags)
      },
    })
    return outcomes
  } catch (cause) {
    if (!(cause instanceof ObjectStoreFault) || cause.code !== 'damaged') throw cause
    return partialRestoreMessage(current, cause, flags)
  } finally {
    shell.endProgress()
  }
}

/** A failure does not stop the restore, because the topics may not use any schema. */
async function restoreSchemasOf(
  shell: Shell,
  client: Client,
  from: PointSource,
  { flags, options }: PointRestore,
): Promise<readonly NotRestored[]> {
  if (flags.schemas === false) return []
  const { clusterId } = from.point.series.location
  try {
    noteSchemas(shell, clusterId, await restorePointSchemas(client, from, options), flags)
    return []
  } catch (cause) {
    if (!(cause instanceof SluiceError || cause instanceof ObjectStoreFault)) throw cause
    const message = `The schemas of cluster ${clusterId} cannot be restored: ${cause.message.replace(/\.$/, '')}. Records that use them are unreadable here, or are read with the wrong schema.`
    return [{ kind: 'schemas', names: [schemasTopic], message }]
  }
}
