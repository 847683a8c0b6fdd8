/**
 * Recognizes the internal topics of Streams applications, Sluice's and Kafka's. Names alone are ambiguous:
 * `billing-eu-totals-changelog` may be the store `eu-totals` of `billing`, `totals` of `billing-eu`, or a user's topic.
 */
import { type Evidence, prefixesOf, type TopicFacts, type TopicOwner } from './evidence.ts'
import {
  applicationTopic,
  droppedRecordsTopic,
  droppedRecordsTopicConfigs,
  internalName,
  repartitionTopicConfig,
  type StreamsRole,
  streamsRoles,
  tasksTopic,
  tasksTopicConfigs,
} from './names.ts'

/** A topic that is named like an internal one. `stem` is `APPLICATION-OPERATOR`. */
interface Candidate extends TopicFacts {
  readonly stem: string
  readonly role: StreamsRole
}

/** The last two of each join role are those of Kafka Streams, with and without an operator name. */
const endings: Readonly<Record<StreamsRole, string>> = {
  changelog: 'changelog',
  repartition: 'repartition',
  subscriptions:
    'subscriptions|subscription-registration-topic|SUBSCRIPTION-REGISTRATION-\\d+-topic',
  answers: 'answers|subscription-response-topic|SUBSCRIPTION-RESPONSE-\\d+-topic',
}
const patterns = streamsRoles.map((role) => ({
  role,
  pattern: new RegExp(`-(?:${endings[role]})$`),
}))
/** Kafka Streams gives an operator such a name unless the topology names it. */
const generatedNamePattern = /^(.+?)-(?:KSTREAM|KTABLE|COGROUPKSTREAM)-/

/**
 * A topic that a topology declares belongs to that application, and one that a topology reads belongs to none. Any
 * other, such as the changelog of a removed store, belongs to the application with the longest matching ID.
 */
export function streamsOwners({ topics, groups = [] }: Evidence): Map<string, TopicOwner> {
  const subtopologies = groups.flatMap(({ id, topology }) =>
    (topology?.subtopologies ?? []).map((subtopology) => ({ ...subtopology, id })),
  )
  const inputs = new Set(subtopologies.flatMap(({ sourceTopics }) => sourceTopics))
  const names = new Set(topics.map(({ name }) => name))
  const others = topics.filter(({ name }) => !inputs.has(name))
  const candidates = others.flatMap((topic) => candidateOf(topic, names) ?? [])
  // An aggregation's pair of topics is evidence too, whatever has become of their configs.
  const isLikely = (one: Candidate): boolean =>
    hasConfigsOfRole(one) ||
    (names.has(internalName(one.stem, 'changelog')) &&
      names.has(internalName(one.stem, 'repartition')))
  const configured = candidates.filter(isLikely)
  const withState = new Set(configured.flatMap(({ stem }) => prefixesOf(stem, '-')))
  const groupTypes = new Map(groups.map(({ id, type }) => [id, type]))
  const owners = new Map<string, TopicOwner>()
  const own = (name: string, role: TopicOwner['role'], id: string | undefined): void => {
    owners.set(name, { role, parents: [], groups: id === undefined ? [] : [id] })
  }

  const applications = new Set(groups.flatMap(({ id, type }) => (type === 'streams' ? id : [])))
  for (const { name, configs } of others) {
    const [id] = prefixesOf(name, '-')
    if (id === undefined || name !== tasksTopic(id)) continue
    const isConfigured =
      configs === undefined
        ? groupTypes.has(id)
        : configs['retention.ms'] === tasksTopicConfigs['retention.ms']
    if (!isConfigured && !applications.has(id) && !withState.has(id)) continue
    applications.add(id)
    own(name, 'tasks', id)
  }
  for (const { name } of configured) {
    const id = generatedNamePattern.exec(name)?.[1]
    if (id !== undefined) applications.add(id)
  }

  for (const candidate of candidates) {
    const { name, stem, role, configs } = candidate
    const isConfigured = isLikely(candidate)
    // An operator may limit the retention of a repartition topic, but a changelog must be compacted.
    if (role === 'changelog' && !isConfigured) continue
    // Kafka Streams has no tasks topic and uses a classic group by default.
    const id = prefixesOf(stem, '-').find(
      (prefix) =>
        applications.has(prefix) ||
        (isConfigured && groupTypes.has(prefix) && groupTypes.get(prefix) !== 'share'),
    )
    if (id !== undefined || (isConfigured && isOfKafkaStreams(configs))) own(name, role, id)
  }

  // It is no part of the application's state, so it names no group: a reset keeps it, and a restore does not need it.
  for (const { name, configs = droppedRecordsTopicConfigs } of topics) {
    const isNamed = prefixesOf(name, '-').some((id) => name === droppedRecordsTopic(id))
    if (isNamed && configs['max.message.bytes'] === droppedRecordsTopicConfigs['max.message.bytes'])
      own(name, 'dropped-records', undefined)
  }

  // Kafka Streams may declare a table's source topic as its changelog.
  const sources = Map.groupBy(subtopologies, ({ id }) => id)
  for (const { id, changelogTopics, repartitionSourceTopics } of subtopologies) {
    const isInternal = ({ name }: { readonly name: string }): boolean =>
      names.has(name) &&
      name.startsWith(applicationTopic(id, '')) &&
      sources.get(id)?.some(({ sourceTopics }) => sourceTopics.includes(name)) !== true
    for (const { name } of changelogTopics.filter(isInternal)) own(name, 'changelog', id)
    for (const { name } of repartitionSourceTopics.filter(isInternal))
      own(name, candidateOf({ name }, names)?.role ?? 'repartition', id)
  }
  return owners
}

/** True if topics of one application could be mistaken for those of the other. */
export function idsOverlap(one: string, other: string): boolean {
  return one.startsWith(`${other}-`) || other.startsWith(`${one}-`)
}

function candidateOf(topic: TopicFacts, names: ReadonlySet<string>): Candidate | undefined {
  const { name } = topic
  const { role, pattern } = patterns.find((one) => one.pattern.test(name)) ?? {}
  const stem = pattern && name.replace(pattern, '')
  if (role === undefined || stem === undefined || !/.-./.test(stem)) return undefined
  // A foreign-key join has both topics.
  if (name === internalName(stem, 'answers') && !names.has(internalName(stem, 'subscriptions')))
    return undefined
  return { ...topic, stem, role }
}

function hasConfigsOfRole({ role, configs }: Candidate): boolean {
  if (configs === undefined) return true
  // An operator may have limited its retention.
  if (role === 'repartition' && isOfKafkaStreams(configs)) return true
  return role === 'changelog'
    ? configs['cleanup.policy']?.includes('compact') === true
    : configs['retention.ms'] === repartitionTopicConfig['retention.ms']
}

/** Kafka Streams sets this on every internal topic, which identifies it after its group has expired. */
function isOfKafkaStreams(configs: TopicFacts['configs']): boolean {
  return configs?.['message.timestamp.type'] === 'CreateTime'
}
