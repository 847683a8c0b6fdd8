/** Finds what belongs to a topic or a group, with no more permissions than its user has. `cluster/ownership/core` decides. */
import { type GroupFacts, type TopicFacts } from '../../cluster/ownership/core/evidence.ts'
import { deadLetterKey } from '../../cluster/ownership/core/names.ts'
import { TopicOwnership } from '../../cluster/ownership/core/topic-ownership.ts'
import {
  type GroupDependents,
  type TopicDependents,
} from '../../cluster/ownership/core/topic-state.ts'
import { type ClusterView } from '../cluster/cluster-view.ts'
import { existingTopic, requestAnyBroker } from '../cluster/request-any-broker.ts'
import { type Deadline, deadlineOf } from '../cluster/deadline.ts'
import { isCancelledOrClosed, SluiceError } from '../errors.ts'
import { checkSelector } from '../option-checks.ts'
import { type CallOptions } from '../records.ts'
import { type NamedTopic, nameOf } from '../topic-handle.ts'
import { type GroupAdmin } from './group-admin.ts'
import { readGroupFacts, readOverrides } from './ownership-facts.ts'

interface DependentsDeps {
  readonly cluster: ClusterView
  readonly admin: { readonly groups: GroupAdmin }
}

/** A deletion must not wait long for a broker that only affects its explanation. */
const timeoutMsDefault = 3000

export async function topicDependents(
  deps: DependentsDeps,
  given: NamedTopic,
  options: CallOptions = {},
): Promise<TopicDependents> {
  checkSelector('describeDependents', options)
  const name = nameOf(given)
  const { cluster } = deps
  const { hooks } = cluster
  const reader = new Reader(deps, options)
  const { call } = reader
  const found = await existingTopic(cluster, name, reader.deadline())
  if (found === undefined)
    throw new SluiceError('UNKNOWN_TOPIC_OR_PARTITION', `there is no topic ${name}`)
  const [groups, counts = [], schedules = [], subjects = [], hasTable = false] = await Promise.all([
    reader.groups(),
    reader.attempt('its scheduled records', async () => hooks.scheduledCounts?.(call)),
    reader.attempt('its schedules', async () => hooks.schedulesOf?.(name, call)),
    reader.attempt('its schemas', async () => hooks.subjectsOf?.(name, call)),
    reader.attempt('its Iceberg table', async () => hooks.hasTable?.(found.id, reader.deadline())),
  ])
  const queues = (groups ?? []).filter(({ topics }) => topics?.includes(name) === true)
  const ownership = await reader.ownership(groups, queues, (byName) => byName.unitOf(name))
  const topics = ownership.missingFrom([name])
  const waitingIn = (topic: string): number =>
    counts.find((one) => one.topic === topic)?.waitingCount ?? 0
  return {
    ...(ownership.ownerOf(name) && { owner: ownership.describe(name) }),
    topics,
    queues: queues.map(({ id }) => id),
    scheduledCount: waitingIn(name),
    retryCount: topics
      .filter((one) => ownership.ownerOf(one.name)?.role === 'retry')
      .reduce((sum, one) => sum + waitingIn(one.name), 0),
    schedules,
    subjects,
    ...(hasTable && { table: `${name}@${found.id}` }),
    unchecked: reader.unchecked.toSorted(),
  }
}

/** Finds nothing for a consumer group, or if the groups cannot be read. */
export async function groupDependents(deps: DependentsDeps, id: string): Promise<GroupDependents> {
  const reader = new Reader(deps, {})
  const groups = await reader.groups()
  const group = groups?.find((one) => one.id === id)
  const isQueue = group?.type === 'share'
  if (group === undefined) return { topics: [], isQueue, retryCount: 0 }
  const ownership = await reader.ownership(groups, [group], (byName) => byName.topicsOfGroup(id))
  const names = ownership.topicsOfGroup(id)
  const counts =
    isQueue && names.length > 0
      ? await reader.attempt('', async () => deps.cluster.hooks.scheduledCounts?.(reader.call))
      : []
  return {
    topics: names.map((name) => ({ name, description: ownership.describe(name) })),
    isQueue,
    retryCount: (counts ?? [])
      .filter(({ topic }) => names.includes(topic))
      .reduce((sum, { waitingCount }) => sum + waitingCount, 0),
  }
}

class Reader {
  readonly call: CallOptions
  readonly unchecked: string[] = []
  readonly #deps: DependentsDeps

  constructor(deps: DependentsDeps, options: CallOptions) {
    this.#deps = deps
    this.call = { ...options, timeoutMs: options.timeoutMs ?? timeoutMsDefault }
  }

  deadline(): Deadline {
    return deadlineOf(this.#deps.cluster.ports.clock, this.call, timeoutMsDefault)
  }

  /** Resolves with undefined, and notes the reason, if `read` fails. */
  async attempt<T>(what: string, read: () => Promise<T>): Promise<T | undefined> {
    try {
      return await read()
    } catch (cause) {
      if (!(cause instanceof SluiceError) || isCancelledOrClosed(cause)) throw cause
      // A cluster without the feature has none of its state.
      if (cause.code !== 'SCHEMA_REGISTRY_OFF') this.unchecked.push(`${what}: ${cause.message}`)
      return undefined
    }
  }

  async groups(): Promise<readonly GroupFacts[] | undefined> {
    const { admin, cluster } = this.#deps
    return this.attempt('its queues', async () =>
      readGroupFacts(cluster, await admin.groups.list(this.call), this.deadline()),
    )
  }

  /** Reads the configs of `queues`, of their topics, and of the topics that `suspectsOf` finds by name. */
  async ownership(
    groups: readonly GroupFacts[] | undefined,
    queues: readonly GroupFacts[],
    suspectsOf: (byName: TopicOwnership) => Iterable<string>,
  ): Promise<TopicOwnership> {
    const { cluster } = this.#deps
    const listed = await this.attempt('its related topics', async () =>
      requestAnyBroker(cluster, 'metadata', { topics: 'all' }, { deadline: this.deadline() }),
    )
    const names = (listed?.topics ?? []).map(({ name }) => name)
    const ofQueues = await readOverrides(
      cluster,
      { type: 'group', names: queues.map(({ id }) => id) },
      this.deadline(),
    )
    const known = groups?.map((group) => ({
      ...group,
      deadLetterTopic: ofQueues.get(group.id)?.[deadLetterKey],
    }))
    const byName = new TopicOwnership({ topics: names.map((name) => ({ name })), groups: known })
    const suspects = new Set([
      ...suspectsOf(byName),
      ...queues.flatMap(({ topics = [] }) => topics),
    ])
    // Without its group, only the configs identify a retry topic.
    const withoutGroups = new TopicOwnership({ topics: names.map((name) => ({ name })) })
    for (const name of suspectsOf(withoutGroups)) suspects.add(name)
    const configs = await readOverrides(
      cluster,
      { type: 'topic', names: [...suspects] },
      this.deadline(),
    )
    const topics = names.map((name): TopicFacts => ({ name, configs: configs.get(name) }))
    return new TopicOwnership({ topics, groups: known })
  }
}
