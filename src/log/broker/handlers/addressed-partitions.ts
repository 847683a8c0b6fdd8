/**
 * Says which partitions a request addresses, so that `dispatch.ts` can hold it while this broker becomes their leader
 * (`new-leaders.ts`). The compiler requires an entry for every operation that a partition leader handles.
 */
import { partitionIndex, type PartitionIndex } from '../../../base/id.ts'
import { type ApiName, type Apis } from '../../../protocol/core/api/apis.ts'
import {
  offsetsTopic,
  scheduledTopic,
  transactionsTopic,
} from '../../../protocol/core/api/internal-topics.ts'
import { type HandledBy } from '../../../protocol/core/api/operations.ts'
import { type RequestContext } from '../../../protocol/core/api/request-context.ts'
import { type MetadataImage } from '../../../cluster/metadata/core/image/image.ts'
import { type PartitionId } from '../../partitions/core/fetch-session.ts'
import { type BrokerDeps } from '../broker-deps.ts'

/** A fetch is retried anyway, and its other partitions may have records, so it waits less than other requests. */
const fetchHoldMsMax = 1000

type Addressed<A extends ApiName> = (
  request: Apis[A]['request'],
  image: MetadataImage,
) => readonly PartitionId[]

/** A listing would silently omit the contents of a coordinator partition that is not hosted yet. */
type HeldApi = HandledBy<'partition-leader'> | 'list-groups' | 'list-transactions'

const listed = (request: { readonly partitions: readonly PartitionId[] }): readonly PartitionId[] =>
  request.partitions
const scheduled = (
  { partition }: { readonly partition: PartitionIndex },
  image: MetadataImage,
): readonly PartitionId[] => partitionsOf(image, scheduledTopic, [partition])

const addressed: { readonly [A in HeldApi]: Addressed<A> | undefined } = {
  fetch: listed,
  'list-offsets': listed,
  'offset-for-leader-epoch': listed,
  'delete-records': listed,
  'describe-producers': listed,
  'share-fetch': listed,
  'restore-records': (request) => [request],
  'write-transaction-markers': ({ markers }, image) => {
    const ids: PartitionId[] = [] // V8 does not optimize `flatMap`.
    for (const { topics } of markers)
      for (const { topic, partitions } of topics)
        for (const id of partitionsOf(image, topic, partitions)) ids.push(id)
    return ids
  },
  'list-scheduled': scheduled,
  'describe-scheduled': scheduled,
  'change-scheduled': scheduled,
  'list-schedules': scheduled,
  'change-schedule': scheduled,
  'list-groups': (_, image) => partitionsOf(image, offsetsTopic),
  'list-transactions': (_, image) => partitionsOf(image, transactionsTopic),
  // Appends must keep their order, so the handler waits for the log itself.
  produce: undefined,
  // Only brokers send these, and they retry.
  'replica-fetch': undefined,
  'claim-share-state': undefined,
  'save-share-state': undefined,
  'reset-share-state': undefined,
  'read-jobs': undefined,
  'count-records': undefined,
  'read-share-backlogs': undefined,
}
const addressedBy: { readonly [A in ApiName]?: Addressed<A> | undefined } = addressed

/** Returns undefined if the request need not wait. */
export function awaitNewLeaders<A extends ApiName>(
  { metadata, newLeaders, ports, replicas }: BrokerDeps,
  api: A,
  request: Apis[A]['request'],
  { deadlineAtMs }: RequestContext,
): Promise<void> | undefined {
  const partitionsIn: (typeof addressedBy)[A] = addressedBy[api]
  const isFetch = api === 'fetch' || api === 'share-fetch'
  // Fetches are too frequent to look at each partition, and do not need the producer state that may still be loading.
  if (partitionsIn === undefined || (isFetch && !replicas.isBehind())) return undefined
  const pending = partitionsIn(request, metadata.current()).filter((id) => newLeaders.isPending(id))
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
