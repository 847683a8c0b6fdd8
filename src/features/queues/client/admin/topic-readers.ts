/**
 * Finds what would receive a record that is written to a topic: groups of every type, its Iceberg table and PostgreSQL
 * sinks. A consumer without a group leaves no trace in the cluster, so it is not found.
 */
import { lenientTextOf } from '../../../../base/bytes.ts'
import { type TopicId } from '../../../../base/id.ts'
import { type ListedGroup } from '../../../../protocol/core/api/consumer-groups.ts'
import { clusterName } from '../../../../protocol/core/security/acl.ts'
import { connectorOfTopic, tableModeKey } from '../../../../cluster/ownership/core/names.ts'
import { mapBounded } from '../../../../runtime/semaphore.ts'
import { CoordinatorClient } from '../../../../client/cluster/coordinator-client.ts'
import { isAuthorizationError } from '../../../../client/cluster/permissions.ts'
import { requestAllBrokers } from '../../../../client/cluster/request-all-brokers.ts'
import { requestAnyBroker } from '../../../../client/cluster/request-any-broker.ts'
import { errorOfRejection, SluiceError } from '../../../../client/errors.ts'
import { topicsById } from '../../../../client/group/topics-by-id.ts'
import { readConfigs } from './queue-limit-configs.ts'
import { readTopic, type TopicReadDeps } from './read-topic.ts'

/** A group or a sink, by the name that its dead-letter records carry, or the table of the topic with that name. */
export interface TopicReader {
  readonly type: 'group' | 'sink' | 'table'
  readonly name: string
}

export interface TopicReaders {
  readonly readers: readonly TopicReader[]
  /** Why there may be more: the ACLs that the caller lacks. */
  readonly denials: readonly SluiceError[]
}

const concurrencyMax = 8

export async function findReaders(deps: TopicReadDeps, topic: string): Promise<TopicReaders> {
  const { cluster, deadline } = deps
  const topics = [...(await topicsById(cluster, deadline())).values()]
  const topicId = topics.find(({ name }) => name === topic)?.id
  if (topicId === undefined) return { readers: [], denials: [] }
  const call = { deadline: deadline(), options: {} }
  const lists = await requestAllBrokers(cluster, 'list-groups', { knowsShareGroups: true }, call)
  const groups = new Map(lists.flatMap((one) => one.groups.map((each) => [each.groupId, each])))
  const candidates: (TopicReader & { readonly reads: () => Promise<boolean> })[] = [
    { type: 'table', name: topic, reads: async () => hasTable(deps, topic) },
  ]
  for (const [name, group] of groups) {
    const reads = async (): Promise<boolean> => groupReads(deps, group, { topic, topicId })
    candidates.push({ type: 'group', name, reads })
  }
  for (const { name: stateTopic } of topics) {
    const { kind, name = '' } = connectorOfTopic(stateTopic) ?? {}
    if (kind === 'sink')
      candidates.push({ type: kind, name, reads: async () => sinkReads(deps, stateTopic, topic) })
  }
  const denials = [...(await listingDenials(deps))]
  const found = await mapBounded(concurrencyMax, candidates, async ({ reads, ...reader }) => {
    try {
      return (await reads()) ? [reader] : []
    } catch (cause) {
      if (!(cause instanceof SluiceError)) throw cause
      if (isAuthorizationError(cause)) denials.push(cause)
      else if (cause.code !== 'GROUP_ID_NOT_FOUND') throw cause
      return []
    }
  })
  return { readers: found.flat().sort((a, b) => (a.name < b.name ? -1 : 1)), denials }
}

/** For example `group billing, the Iceberg table of orders`. */
export function readersText(readers: readonly TopicReader[]): string {
  return readers
    .map(({ type, name }) => `${type === 'table' ? 'the Iceberg table of' : type} ${name}`)
    .join(', ')
}

/** Without Describe on the cluster, a list silently omits the groups that the caller may not describe. */
async function listingDenials({
  cluster,
  deadline,
}: TopicReadDeps): Promise<readonly SluiceError[]> {
  const rights = [{ operation: 'describe', resourceType: 'cluster', name: clusterName }] as const
  const call = { deadline: deadline() }
  const { results } = await requestAnyBroker(cluster, 'check-rights', { rights }, call)
  return results.flatMap(({ error }) => (error ? new SluiceError(error.code, error.message) : []))
}

/** A stopped group has only its offsets, and a new one only its members. */
async function groupReads(
  { cluster, deadline }: TopicReadDeps,
  { groupId, type }: ListedGroup,
  { topic, topicId }: { readonly topic: string; readonly topicId: TopicId },
): Promise<boolean> {
  const calls = new CoordinatorClient(cluster, { type: 'group', key: groupId })
  const isOfTopic = (one: { readonly topicId: TopicId }): boolean => one.topicId === topicId
  const all = { groupId, partitions: 'all', isStableRequired: false } as const
  const offsets =
    type === 'share'
      ? await calls.request('describe-share-offsets', { groupId }, deadline())
      : await calls.request('fetch-offsets', all, deadline())
  if (!offsets.ok) throw errorOfRejection(offsets)
  if (offsets.value.partitions.some(isOfTopic)) return true
  const described = await calls.request('describe-groups', { groupIds: [groupId] }, deadline())
  if (!described.ok) throw errorOfRejection(described)
  const { members = [], error } = described.value.groups[0] ?? {}
  if (error !== undefined) throw new SluiceError(error.code, error.message)
  return members.some((one) => one.topicNames.includes(topic) || one.assignment.some(isOfTopic))
}

async function hasTable({ cluster, deadline }: TopicReadDeps, name: string): Promise<boolean> {
  const configs = await readConfigs(cluster, { type: 'topic', name }, { deadline: deadline() })
  return (configs[tableModeKey] ?? 'disabled') !== 'disabled'
}

/** A sink keeps its offsets in its database, and names its topic or source in its status. One that names none may read any. */
async function sinkReads(deps: TopicReadDeps, stateTopic: string, topic: string): Promise<boolean> {
  let status: Uint8Array | undefined
  for await (const { value } of readTopic(deps, stateTopic)) status = value
  const text = status ? lenientTextOf(status) : ''
  const [, field, named = topic] = /"(topic|source)":"([\w.-]+)"/.exec(text) ?? []
  return field === 'source' ? topic.startsWith(`${named}.`) : named === topic
}
