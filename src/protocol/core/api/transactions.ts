/**
 * Transactions across partitions, managed by the coordinator of their transactional ID. See KIP-98, KIP-360 and
 * KIP-890, whose transaction version 2 bumps the producer epoch with every transaction.
 */
import { producerIdentity } from './producer-ids.ts'
import {
  count,
  error,
  flag,
  kafkaOnly,
  list,
  trueOrAbsent,
  nodeId,
  emptyMessage,
  optional,
  partition,
  producerEpoch,
  producerId,
  shape,
  nonEmptyList,
  text,
  type Value,
  integer,
  enumOf,
} from './shape.ts'
import {
  type Permissions,
  altersCluster,
  isNode,
  readGroup,
  needsTransaction,
  splitAllowed,
  type TopicIdPartition,
  mayDescribe,
} from './guards.ts'
import { onCluster, notAudited } from './audited-change.ts'
import { defineOperation } from './operation.ts'
import { rejectIds } from './entry-limits.ts'
import { transactionsTopic } from './internal-topics.ts'
import { type Rejection } from './error-code.ts'

/** Transaction states, indexed by Kafka's state ID. */
export const transactionStates = [
  'empty',
  'ongoing',
  'prepare-commit',
  'prepare-abort',
  'complete-commit',
  'complete-abort',
] as const

export const transactionState = enumOf(transactionStates)
export type TransactionState = Value<typeof transactionState>

/** Partitions of one topic. */
export const topicWithPartitions = shape({ topic: text, partitions: list(partition) })
export type TopicWithPartitions = Value<typeof topicWithPartitions>

/** Identifies a producer's current transaction. */
export const transactionIdentity = shape({ ...producerIdentity.fields, transactionalId: text })
export type TransactionIdentity = Value<typeof transactionIdentity>

/** The broker completes the request at the current coordinator, because the client would not retry it. */
export const followsCoordinator = kafkaOnly(trueOrAbsent)

export const addPartitionsToTransaction = defineOperation({
  service: 'Transactions',
  handledBy: 'transaction-coordinator',
  stream: 'also',
  /** Adds partitions to the producer's transaction, and starts one if none is open. */
  request: shape({
    ...transactionIdentity.fields,
    topics: list(topicWithPartitions),
    /**
     * Only verifies that all partitions are already in the transaction, and rejects the request otherwise (KIP-890).
     */
    verifyOnly: optional(trueOrAbsent),
    followsCoordinator,
  }),
  /** The request succeeds or fails for all partitions together. */
  response: shape({
    /** The leader epoch of the coordinator. Markers of earlier coordinators are not for this transaction. */
    coordinatorEpoch: optional(count),
  }),
  permission: (access, request) =>
    needsTransaction(access, request) ??
    request.topics
      .map(({ topic }) => access.denial('write', { type: 'topic', name: topic }))
      .find((denial) => denial !== undefined),
  audit: notAudited,
})
export type AddPartitionsToTransactionRequest = Value<typeof addPartitionsToTransaction.request>
export type AddPartitionsToTransactionResponse = Value<typeof addPartitionsToTransaction.response>

export const addOffsetsToTransaction = defineOperation({
  service: 'Transactions',
  handledBy: 'transaction-coordinator',
  /** Adds the group's `__consumer_offsets` partition to the transaction. */
  request: shape({ ...transactionIdentity.fields, groupId: text, followsCoordinator }),
  response: emptyMessage,
  permission: (access, request) => needsTransaction(access, request) ?? readGroup(access, request),
  audit: notAudited,
})

