/** Resolves the topic names given to a restore to backups. It never guesses between topics with the same name. */
import { restoreKey } from '../../core/config/settings/remote-settings.ts'
import { type BackupListing, type TopicBackup, type UnreadableTopic } from './backup-reader.ts'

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
