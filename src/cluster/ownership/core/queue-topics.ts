/** Recognizes retry, dead-letter and priority topics, and the topics that list which dead-letter records were handled. */
import {
  type Evidence,
  type GroupFacts,
  prefixesOf,
  type TopicFacts,
  type TopicOwner,
} from './evidence.ts'
import {
  defaultRetryTopic,
  isDeadLetterName,
  priorityParentOf,
  retryTopicConfigs,
  settledParentOf,
  settledTopicConfigs,
  type TopicConfigs,
} from './names.ts'

interface Cluster {
  readonly names: ReadonlySet<string>
  /** The groups that are or may be share groups. Undefined if the groups are unknown. */
  readonly queues: ReadonlyMap<string, GroupFacts> | undefined
}

export function queueOwners({ topics, groups }: Evidence): Map<string, TopicOwner> {
  const names = new Set(topics.map(({ name }) => name))
  const shareGroups = groups?.filter(({ type = 'share' }) => type === 'share')
  const cluster = { names, queues: shareGroups && new Map(shareGroups.map((one) => [one.id, one])) }
  const owners = new Map<string, TopicOwner>()
  for (const topic of topics) {
    const owner =
      retryOwner(topic, cluster) ??
      deadLetterOwner(topic.name, names) ??
      priorityOwner(topic.name, names)
    if (owner !== undefined) owners.set(topic.name, owner)
  }
  const isRetry = (name: string): boolean => owners.get(name)?.role === 'retry'
  for (const [name, owner] of owners)
    if (owner.role === 'retry')
      owners.set(name, { ...owner, parents: owner.parents.filter((parent) => !isRetry(parent)) })
  for (const { id, deadLetterTopic: name, topics: read = [] } of shareGroups ?? []) {
    if (name === undefined || !names.has(name) || isRetry(name)) continue
    const { parents = [], groups: ids = [] } = owners.get(name) ?? {}
    const queueTopics = read.filter((one) => one !== name && names.has(one) && !isRetry(one))
    owners.set(name, {
      role: 'dead-letter',
      parents: [...new Set([...parents, ...queueTopics])],
      groups: [...ids, id],
    })
  }
  for (const { name, configs } of topics) {
    const parent = settledParentOf(name)
    if (parent === undefined) continue
    const isSettled =
      owners.get(parent)?.role === 'dead-letter' ||
      (configs === undefined ? names.has(parent) : hasSettledConfigs(configs))
    if (isSettled)
      owners.set(name, { role: 'settled', parents: names.has(parent) ? [parent] : [], groups: [] })
  }
  return owners
}

/** Whether a worker may have created a topic with these overrides, under whatever name. */
function hasRetryConfigs(configs: TopicConfigs | undefined): boolean {
  return (
    configs?.['retention.ms'] !== undefined &&
    configs['retention.bytes'] !== undefined &&
    Object.entries(retryTopicConfigs).every(([key, value]) => configs[key] === value)
  )
}

function retryOwner(
  { name, configs }: TopicFacts,
  { names, queues }: Cluster,
): TopicOwner | undefined {
  // Both the topic and the group may contain dots.
  const [stem = '', ...topics] = prefixesOf(name, '.')
  const readings = topics
    .map((topic) => ({ topic, group: stem.slice(topic.length + 1) }))
    .filter(({ topic, group }) => name === defaultRetryTopic(topic, group))
  const ownerOf = (found: typeof readings): TopicOwner => ({
    role: 'retry',
    parents: found.map(({ topic }) => topic).filter((topic) => names.has(topic)),
    groups: found.map(({ group }) => group),
  })
  const withTopic = readings.filter(({ topic }) => names.has(topic))
  const withBoth = withTopic.filter(({ group }) => queues?.has(group) ?? true)
  if (withBoth.length > 0) return ownerOf(withBoth)
  if (!hasRetryConfigs(configs)) return undefined
  const readers = [...(queues?.values() ?? [])].filter((one) => one.topics?.includes(name) === true)
  if (readers.length > 0) {
    const read = new Set(readers.flatMap((one) => one.topics ?? []))
    const parents = [...read].filter((topic) => topic !== name && names.has(topic))
    return { role: 'retry', parents, groups: readers.map(({ id }) => id) }
  }
  const mayHaveReader = queues === undefined || queues.values().some((one) => !one.topics)
  // With the default name, the queue's group or topic has been deleted.
  return readings.length > 0 || mayHaveReader ? ownerOf(withTopic) : undefined
}

/** `TOPIC.dead` or `TOPIC.GROUP.dead`. */
function deadLetterOwner(name: string, names: ReadonlySet<string>): TopicOwner | undefined {
  if (!isDeadLetterName(name)) return undefined
  const parent = prefixesOf(name, '.').find((prefix) => names.has(prefix))
  return parent === undefined ? undefined : { role: 'dead-letter', parents: [parent], groups: [] }
}

function priorityOwner(name: string, names: ReadonlySet<string>): TopicOwner | undefined {
  const parent = priorityParentOf(name)
  if (parent === undefined || !names.has(parent)) return undefined
  return { role: 'priority', parents: [parent], groups: [] }
}

/** Any `retention.ms` counts, because a restore can replace it on every topic. */
function hasSettledConfigs(configs: TopicConfigs): boolean {
  return Object.entries(settledTopicConfigs).every(([key, value]) =>
    key === 'retention.ms' ? key in configs : configs[key] === value,
  )
}
