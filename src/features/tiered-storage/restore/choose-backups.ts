/** Resolves the topic names given to a restore to backups. It never guesses between topics with the same name. */
import { counted } from '../../../base/counted.ts'
import { scheduledTopic } from '../../../protocol/core/api/internal-topics.ts'
import { type PointDocument, pointDocument, type PointTopic } from '../core/backup/restore-point.ts'
import { type PointEntry } from '../core/backup/series.ts'
import { restoreKey } from '../../../config/record-origins.ts'
import { type BackupListing, type TopicBackup, type UnreadableTopic } from './backup-reader.ts'
import { orDamage, pointId, type RestorePoint } from './point-reader.ts'

/** `ambiguous` means that the user must specify the topic by ID. */
export interface SelectionFailure {
  readonly why: 'unavailable' | 'ambiguous'
  readonly message: string
}

/**
 * Chooses one backup for each name or ID, or for every undeleted topic if no names are given. The target cluster's own
 * topics (`liveIds`) are chosen only if no other backup has their name, because a restored topic soon appears in the
 * store itself.
 */
export function chooseBackups(
  { topics, unreadable }: BackupListing,
  { names, liveIds }: { readonly names: readonly string[]; readonly liveIds: ReadonlySet<string> },
): readonly TopicBackup[] | SelectionFailure {
  const isForeign = ({ topicId, spec }: TopicBackup): boolean =>
    !liveIds.has(topicId) && !(restoreKey in spec.configs)
  const isAll = names.length === 0
  const candidates = topics.filter(
    (one) => !isAll || (isForeign(one) && one.deletedAtMs === undefined),
  )
  const notFound = (what: string): SelectionFailure => ({
    why: 'unavailable',
    message: [`The store has no topic ${what}.`, ...unreadable.map(describeUnreadable)].join('\n'),
  })
  if (isAll && candidates.length === 0)
    return notFound('that was not deleted and that this cluster lacks')
  const chosen = new Set<TopicBackup>()
  for (const name of new Set(isAll ? candidates.map(({ spec }) => spec.name) : names)) {
    const named = candidates.filter(({ spec, topicId }) => spec.name === name || topicId === name)
    const [first, ...others] = named.some(isForeign) ? named.filter(isForeign) : named
    if (first === undefined) return notFound(name)
    if (others.length > 0) {
      const ids = [first, ...others].map((one) => `${one.topicId} of cluster ${one.clusterId}`)
      const message = `The store has ${ids.length} topics named ${name}: ${ids.join(', ')}. Specify one by its ID, or pass --cluster.`
      return { why: 'ambiguous', message }
    }
    const unreadableMatches = unreadable.filter(
      (one) => !liveIds.has(one.topicId) && mayBeIntended(one, first),
    )
    if (!isAll && first.topicId !== name && unreadableMatches.length > 0) {
      const which = first.deletedAtMs === undefined ? 'another topic' : 'a deleted topic'
      const advice = `The only readable backup named ${name} is of ${which}. To restore it, specify its ID: ${first.topicId}`
      return {
        why: 'unavailable',
        message: [...unreadableMatches.map(describeUnreadable), advice].join('\n'),
      }
    }
    chosen.add(first)
  }
  return [...chosen]
}

/** An unreadable topic whose name is unknown may be the successor of any deleted one. */
function mayBeIntended({ name }: UnreadableTopic, readable: TopicBackup): boolean {
  return name === undefined ? readable.deletedAtMs !== undefined : name === readable.spec.name
}

export function describeUnreadable({ name, topicId, clusterId, reason }: UnreadableTopic): string {
  const topic = name === undefined ? topicId : `${name} (${topicId})`
  return `Topic ${topic} of cluster ${clusterId} cannot be read: ${reason}.`
}

/** Finds a topic of a restore point by name or ID. A string says why there is none, and which of `series` has it. */
export async function choosePointTopic(
  point: RestorePoint,
  series: readonly PointEntry[],
  name: string,
): Promise<PointTopic | string> {
  const topicIn = ({ topics }: PointDocument): PointTopic | undefined =>
    topics.find((one) => one.name !== scheduledTopic && (one.name === name || one.id === name))
  const topic = topicIn(point.document)
  if (topic !== undefined) return topic
  let unreadableCount = 0
  for (const entry of series.toReversed()) {
    const document = await orDamage(point.series.read(pointDocument, entry.name))
    if (typeof document === 'string') unreadableCount += 1
    else if (topicIn(document) !== undefined)
      return `Restore point ${point.id} has no topic ${name}. The newest one that has it is from ${new Date(entry.atMs).toISOString()}: use --point ${pointId(point.series, entry)}`
  }
  const unreadable =
    unreadableCount === 0
      ? ''
      : ` It may be in ${counted(unreadableCount, 'unreadable restore point')}.`
  const omitted = point.document.omitted.topics.includes(name)
    ? ' The topic existed, but was not backed up: check backup.topics.'
    : ''
  return `The store has no topic ${name} in the restore points of this series.${unreadable}${omitted}`
}
