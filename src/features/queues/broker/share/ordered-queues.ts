/** Guards the share groups that are ordered by key against the requests that would break their order. */
import { partitionIndex, partitionKey } from '../../../../base/id.ts'
import {
  groupConfig,
  type GroupConfig,
  groupResourcePrefix,
} from '../../../../config/settings/group-settings.ts'
import { keepsKeyOrder, queueLimitsOf } from '../../core/settings/queue-settings.ts'
import { queueOf } from '../../../../cluster/ownership/core/names.ts'
import { type BrokerDeps } from '../../../../log/broker/broker-deps.ts'
import { type ShareBacklogs } from './share-backlogs.ts'
import {
  type CreatePartitionsRequest,
  type CreatePartitionsResponse,
} from '../../../../protocol/core/api/cluster-admin.ts'
import { type Outcome } from '../../../../protocol/core/api/error-code.ts'
import { type RequestContext } from '../../../../protocol/core/api/request-context.ts'
import { type PartitionId } from '../../../../log/partitions/core/fetch-session.ts'
import { fetchOffsetBounds } from '../../../../log/broker/group-positions.ts'
import { forward } from '../../../../log/broker/handlers/forward.ts'
import { fetchScheduledCounts } from './counts/share-metrics.ts'

export interface OrderDeps extends BrokerDeps {
  readonly backlogs: ShareBacklogs
}

export interface OrderedReader {
  readonly groupId: string
  readonly config: GroupConfig
  /** If false, the group has read nothing yet, so any topic may turn out to be its queue. */
  readonly hasStarted: boolean
}

interface OrderRisk {
  readonly message: string
  readonly isRejected: boolean
}

export async function orderedReadersOf(
  { metadata, nodeConfig, backlogs }: OrderDeps,
  topic: string,
): Promise<readonly OrderedReader[]> {
  const image = metadata.current()
  const topicId = image.topicIds.get(topic)
  const groupIds = [...image.configs.entries()].flatMap(([resource, values]) =>
    resource.startsWith(groupResourcePrefix) && keepsKeyOrder(queueLimitsOf(values))
      ? resource.slice(groupResourcePrefix.length)
      : [],
  )
  if (topicId === undefined || groupIds.length === 0) return []
  await backlogs.refresh()
  const readers = new Set(
    backlogs.of({ topicId, partition: partitionIndex(0) }).map(({ groupId }) => groupId),
  )
  return groupIds.flatMap((groupId) => {
    const config = groupConfig(image, nodeConfig, groupId)
    if (readers.has(groupId)) return { groupId, config, hasStarted: true }
    // The group of `client.jobs` has the name of its queue.
    const isOfItsName = image.topicIds.has(groupId) || config['sluice.share.definition'] !== ''
    const mayRead = isOfItsName ? groupId === queueOf(topic) : !backlogs.hasGroup(groupId)
    return mayRead ? { groupId, config, hasStarted: false } : []
  })
}

/**
 * Checks `create-partitions`. More partitions move keys, which breaks the order of a queue. That includes an idle one,
 * because its producers keep the old partition count until they refresh their metadata. The controller sees neither jobs
 * nor groups, so the broker checks before it forwards the request.
 */
export async function createPartitions(
  deps: OrderDeps,
  { force, ...request }: CreatePartitionsRequest,
  context: RequestContext,
): Promise<Outcome<CreatePartitionsResponse>> {
  const risks = new Map<string, OrderRisk | undefined>()
  for (const topic of request.topics)
    if (!risks.has(topic.name)) risks.set(topic.name, await riskOf(deps, topic))
  if (risks.values().every((risk) => risk === undefined))
    return forward(deps, 'create-partitions', request, context)
  const isRejected = (name: string): boolean =>
    force !== true && risks.get(name)?.isRejected === true
  const allowed = request.topics.filter(({ name }) => !isRejected(name))
  const outcome = await forward(deps, 'create-partitions', { ...request, topics: allowed }, context)
  if (!outcome.ok) return outcome
  const results = outcome.value.topics.values()
  const topics = request.topics.map(({ name }): CreatePartitionsResponse['topics'][number] => {
    if (!isRejected(name)) return results.next().value ?? { name }
    const message = `${risks.get(name)?.message} Stop its producers, let its jobs finish, and then use the option force (--force).`
    return { name, error: { code: 'POLICY_VIOLATION', message } }
  })
  // @warning requested: Partitions were added to an ordered queue with `force` or `sluice.share.key.strict=false`, so its keys have moved.
  const warnings = topics.flatMap(({ name, error }) =>
    error ? [] : (risks.get(name)?.message ?? []),
  )
  return { ok: true, value: { ...outcome.value, topics, ...(warnings.length > 0 && { warnings }) } }
}

/** The message names no group, which the caller may not be allowed to see. */
async function riskOf(
  deps: OrderDeps,
  { name, partitionCount }: CreatePartitionsRequest['topics'][number],
): Promise<OrderRisk | undefined> {
  const { topics, topicIds } = deps.metadata.current()
  const topicId = topicIds.get(name)
  if (topicId === undefined) return undefined
  const ids = (topics.get(topicId)?.partitions ?? []).map((_, index) => ({
    topicId,
    partition: partitionIndex(index),
  }))
  if (partitionCount <= ids.length) return undefined
  const readers = await orderedReadersOf(deps, name)
  if (readers.length === 0) return undefined
  const [ends, scheduled] = await Promise.all([
    fetchOffsetBounds(deps, ids),
    fetchScheduledCounts(deps),
  ])
  // A delayed job gets its partition when it is sent.
  const hasDelayed =
    scheduled?.some(({ topic, waitingCount }) => topic === name && waitingCount > 0) ?? true
  const hasJobs = (id: PartitionId, from: number): boolean =>
    hasDelayed || from < (ends.get(partitionKey(id)) ?? Infinity)
  const { backlogs } = deps
  const busy = readers.filter(({ groupId }) =>
    ids.some((id) =>
      hasJobs(id, backlogs.of(id).find((one) => one.groupId === groupId)?.startOffset ?? 0),
    ),
  )
  const isRejected = readers.some(({ config }) => config['sluice.share.key.strict'])
  const cause = (busy.length > 0 ? busy : readers).some(({ hasStarted }) => hasStarted)
    ? `has ${busy.length > 0 ? '' : 'no '}unfinished jobs in ${name}`
    : `has not started yet, and may read the records of ${name}`
  const effect =
    busy.length > 0
      ? 'More partitions move keys, so a new job can run before or beside an earlier job of its key.'
      : 'More partitions move keys, and running producers keep the old partition count until they refresh their metadata, so their jobs can run out of order.'
  return { message: `A queue with keyConcurrency ${cause}. ${effect}`, isRejected }
}
