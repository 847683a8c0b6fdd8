/**
 * InitProducerId, and the APIs of transactional producers: AddPartitionsToTxn, AddOffsetsToTxn, EndTxn and
 * TxnOffsetCommit. Up to EndTxn v4, a producer keeps its epoch across transactions (KIP-890).
 */
import { epoch, offset } from '../../../../base/id.ts'
import {
  type CommitOffsetsRequest,
  type CommitOffsetsResponse,
} from '../../../core/api/group-offsets.ts'
import { type TopicWithPartitions } from '../../../core/api/transactions.ts'
import {
  type ErrorCode,
  type ItemError,
  type Outcome,
  isRetriable,
} from '../../../core/api/error-code.ts'
import {
  addOffsetsToTxnApi,
  addPartitionsToTxnApi,
  endTxnApi,
  txnOffsetCommitApi,
  initProducerIdApi,
} from '../schemas/transactions.ts'
import { mapPartitions, rejectMissingPartition, withPartitions } from './partition-mapping.ts'
import { coordinatorErrorNumber, producerErrorOf } from './coordinator-error.ts'
import { errorNumber, kafkaApi, noTopicId, toPartitionIndex } from './plan.ts'

/** The first version of AddPartitionsToTxn, AddOffsetsToTxn and EndTxn whose clients understand PRODUCER_FENCED. */
const fencedFrom = 2

/** The first version in which each transaction bumps the producer epoch. */
const endTxnRaisesEpochFrom = 5

/** KafkaJS sends at most this version of each of these APIs, and does not retry their coordinator errors. */
const kafkaJsVersion = 1

/** The first version of InitProducerId whose clients understand PRODUCER_FENCED. */
const initFencedFrom = 4

function retriesOf(version: number): { readonly followsCoordinator?: true } {
  return version <= kafkaJsVersion ? { followsCoordinator: true } : {}
}

/** Only the versions that clients use are served. Later versions are for brokers. */
export const addPartitionsToTxn = kafkaApi(addPartitionsToTxnApi, {
  needs: ['add-partitions-to-transaction'],
  versions: '0-3',
  plan: (
    {
      v3AndBelowTransactionalId: transactionalId,
      v3AndBelowProducerId: producerId,
      v3AndBelowProducerEpoch: producerEpoch,
      v3AndBelowTopics: requested,
    },
    { version, topics: names },
  ) => {
    const respond = (errorCodeOf: (topic: string, partition: number) => number) => ({
      response: {
        errorCode: 0,
        resultsByTransaction: [],
        resultsByTopicV3AndBelow: requested.map(({ name, partitions }) => ({
          name,
          resultsByPartition: partitions.map((partitionIndex) => ({
            partitionIndex,
            partitionErrorCode: errorCodeOf(name, partitionIndex),
          })),
        })),
      },
    })
    // A topic that the caller may not describe is left to the authorizer, which does not reveal whether it exists.
    const isUnknown = (name: string, partition: number): boolean =>
      (partition < 0 || partition >= names.partitionCountOf(name)) &&
      names.rejectionTo?.('describe', { type: 'topic', name }) === undefined
    if (requested.some(({ name, partitions }) => partitions.some((one) => isUnknown(name, one))))
      return respond((name, partition) =>
        errorNumber(
          isUnknown(name, partition) ? 'UNKNOWN_TOPIC_OR_PARTITION' : 'OPERATION_NOT_ATTEMPTED',
        ),
      )
    const topics = requested.map(({ name, partitions }): TopicWithPartitions => ({
      topic: name,
      partitions: partitions.flatMap((index) => toPartitionIndex(index) ?? []),
    }))
    return {
      operation: 'add-partitions-to-transaction',
      request: { transactionalId, producerId, producerEpoch, topics, ...retriesOf(version) },
      next: (outcome) => respond(() => producerErrorOf(outcome, version >= fencedFrom)),
    }
  },
})

export const addOffsetsToTxn = kafkaApi(addOffsetsToTxnApi, {
  needs: ['add-offsets-to-transaction'],
  plan: (request, { version }) => ({
    operation: 'add-offsets-to-transaction',
    request: { ...request, ...retriesOf(version) },
    next: (outcome) => ({
      response: { errorCode: producerErrorOf(outcome, version >= fencedFrom) },
    }),
  }),
})

export const endTxn = kafkaApi(endTxnApi, {
  needs: ['end-transaction'],
  plan: ({ committed: isCommit, ...identity }, { version }) => {
    const raisesEpoch = version >= endTxnRaisesEpochFrom
    return {
      operation: 'end-transaction',
      request: {
        ...identity,
        isCommit,
        raisesEpoch,
        ...retriesOf(version),
        ...(raisesEpoch && { acceptsEarlierAbort: true }),
      },
      next: (outcome) => ({
        response: {
          errorCode: producerErrorOf(outcome, version >= fencedFrom),
          ...(outcome.ok && outcome.value),
        },
      }),
    }
  },
})

