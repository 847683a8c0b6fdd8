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

export const addPartitionsToTransaction = {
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
    /** Markers with an older coordinator epoch do not belong to this transaction. */
    coordinatorEpoch: optional(count),
  }),
}
export type AddPartitionsToTransactionRequest = Value<typeof addPartitionsToTransaction.request>
export type AddPartitionsToTransactionResponse = Value<typeof addPartitionsToTransaction.response>

export const addOffsetsToTransaction = {
  /** Adds the group's `__consumer_offsets` partition to the transaction. */
  request: shape({ ...transactionIdentity.fields, groupId: text, followsCoordinator }),
  response: emptyMessage,
}

export const endTransaction = {
  /** Commits or aborts the producer's transaction. */
  request: shape({
    ...transactionIdentity.fields,
    isCommit: flag,
    /** Transaction version 2: the response carries the epoch for the next transaction, and the old epoch is fenced. */
    raisesEpoch: flag,
    /** An abort also succeeds if the transaction has timed out or an operator has aborted it, as in Kafka's EndTxn 5. */
    acceptsEarlierAbort: optional(trueOrAbsent),
    followsCoordinator,
  }),
  /**
   * The outcome is final, although the markers may not be written yet. The producer ID and epoch are for the next
   * transaction.
   */
  response: producerIdentity,
}
export type EndTransactionRequest = Value<typeof endTransaction.request>
export type EndTransactionResponse = Value<typeof endTransaction.response>

export const writeTransactionMarkers = {
  /** Markers for partitions led by one broker. Sent by transaction coordinators. */
  request: shape({
    markers: list(
      shape({
        producerId,
        producerEpoch,
        isCommit: flag,
        coordinatorEpoch: count,
        /**
         * The marker's epoch was bumped: the transaction was written in the previous epoch, so one that is open in this
         * epoch is a later transaction.
         */
        hasNewEpoch: optional(trueOrAbsent),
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
  response: shape({ failed: list(shape({ producerId, topic: text, partition, error })) }),
}
export type WriteTransactionMarkersRequest = Value<typeof writeTransactionMarkers.request>
export type WriteTransactionMarkersResponse = Value<typeof writeTransactionMarkers.response>

/** The coordinator's view of a transaction. */
export const describedTransaction = shape({
  ...transactionIdentity.fields,
  state: transactionState,
  timeoutMs: count,
  /** Present only while the transaction is in progress. */
  startedAtMs: optional(integer),
  /** When the last transaction began, if it is complete. */
  lastStartedAtMs: kafkaOnly(integer),
  topics: list(topicWithPartitions),
})
export type DescribedTransaction = Value<typeof describedTransaction>

export const describeTransactions = {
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
}

export const listTransactions = {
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
    transactions: list(shape({ ...transactionIdentity.fields, state: transactionState })),
    /**
     * Brokers that a leaderless `__transaction_state` partition is waiting for. No broker lists the transactions of
     * that partition.
     */
    awaitedBrokers: nonEmptyList(nodeId),
  }),
}
/**
 * Filters for listing transactions.
 *
 * @interface
 */
export type ListTransactionsRequest = Value<typeof listTransactions.request>
export type ListTransactionsResponse = Value<typeof listTransactions.response>

export const abortTransaction = {
  /** Aborts a transaction on behalf of an operator. Its producer can start a new one. */
  request: shape({ transactionalId: text }),
  /** `wasOpen` is false if there was no transaction to abort. */
  response: shape({ wasOpen: flag }),
}
