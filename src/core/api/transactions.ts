/**
 * Transactions over several partitions, kept by the coordinator of their transactional id. Sources:
 * KIP-98, KIP-360, KIP-890 (version 2: the producer's epoch grows with every transaction).
 */
import { producerIdentity } from './producer-ids.ts'
import {
  count,
  error,
  flag,
  list,
  mark,
  nodeId,
  nothing,
  optional,
  partition,
  producerEpoch,
  producerId,
  shape,
  some,
  text,
  type Value,
  whole,
  word,
} from './shape.ts'

/** Where a transaction can stand, in the order of Kafka's numbers. */
export const transactionStates = [
  'empty',
  'ongoing',
  'prepare-commit',
  'prepare-abort',
  'complete-commit',
  'complete-abort',
] as const

/** Where a transaction stands. */
export const transactionState = word(transactionStates)
export type TransactionState = Value<typeof transactionState>

/** Partitions of one topic. */
export const topicWithPartitions = shape({ topic: text, partitions: list(partition) })
export type TopicWithPartitions = Value<typeof topicWithPartitions>

/** A producer's present transaction. */
export const transactionOf = shape({ ...producerIdentity.fields, transactionalId: text })
export type TransactionOf = Value<typeof transactionOf>

export const addPartitionsToTransaction = {
  /** Puts partitions into the producer's transaction, and begins one when there is none. */
  request: shape({
    ...transactionOf.fields,
    topics: list(topicWithPartitions),
    /** Adds nothing: refuses unless all are in the transaction already. */
    verifyOnly: optional(mark),
  }),
  /** Done for all of them, or refused as a whole. */
  response: shape({
    /** Markers of earlier coordinators are not for this transaction. */
    coordinatorEpoch: optional(count),
  }),
}
export type AddPartitionsToTransactionRequest = Value<typeof addPartitionsToTransaction.request>
export type AddPartitionsToTransactionResponse = Value<typeof addPartitionsToTransaction.response>

export const addOffsetsToTransaction = {
  /** Puts a group's offsets into the transaction: the partition of `__consumer_offsets` that the group lives in. */
  request: shape({ ...transactionOf.fields, groupId: text }),
  /** The group's partition is in the transaction. */
  response: nothing,
}

export const endTransaction = {
  /** Commits or aborts the producer's transaction. */
  request: shape({
    ...transactionOf.fields,
    isCommit: flag,
    /** Version 2: the answer brings the epoch of the next transaction, and the old one is shut out. */
    raisesEpoch: flag,
    /** An abort also succeeds if the transaction has timed out or an operator has aborted it, as in Kafka's EndTxn 5. */
    acceptsEarlierAbort: optional(mark),
  }),
  /**
   * The outcome is decided for good; markers are on their way to the partitions. The id and epoch are those of
   * the next transaction.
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
        /** The transaction was written in the epoch before: one that is open in this epoch is a later one. */
        hasNewEpoch: optional(mark),
        topics: list(topicWithPartitions),
      }),
    ),
  }),
  /** Partitions whose marker is not written, with the reason; all others have theirs. */
  response: shape({ failed: list(shape({ producerId, topic: text, partition, error })) }),
}
export type WriteTransactionMarkersRequest = Value<typeof writeTransactionMarkers.request>
export type WriteTransactionMarkersResponse = Value<typeof writeTransactionMarkers.response>

/** A transaction as its coordinator knows it. */
export const describedTransaction = shape({
  ...transactionOf.fields,
  state: transactionState,
  timeoutMs: count,
  /** Absent unless it is under way. */
  startedAtMs: optional(whole),
  topics: list(topicWithPartitions),
})
export type DescribedTransaction = Value<typeof describedTransaction>

export const describeTransactions = {
  /** Asks how transactions stand, by transactional id. */
  request: shape({ transactionalIds: list(text) }),
  /** In the request's order. */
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
  /** Filters; absent: all. Asked of every broker, since each knows those that it coordinates. */
  request: shape({
    states: some(transactionState),
    producerIds: some(count),
    /** Selects only transactions that have been open for longer than this, in ms. */
    runsLongerThanMs: optional(count),
    /** A regular expression that must match the whole transactional ID. */
    idPattern: optional(text),
  }),
  /** The transactions that this broker coordinates. */
  response: shape({
    transactions: list(shape({ ...transactionOf.fields, state: transactionState })),
    /** Brokers that a partition of `__transaction_state` without a leader waits for. No broker lists its transactions. */
    awaitedBrokers: some(nodeId),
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
  /** Aborts a transaction for an operator. Its producer can start a new one. */
  request: shape({ transactionalId: text }),
  /** Whether there was one to abort. */
  response: shape({ wasOpen: flag }),
}
