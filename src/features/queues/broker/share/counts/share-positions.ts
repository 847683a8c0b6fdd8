/** Collects the positions and scheduled records of the share groups that this broker coordinates, for a metrics scrape. */
import { partitionIndex, partitionKey } from '../../../../../base/id.ts'
import {
  scheduledTopic,
  shareStateTopic,
} from '../../../../../protocol/core/api/internal-topics.ts'
import { localNodePrincipal } from '../../../../../protocol/core/api/request-context.ts'
import { mapBounded } from '../../../../../runtime/semaphore.ts'
import { type BrokerDeps } from '../../../../../log/broker/broker-deps.ts'
import { fetchOffsetBounds } from '../../../../../log/broker/group-positions.ts'
import { type GroupPosition } from '../../../../../log/broker/broker-services.ts'
import { missedOffsets } from '../../../../../log/coordinators/core/lag.ts'
import { scheduledBacklog } from '../../../core/schedule/backlog.ts'
import { type GroupCoordinator } from '../../../../../log/coordinators/group-coordinator.ts'
import { type ScheduledTopicCounts } from '../../../core/api/scheduled.ts'

const timeoutMs = 2000
const concurrencyMax = 16

/** Omits share groups that do not respond in time. */
export async function sharePositions(
  deps: Pick<BrokerDeps, 'metadata' | 'peerConnections' | 'ports'>,
  groups: GroupCoordinator,
): Promise<readonly GroupPosition[]> {
  const { metadata, ports } = deps
  if (!metadata.current().topicIds.has(shareStateTopic)) return []
  const deadlineAtMs = ports.clock.nowMs() + timeoutMs
  const context = {
    principal: localNodePrincipal,
    listener: '',
    clientId: '',
    peer: '',
    deadlineAtMs,
  }
  const listed = await groups.handle(
    'list-groups',
    { types: ['share'], knowsShareGroups: true },
    context,
  )
  if (!listed.ok || listed.value.groups.length === 0) return []
  const describing = mapBounded(concurrencyMax, listed.value.groups, async ({ groupId: group }) => {
    if (ports.clock.nowMs() >= deadlineAtMs) return []
    const described = await groups.handle('describe-share-offsets', { groupId: group }, context)
    return (described.ok ? described.value.partitions : []).map(
      ({ topicId, partition, startOffset, lag }) => {
        const topic = metadata.current().topics.get(topicId)?.name ?? topicId
        return {
          group,
          topic,
          topicId,
          partition,
          committed: startOffset,
          isShare: true,
          ...(lag !== undefined && { lag }),
        }
      },
    )
  })
  const [found, counts] = await Promise.all([describing, fetchScheduledCounts(deps)])
  const starts = await fetchOffsetBounds(deps, found.flat(), 'earliest')
  const positions = found.flat().map(({ topicId, ...one }): GroupPosition => {
    const logStart = starts.get(partitionKey({ topicId, partition: one.partition }))
    return logStart === undefined
      ? one
      : { ...one, missedCount: missedOffsets(one.committed, logStart) }
  })
  if (counts === undefined) return positions
  const topics = positions.map(({ topic }) => topic)
  const byTopic = new Map(
    scheduledBacklog(counts, topics).map(({ topic, count }) => [topic, count]),
  )
  return positions.map((one) => ({ ...one, scheduledCount: byTopic.get(one.topic) ?? 0 }))
}

/** Returns undefined unless every partition of `__scheduled` responds, because a partial sum would look like progress. */
export async function fetchScheduledCounts({
  metadata,
  peerConnections,
}: Pick<BrokerDeps, 'metadata' | 'peerConnections'>): Promise<
  readonly ScheduledTopicCounts[] | undefined
> {
  const { topics, topicIds } = metadata.current()
  const id = topicIds.get(scheduledTopic)
  const partitions = id === undefined ? [] : (topics.get(id)?.partitions ?? [])
  const lists = await Promise.all(
    Array.from(partitions, async ({ leader }, index) => {
      if (leader === undefined) return undefined
      const request = { partition: partitionIndex(index), isDead: false, countMax: 0 }
      const call = { api: 'list-scheduled', request } as const
      const outcome = await peerConnections.request(leader, call, { timeoutMs })
      return outcome?.ok === true ? outcome.value.topics : undefined
    }),
  )
  return lists.includes(undefined) ? undefined : lists.flatMap((list) => list ?? [])
}
