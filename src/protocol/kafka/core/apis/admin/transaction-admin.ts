/**
 * The APIs behind `kafka-transactions.sh`. It sends ListTransactions to every broker, DescribeTransactions to a
 * coordinator, DescribeProducers to partition replicas and WriteTxnMarkers to partition leaders.
 */
import { fitsKafkaString } from '../../../../core/api/request-limits.ts'
import { type TransactionState, transactionStates } from '../../../../core/api/transactions.ts'
import { type Read } from '../../schema.ts'
import {
  describeProducersApi,
  describeTransactionsApi,
  listTransactionsApi,
  writeTxnMarkersApi,
} from '../../schemas/transactions.ts'
import { mapPartitions } from '../partition-mapping.ts'
import { coordinatorErrorNumber, coordinatorErrorOf } from '../coordinator-error.ts'
import { rejectPattern } from '../patterns.ts'
import { errorFields, errorNumber, kafkaApi, noTopicId, toPartitionIndex } from '../plan.ts'
import { validateTopicName } from '../../../../core/api/topic-name.ts'

/** Converts a state to Kafka's spelling: `prepare-commit` becomes `PrepareCommit`. */
function nameOf(state: TransactionState): string {
  return state.replaceAll(/(^|-)[a-z]/g, (begin) => begin.replace('-', '').toUpperCase())
}

const statesByName = new Map(transactionStates.map((state) => [nameOf(state), state]))

export const listTransactions = kafkaApi(listTransactionsApi, {
  needs: ['list-transactions'],
  plan: ({ stateFilters, producerIdFilters, durationFilter, transactionalIdPattern: pattern }) => {
    const rejection = rejectPattern(pattern)
    if (rejection !== undefined) {
      const errorCode = errorNumber(rejection.code)
      return { response: { errorCode, unknownStateFilters: [], transactionStates: [] } }
    }
    return {
      operation: 'list-transactions',
      request: {
        ...(stateFilters.length > 0 && {
          states: stateFilters.flatMap((name) => statesByName.get(name) ?? []),
        }),
        ...(producerIdFilters.length > 0 && { producerIds: producerIdFilters }),
        ...(durationFilter >= 0 && { runsLongerThanMs: durationFilter }),
        ...(pattern !== null && pattern !== '' && { idPattern: pattern }),
      },
      next: (outcome) => ({
        response: {
          errorCode: coordinatorErrorOf(outcome),
          unknownStateFilters: stateFilters.filter((name) => !statesByName.has(name)),
          transactionStates: (outcome.ok ? outcome.value.transactions : [])
            .filter(({ transactionalId }) => fitsKafkaString(transactionalId))
            .map(({ transactionalId, producerId, state }) => ({
              transactionalId,
              producerId,
              transactionState: nameOf(state),
            })),
        },
      }),
    }
  },
})

export const describeTransactions = kafkaApi(describeTransactionsApi, {
  needs: ['describe-transactions'],
  plan: ({ transactionalIds }) => ({
    operation: 'describe-transactions',
    request: { transactionalIds },
    next: (outcome) => ({
      response: {
        transactionStates: transactionalIds.map((transactionalId, index) => {
          const result = outcome.ok ? outcome.value.transactions[index] : undefined
          const { transaction } = result ?? {}
          const code = outcome.ok ? result?.error?.code : outcome.code
          return {
            errorCode: coordinatorErrorNumber(code),
            transactionalId,
            transactionState: transaction === undefined ? '' : nameOf(transaction.state),
            transactionTimeoutMs: transaction?.timeoutMs ?? 0,
            transactionStartTimeMs:
              transaction === undefined
                ? 0
                : (transaction.startedAtMs ?? transaction.lastStartedAtMs ?? -1),
            producerId: transaction?.producerId ?? 0,
            producerEpoch: transaction?.producerEpoch ?? 0,
            topics: transaction?.topics ?? [],
          }
        }),
      },
    }),
  }),
})

export const describeProducers = kafkaApi(describeProducersApi, {
  needs: ['describe-producers'],
  plan: ({ topics: named }, { topics, wallMs }) => {
    const mapping = mapPartitions(
      topics,
      named.map(({ name, partitionIndexes: partitions }) => ({
        name,
        topicId: noTopicId,
        partitions,
      })),
      (topicId, partition) => ({ topicId, partition }),
      (partition) => partition,
    )
    return {
      operation: 'describe-producers',
      request: { partitions: mapping.entries },
      next: (outcome) => ({
        response: {
          topics: mapping
            .mapResults(outcome, (partitionIndex, error, result) => ({
              partitionIndex,
              ...errorFields(error),
              activeProducers: (result?.producers ?? []).map((producer) => ({
                producerId: producer.producerId,
                producerEpoch: producer.producerEpoch,
                lastSequence: producer.lastSequence ?? -1,
                lastTimestamp: wallMs() - producer.idleMs,
                coordinatorEpoch: producer.coordinatorEpoch ?? -1,
                currentTxnStartOffset: producer.transactionStart ?? -1,
              })),
            }))
            .map(({ topic: { name }, results }) => {
              const invalid = validateTopicName(name)
              const partitions = results.map((each) => ({
                ...each,
                ...(invalid && errorFields(invalid)),
              }))
              return { name, partitions }
            }),
        },
      }),
    }
  },
})

export const writeTxnMarkers = kafkaApi(writeTxnMarkersApi, {
  needs: ['write-transaction-markers'],
  plan: ({ markers }) => ({
    operation: 'write-transaction-markers',
    request: {
      markers: markers
        .filter(isValidMarker)
        .map(({ producerId, producerEpoch, transactionResult, coordinatorEpoch, topics }) => ({
          producerId,
          producerEpoch,
          isCommit: transactionResult,
          coordinatorEpoch: Math.max(0, coordinatorEpoch),
          topics: topics.map(({ name, partitionIndexes }) => ({
            topic: name,
            partitions: partitionIndexes.flatMap((index) => toPartitionIndex(index) ?? []),
          })),
        })),
    },
    next: (outcome) => {
      const failed = new Map(
        (outcome.ok ? outcome.value.failed : []).map(({ producerId, topic, partition, error }) => [
          `${producerId} ${partition} ${topic}`,
          error.code,
        ]),
      )
      const errorOf = (marker: RequestedMarker, topic: string, partition: number): number => {
        if (!outcome.ok) return errorNumber(outcome.code)
        if (!isValidMarker(marker)) return errorNumber('INVALID_REQUEST')
        if (partition < 0) return errorNumber('UNKNOWN_TOPIC_OR_PARTITION')
        return errorNumber(failed.get(`${marker.producerId} ${partition} ${topic}`))
      }
      const results = markers
        .filter(({ topics }) => topics.some(({ partitionIndexes }) => partitionIndexes.length > 0))
        .map((marker) => ({
          producerId: marker.producerId,
          topics: marker.topics.map(({ name, partitionIndexes }) => ({
            name,
            partitions: partitionIndexes.map((partitionIndex) => ({
              partitionIndex,
              errorCode: errorOf(marker, name, partitionIndex),
            })),
          })),
        }))
      return { response: { markers: results } }
    },
  }),
})

type RequestedMarker = Read<typeof writeTxnMarkersApi.request>['markers'][number]

function isValidMarker({ producerId, producerEpoch }: RequestedMarker): boolean {
  return producerId >= 0 && producerEpoch >= 0
}
