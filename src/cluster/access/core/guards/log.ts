/**
 * Authorization guards for the APIs that read and write partition logs. Each partition of a denied topic gets its own
 * error.
 */
import { epoch, offset } from '../../../../base/id.ts'
import { type ItemError } from '../../../../protocol/core/api/error-code.ts'
import { type DeletedRecords } from '../../../../protocol/core/api/delete-records.ts'
import { type DescribedProducers } from '../../../../protocol/core/api/describe-producers.ts'
import { type PartitionFetched } from '../../../../protocol/core/api/fetch.ts'
import { type ListedOffset } from '../../../../protocol/core/api/list-offsets.ts'
import { type LeaderEpochEnd } from '../../../../protocol/core/api/offset-for-leader-epoch.ts'
import { type PartitionProduced } from '../../../../protocol/core/api/produce.ts'
import { type RequestOperation, clusterName } from '../../../../protocol/core/security/acl.ts'
import { type Access } from '../authorizer.ts'
import {
  type Guard,
  needsCluster,
  needsTransaction,
  type AllowedPart,
  type TopicIdPartition,
  splitPartitions,
} from './guard.ts'

interface WithPartitions<Item> {
  readonly partitions: readonly Item[]
}

/** Requires a permission on the topic of each partition. */
export function needsTopics<Denied>(
  operation: RequestOperation,
  toDenied: (topicPartition: TopicIdPartition, error: ItemError) => Denied,
): <Request extends WithPartitions<TopicIdPartition>>(
  access: Access,
  request: Request,
) => AllowedPart<Request, WithPartitions<Denied>> | undefined {
  return (access, request) => {
    const split = splitPartitions(access, operation, request.partitions, toDenied)
    if (split === undefined) return undefined
    const { allowed, merge } = split
    return {
      ...(allowed.length > 0 && { request: { ...request, partitions: allowed } }),
      complete: (response) => ({ partitions: merge(response?.partitions ?? []) }),
    }
  }
}

const zeroOffset = offset(0)
const zeroOffsets = {
  highWatermark: zeroOffset,
  lastStableOffset: zeroOffset,
  logStartOffset: zeroOffset,
}

const produceTopics = needsTopics<PartitionProduced>('write', (topicPartition, error) => ({
  ...topicPartition,
  error,
  baseOffset: zeroOffset,
  logStartOffset: zeroOffset,
}))

export const produce: Guard<'produce'> = (access, request) => {
  const { transactionalId } = request
  const denial =
    transactionalId === undefined ? undefined : needsTransaction(access, { transactionalId })
  return denial ?? produceTopics(access, request)
}

export const fetch: Guard<'fetch'> = needsTopics<PartitionFetched>(
  'read',
  (topicPartition, error) => ({
    ...topicPartition,
    error,
    ...zeroOffsets,
    records: [],
  }),
)

export const listOffsets: Guard<'list-offsets'> = needsTopics<ListedOffset>(
  'describe',
  (topicPartition, error) => ({
    ...topicPartition,
    error,
    leaderEpoch: epoch(0),
    highWatermark: zeroOffset,
  }),
)

export const offsetForLeaderEpoch: Guard<'offset-for-leader-epoch'> = needsTopics<LeaderEpochEnd>(
  'describe',
  (topicPartition, error) => ({ ...topicPartition, error }),
)

export const deleteRecords: Guard<'delete-records'> = needsTopics<DeletedRecords>(
  'delete',
  (topicPartition, error) => ({ ...topicPartition, error, lowWatermark: zeroOffset }),
)

/**
 * Only a topic that was created for a restore accepts these records, and its producer state is discarded when the
 * restore ends. Entries of `__scheduled` are delivered with the permissions of the sender that they name, so writing
 * them requires Alter on the cluster.
 */
export const restoreRecords: Guard<'restore-records'> = (access, { topicId }) =>
  access.denialByTopicId('write', topicId) ??
  access.denialByTopicId('alter-configs', topicId) ??
  (access.isScheduledTopic(topicId) ? needsCluster('alter')(access) : undefined)

export const describeProducers: Guard<'describe-producers'> = needsTopics<DescribedProducers>(
  'read',
  (topicPartition, error) => ({ ...topicPartition, error, producers: [] }),
)

/** A caller that may write to at least one topic may use an idempotent producer. */
export const initProducerId: Guard<'init-producer-id'> = (access, { transactionalId }) => {
  if (transactionalId !== undefined) return needsTransaction(access, { transactionalId })
  if (access.mayOnAny('write', 'topic')) return undefined
  return access.denial('idempotent-write', { type: 'cluster', name: clusterName })
}