export const endTransaction = defineOperation({
  service: 'Transactions',
  handledBy: 'transaction-coordinator',
  stream: 'also',
  /** Commits or aborts the producer's transaction. */
  request: shape({
    ...transactionIdentity.fields,
    /** True to commit, false to abort. */
    isCommit: flag,
    /** Transaction version 2: the response carries the epoch for the next transaction, and the old epoch is fenced. */
    raisesEpoch: flag,
    /**
     * An abort also succeeds if the transaction has timed out or an operator has aborted it, as in Kafka's EndTxn
     * 5. Otherwise that is PRODUCER_FENCED.
     */
    acceptsEarlierAbort: optional(trueOrAbsent),
    followsCoordinator,
  }),
  /**
   * The outcome is final, although the markers may not be written yet. The producer ID and epoch are for the next
   * transaction.
   */
  response: producerIdentity,
  permission: needsTransaction,
  audit: notAudited,
})
export type EndTransactionRequest = Value<typeof endTransaction.request>
export type EndTransactionResponse = Value<typeof endTransaction.response>

export const writeTransactionMarkers = defineOperation({
  service: 'Transactions',
  handledBy: 'partition-leader',
  stream: 'also',
  /** Markers for partitions led by one broker. Sent by transaction coordinators. */
  request: shape({
    markers: list(
      shape({
        producerId,
        /** The producer's epoch from now on. */
        producerEpoch,
        /** True for a commit, false for an abort. */
        isCommit: flag,
        /** Leader epoch of the coordinator's partition. */
        coordinatorEpoch: count,
        /**
         * The marker's epoch was bumped: the transaction was written in the previous epoch, so one that is open in this
         * epoch is a later transaction.
         */
        hasNewEpoch: optional(trueOrAbsent),
        /** The partitions to write the marker to. */
        topics: list(topicWithPartitions),
        /**
         * Until the marker is committed, this ID's next transaction may begin without AddPartitionsToTxn. If it does,
         * the response reports CONCURRENT_TRANSACTIONS for the partition.
         */
        pipelinedTransactionalId: optional(text),
      }),
    ),
  }),
  /** The partitions whose marker was not written, with the reason. All other markers were written. */
  response: shape({
    /** The partitions, each with its error. */
    failed: list(shape({ producerId, topic: text, partition, error })),
  }),
  // As in Kafka, an operator with Alter on the cluster may abort a transaction. Only nodes may commit one.
  permission: (access, { markers }) => {
    const denial = isNode(access)
    if (denial === undefined || markers.some(({ isCommit }) => isCommit)) return denial
    return altersCluster(access)
  },
  addresses: ({ markers }, partitionsOf) => {
    const ids: TopicIdPartition[] = [] // V8 does not optimize `flatMap`.
    for (const { topics } of markers)
      for (const { topic, partitions } of topics)
        for (const id of partitionsOf(topic, partitions)) ids.push(id)
    return ids
  },
  // Requests from transaction coordinators do not get here, because requests from nodes are never audited.
  audit: ({ request, response }) => {
    const failed = new Set(
      response.failed.map(
        ({ producerId, topic, partition }) => `${producerId} ${partition} ${topic}`,
      ),
    )
    return request.markers.flatMap(({ producerId, isCommit, topics }) => {
      const description = `transaction of producer ${producerId} ${isCommit ? 'committed' : 'aborted'}`
      return topics.flatMap(({ topic, partitions }) =>
        partitions
          .filter((index) => !failed.has(`${producerId} ${index} ${topic}`))
          .map((index) =>
            onCluster(isCommit ? 'cluster-action' : 'alter', `${topic}-${index}: ${description}`),
          ),
      )
    })
  },
})
export type WriteTransactionMarkersRequest = Value<typeof writeTransactionMarkers.request>
export type WriteTransactionMarkersResponse = Value<typeof writeTransactionMarkers.response>

/** The coordinator's view of a transaction. */
export const describedTransaction = shape({
  ...transactionIdentity.fields,
  state: transactionState,
  timeoutMs: count,
  /** The start time in ms since the Unix epoch. Absent unless the transaction is in progress. */
  startedAtMs: optional(integer),
  /** When the last transaction began, if it is complete. */
  lastStartedAtMs: kafkaOnly(integer),
  topics: list(topicWithPartitions),
})
export type DescribedTransaction = Value<typeof describedTransaction>

