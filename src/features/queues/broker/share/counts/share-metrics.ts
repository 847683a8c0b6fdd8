/**
 * Collects the positions, scheduled records and waiting jobs of the share groups that this broker coordinates, for a
 * metrics scrape.
 */
import { partitionIndex, partitionKey, offset } from '../../../../../base/id.ts'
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
import { lagCountRequest } from '../../../core/api/jobs.ts'
import { defaultRetryTopic } from '../../../../../cluster/ownership/core/names.ts'
import { type Sample } from '../../../../../ports/telemetry.ts'
import { describeJobs } from '../describe-jobs.ts'

const concurrencyMax = 16

const timeoutMs = 2000
const concurrency = 16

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

/** Omits the topics whose quick count is not exact in time. */
export async function waitingJobs(
  deps: BrokerDeps,
  positions: readonly GroupPosition[],
): Promise<readonly Sample[]> {
  const { clock } = deps.ports
  const deadlineAtMs = clock.nowMs() + timeoutMs
  const context = {
    principal: localNodePrincipal,
    listener: '',
    clientId: '',
    peer: '',
    deadlineAtMs,
  }
  const image = deps.metadata.current()
  const shared = Map.groupBy(
    positions.filter(({ isShare }) => isShare === true),
    ({ group }) => group,
  )
  // Waiting again for a leader that has not responded would use up the time of all other topics.
  const unavailable = new Set(
    positions.flatMap(({ topic, missedCount }) => (missedCount === undefined ? topic : [])),
  )
  const levels = [...shared].flatMap(([groupId, own]) => {
    const read = new Set(own.map(({ topic }) => topic))
    // The jobs in a retry topic have had an attempt.
    const retryTopics = new Set(Array.from(read, (topic) => defaultRetryTopic(topic, groupId)))
    return [...read].flatMap((topic) => {
      const topicId = image.topicIds.get(topic)
      if (topicId === undefined || retryTopics.has(topic) || unavailable.has(topic)) return []
      const ids = Array.from(image.topics.get(topicId)?.partitions ?? [], (_, at) => ({
        topicId,
        partition: partitionIndex(at),
      }))
      return { groupId, topic, topicId, ids }
    })
  })
  const ends = await fetchOffsetBounds(
    deps,
    levels.flatMap(({ ids }) => ids),
  )
  const samples = await mapBounded(
    concurrency,
    levels,
    async ({ groupId, topic, topicId, ids }) => {
      // The leaders report deleted offsets as empty.
      const bounds = ids.flatMap((id) => {
        const endOffset = ends.get(partitionKey(id))
        return endOffset === undefined
          ? []
          : { partition: id.partition, startOffset: offset(0), endOffset }
      })
      if (bounds.length < ids.length || clock.nowMs() >= deadlineAtMs) return []
      const outcome = await describeJobs(
        deps,
        lagCountRequest(
          { groupId, topicId },
          { partitions: bounds, exactStates: ['waiting'], isQuick: true },
        ),
        context,
      )
      const value =
        outcome.ok && outcome.value.exactStates ? outcome.value.counts?.waiting : undefined
      return value === undefined ? [] : [{ labels: { consumergroup: groupId, topic }, value }]
    },
  )
  return samples.flat()
}