/**
 * Before this version the client adds the group to the transaction explicitly. From this version on, the group
 * coordinator adds it (KIP-890).
 */
const addsGroupBefore = 5

export const txnOffsetCommit = kafkaApi(txnOffsetCommitApi, {
  needs: ['commit-offsets'],
  plan(request, { topics, version }) {
    const { transactionalId, producerId, producerEpoch, groupId, memberId, generationId } = request
    const requested = mapPartitions(
      topics,
      withPartitions(request.topics).map((topic) => ({ ...topic, topicId: noTopicId })),
      (topicId, partition, committed): CommitOffsetsRequest['partitions'][number] | ItemError => {
        const { committedOffset, committedLeaderEpoch, committedMetadata } = committed
        if (committedOffset < 0)
          return { code: 'OFFSET_OUT_OF_RANGE', message: `there is no offset ${committedOffset}` }
        return (
          rejectMissingPartition(topics, topicId, partition) ?? {
            topicId,
            partition,
            offset: offset(committedOffset),
            metadata: committedMetadata ?? '',
            ...(committedLeaderEpoch >= 0 && { leaderEpoch: epoch(committedLeaderEpoch) }),
          }
        )
      },
      ({ partitionIndex }) => partitionIndex,
    )
    const respond = (outcome: Outcome<CommitOffsetsResponse>) => ({
      response: {
        topics: requested
          .mapResults(outcome, ({ partitionIndex }, error) => ({
            partitionIndex,
            errorCode: commitErrorNumber(error?.code, version),
          }))
          .map(({ topic, results }) => ({ name: topic.name, partitions: results })),
      },
    })
    // The operation would add the group to the transaction, and so begin one.
    if (requested.entries.length === 0) return respond({ ok: true, value: { partitions: [] } })
    const instanceId = request.groupInstanceId
    return {
      operation: 'commit-offsets',
      request: {
        groupId,
        ...((memberId !== '' || generationId >= 0 || instanceId !== null) && {
          member: {
            memberId,
            memberEpoch: generationId,
            ...(instanceId !== null && { instanceId }),
          },
        }),
        transaction: {
          transactionalId,
          producerId,
          producerEpoch,
          ...(version < addsGroupBefore && { addsGroup: true }),
        },
        predatesMemberEpochs: true,
        ...retriesOf(version),
        partitions: requested.entries,
      },
      next: respond,
    }
  },
})

/** The first version whose clients understand TRANSACTION_ABORTABLE. */
const abortableFrom = 4

/** The first version whose clients understand COORDINATOR_LOAD_IN_PROGRESS. */
const loadingFrom = 2

function commitErrorNumber(code: ErrorCode | undefined, version: number): number {
  switch (code) {
    case 'PRODUCER_FENCED':
      return errorNumber('INVALID_PRODUCER_EPOCH')
    case 'INVALID_TXN_STATE':
      return errorNumber(version < abortableFrom ? code : 'TRANSACTION_ABORTABLE')
    case 'STALE_MEMBER_EPOCH':
      return errorNumber('ILLEGAL_GENERATION')
    case 'COORDINATOR_LOAD_IN_PROGRESS':
      return errorNumber(version < loadingFrom ? 'COORDINATOR_NOT_AVAILABLE' : code)
    default:
      return coordinatorErrorNumber(code)
  }
}

/** InitProducerId, for idempotent and transactional producers. */
export const initProducerId = kafkaApi(initProducerIdApi, {
  needs: ['init-producer-id'],
  versions: '0-5',
  plan: ({ transactionalId, transactionTimeoutMs, producerId, producerEpoch }, { version }) => {
    if ((producerId === -1) !== (producerEpoch === -1))
      return { response: { errorCode: errorNumber('INVALID_REQUEST'), producerEpoch: -1 } }
    const current = producerId < 0 || producerEpoch < 0 ? undefined : { producerId, producerEpoch }
    return {
      operation: 'init-producer-id',
      request: {
        ...(current && { current }),
        ...(transactionalId !== null && { transactionalId, transactionTimeoutMs }),
      },
      next: (outcome) => {
        if (outcome.ok) return { response: { errorCode: 0, ...outcome.value } }
        const coordinatorError = producerErrorOf(outcome, version >= initFencedFrom)
        // Without a transactional ID there is no coordinator to rediscover, so the error must make the client retry
        // this broker.
        const isLoading = transactionalId === null && isRetriable(outcome.code)
        const errorCode = isLoading ? errorNumber('COORDINATOR_LOAD_IN_PROGRESS') : coordinatorError
        return { response: { errorCode, producerEpoch: -1 } }
      },
    }
  },
})
