/** Produce. Record batches are passed to the log as the bytes that arrived. */
import { type Writable } from '../../../../base/writable.ts'
import { type ErrorCode, type ItemError } from '../../../core/api/error-code.ts'
import {
  type Acks,
  type PartitionProduce,
  type PartitionProduced,
  type ProduceRequest,
} from '../../../core/api/produce.ts'
import { batchHeaderBytes, isTransactional } from '../../../core/record/batch-header.ts'
import { type Read } from '../schema.ts'
import { produceApi } from '../schemas/log.ts'
import { LeaderHints } from './leader-hints.ts'
import { mapPartitions, rejectMissingPartition } from './partition-mapping.ts'
import { errorFields, kafkaApi, type PlanContext } from './plan.ts'

const acksByNumber = new Map<number, Acks>([
  [0, 0],
  [1, 1],
  [-1, 'all'],
])

/** The first version in which the first write to a partition implicitly adds it to the transaction (KIP-890). */
const addsPartitionsFrom = 12

/** The first version whose clients understand TRANSACTION_ABORTABLE. */
const abortableFrom = 11
/** The first version that identifies topics by ID. */
const topicIdsFrom = 13

/** The rejections beside which Kafka reports the log start offset. */
const appendCodes: ReadonlySet<ErrorCode> = new Set<ErrorCode>([
  ...(['OUT_OF_ORDER_SEQUENCE_NUMBER', 'INVALID_PRODUCER_EPOCH'] as const),
  ...(['INVALID_RECORD', 'INVALID_TIMESTAMP', 'NOT_ENOUGH_REPLICAS'] as const),
])

export const produce = kafkaApi(produceApi, {
  needs: ['produce'],
  versions: '3-13',
  // Old librdkafka versions disable compression unless the broker advertises version 0 (KAFKA-18659).
  advertisedMinVersion: 0,
  plan(request, context) {
    const { topics, version, resumingProducers } = context
    const acks = acksByNumber.get(request.acks)
    const mapping = mapPartitions(
      topics,
      topicsOf(request, version),
      (topicId, partition, { records }): PartitionProduce | ItemError => {
        if (acks === undefined) {
          return (
            rejectMissingPartition(topics, topicId, partition) ?? {
              code: 'INVALID_REQUIRED_ACKS',
              message: `acks must be 0, 1 or -1, not ${request.acks}`,
            }
          )
        }
        if (records === null) return { code: 'INVALID_RECORD', message: 'there are no records' }
        const entry = { topicId, partition, records }
        return resumingProducers.arrive(entry) ? { ...entry, resumes: true } : entry
      },
      ({ index }) => index,
    )
    const produced: Writable<ProduceRequest> = { acks: acks ?? 'all', partitions: mapping.entries }
    if (request.transactionalId !== null) produced.transactionalId = request.transactionalId
    if (version < addsPartitionsFrom) produced.addsPartitions = true
    return {
      operation: 'produce',
      request: produced,
      // In Kafka the timeout limits only the wait for followers, so a client that sets none still gets its offsets.
      timeoutMs: request.timeoutMs > 0 ? request.timeoutMs : undefined,
      next: (outcome) => {
        let errorCount = 0
        const responses = mapping.mapResults(outcome, ({ index, records }, error, result) => {
          if (error !== undefined) errorCount += 1
          const kafkaError =
            error &&
            toKafkaError(
              error,
              { transactionalId: request.transactionalId, records, result },
              context,
            )
          // Kafka rejects an empty entry before it looks up the log.
          return partitionResponseOf(index, kafkaError, records?.length === 0 ? undefined : result)
        })
        if (acks === 0) return { end: errorCount === 0 ? 'silent' : 'close' }
        const hints = errorCount === 0 ? undefined : new LeaderHints(context)
        return {
          response: {
            responses: responses.map(({ topic, results }) => ({
              name: topic.name ?? '',
              topicId: topic.topicId,
              partitionResponses:
                hints === undefined
                  ? results
                  : results.map((result) => ({
                      ...result,
                      ...hints.hintFor(topic, result.index, result.errorCode),
                    })),
            })),
            nodeEndpoints: hints?.nodeEndpoints() ?? [],
          },
        }
      },
    }
  },
})

function partitionResponseOf(
  index: number,
  error: ItemError | undefined,
  result: PartitionProduced | undefined,
) {
  const { errorCode, errorMessage } = errorFields(error)
  const appended = error === undefined ? result : undefined
  return {
    index,
    errorCode,
    errorMessage,
    baseOffset: appended?.baseOffset ?? -1,
    logAppendTimeMs: result?.logAppendTimeMs ?? -1,
    logStartOffset:
      (error === undefined || isAppendError(result) ? result?.logStartOffset : undefined) ?? -1,
    recordErrors: result?.wrongRecords?.map((batchIndex) => ({ batchIndex })) ?? [],
  }
}

interface ProducedTopic {
  readonly name: string | null
  readonly topicId: string
  readonly partitions: Read<typeof produceApi.request>['topicData'][number]['partitionData']
}

function topicsOf(
  { topicData }: Read<typeof produceApi.request>,
  version: number,
): readonly ProducedTopic[] {
  const topics: ProducedTopic[] = []
  for (const { name, topicId, partitionData: partitions } of topicData)
    if (partitions.length > 0)
      topics.push({ name: version < topicIdsFrom ? name : null, topicId, partitions })
  return topics
}

function isAppendError(result: PartitionProduced | undefined): boolean {
  return (
    result?.error !== undefined &&
    (appendCodes.has(result.error.code) || result.wrongRecords !== undefined)
  )
}

function toKafkaError(
  { code, message }: ItemError,
  write: {
    readonly transactionalId: string | null
    readonly records: Uint8Array | null
    readonly result: PartitionProduced | undefined
  },
  { version, resumingProducers }: PlanContext,
): ItemError {
  const { transactionalId, records, result } = write
  // With KIP-890 every transaction starts at sequence 0, so records of this one are missing.
  const mayResume = transactionalId === null || version < addsPartitionsFrom
  if (result?.isUnknownProducer === true && records !== null && mayResume) {
    resumingProducers.defer({ topicId: result.topicId, partition: result.partition, records })
    // Like Kafka, use the one code that every producer retries without concluding anything else.
    return {
      code: 'NOT_ENOUGH_REPLICAS',
      message: `${message}. The partition does not know this producer: resend the oldest unacknowledged batch.`,
    }
  }
  if (code === 'PRODUCER_FENCED') return { code: 'INVALID_PRODUCER_EPOCH', message }
  if (records === null || records.length < batchHeaderBytes || !isTransactional(records, 0))
    return { code, message }
  if (code === 'INVALID_REQUEST' && transactionalId === null)
    return { code: 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED', message }
  const isAbortable = code === 'INVALID_TXN_STATE' && version >= abortableFrom
  return { code: isAbortable ? 'TRANSACTION_ABORTABLE' : code, message }
}
