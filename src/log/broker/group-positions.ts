/**
 * Collects the committed offsets and lag of the groups that this broker coordinates, for a metrics scrape. It queries
 * the partition leaders for their end offsets on demand and keeps no state between scrapes.
 */
import { type NodeId, type Offset, partitionIndex, partitionKey } from '../../base/id.ts'
import { type MetadataImage } from '../../cluster/metadata/core/image/image.ts'
import { type PartitionId } from '../partitions/core/fetch-session.ts'
import { type GroupCoordinator } from '../coordinators/group-coordinator.ts'
import { consumerLag, missedOffsets } from '../coordinators/core/lag.ts'
import { type BrokerDeps } from './broker-deps.ts'
import { type GroupPosition } from './broker-services.ts'

/** Limits the group partitions that one broker reports, so that a scrape stays small. */
const partitionCountMax = 5000
const timeoutMs = 2000
/** As in `kafka_exporter`. Alerts compare the lag with the progress of the offset, so they need a value. */
const noOffset = -1

type Position = PartitionId & Pick<GroupPosition, 'group' | 'topic' | 'committed'>

export async function groupPositions(
  deps: Pick<BrokerDeps, 'metadata' | 'peerConnections' | 'services'>,
  groups: GroupCoordinator,
): Promise<readonly GroupPosition[]> {
  const [committedPositions, stopped] = await Promise.all([
    groups.positions(partitionCountMax, timeoutMs),
    groups.stoppedPositions(partitionCountMax, timeoutMs),
  ])
  // A truncated list does not show which partitions lack an offset.
  const isComplete = committedPositions.length < partitionCountMax
  const uncommitted = isComplete
    ? uncommittedPositions(deps.metadata.current(), stopped, committedPositions)
    : undefined
  const positions = [
    ...committedPositions,
    ...(uncommitted?.take(partitionCountMax - committedPositions.length) ?? []),
  ]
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
      missedCount: committed === noOffset ? 0 : missedOffsets(committed, logStart),
    }
  })
  let all: readonly GroupPosition[] = consumerPositions
  for (const service of deps.services.all)
    all = all.concat((await service.groupPositions?.()) ?? [])
  return all.slice(0, partitionCountMax)
}

/** Yields the partitions of the stopped groups' topics in which they have no offset, such as one that was added since. */
function* uncommittedPositions(
  image: MetadataImage,
  stopped: readonly Position[],
  committed: readonly Position[],
): Generator<Position> {
  const topicKey = ({ topicId, group }: Position): string => `${topicId} ${group}`
  const known = Map.groupBy(committed, topicKey)
  for (const position of new Map(stopped.map((one) => [topicKey(one), one])).values()) {
    const { group, topic, topicId } = position
    const withOffset = new Set<number>(known.get(topicKey(position))?.map((one) => one.partition))
    const count = withOffset.size === 0 ? 0 : (image.topics.get(topicId)?.partitions.length ?? 0)
    for (let index = 0; index < count; index++)
      if (!withOffset.has(index))
        yield { group, topic, topicId, partition: partitionIndex(index), committed: noOffset }
  }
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
