/**
 * Handles `create-partitions`. More partitions move keys, which breaks the order of a queue with unfinished jobs. The
 * controller cannot see those, so the broker checks before it forwards the request.
 */
import { partitionIndex, partitionKey } from '../../../../base/id.ts'
import {
  type CreatePartitionsRequest,
  type CreatePartitionsResponse,
} from '../../../../core/api/cluster-admin.ts'
import { type Outcome } from '../../../../core/api/error-code.ts'
import { type RequestContext } from '../../../../core/api/request-context.ts'
import {
  groupConfig,
  type GroupConfig,
  groupResourcePrefix,
} from '../../../../core/config/settings/group-settings.ts'
import { queueLimitsOf } from '../../../../core/config/settings/queue-limits.ts'
import { type PartitionId } from '../../../../core/replica/fetch-session.ts'
import { type BrokerDeps } from '../../broker-deps.ts'
import { fetchOffsetBounds, fetchScheduledCounts } from '../../group-positions.ts'
import { forward } from '../forward.ts'

interface OrderRisk {
  readonly message: string
  readonly isRejected: boolean
}

export async function createPartitions(
  deps: BrokerDeps,
  { force, ...request }: CreatePartitionsRequest,
  context: RequestContext,
): Promise<Outcome<CreatePartitionsResponse>> {
  const image = deps.metadata.current()
  const ordered = new Map<string, GroupConfig>()
  for (const [resource, values] of image.configs.entries()) {
    if (
      !resource.startsWith(groupResourcePrefix) ||
      queueLimitsOf(values).keyConcurrency === undefined
    )
      continue
    const groupId = resource.slice(groupResourcePrefix.length)
    ordered.set(groupId, groupConfig(image, deps.nodeConfig, groupId))
  }
  if (ordered.size === 0) return forward(deps, 'create-partitions', request, context)
  await deps.jobRetention.backlogs.refresh()
  const risks = new Map<string, OrderRisk | undefined>()
  for (const topic of request.topics)
    if (!risks.has(topic.name)) risks.set(topic.name, await riskOf(deps, topic, ordered))
  const isRejected = (name: string): boolean =>
    force !== true && risks.get(name)?.isRejected === true
  const allowed = request.topics.filter(({ name }) => !isRejected(name))
  const outcome = await forward(deps, 'create-partitions', { ...request, topics: allowed }, context)
  if (!outcome.ok) return outcome
  const results = outcome.value.topics.values()
  const topics = request.topics.map(({ name }): CreatePartitionsResponse['topics'][number] => {
    if (!isRejected(name)) return results.next().value ?? { name }
    const message = `${risks.get(name)?.message} Stop its producers and let the jobs finish first, or override this with the option force (--force).`
    return { name, error: { code: 'POLICY_VIOLATION', message } }
  })
  const warnings = topics.flatMap(({ name, error }) =>
    error ? [] : (risks.get(name)?.message ?? []),
  )
  if (!request.validateOnly)
    for (const reason of warnings)
      deps.ports.telemetry.log('warn', 'ordered-topic-expanded', { reason })
  return { ok: true, value: { ...outcome.value, topics, ...(warnings.length > 0 && { warnings }) } }
}

/** The message names no group, which the caller may not be allowed to see. */
async function riskOf(
  deps: BrokerDeps,
  { name, partitionCount }: CreatePartitionsRequest['topics'][number],
  ordered: ReadonlyMap<string, GroupConfig>,
): Promise<OrderRisk | undefined> {
  const { topics, topicIds } = deps.metadata.current()
  const topicId = topicIds.get(name)
  if (topicId === undefined) return undefined
  const ids = (topics.get(topicId)?.partitions ?? []).map((_, index) => ({
    topicId,
    partition: partitionIndex(index),
  }))
  if (partitionCount <= ids.length) return undefined
  const { backlogs } = deps.jobRetention
  const read = ids.flatMap((id) => backlogs.of(id)).filter(({ groupId }) => ordered.has(groupId))
  if (read.length === 0 && [...ordered.keys()].every((groupId) => backlogs.hasGroup(groupId)))
    return undefined
  const [ends, scheduled] = await Promise.all([
    fetchOffsetBounds(deps, ids),
    fetchScheduledCounts(deps),
  ])
  // A delayed job gets its partition when it is sent.
  const hasDelayed =
    scheduled?.some(({ topic, waitingCount }) => topic === name && waitingCount > 0) ?? true
  const hasJobs = (id: PartitionId, from: number): boolean =>
    hasDelayed || from < (ends.get(partitionKey(id)) ?? Infinity)
  const effect =
    'More partitions move keys, so a new job can run before or beside an earlier job of its key.'
  if (read.length === 0) {
    const message = `A queue with keyConcurrency has not started yet, and may read the records of ${name}. ${effect}`
    return ids.some((id) => hasJobs(id, 0)) ? { message, isRejected: false } : undefined
  }
  const busy = read.filter((backlog) => hasJobs(backlog, backlog.startOffset))
  const message =
    busy.length > 0
      ? `A queue with keyConcurrency has unfinished jobs in ${name}. ${effect}`
      : `A queue with keyConcurrency reads ${name}. Running producers use the old partition count until they refresh their metadata (the SDK: 5 s), so the jobs that they send until then can run out of order.`
  return {
    message,
    isRejected: busy.some(
      ({ groupId }) => ordered.get(groupId)?.['sluice.share.key.strict'] === true,
    ),
  }
}
