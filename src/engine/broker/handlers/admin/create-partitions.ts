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
import { type PartitionId } from '../../../../core/replica/fetch-session.ts'
import { type BrokerDeps } from '../../broker-deps.ts'
import { fetchOffsetBounds, fetchScheduledCounts } from '../../group-positions.ts'
import { orderedReadersOf } from '../../share/ordered-queues.ts'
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
  const risks = new Map<string, OrderRisk | undefined>()
  for (const topic of request.topics)
    if (!risks.has(topic.name)) risks.set(topic.name, await riskOf(deps, topic))
  if ([...risks.values()].every((risk) => risk === undefined))
    return forward(deps, 'create-partitions', request, context)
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
  // @warning none: Returns the reasons of the event `ordered-topic-expanded`.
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
  const { backlogs } = deps.jobRetention
  const busy = readers.filter(({ groupId }) =>
    ids.some((id) =>
      hasJobs(id, backlogs.of(id).find((one) => one.groupId === groupId)?.startOffset ?? 0),
    ),
  )
  if (busy.length === 0) {
    const message = `A queue with keyConcurrency reads ${name}. Running producers use the old partition count until they refresh their metadata (the SDK: 5 s), so the jobs that they send until then can run out of order.`
    return readers.some(({ hasStarted }) => hasStarted) ? { message, isRejected: false } : undefined
  }
  const cause = busy.some(({ hasStarted }) => hasStarted)
    ? `has unfinished jobs in ${name}`
    : `has not started yet, and may read the records of ${name}`
  return {
    message: `A queue with keyConcurrency ${cause}. More partitions move keys, so a new job can run before or beside an earlier job of its key.`,
    isRejected: busy.some(({ config }) => config['sluice.share.key.strict']),
  }
}
