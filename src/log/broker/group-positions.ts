/**
 * Collects the committed offsets and lag of the groups that this broker coordinates, for a metrics scrape. It queries
 * the partition leaders for their end offsets on demand and keeps no state between scrapes.
 */
import {
  type NodeId,
  type Offset,
  type PartitionIndex,
  partitionIndex,
  partitionKey,
} from '../../base/id.ts'
import { scheduledTopic, shareStateTopic } from '../../protocol/core/api/internal-topics.ts'
import { localNodePrincipal } from '../../protocol/core/api/request-context.ts'
import { type ScheduledTopicCounts } from '../../features/queues/core/api/scheduled.ts'
import { type PartitionId } from '../partitions/core/fetch-session.ts'
import { type GroupCoordinator } from '../coordinators/group-coordinator.ts'
import { mapBounded } from '../../runtime/semaphore.ts'
import { consumerLag, missedOffsets, scheduledBacklog } from '../coordinators/core/lag.ts'
import { type BrokerDeps } from './broker-deps.ts'

/** Limits the group partitions that one broker reports, so that a scrape stays small. */
const partitionCountMax = 5000
const timeoutMs = 2000
const concurrencyMax = 16

/** A group's committed offset in one partition. */
export interface GroupPosition {
  readonly group: string
  readonly topic: string
  readonly partition: PartitionIndex
  readonly committed: number
  readonly isShare?: boolean
  /** Absent if the partition's leader did not respond. For a share group, the number of unprocessed records. */
  readonly lag?: number
  /** The offsets that were deleted before the group consumed them. Absent if the partition's leader did not respond. */
  readonly missedCount?: number
  /** For a share group, the scheduled records of the whole topic. Absent if they could not be counted. */
  readonly scheduledCount?: number
}

export async function groupPositions(
  deps: Pick<BrokerDeps, 'metadata' | 'peerConnections' | 'ports'>,
  groups: GroupCoordinator,
): Promise<readonly GroupPosition[]> {
  const positions = await groups.positions(partitionCountMax, timeoutMs)
  const [starts, ends] = await Promise.all([
    fetchOffsetBounds(deps, positions, 'earliest'),
    fetchOffsetBounds(deps, positions),
  ])
  const consumerPositions = positions.map(({ group, topic, topicId, partition, committed }) => {
    const key = partitionKey({ topicId, partition })
    const [logStart, highWatermark] = [starts.get(key), ends.get(key)]
    const position = { group, topic, partition, committed }
    if (logStart === undefined || highWatermark === undefined) return position
    return {
      ...position,
      lag: consumerLag({ committed, logStart, highWatermark }),
      missedCount: missedOffsets(committed, logStart),
    }
  })
  return [...consumerPositions, ...(await sharePositions(deps, groups))].slice(0, partitionCountMax)
}

/** Omits share groups that do not respond in time. */
async function sharePositions(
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

/** Fetches the latest or earliest offsets, keyed by `partitionKey`. Omits partitions whose leader returns none. */
export async function fetchOffsetBounds(
  deps: Pick<BrokerDeps, 'metadata' | 'peerConnections'>,
  positions: readonly PartitionId[],
  type: 'earliest' | 'latest' = 'latest',
): Promise<ReadonlyMap<string, Offset>> {
  const image = deps.metadata.current()
  const byLeader = new Map<NodeId, Map<string, PartitionId>>()
  for (const { topicId, partition } of positions) {
    const leader = image.topics.get(topicId)?.partitions.at(partition)?.leader
    if (leader === undefined) continue
    byLeader
      .getOrInsertComputed(leader, () => new Map())
      .set(partitionKey({ topicId, partition }), { topicId, partition })
  }
  const ends = new Map<string, Offset>()
  const requests = Array.from(byLeader, async ([leader, ids]) => {
    const partitions = Array.from(ids.values(), (id) => ({
      ...id,
      question: { type },
    }))
    const call = { api: 'list-offsets', request: { partitions } } as const
    const outcome = await deps.peerConnections.request(leader, call, { timeoutMs })
    for (const each of outcome?.ok === true ? outcome.value.partitions : [])
      if (each.offset !== undefined) ends.set(partitionKey(each), each.offset)
  })
  await Promise.all(requests)
  return ends
}
