/**
 * Holds a request while this broker becomes the leader of the partitions that it addresses (`new-leaders.ts`). Each
 * operation declares those partitions in `addresses`.
 */
import { partitionIndex, type PartitionIndex } from '../../../base/id.ts'
import { type ApiName, type Apis, operationOf } from '../../../protocol/core/api/apis.ts'
import { type RequestContext } from '../../../protocol/core/api/request-context.ts'
import { type MetadataImage } from '../../../cluster/metadata/core/image/image.ts'
import { type PartitionId } from '../../partitions/core/fetch-session.ts'
import { type BrokerDeps } from '../broker-deps.ts'

/** A fetch is retried anyway, and its other partitions may have records, so it waits less than other requests. */
const fetchHoldMsMax = 1000

/** Returns undefined if the request need not wait. */
export function awaitNewLeaders<A extends ApiName>(
  { metadata, newLeaders, ports, replicas }: BrokerDeps,
  api: A,
  request: Apis[A]['request'],
  { deadlineAtMs }: RequestContext,
): Promise<void> | undefined {
  const { addresses, readBytes } = operationOf(api)
  const isFetch = readBytes !== undefined
  // Fetches are too frequent to look at each partition, and do not need the producer state that may still be loading.
  if (addresses === undefined || (isFetch && !replicas.isBehind())) return undefined
  const addressed = addresses(request, (topic, indexes) =>
    partitionsOf(metadata.current(), topic, indexes),
  )
  const pending = addressed.filter((id) => newLeaders.isPending(id))
  if (pending.length === 0) return undefined
  const nowMs = ports.clock.nowMs()
  // Half of the time is left for the handler, so that the caller gets a response instead of a timeout.
  const holdMs = Math.min((deadlineAtMs - nowMs) / 2, isFetch ? fetchHoldMsMax : Infinity)
  return newLeaders.awaitAll(pending, nowMs + holdMs)
}

/** These partitions of a topic, or all of them. */
function partitionsOf(
  image: MetadataImage,
  topic: string,
  indexes?: readonly PartitionIndex[],
): readonly PartitionId[] {
  const topicId = image.topicIds.get(topic)
  if (topicId === undefined) return []
  const all = indexes ?? image.topics.get(topicId)?.partitions.map((_, at) => partitionIndex(at))
  return (all ?? []).map((partition) => ({ topicId, partition }))
}
