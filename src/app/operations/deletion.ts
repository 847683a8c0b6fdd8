/** Explains what deleting a topic or a group affects, for the CLI and the HTTP API. Call it before the deletion. */
import {
  deletionEffects,
  groupDeletionEffects,
  type TopicDependents,
} from '../../cluster/ownership/core/topic-state.ts'
import { groupDependents } from '../../client/admin/dependents.ts'
import { isCancelledOrClosed, SluiceError } from '../../client/errors.ts'
import { rejectIfProtected } from '../../config/deletion-protection.ts'
import { throwItemError } from '../../client/cluster/lost-response.ts'
import { type AdminClient, unknownIfFailed } from './record-loss.ts'

/** Each topic takes several requests to every broker. */
const explainedTopicsMax = 20

/** Lets a preview, or a change of several steps, fail before it starts. The controller checks the deletion itself. */
export async function requireUnprotected({ admin }: AdminClient, name: string): Promise<void> {
  const entries = (await admin.describeConfig({ type: 'topic', name }).catch(unknownIfFailed)) ?? []
  throwItemError(
    rejectIfProtected(name, Object.fromEntries(entries.map(({ key, value }) => [key, value]))),
  )
}

/** Has no `dependents` if the topic cannot be described. The deletion itself then reports why. */
export async function explainTopicDeletion(
  { admin }: AdminClient,
  name: string,
): Promise<{ readonly dependents?: TopicDependents; readonly effects: readonly string[] }> {
  try {
    const dependents = await admin.describeDependents(name)
    return { dependents, effects: deletionEffects(name, dependents) }
  } catch (cause) {
    if (!(cause instanceof SluiceError) || isCancelledOrClosed(cause)) throw cause
    return { effects: [`Cannot check what belongs to ${name}: ${cause.message}`] }
  }
}

/** Like `explainTopicDeletion` for topics that are deleted together. Each sentence starts with its topic. */
export async function explainPruning(
  client: AdminClient,
  names: readonly string[],
): Promise<readonly string[]> {
  const explained = await Promise.all(
    names.slice(0, explainedTopicsMax).map(async (name) => {
      const { dependents, effects } = await explainTopicDeletion(client, name)
      if (dependents === undefined) return effects
      const { owner: _, ...state } = dependents
      const topics = state.topics.filter((one) => !names.includes(one.name))
      // The jobs of a retry topic that is deleted too are counted as its scheduled records.
      const retryCount = topics.length === state.topics.length ? state.retryCount : 0
      return deletionEffects(name, { ...state, topics, retryCount }).map((one) => `${name}: ${one}`)
    }),
  )
  const more = `Only the first ${explainedTopicsMax} deleted topics were checked for related state.`
  return [...explained.flat(), ...(names.length > explainedTopicsMax ? [more] : [])]
}

export async function explainGroupDeletion(
  client: AdminClient,
  group: string,
): Promise<{ readonly keptTopics: readonly string[]; readonly effects: readonly string[] }> {
  const dependents = await groupDependents(
    { cluster: client.connection(), admin: client.admin },
    group,
  )
  const keptTopics = dependents.topics.map(({ name }) => name)
  return { keptTopics, effects: groupDeletionEffects(group, dependents) }
}