export const describeTransactions = defineOperation({
  service: 'Transactions',
  handledBy: 'transaction-coordinator',
  isRead: true,
  request: shape({ transactionalIds: list(text) }),
  /** In request order. */
  response: shape({
    transactions: list(
      shape({
        transactionalId: text,
        error: optional(error),
        transaction: optional(describedTransaction),
      }),
    ),
  }),
  permission: (access, { transactionalIds }) => {
    const split = splitAllowed(
      transactionalIds,
      (transactionalId) => describeDenial(access, transactionalId),
      (transactionalId, error) => ({ transactionalId, error }),
    )
    const allowed = split?.allowed ?? transactionalIds
    return {
      ...(allowed.length > 0 && { request: { transactionalIds: allowed } }),
      complete: (response) => {
        const visible = (response?.transactions ?? []).map(({ transaction, ...described }) => ({
          ...described,
          ...(transaction && {
            transaction: {
              ...transaction,
              topics: transaction.topics.filter(({ topic }) => mayDescribe(access, 'topic', topic)),
            },
          }),
        }))
        return { transactions: split?.merge(visible) ?? visible }
      },
    }
  },
  limit: ({ transactionalIds }) => rejectIds(transactionalIds),
})

export const listTransactions = defineOperation({
  service: 'Transactions',
  handledBy: 'transaction-coordinator',
  isRead: true,
  /**
   * An absent filter matches every transaction. Clients query every broker, because each knows only the transactions
   * that it coordinates.
   */
  request: shape({
    /** Selects only transactions in one of these states. */
    states: nonEmptyList(transactionState),
    /** Selects only transactions with one of these producer IDs. */
    producerIds: nonEmptyList(count),
    /** Selects only transactions that have been open for longer than this, in ms. */
    runsLongerThanMs: optional(count),
    /** A regular expression that must match the entire transactional ID. */
    idPattern: optional(text),
  }),
  /** The transactions that this broker coordinates. */
  response: shape({
    /** In no particular order. */
    transactions: list(shape({ ...transactionIdentity.fields, state: transactionState })),
    /**
     * Brokers that a leaderless `__transaction_state` partition is waiting for. No broker lists the transactions of
     * that partition.
     */
    awaitedBrokers: nonEmptyList(nodeId),
  }),
  permission: (access, request) => ({
    request,
    complete: (response) => ({
      ...response,
      transactions: (response?.transactions ?? []).filter(
        ({ transactionalId }) => describeDenial(access, transactionalId) === undefined,
      ),
    }),
  }),
  // A listing would silently omit the contents of a coordinator partition that is not hosted yet.
  addresses: (_, partitionsOf) => partitionsOf(transactionsTopic),
})
/**
 * Filters for listing transactions.
 *
 * @interface
 */
export type ListTransactionsRequest = Value<typeof listTransactions.request>
export type ListTransactionsResponse = Value<typeof listTransactions.response>

export const abortTransaction = defineOperation({
  service: 'Transactions',
  handledBy: 'transaction-coordinator',
  /** Aborts a transaction on behalf of an operator. Its producer can start a new one. */
  request: shape({
    transactionalId: text,
    /** Aborts only this transaction. A later one of the same transactional ID counts as not open. */
    expected: optional(
      shape({
        ...producerIdentity.fields,
        /** The start time in ms since the Unix epoch. Some producers keep their epoch from one transaction to the next. */
        startedAtMs: integer,
      }),
    ),
  }),
  /** `wasOpen` is false if there was no transaction to abort. */
  response: shape({
    /** Whether a transaction was open. */
    wasOpen: flag,
  }),
  permission: needsTransaction,
  audit: ({ request: { transactionalId: name } }) => [
    { operation: 'write', resource: { type: 'transactional-id', name }, detail: 'abort' },
  ],
  acceptsAnyString: true,
})

function describeDenial(access: Permissions, transactionalId: string): Rejection | undefined {
  return access.denial('describe', { type: 'transactional-id', name: transactionalId })
}
