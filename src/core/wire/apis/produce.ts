/** Produce. Record batches are passed to the log as the bytes that arrived. */
import { type Writable } from '../../../base/writable.ts'
import { type ItemError } from '../../api/error-code.ts'
import {
  type Acks,
  type PartitionProduce,
  type PartitionProduced,
  type ProduceRequest,
} from '../../api/produce.ts'
import { produceApi } from '../schemas/log.ts'
import { LeaderHints } from './leader-hints.ts'
import { mapPartitions } from './partition-mapping.ts'
import { errorFields, kafkaApi } from './plan.ts'

const acksByNumber = new Map<number, Acks>([
  [0, 0],
  [1, 1],
  [-1, 'all'],
])

/** The first version in which the first write to a partition implicitly adds it to the transaction (KIP-890). */
const addsPartitionsFrom = 12

export const produce = kafkaApi(produceApi, {
  needs: ['produce'],
  versions: '3-13',
  // Old librdkafka versions disable compression unless the broker advertises version 0 (KAFKA-18659).
  advertisedMinVersion: 0,
  plan(request, context) {
    const { topics, version } = context
    const acks = acksByNumber.get(request.acks)
    const mapping = mapPartitions(
      topics,
      request.topicData.map(({ name, topicId, partitionData }) => ({
        name,
        topicId,
        partitions: partitionData,
      })),
      (topicId, partition, { records }): PartitionProduce | ItemError => {
        if (acks === undefined) {
          return {
            code: 'INVALID_REQUIRED_ACKS',
            message: `acks must be 0, 1 or -1, not ${request.acks}`,
          }
        }
        if (records === null) return { code: 'INVALID_RECORD', message: 'there are no records' }
        return { topicId, partition, records }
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
        const responses = mapping.mapResults(outcome, ({ index }, error, result) => {
          if (error !== undefined) errorCount += 1
          return partitionResponseOf(index, error, result)
        })
        if (acks === 0) return { end: errorCount === 0 ? 'silent' : 'close' }
        const hints = errorCount === 0 ? undefined : new LeaderHints(context)
        return {
          response: {
            responses: responses.map(({ topic, results }) => ({
              name: topic.name,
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
  const { errorCode, errorMessage } = errorFields(
    error?.code === 'PRODUCER_FENCED' ? { ...error, code: 'INVALID_PRODUCER_EPOCH' } : error,
  )
  const appended = error === undefined ? result : undefined
  return {
    index,
    errorCode,
    errorMessage,
    baseOffset: appended?.baseOffset ?? -1,
    logAppendTimeMs: result?.logAppendTimeMs ?? -1,
    logStartOffset: appended?.logStartOffset ?? -1,
    recordErrors: result?.wrongRecords?.map((batchIndex) => ({ batchIndex })) ?? [],
  }
}
