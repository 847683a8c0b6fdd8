/**
 * Derives a group's lag and stuck time in each partition from one status poll and the previous one, and sums lags
 * without mistaking an unknown one for zero.
 */
import { partitionIndex, type TopicId } from '../../../base/id.ts'
import { type DescribedGroup } from '../../../protocol/core/api/consumer-groups.ts'
import { consumerLag, lagsOnAllPartitions } from '../../../log/coordinators/core/lag.ts'
import { nextStuckMs } from '../../../protocol/http/core/stuck-group.ts'
import { type ClusterStatus, type GroupPosition, type PolledGroup } from './cluster-status.ts'

export type FetchedOffset = Pick<GroupPosition, 'topicId' | 'partition' | 'committed' | 'shared'> &
  Partial<Pick<GroupPosition, 'lag' | 'metadata'>>

export interface FetchedGroup {
  readonly described: DescribedGroup
  readonly offsets: readonly FetchedOffset[]
}

export interface TotalLag {
  /** A partition whose lag is unknown contributes its last known lag. */
  readonly lag: number
  readonly isLagKnown: boolean
}

/** Sums the lag of some positions of a group. While its coordinator is unavailable, all of them are out of date. */
export function totalLag(
  { isStale }: Pick<PolledGroup, 'isStale'>,
  positions: readonly GroupPosition[],
): TotalLag {
  return {
    lag: positions.reduce((sum, { lastKnownLag = 0 }) => sum + lastKnownLag, 0),
    isLagKnown: isStale !== true && positions.every(({ lag }) => lag !== undefined),
  }
}

export function lagByTopic(group: PolledGroup): ReadonlyMap<TopicId, TotalLag> {
  const byTopic = new Map<TopicId, GroupPosition[]>()
  for (const position of group.positions) {
    byTopic.getOrInsert(position.topicId, []).push(position)
  }
  return new Map(Array.from(byTopic, ([id, positions]) => [id, totalLag(group, positions)]))
}

/** A lag is unknown unless both ends of the log are known, because it must not include deleted records. */
export function positionsOf(
  { described, offsets }: FetchedGroup,
  topics: ClusterStatus['topics'],
  { atMs, before: previous }: { readonly atMs: number; readonly before: PolledGroup | undefined },
): readonly GroupPosition[] {
  const keyOf = (position: Pick<GroupPosition, 'topicId' | 'partition'>): string =>
    `${position.topicId}${position.partition}`
  // Members of a share group do not own partitions.
  const owned = (described.type === 'share' ? [] : described.members).flatMap(
    ({ memberId, assignment }) =>
      assignment.flatMap(({ topicId, partitions }) =>
        partitions.map((partition) => ({ topicId, partition, memberId, committed: undefined })),
      ),
  )
  const owners = new Map(owned.map((position) => [keyOf(position), position.memberId]))
  const earlier = new Map(previous?.positions.map((position) => [keyOf(position), position]))
  const wholeTopics = lagsOnAllPartitions(described) ? offsets.map(({ topicId }) => topicId) : []
  const unowned = [...new Set(wholeTopics)].flatMap(
    (topicId) =>
      topics.get(topicId)?.partitions.map((_, index) => {
        return { topicId, partition: partitionIndex(index), committed: undefined }
      }) ?? [],
  )
  const all = new Map<string, FetchedOffset>(
    [...owned, ...unowned, ...offsets].map((position) => [keyOf(position), position]),
  )
  return [...all].flatMap(([key, fetched]) => {
    const { topicId, partition, committed, shared, metadata, lag: shareLag } = fetched
    const polled = topics.get(topicId)?.partitions[partition]
    if (polled === undefined) return []
    const { start, end } = polled
    const offset = Math.max(committed ?? 0, start ?? 0)
    const lag =
      shareLag ??
      (start === undefined || end === undefined
        ? undefined
        : consumerLag({ committed, logStart: start, highWatermark: end }))
    const was = earlier.get(key)
    const isCurrent = lag !== undefined && polled.seenAtMs === atMs
    const now = { committed, hasBacklog: isCurrent ? lag > 0 : undefined }
    // A share group can make progress past an unacknowledged record, so a fixed start offset does not mean that it is
    // stuck.
    const stuckMs =
      previous === undefined || was === undefined || shared !== undefined
        ? 0
        : nextStuckMs(sampleOf(was, previous), now, atMs - previous.seen.atMs)
    return {
      topicId,
      partition,
      committed,
      offset,
      lag,
      lastKnownLag: lag ?? was?.lastKnownLag,
      memberId: owners.get(key),
      stuckMs,
      shared,
      metadata,
    }
  })
}

function sampleOf(
  { committed, lag, hasOnlyMarkers, stuckMs }: GroupPosition,
  { isStale }: PolledGroup,
): Parameters<typeof nextStuckMs>[0] {
  const isKnown = lag !== undefined && isStale !== true
  return {
    committed,
    stuckMs,
    hasBacklog: isKnown ? lag > 0 && hasOnlyMarkers !== true : undefined,
  }
}
