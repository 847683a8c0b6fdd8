/** Kafka 4.3 schemas for the records in `__transaction_state`, and for transaction markers. */
import { type RecordSchemas, type Schema } from '../schema.ts'

export const transactionRecords = {
  'transaction-log': {
    type: 0,
    writes: 1,
    key: {
      versions: '0',
      flexible: 'none',
      fields: {
        transactionalId: ['string', '0+'],
      },
    },
    value: {
      versions: '0-1',
      flexible: '1+',
      fields: {
        producerId: ['int64', '0+'],
        previousProducerId: ['int64', '1+', { tag: 0, default: -1 }],
        nextProducerId: ['int64', '1+', { tag: 1, default: -1 }],
        producerEpoch: ['int16', '0+'],
        nextProducerEpoch: ['int16', '1+', { tag: 3, default: -1 }],
        transactionTimeoutMs: ['int32', '0+'],
        transactionStatus: ['int8', '0+'],
        transactionPartitions: {
          versions: '0+',
          nullable: '0+',
          each: {
            topic: ['string', '0+'],
            partitionIds: ['[]int32', '0+'],
          },
        },
        transactionLastUpdateTimestampMs: ['int64', '0+'],
        transactionStartTimestampMs: ['int64', '0+'],
        clientTransactionVersion: ['int16', '1+', { tag: 2, default: 0 }],
      },
    },
  },
} as const satisfies RecordSchemas

/** The value of the control record that ends a transaction in a partition. */
export const endTransactionMarker = {
  versions: '0',
  flexible: 'none',
  fields: {
    coordinatorEpoch: ['int32', '0+'],
  },
} as const satisfies Schema
