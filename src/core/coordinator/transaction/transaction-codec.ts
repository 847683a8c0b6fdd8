/** Reads and writes the records of transactions in `__transaction_state`, in Kafka's own encoding. */
import { partitionIndex } from '../../../base/id.ts'
import { MalformedBytesError } from '../../../base/bytes.ts'
import { transactionStates } from '../../api/transactions.ts'
import { type RecordCodec } from '../../term/machine.ts'
import { decodeRecord, encodeRecord } from '../../wire/records.ts'
import { transactionRecords } from '../../wire/schemas/transaction-records.ts'
import { type TransactionRecord } from './transaction.ts'

export const transactionCodec: RecordCodec<TransactionRecord> = {
  encode: ({ transactionalId, value }) =>
    encodeRecord(transactionRecords, {
      type: 'transaction-log',
      key: { transactionalId },
      ...(value && {
        value: {
          producerId: value.producerId,
          previousProducerId: value.previousProducerId,
          nextProducerId: value.nextProducerId,
          producerEpoch: value.producerEpoch,
          transactionTimeoutMs: value.timeoutMs,
          transactionStatus: transactionStates.indexOf(value.state),
          transactionPartitions: value.topics.map(({ topic, partitions }) => ({
            topic,
            partitionIds: partitions,
          })),
          transactionLastUpdateTimestampMs: value.updatedAtMs,
          transactionStartTimestampMs: value.startedAtMs,
          clientTransactionVersion: value.raisesEpoch ? 2 : value.hasNewEpoch ? 1 : 0,
        },
      }),
    }),
  decode: ({ key, value }) => {
    if (key === undefined) throw new MalformedBytesError('a record of a transaction without a key')
    const record = decodeRecord(transactionRecords, { key, ...(value && { value }) })
    if (record === undefined) return undefined
    const { transactionalId } = record.key
    if (record.value === undefined) return { transactionalId }
    // 6 and 7 are states that other brokers never leave in the log.
    const state = transactionStates[record.value.transactionStatus]
    if (state === undefined) return undefined
    return {
      transactionalId,
      value: {
        producerId: record.value.producerId,
        producerEpoch: record.value.producerEpoch,
        previousProducerId: record.value.previousProducerId,
        nextProducerId: record.value.nextProducerId,
        timeoutMs: record.value.transactionTimeoutMs,
        state,
        topics: (record.value.transactionPartitions ?? []).map(({ topic, partitionIds }) => ({
          topic,
          partitions: partitionIds.map(partitionIndex),
        })),
        startedAtMs: record.value.transactionStartTimestampMs,
        updatedAtMs: record.value.transactionLastUpdateTimestampMs,
        raisesEpoch: record.value.clientTransactionVersion === 2,
        hasNewEpoch: record.value.clientTransactionVersion > 0,
      },
    }
  },
}
