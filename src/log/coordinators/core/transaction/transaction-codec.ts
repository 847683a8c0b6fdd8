/** Encodes and decodes the records of `__transaction_state`, using Kafka's schema. */
import { partitionIndex } from '../../../../base/id.ts'
import { MalformedBytesError } from '../../../../base/bytes.ts'
import {
  producerEpochMax,
  type ProducerIdentity,
} from '../../../../protocol/core/api/producer-ids.ts'
import { transactionStates } from '../../../../protocol/core/api/transactions.ts'
import { type RecordCodec } from '../../../state-machine/core/state-machine.ts'
import { decodeRecord, encodeRecord } from '../../../../protocol/kafka/core/records.ts'
import { type RecordSchemas } from '../../../../protocol/kafka/core/schema.ts'
import { transactionRecords } from '../../../../protocol/kafka/core/schemas/transaction-records.ts'
import { type TransactionRecord } from './transaction.ts'

const kafkaLog = transactionRecords['transaction-log']

/** Kafka's record plus three Sluice-specific tagged fields, which Kafka's tools and older releases skip. */
const schemas = {
  'transaction-log': {
    ...kafkaLog,
    value: {
      ...kafkaLog.value,
      fields: {
        ...kafkaLog.value.fields,
        resumableProducerId: ['int64', '1+', { tag: 1000, default: -1 }],
        resumableProducerEpoch: ['int16', '1+', { tag: 1001, default: -1 }],
        incarnationId: ['string', '1+', { tag: 1002 }],
      },
    },
  },
} as const satisfies RecordSchemas

export const transactionCodec: RecordCodec<TransactionRecord> = {
  encode: ({ transactionalId, value }) =>
    encodeRecord(schemas, {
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
          resumableProducerId: value.resumableFrom.producerId,
          resumableProducerEpoch: value.resumableFrom.producerEpoch,
          incarnationId: value.incarnationId ?? '',
        },
      }),
    }),
  decode: ({ key, value }) => {
    if (key === undefined) throw new MalformedBytesError('a transaction state record has no key')
    const record = decodeRecord(schemas, { key, ...(value && { value }) })
    if (record === undefined) return undefined
    const { transactionalId } = record.key
    if (record.value === undefined) return { transactionalId }
    // States 6 and 7 (`Dead` and `PrepareEpochFence` in Kafka) never remain in the log.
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
        resumableFrom: resumableFromOf(record.value),
        ...(record.value.incarnationId !== '' && { incarnationId: record.value.incarnationId }),
      },
    }
  },
}

/**
 * For a record without the tagged fields, only the most recent epoch bump can be attributed to the current instance.
 */
function resumableFromOf(
  value: ProducerIdentity & {
    readonly resumableProducerId: number
    readonly resumableProducerEpoch: number
    readonly previousProducerId: number
    readonly clientTransactionVersion: number
  },
): ProducerIdentity {
  const { producerId, producerEpoch, previousProducerId } = value
  if (value.resumableProducerId >= 0)
    return { producerId: value.resumableProducerId, producerEpoch: value.resumableProducerEpoch }
  if (value.clientTransactionVersion === 0) return { producerId, producerEpoch }
  if (producerEpoch > 0) return { producerId, producerEpoch: producerEpoch - 1 }
  return { producerId: previousProducerId, producerEpoch: producerEpochMax - 1 }
}
