/** Reads what `cluster/ownership/core` needs to know about a cluster's groups and configs. */
import { type ListedGroup } from '../../protocol/core/api/consumer-groups.ts'
import { originsKey, parseOrigins, type TopicOrigin } from '../../config/record-origins.ts'
import { type GroupFacts } from '../../cluster/ownership/core/evidence.ts'
import { type TopicConfigs } from '../../cluster/ownership/core/names.ts'
import { mapBounded } from '../../runtime/semaphore.ts'
import { type ClusterView } from '../cluster/cluster-view.ts'
import { CoordinatorClient } from '../cluster/coordinator-client.ts'
import { type Deadline } from '../cluster/deadline.ts'
import { isAuthorizationError } from '../cluster/permissions.ts'
import { requestAnyBroker } from '../cluster/request-any-broker.ts'
import { errorOfRejection, isCancelledOrClosed, SluiceError } from '../errors.ts'
import { topicsById } from '../group/topics-by-id.ts'
import { type GroupAdmin } from './group-admin.ts'

const concurrencyMax = 8

interface ListingClient {
  readonly admin: { readonly groups: Pick<GroupAdmin, 'list'> }
  readonly connection: () => ClusterView
}

/** Returns undefined if a broker does not list its groups, because a missing group would count as evidence. */
export async function listGroupFacts(
  client: ListingClient,
  timeoutMs: number,
): Promise<readonly GroupFacts[] | undefined> {
  const unresponsive: unknown[] = []
  const onUnresponsiveBroker = (broker: unknown): number => unresponsive.push(broker)
  const listed = await client.admin.groups.list({ timeoutMs, onUnresponsiveBroker })
  if (unresponsive.length > 0) return undefined
  const cluster = client.connection()
  return readGroupFacts(cluster, listed, { atMs: cluster.ports.clock.nowMs() + timeoutMs })
}

/** Adds the topology of each streams group and the topics of each share group, if the caller may describe them. */
export async function readGroupFacts(
  cluster: ClusterView,
  groups: readonly Pick<ListedGroup, 'groupId' | 'type'>[],
  deadline: Deadline,
): Promise<readonly GroupFacts[]> {
  const hasQueues = groups.some(({ type }) => type === 'share')
  const names = hasQueues ? await topicsById(cluster, deadline) : undefined
  return mapBounded(concurrencyMax, groups, async ({ groupId: id, type }): Promise<GroupFacts> => {
    if (type !== 'streams' && type !== 'share') return { id, type }
    const calls = new CoordinatorClient(cluster, { type: 'group', key: id })
    const outcome =
      type === 'streams'
        ? await calls.request('describe-groups', { groupIds: [id] }, deadline)
        : await cluster.hooks.shareGroups?.offsets(id, deadline)
    if (outcome === undefined) return { id, type }
    if (!outcome.ok) {
      const error = errorOfRejection(outcome)
      if (error.code === 'GROUP_ID_NOT_FOUND' || isAuthorizationError(error)) return { id, type }
      throw error
    }
    const { value } = outcome
    if ('groups' in value) return { id, type, topology: value.groups[0]?.topology }
    const topics = value.partitions.flatMap(({ topicId }) => names?.get(topicId)?.name ?? [])
    return { id, type, topics: [...new Set(topics)] }
  })
}

/** Omits the resources whose configs cannot be read, so that their names decide. */
export async function readOverrides(
  cluster: ClusterView,
  { type, names }: { readonly type: 'topic' | 'group'; readonly names: readonly string[] },
  deadline: Deadline,
): Promise<ReadonlyMap<string, TopicConfigs>> {
  const found = await mapBounded(concurrencyMax, names, async (name) => {
    const request = { resources: [{ type, name }] }
    const response = await requestAnyBroker(cluster, 'describe-configs', request, {
      deadline,
    }).catch((cause: unknown) => {
      if (!(cause instanceof SluiceError) || isCancelledOrClosed(cause)) throw cause
    })
    const [described] = response?.resources ?? []
    if (described === undefined || described.error !== undefined) return []
    const own = described.entries.filter(({ source }) => source === type)
    return [[name, Object.fromEntries(own.map(({ key, value }) => [key, value]))] as const]
  })
  return new Map(found.flat())
}

/** The topics that a mirrored or restored topic continues. Empty without `describe-configs` on it. */
export async function readOrigins(
  cluster: ClusterView,
  name: string,
  deadline: Deadline,
): Promise<readonly TopicOrigin[]> {
  const request = { resources: [{ type: 'topic', name }] } as const
  const { resources } = await requestAnyBroker(cluster, 'describe-configs', request, { deadline })
  return (
    parseOrigins(resources[0]?.entries.find(({ key }) => key === originsKey)?.value ?? '') ?? []
  )
}
