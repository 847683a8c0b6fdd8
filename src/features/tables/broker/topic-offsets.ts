/** Sends one request to each leader of a topic's partitions, and looks up the ends of those partitions. */
import {
  type Epoch,
  type NodeId,
  offset,
  type Offset,
  partitionIndex,
  type PartitionIndex,
} from '../../../base/id.ts'
import { type Apis } from '../../../protocol/core/api/apis.ts'
import { type ItemError } from '../../../protocol/core/api/error-code.ts'
import { type TopicImage } from '../../../cluster/metadata/core/image/image.ts'
import { type TableDeps } from './table-deps.ts'

type LeaderApi = 'list-offsets' | 'offset-for-leader-epoch' | 'fetch'
type PartitionResult<A extends LeaderApi> = Apis[A]['response']['partitions'][number]

export interface TopicCalls extends Pick<TableDeps, 'leaderCalls' | 'metadata'> {
  readonly topic: TopicImage
  readonly signal: AbortSignal
}

export interface PartitionEnd {
  readonly lastStableOffset: Offset
  readonly highWatermark: Offset
  readonly leaderEpoch: Epoch
}

const requestTimeoutMs = 5000

/** Returns the partitions' results. If a whole request fails, each of its partitions has the error instead. */
export async function callLeaders<A extends LeaderApi>(
  { leaderCalls, metadata, topic, signal }: TopicCalls,
  api: A,
  partitions: readonly PartitionIndex[],
  requestOf: (led: readonly PartitionIndex[]) => Apis[A]['request'],
): Promise<ReadonlyMap<PartitionIndex, PartitionResult<A> | ItemError>> {
  const byLeader = new Map<NodeId | undefined, PartitionIndex[]>()
  for (const partition of partitions) {
    const leader = topic.partitions[partition]?.leader
    byLeader.getOrInsert(leader, []).push(partition)
  }
  const results = new Map<PartitionIndex, PartitionResult<A> | ItemError>()
  const call = async (
    leader: NodeId | undefined,
    led: readonly PartitionIndex[],
  ): Promise<void> => {
    const stillLeader = (): NodeId | undefined =>
      metadata.current().topics.get(topic.id)?.partitions[led[0] ?? 0]?.leader === leader
        ? leader
        : undefined
    const options = { timeoutMs: requestTimeoutMs, signal }
    const outcome = await leaderCalls.attempt(
      stillLeader,
      { api, request: requestOf(led) },
      options,
    )
    const message = leader === undefined ? 'it has no leader' : `broker ${leader} did not respond`
    if (outcome?.ok === true)
      for (const one of outcome.value.partitions) results.set(one.partition, one)
    else
      for (const partition of led)
        results.set(partition, outcome ?? { code: 'LEADER_NOT_AVAILABLE', message })
  }
  await Promise.all(Array.from(byLeader, async ([leader, led]) => call(leader, led)))
  return results
}

export function partitionsOf(topic: TopicImage): readonly PartitionIndex[] {
  return topic.partitions.map((_, index) => partitionIndex(index))
}

/** Returns the end of each partition, or the reason why it is unknown. */
export async function readEnds(
  calls: TopicCalls,
): Promise<ReadonlyMap<PartitionIndex, PartitionEnd | ItemError>> {
  const { topic } = calls
  const results = await callLeaders(calls, 'list-offsets', partitionsOf(topic), (led) => ({
    isolation: 'committed' as const,
    partitions: led.map((partition) => ({
      topicId: topic.id,
      partition,
      question: { type: 'latest' as const },
    })),
  }))
  return new Map(
    Array.from(results, ([partition, result]): [PartitionIndex, PartitionEnd | ItemError] => {
      if ('code' in result) return [partition, result]
      const { error, highWatermark, leaderEpoch, offset: lastStableOffset = highWatermark } = result
      return [partition, error ?? { lastStableOffset, highWatermark, leaderEpoch }]
    }),
  )
}

/** A time by which the records below these offsets were appended. Infinity if a leader does not know it. */
export async function readAppendTime(
  calls: TopicCalls,
  ends: ReadonlyMap<PartitionIndex, number>,
): Promise<number> {
  const results = await callLeaders(calls, 'list-offsets', [...ends.keys()], (led) => ({
    partitions: led.map((partition) => ({
      topicId: calls.topic.id,
      partition,
      question: { type: 'latest' as const },
      datesBefore: offset(ends.get(partition) ?? 0),
    })),
  }))
  let latestMs = 0
  for (const result of results.values())
    latestMs = Math.max(latestMs, 'code' in result ? Infinity : (result.appendedAtMs ?? Infinity))
  return latestMs
}
